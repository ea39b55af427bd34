package events

import (
	"errors"
	"strings"
	"testing"

	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
)

func TestOnlyUnusedKindsAreLeftOut(t *testing.T) {
	kinds := []client.Kind{{Name: "a.x", BuiltIn: true}, {Name: "b.own"}, {Name: "c.x", BuiltIn: true}}
	const all = "a.x b.own c.x"
	for name, c := range map[string]struct {
		answers map[string]string // by prefix; other prefixes fail, and + marks a full answer
		want    string
	}{
		"none used":      {map[string]string{"": ""}, "b.own"},
		"one used":       {map[string]string{"": "c.x"}, "b.own c.x"},
		"no answer":      {nil, all},
		"many used":      {map[string]string{"": "b.own+", "a.": "", "c.": "c.x"}, "b.own c.x"},
		"a large family": {map[string]string{"": "b.own+", "a.": "", "c.": "c.a+"}, all},
		"a late failure": {map[string]string{"": "b.own+", "a.": ""}, all},
	} {
		shown := withoutUnused(kinds, func(prefix string) ([]string, bool, error) {
			answer, ok := c.answers[prefix]
			if !ok {
				return nil, false, errors.ErrUnsupported
			}
			answer, more := strings.CutSuffix(answer, "+")
			return strings.Fields(answer), more, nil
		})
		if got := strings.Join(cli.NamesOfKinds(shown), " "); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}
