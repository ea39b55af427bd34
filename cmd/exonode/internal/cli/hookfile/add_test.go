package hookfile_test

import (
	"strings"
	"testing"

	"github.com/exonode/exonode/api/mapping"
	"github.com/exonode/exonode/cmd/exonode/internal/cli/hookfile"
)

func TestAdd(t *testing.T) {
	hook := hookfile.Settings{Spec: mapping.Spec{KindFrom: "{.a}.x", IDFrom: "1e3"}}
	for name, c := range map[string]struct {
		text  string
		hooks int
		// rewritten is set if nothing can follow the text.
		rewritten bool
	}{
		"empty":            {"", 0, false},
		"comment":          {"# keep", 0, false},
		"marker":           {"--- # keep\n", 0, false},
		"block":            {"# keep\na:   {kind: a.b}\n\n\nb:\n    kind: 'b.c'   # too\n", 2, false},
		"no line feed":     {"a: {kind: a.b} # keep", 1, false},
		"Windows":          {"# keep\r\na:\r\n  kind: a.b\r\n", 1, false},
		"indented":         {"  # keep\n  a: {kind: a.b}\n", 1, false},
		"anchor":           {"a: &x {kind: a.b} # keep\nb: *x\n", 2, false},
		"empty braces":     {"{} # keep\n", 0, true},
		"null":             {"# keep\n~\n", 0, true},
		"JSON":             {"# keep\n{\"a\": {\"kind\": \"a.b\"}}\n", 1, true},
		"end of document":  {"a: {kind: a.b} # keep\n...\n", 1, true},
		"last text is cut": {"# keep\na:\n  kind: |\n    a.b", 1, true},
	} {
		t.Run(name, func(t *testing.T) {
			before, _ := hookfile.Parse([]byte(c.text))
			text, err := hookfile.Add([]byte(c.text), "null", hook)
			if err != nil {
				t.Fatal(err)
			}
			after, err := hookfile.Parse(text)
			if err != nil || len(after) != c.hooks+1 || after["null"] != hook || after["a"] != before["a"] || after["b"] != before["b"] {
				t.Fatalf("%v, %v in\n%s", after, err, text)
			}
			got := string(text)
			if c.text != "" && !strings.Contains(got, "# keep") || !c.rewritten && !strings.HasPrefix(got, c.text) {
				t.Errorf("the old text has changed:\n%s", got)
			}
			if name == "Windows" && strings.Count(got, "\n") != strings.Count(got, "\r\n") {
				t.Errorf("mixed line ends: %q", got)
			}
		})
	}
}
