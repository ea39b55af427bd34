//level:full

package celexpr_test

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/exonode/exonode/gates/celexpr"
)

var update = flag.Bool("update", false, "write the vectors' outcomes anew")

// counts returns fixed values, and records which of them are read.
type counts struct {
	rate, all uint64
	first     bool
	read      *[]string
}

func (c counts) note(format string, args ...any) {
	if c.read != nil {
		*c.read = append(*c.read, fmt.Sprintf(format, args...))
	}
}

func (c counts) Rate(minutes int) uint64 {
	c.note("rate(%d)", minutes)
	return c.rate * uint64(minutes)
}

func (c counts) RateAll(minutes int) uint64 {
	c.note("rate_all(%d)", minutes)
	return c.all * uint64(minutes)
}

func (c counts) First() bool {
	c.note("first_time")
	return c.first
}

// events returns the events for which the vectors are evaluated.
func events() []celexpr.Facts {
	return []celexpr.Facts{
		{
			Workspace: "prod", Source: "ci", Kind: "tool.execute", Subject: "build/7", Principal: "ann", Gate: "tool.execute",
			Credential: "token", Effect: [5]uint16{3000, 0, 1000, 0, 10_000}, Signed: true,
			Minute: 29_411_373, // 2 December 2025, 13:33, a Tuesday
			Counts: counts{rate: 2, all: 10},
		},
		{
			Workspace: "default", Source: "a \"b\" ü", Kind: "agent.spawn", Principal: "node:n1", OnBehalfOf: "bob", Gate: "agent.spawn",
			Effect: [5]uint16{0, 10_000, 1, 2, 3}, Declared: true,
			Minute: 0, // a Thursday
			Counts: counts{first: true},
		},
	}
}

// outcome describes the result of a condition. If it is rejected, that is the column of the
// error. Otherwise it is the cost, and for each event whether the condition fires and what it
// reads from the meter.
func outcome(text string) string {
	c, err := celexpr.Compile(celexpr.Profile, text)
	var refused *celexpr.Error
	switch {
	case errors.As(err, &refused):
		return fmt.Sprintf("refused at %d", refused.Column)
	case err != nil:
		return err.Error()
	}
	b := fmt.Appendf(nil, "%d", c.Cost())
	for _, f := range events() {
		var read []string
		known := f.Counts.(counts)
		known.read = &read
		f.Counts = known
		fires, err := c.Fires(&f)
		what := fmt.Sprint(fires)
		if err != nil {
			what = "fails"
		}
		b = fmt.Appendf(b, " %s%v", what, read)
	}
	return string(b)
}

// TestVectors pins what conditions mean. Chains are replayed forever, so an upgrade of the
// library must not change any of this.
func TestVectors(t *testing.T) {
	const path = "testdata/vectors.txt"
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	lines := strings.Split(strings.TrimSuffix(string(text), "\n"), "\n")
	for i, line := range lines {
		if line == "" || line[0] == '#' {
			continue
		}
		condition, want, _ := strings.Cut(line, "\t")
		got := outcome(condition)
		if *update {
			lines[i] = condition + "\t" + got
		} else if got != want {
			t.Errorf("line %d: %s\n got %s\nwant %s", i+1, condition, got, want)
		}
	}
	if *update {
		if err := os.WriteFile(path, []byte(strings.Join(lines, "\n")+"\n"), 0o644); err != nil {
			t.Fatal(err)
		}
	}
}

func TestRefusals(t *testing.T) {
	if _, err := celexpr.Compile("cel/2", "true"); !errors.Is(err, celexpr.ErrProfile) {
		t.Errorf("another profile: %v", err)
	}
	for text, want := range map[string]string{
		"risk > 5000 && nme == 'x'":                           "column 16: undeclared reference to 'nme'",
		strings.Repeat(" ", 2049):                             "2049 bytes, at most 2048",
		strings.Repeat("kind.contains('a') || ", 60) + "true": "the condition costs up to 1201, limit 1000",
		"rate(5 + 5) > 1":                                     "column 8: want the number of minutes as a literal, 1 to 1440",
		"kind in ['a', principal]":                            "column 15: want a literal of the same type as the other elements",
		"risk > 0.3":                                          "column 6: want a whole number: scores are from 0 to 10000, so write 3000 for 0.3",
		"risk":                                                "column 1: the condition has type int, want bool",
	} {
		_, err := celexpr.Compile(celexpr.Profile, text)
		if !errors.Is(err, celexpr.ErrCondition) || err.Error() != want {
			t.Errorf("%.60s\n got %v\nwant %s", text, err, want)
		}
	}
}

func TestNeeds(t *testing.T) {
	for text, want := range map[string]celexpr.Needs{
		"risk > 5":                                  {},
		"rate(5) > 3 || rate_all ( 60 ) > 1":        {Window: 60},
		"rate(0000099999) > 3":                      {Window: celexpr.MaxWindow},
		"first_time && rate(7) > 1":                 {Window: 7, First: true},
		"subject == 'rate(9)' || rate_allx(10) > 3": {Window: 9}, // more than it needs
	} {
		if got := celexpr.NeedsOf(text); got != want {
			t.Errorf("%s: %+v, want %+v", text, got, want)
		}
	}
	if got := (celexpr.Needs{Window: 5}).Max(celexpr.Needs{Window: 3, First: true}); got != (celexpr.Needs{Window: 5, First: true}) {
		t.Errorf("%+v", got)
	}
}

// TestNames checks that the documented names exist and have the documented types.
func TestNames(t *testing.T) {
	zero := map[string]string{"string": "''", "int": "0", "bool": "true"}
	var names []string
	for _, v := range celexpr.Variables() {
		names = append(names, v.Name)
		if _, err := celexpr.Compile(celexpr.Profile, v.Name+" == "+zero[v.Type]); err != nil {
			t.Errorf("%s: %v", v.Name, err)
		}
	}
	want := []string{
		"workspace", "source", "kind", "subject", "principal", "on_behalf_of", "credential", "gate",
		"risk", "fairness", "privacy", "novelty", "security", "hour", "weekday", "minute", "declared", "signed", "first_time",
	}
	if diff := cmp.Diff(want, names); diff != "" {
		t.Errorf("the profile has other variables: %s", diff)
	}
	for _, f := range celexpr.Functions() {
		call := strings.NewReplacer("minutes", "5", "text", "'a'").Replace(f.Name)
		if _, err := celexpr.Compile(celexpr.Profile, call+" == "+zero[f.Type]); err != nil {
			t.Errorf("%s: %v", call, err)
		}
	}
}
