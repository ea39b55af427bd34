package cli

import (
	"errors"
	"strings"
	"testing"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
)

// TestLaterRules checks that a chain isn't called bad by a build that doesn't know its rules.
func TestLaterRules(t *testing.T) {
	missing := &chain.BadEntryError{Sequence: 7, Part: chain.PartEnvelope, Err: errors.New("it is missing")}
	for rules, want := range map[uint64]string{gates.NewestRules: "missing", gates.NewestRules + 1: "upgrade exonode"} {
		a := &App{rules: rules}
		if said := a.Explain(a.explainRules(missing)); !strings.Contains(said, want) {
			t.Errorf("under rules %d: %s", rules, said)
		}
	}
}
