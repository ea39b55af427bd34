package cli

import (
	"slices"
	"testing"
	"time"

	"github.com/spf13/pflag"
)

// readSettings reads a config file into flags of each type.
func readSettings(t *testing.T, text string) (*pflag.FlagSet, error) {
	t.Helper()
	flags := pflag.NewFlagSet("", pflag.ContinueOnError)
	flags.String("name", "n1", "")
	flags.Bool("mdns", false, "")
	flags.Int("nodes", 3, "")
	flags.Duration("timeout", time.Minute, "")
	flags.StringSlice("seeds", []string{"x"}, "")
	c, err := parseConfig("f", []byte(text))
	if err != nil {
		return nil, err
	}
	for name, s := range c.settings {
		if s.unset {
			continue
		}
		if err := set(flags.Lookup(name), s.values, c.place(s.line)); err != nil {
			return nil, err
		}
	}
	return flags, nil
}

// TestConfigForms checks that all common ways to write a setting have the same meaning.
func TestConfigForms(t *testing.T) {
	for _, text := range []string{
		"name: n2\nmdns: true\nnodes: 5\ntimeout: 30s\nseeds: [a:1, b:2]\n",
		"name: 'n2'\nmdns: \"true\"\nnodes: \"5\"\ntimeout: 0.5m\nseeds: a:1,b:2\n",
		"name: [n2]\nmdns: yes\nnodes: 5\ntimeout: 30s\nseeds:\n- a:1\n-\n- b:2\n",
		`{"name": "n2", "mdns": true, "nodes": 5, "timeout": "30s", "seeds": ["a:1", "b:2"]}`,
		"---\nname: n2\nmdns: On\nnodes: 5\ntimeout: 30s\nseeds: [\"a:1,b:2\"]\n",
	} {
		flags, err := readSettings(t, text)
		if err != nil {
			t.Errorf("%q: %v", text, err)
			continue
		}
		var got []string
		flags.VisitAll(func(f *pflag.Flag) { got = append(got, f.Value.String()) })
		if want := []string{"true", "n2", "5", "[a:1,b:2]", "30s"}; !slices.Equal(got, want) {
			t.Errorf("%q: got %q, want %q", text, got, want)
		}
	}
	for _, text := range []string{"", "# nothing\n", "~", "name:\nmdns: ~\nnodes: null\ntimeout:\nseeds:\n"} {
		flags, err := readSettings(t, text)
		if err != nil {
			t.Errorf("%q: %v", text, err)
			continue
		}
		flags.VisitAll(func(f *pflag.Flag) {
			if f.Changed || f.Value.String() != f.DefValue {
				t.Errorf("%q sets %s to %s", text, f.Name, f.Value)
			}
		})
	}
}

func TestConfigMistakes(t *testing.T) {
	for text, want := range map[string]string{
		"name: a\nname: b\n":         "config file f, line 2: name is already set on line 1",
		"name: a\nseeds:\n\t- b\n":   "config file f: line 3 is indented with a tab: use spaces",
		"a: 1\n---\nb: 1\n":          "config file f: more than one document: remove the second --- and what follows it",
		"- name: a\n":                "config file f, line 1: want settings such as `timeout: 30s`, one per line",
		"name: a\nseeds: {a: 1}\n":   "config file f, line 2: seeds: want a value or a list of values",
		"# x\nname: [a, b]\n":        "config file f, line 2: --name takes one value, and this is a list of 2",
		"name: []\n":                 "config file f, line 1: --name takes one value, and this is a list of 0",
		"timeout: 30\n":              `config file f, line 1: --timeout is "30": want a duration, such as 30s, 2h, 7d, 3mo or 1y`,
		"name: a\nnodes: three\n":    `config file f, line 2: --nodes is "three": want a whole number`,
		"name: a\n\nmdns: perhaps\n": `config file f, line 3: --mdns is "perhaps": want true or false`,
	} {
		if _, err := readSettings(t, text); err == nil || err.Error() != want {
			t.Errorf("%q: got %v, want %s", text, err, want)
		}
	}
}
