package mapping

import (
	"bytes"
	"cmp"
	"embed"
	"errors"
	"fmt"
	"reflect"
	"regexp"
	"strings"
	"sync"

	"go.yaml.in/yaml/v3"

	"github.com/exonode/exonode/internal/text/yamldoc"
)

// Spec describes a mapping; docs/connect/MAPPINGS.md has examples. Each field that ends in From is a path, such as
// .request.id, or a text with values in braces, such as "{.type}:{.id}". A value is a path, header:NAME,
// digest (a hash of the payload), place (where the record is in its input), or a 'text' in quotes. In
// {.a|.b}, the first value that exists counts. In {.a if .b|.c}, .a counts only if .b exists too. That page
// also describes inner:PATH, line:date and "PATH as ENCODING".
type Spec struct {
	// Builtin names a mapping that supplies the fields that are empty here.
	Builtin string `yaml:"mapping" json:"mapping,omitempty"`
	// Kind is the kind of all events. It replaces KindFrom.
	Kind        string `yaml:"kind" json:"kind,omitempty"`
	KindFrom    string `yaml:"kind-from" json:"kind_from,omitempty"`
	IDFrom      string `yaml:"id-from" json:"id_from,omitempty"`
	SubjectFrom string `yaml:"subject-from" json:"subject_from,omitempty"`
	ActorFrom   string `yaml:"actor-from" json:"actor_from,omitempty"`
	TimeFrom    string `yaml:"time-from" json:"time_from,omitempty"`
	// WorkspaceFrom replaces the workspace of the import or hook, unless its result is empty.
	WorkspaceFrom string `yaml:"workspace-from" json:"workspace_from,omitempty"`
	// Each is the path of the array that holds an object's records, or several paths with bars between them.
	// "." means that each object is a record.
	Each string `yaml:"each" json:"each,omitempty"`

	// Format is json, csv or text. By default, the input's name or beginning decides.
	Format string `yaml:"format" json:"format,omitempty"`
	// Header is yes or no: whether a table's first row names its columns. Columns names them if it doesn't.
	Header  string `yaml:"header" json:"header,omitempty"`
	Columns List   `yaml:"columns" json:"columns,omitempty"`
	// LastColumn names a last value that the header lacks. JSONColumns are those whose cells hold JSON.
	LastColumn  string `yaml:"last-column" json:"last_column,omitempty"`
	JSONColumns List   `yaml:"json-columns" json:"json_columns,omitempty"`
	// Pattern has regular expressions, whose named groups become the fields of a line of text. Skip matches
	// lines that aren't records, and Continues those that belong to the previous line.
	Pattern   List   `yaml:"pattern" json:"pattern,omitempty"`
	Skip      string `yaml:"skip" json:"skip,omitempty"`
	Continues string `yaml:"continues" json:"continues,omitempty"`
	// Inner is the path of a field that holds further fields: as an object, as JSON in a string, or as text
	// for Pattern or Columns. It can have alternatives, like Each.
	Inner string `yaml:"inner" json:"inner,omitempty"`

	// TimeZone, TimeLayout and TimeYear supply what the text of a time leaves open.
	TimeZone   string `yaml:"time-zone" json:"time_zone,omitempty"`
	TimeLayout string `yaml:"time-layout" json:"time_layout,omitempty"`
	TimeYear   string `yaml:"time-year" json:"time_year,omitempty"`
	// Varies has the paths of fields in which a redelivery may differ.
	Varies List `yaml:"varies" json:"varies,omitempty"`
}

// over returns s, with the settings of base that it lacks.
func (s Spec) over(base Spec) Spec {
	if s.Kind != "" || s.KindFrom != "" {
		base.Kind = ""
		base.KindFrom = ""
	}
	if s.Header != "" {
		base.Columns = ""
	}
	own := reflect.ValueOf(&s).Elem()
	for i := range own.NumField() {
		if own.Field(i).IsZero() {
			own.Field(i).Set(reflect.ValueOf(base).Field(i))
		}
	}
	return s
}

// List is a list of texts, each followed by a line feed. It is a string so that a Spec is comparable. A list
// of names can also be one text with commas.
type List string

// UnmarshalYAML reads a sequence or a single text.
func (l *List) UnmarshalYAML(n *yaml.Node) error {
	if n.Kind != yaml.SequenceNode {
		return n.Decode((*string)(l))
	}
	var items []string
	err := n.Decode(&items)
	for _, item := range items {
		*l += List(item + "\n")
	}
	return err
}

func (l List) lines() []string {
	return strings.FieldsFunc(string(l), func(r rune) bool { return r == '\n' })
}

// names returns nil for an empty list.
func (l List) names() (names []string) {
	if !strings.Contains(string(l), "\n") {
		l = List(strings.ReplaceAll(string(l), ",", "\n"))
	}
	for _, name := range l.lines() {
		names = append(names, strings.TrimSpace(name))
	}
	return names
}

// File is a mapping as a file has it.
type File struct {
	Spec `yaml:",inline"`
	// About says what the mapping reads.
	About string `yaml:"about"`
	// Aliases are further names of a built-in mapping.
	Aliases List `yaml:"aliases"`
	// Recognise has regular expressions for the beginning of an input that the mapping reads.
	Recognise List `yaml:"recognise"`
	// OwnID has the paths at which a record may have an ID of its own, with bars between them. HostFrom is the machine that a
	// record names. Both qualify the file's IDFrom for imports, and don't apply to another.
	OwnID    string `yaml:"own-id"`
	HostFrom string `yaml:"host-from"`
	// Table matches the beginning of an input that is CSV.
	Table string `yaml:"table"`
	// Ends has texts after which a record of text is complete, even within a line.
	Ends List `yaml:"ends"`
	// Blank has the texts that the sender writes instead of leaving a field out, such as "-". They count as missing.
	Blank List `yaml:"blank"`
	// NeedsZone names the forms of the log whose times have no zone.
	NeedsZone string `yaml:"needs-zone"`
	// Signature is the header with which the sender signs a delivery.
	Signature string `yaml:"signature"`
	// Formerly is how an earlier version of the mapping found the subject and the time. A repetition of a
	// record that it read is still a duplicate.
	Formerly struct {
		SubjectFrom string `yaml:"subject-from"`
		TimeFrom    string `yaml:"time-from"`
	} `yaml:"formerly"`
}

// Parse reads a mapping's file. It may name a built-in mapping, which supplies the other settings.
func Parse(text []byte) (File, error) {
	var f File
	if _, err := yamldoc.Parse(text); err != nil {
		return f, err
	}
	decoder := yaml.NewDecoder(bytes.NewReader(text))
	decoder.KnownFields(true)
	if err := decoder.Decode(&f); err != nil {
		return f, yamldoc.Explain(err, text)
	}
	if f.Builtin == "" {
		return f, nil
	}
	base, _, err := Builtin(f.Builtin)
	if err != nil {
		return f, err
	}
	if f.IDFrom != "" {
		base.OwnID = ""
		base.HostFrom = ""
	}
	spec := f.Spec.over(base.Spec)
	if old := &base.Formerly; old.SubjectFrom != "" { // the file's own settings haven't changed
		old.SubjectFrom = cmp.Or(f.SubjectFrom, old.SubjectFrom)
		old.TimeFrom = cmp.Or(f.TimeFrom, old.TimeFrom)
	}
	err = yaml.Unmarshal(text, &base)
	base.Spec = spec
	return base, err
}

//go:embed builtin
var builtinFiles embed.FS

// Builtins returns the names of the built-in mappings, in order.
func Builtins() (names []string) {
	files, _ := builtinFiles.ReadDir("builtin") // it is embedded
	for _, f := range files {
		names = append(names, strings.TrimSuffix(f.Name(), ".yaml"))
	}
	return names
}

// builtins returns the built-in mappings by name. A test checks that they are valid.
var builtins = sync.OnceValue(func() map[string]File {
	all := make(map[string]File)
	for _, name := range Builtins() {
		var f File
		text, err := builtinFiles.ReadFile("builtin/" + name + ".yaml")
		if err = errors.Join(err, yaml.Unmarshal(text, &f)); err != nil {
			panic(fmt.Sprintf("mapping %s: %v", name, err))
		}
		all[name] = f
	}
	return all
})

// Builtin returns the built-in mapping with a name or an alias, and the text of its file.
func Builtin(name string) (File, []byte, error) {
	plain := strings.NewReplacer("-", "", "_", "", " ", "").Replace
	advice := "choose"
	longest := 0
	for _, own := range Builtins() {
		f := builtins()[own]
		for _, known := range append(f.Aliases.names(), own) {
			if known == name {
				text, err := builtinFiles.ReadFile("builtin/" + own + ".yaml")
				return f, text, err
			}
			if len(known) > longest && strings.Contains(plain(strings.ToLower(name)), plain(known)) {
				advice = "did you mean " + own + "? Otherwise, choose"
				longest = len(known)
			}
		}
	}
	return File{}, nil, fmt.Errorf("there is no mapping %.64q: %s %s", name, advice, strings.Join(Builtins(), ", "))
}

// Recognise returns the name of a built-in mapping for the input that begins with head, or "".
func Recognise(head []byte) string {
	for _, name := range Builtins() {
		for _, pattern := range builtins()[name].Recognise.lines() {
			if found, _ := regexp.Match(pattern, head); found { // a test compiles them all
				return name
			}
		}
	}
	return ""
}
