package gocode

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/internal/text/yamldoc"
)

// configFile is the name of the optional configuration in the module's root.
const configFile = "audit.yaml"

// ConfigError reports a mistake in audit.yaml.
type ConfigError struct {
	Line    int // 0 if unknown
	Problem string
}

func (e *ConfigError) Error() string {
	if e.Line == 0 {
		return fmt.Sprintf("%s: %s", configFile, e.Problem)
	}
	return fmt.Sprintf("%s:%d: %s", configFile, e.Line, e.Problem)
}

// settings are the contents of audit.yaml. The file calls the records "witness".
type settings struct{ records, state, changes, exempt []entry }

// entry is an item of a list in audit.yaml.
type entry struct {
	line   int
	name   string // a function or type, such as "example.com/shop/audit.Log.Record"
	kind   string
	permit bool

	in     []string // what an exemption covers: packages, packages followed by /..., files, types, variables and functions
	effect Effect   // "" is all
	reason string
}

func readSettings(root string) (*settings, error) {
	text, err := os.ReadFile(filepath.Join(root, configFile))
	if errors.Is(err, fs.ErrNotExist) {
		return &settings{}, nil
	} else if err != nil {
		return nil, err
	}
	return parseSettings(text)
}

func parseSettings(text []byte) (*settings, error) {
	s := &settings{}
	doc, err := yamldoc.Parse(text)
	if errors.Is(err, yamldoc.ErrEmpty) || err == nil && yamldoc.IsNull(doc) {
		return s, nil
	} else if err != nil {
		return nil, &ConfigError{Problem: err.Error()}
	}
	lists := map[string]*[]entry{"witness": &s.records, "state": &s.state, "changes": &s.changes, "exempt": &s.exempt}
	return s, eachField(doc, []string{"witness", "state", "changes", "exempt"}, func(key string, list *yaml.Node) error {
		if list.Kind != yaml.SequenceNode {
			return mistake(list, "%s is not a list: begin each item with a dash", key)
		}
		for _, item := range list.Content {
			e, err := readEntry(key, item)
			if err != nil {
				return err
			}
			*lists[key] = append(*lists[key], e)
		}
		return nil
	})
}

func readEntry(list string, item *yaml.Node) (entry, error) {
	e := entry{line: item.Line, name: item.Value}
	known := map[string][]string{"witness": {"call", "kind", "permit"}, "changes": {"call", "kind", "permit"}, "exempt": {"effect", "in", "reason"}}[list]
	if known == nil && item.Kind != yaml.ScalarNode {
		return e, mistake(item, "state lists types, such as example.com/shop/catalog.Index")
	}
	if item.Kind != yaml.ScalarNode || list == "exempt" {
		text := map[string]string{}
		err := eachField(item, known, func(key string, value *yaml.Node) error {
			text[key] = value.Value
			if value.Kind != yaml.ScalarNode {
				return mistake(value, "%s is not text", key)
			}
			return nil
		})
		if err != nil {
			return e, err
		}
		e.name = text["call"]
		e.kind = text["kind"]
		e.permit = text["permit"] == "true"
		e.effect = Effect(text["effect"])
		e.reason = text["reason"]
		e.in = strings.Fields(decoration.Replace(text["in"]))
		if permit := text["permit"]; permit != "" && permit != "true" && permit != "false" {
			return e, mistake(item, "permit is %q: want true or false", permit)
		}
	}
	if list == "exempt" {
		switch {
		case len(e.in) == 0 || strings.TrimSpace(e.reason) == "":
			return e, mistake(item, "an exemption needs `in` (packages, files, types or functions) and `reason`")
		case !slices.Contains([]Effect{"", File, Database, Process, Outside, Memory}, e.effect):
			return e, mistake(item, "effect %q is unknown: choose file, database, process, outside or memory", e.effect)
		}
		return e, nil
	}
	e.name = plainName(e.name)
	if base := e.name[strings.LastIndexByte(e.name, '/')+1:]; !strings.Contains(base, ".") {
		return e, mistake(item, "%q has no package: write it as in `go doc`, such as example.com/shop/audit.Log.Record", e.name)
	}
	return e, nil
}

// plainName removes the parentheses and the star from a method's name.
func plainName(name string) string { return decoration.Replace(strings.TrimSpace(name)) }

var decoration = strings.NewReplacer("(", "", ")", "", "*", "")

func mistake(n *yaml.Node, format string, args ...any) error {
	return &ConfigError{Line: n.Line, Problem: fmt.Sprintf(format, args...)}
}

// eachField calls do for each field of a mapping, and refuses unknown ones.
func eachField(n *yaml.Node, known []string, do func(key string, value *yaml.Node) error) error {
	if n.Kind != yaml.MappingNode {
		return mistake(n, "want fields: %s", strings.Join(known, ", "))
	}
	seen := map[string]bool{}
	for i := 0; i < len(n.Content); i += 2 {
		key := n.Content[i]
		value := n.Content[i+1]
		if !slices.Contains(known, key.Value) {
			if meant := gates.Similar(key.Value, known); meant != "" {
				return mistake(key, "unknown field %q: did you mean %q?", key.Value, meant)
			}
			return mistake(key, "unknown field %q: the fields are %s", key.Value, strings.Join(known, ", "))
		}
		if seen[key.Value] {
			return mistake(key, "%q occurs twice", key.Value)
		}
		seen[key.Value] = true
		if yamldoc.IsNull(value) {
			continue
		}
		if err := do(key.Value, value); err != nil {
			return err
		}
	}
	return nil
}
