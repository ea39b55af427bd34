// Package yamldoc reads a file with a single YAML or JSON document, and explains mistakes to the
// person who wrote it.
package yamldoc

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"regexp"
	"strings"
	"unicode"

	"go.yaml.in/yaml/v3"
)

var (
	// ErrEmpty is returned for a file without a document: it is empty, or contains only comments.
	ErrEmpty = errors.New("the document is empty")
	// ErrMore is returned for a file with several documents.
	ErrMore = errors.New("more than one document: remove the second --- and what follows it")
)

// Parse returns the root of the document in text.
func Parse(text []byte) (*yaml.Node, error) {
	if len(bytes.TrimSpace(text)) == 0 { // YAML forbids a tab even in an empty line
		return nil, ErrEmpty
	}
	d := yaml.NewDecoder(bytes.NewReader(text))
	var doc yaml.Node
	switch err := d.Decode(&doc); {
	case errors.Is(err, io.EOF):
		return nil, ErrEmpty
	case err != nil:
		return nil, Explain(err, text)
	}
	switch err := d.Decode(new(yaml.Node)); {
	case errors.Is(err, io.EOF):
		return doc.Content[0], checkNegations(doc.Content[0], linesOf(text))
	case err != nil:
		return nil, Explain(err, text)
	}
	return nil, ErrMore
}

// linesOf returns the lines that have an exclamation mark, by their numbers. A long line may have many values, so each is
// converted only once.
func linesOf(text []byte) map[int][]rune {
	lines := make(map[int][]rune)
	number := 0
	for line := range strings.SplitSeq(string(text), "\n") {
		number++
		if strings.Contains(line, "!") {
			lines[number] = []rune(strings.TrimPrefix(line, "\ufeff"))
		}
	}
	return lines
}

// checkNegations returns an error if an unquoted value starts with "! ". YAML takes that for an
// empty tag and drops it, which would invert a condition.
func checkNegations(n *yaml.Node, lines map[int][]rune) error {
	if n.Kind == yaml.ScalarNode {
		line := lines[n.Line]
		if at := n.Column - 1; at+1 < len(line) && line[at] == '!' && unicode.IsSpace(line[at+1]) {
			return fmt.Errorf("line %d has a value that starts with !, so it needs quotes", n.Line)
		}
	}
	for _, child := range n.Content {
		if err := checkNegations(child, lines); err != nil {
			return err
		}
	}
	return nil
}

// commonMistakes lists mistakes for which the yaml package reports a misleading error. Each pattern
// matches the beginning of the mistake.
var commonMistakes = []struct {
	pattern *regexp.Regexp
	problem string
}{
	{regexp.MustCompile(`(?m)^ *\t[ \t]*[^ \t\r\n#]`), "is indented with a tab: use spaces"},
	{regexp.MustCompile("(?m)^ *```"), "is a Markdown fence: remove it"},
	{regexp.MustCompile(`(?m)^\s*(//|/\*)`), "is a comment of another language: start comments with #"},
	{regexp.MustCompile(`[\x{00A0}\x{200B}-\x{200F}\x{2028}-\x{202F}\x{3000}\x{FEFF}]`), "has an invisible character, as text from a web page often does: type a plain space"},
	{regexp.MustCompile(`[“”„‘’]`), "has typographic quotes: use plain ones"},
	{regexp.MustCompile(`: +\*([.,/} \r\n]|$)`), "has a value that starts with *, so it needs quotes"},
}

// Explain rewrites an error of the yaml package in plain English.
func Explain(err error, text []byte) error {
	for _, c := range commonMistakes {
		if at := c.pattern.FindIndex(text); at != nil {
			return fmt.Errorf("line %d %s", 1+bytes.Count(bytes.TrimRight(text[:at[1]], "\r\n"), []byte{'\n'}), c.problem)
		}
	}
	message := strings.TrimPrefix(strings.TrimPrefix(err.Error(), "yaml: "), "unmarshal errors:\n  ")
	return errors.New(wrongType.ReplaceAllStringFunc(message, explainType))
}

// wrongType matches the error for a value that doesn't fit its Go type: "cannot unmarshal !!int
// `30` into time.Duration".
var wrongType = regexp.MustCompile("cannot unmarshal !!\\w+( `[^`]*`)? into (\\S+)")

func explainType(text string) string {
	m := wrongType.FindStringSubmatch(text)
	want := map[string]string{
		"time.Duration": "a duration, such as 30s", "int": "a whole number", "uint64": "a whole number", "float64": "a number",
		"bool": "true or false", "string": "text", "[]string": "a list",
	}[m[2]]
	if want == "" {
		want = "fields, such as `name: value`"
	}
	if m[1] == "" {
		return "want " + want
	}
	return "want " + want + ", not" + m[1]
}

// IsNull reports whether a value is null, ~ or empty.
func IsNull(n *yaml.Node) bool { return n.Kind == yaml.ScalarNode && n.Tag == "!!null" }
