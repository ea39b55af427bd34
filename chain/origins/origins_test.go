package origins_test

import (
	"strings"
	"testing"

	"github.com/exonode/exonode/chain/checkpoint"
	"github.com/exonode/exonode/chain/origins"
	"github.com/exonode/exonode/fsm"
)

func TestMismatch(t *testing.T) {
	for _, c := range []struct{ trusted, origin, want string }{
		{"", "exonode/a/10000", ""},
		{"exonode/a/10000 exonode/a/10001", "exonode/a/10000", ""},
		{"exonode/a/10000", "exonode/b/10000", "for another ledger"},
		{"example.com/a/10000", "example.com/b/10001", "for another ledger"},
		{"example.com/a", "example.com/b", "for another ledger"},
		{"exonode/a/10000", "exonode/a/10001", "was recovered"},
		{"exonode/a/10002", "exonode/a/10001", "was recovered"},
		{"exonode/a/50000 exonode/a/10000", "exonode/a/50001", "was recovered"},
		{"exonode/a/10000", "exonode/a/50001", "restored in between, or replaced"},
		{"example.com/a/50000", "example.com/a/10000", "restored in between, or replaced"},
	} {
		var trust checkpoint.Policy
		for name := range strings.FieldsSeq(c.trusted) {
			trust.Logs = append(trust.Logs, checkpoint.PolicyLog{Key: checkpoint.Key{Name: name}})
		}
		got := origins.Mismatch(&trust, c.origin)
		if !strings.Contains(got, c.want) || c.want == "" && got != "" {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}

func TestBaseAgreesWithNodes(t *testing.T) {
	if origins.Base(fsm.EpochsPerLedger-1) != 0 || origins.Base(fsm.EpochsPerLedger) != fsm.EpochsPerLedger {
		t.Error("verifiers and nodes count a ledger's epochs differently")
	}
}
