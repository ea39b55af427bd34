package gates_test

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/gates"
)

// TestRedactionStays checks that an approved event doesn't commit while another request would
// redact it. It lapses at the same time as without that request. A replay accepts chains in
// which such an event did commit.
func TestRedactionStays(t *testing.T) {
	s, err := approves("anna", 10).on(t, court(t))
	if err != nil {
		t.Fatal(err)
	}
	s = asks(t, s, 12, func(p *catalog.GovernanceEscalate) {
		p.Workspace, p.Source, p.Kind, p.Subject, p.Gate = "system", "exonode:redaction", catalog.KindChainRedact, "10", catalog.GateWorkspaceDelete
	})
	if err := s.Granted(10); !errors.Is(err, gates.ErrStayed) {
		t.Errorf("granted: %v", err)
	}
	if d := s.Due(); len(d.Release) > 0 {
		t.Errorf("it is to commit: %+v", d)
	}
	if _, err := s.Grant(gates.Event{Workspace: "prod", Source: "ci", ID: "10", Kind: "shell.exec", Principal: "sven", Time: now}, 10); err != nil {
		t.Errorf("replay: %v", err)
	}
	if d := passed(t, s, now+1+int64(time.Hour)).Due(); !slices.Contains(d.Expired, 10) {
		t.Errorf("it never lapses: %+v", d)
	}
	rejects := approves("anna", 12)
	rejects.word = gates.Reject
	s, err = rejects.on(t, s)
	if err != nil {
		t.Fatal(err)
	}
	if d := s.Due(); !slices.Equal(d.Release, []uint64{10}) {
		t.Errorf("after the redaction was rejected: %+v", d)
	}
}
