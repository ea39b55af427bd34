package policyfile_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/gates/operations"
	"github.com/exonode/exonode/gates/policyfile"
)

// An item for a gated act of the cluster applies, gets a note, or is refused.
func TestNoItemIsIgnoredInSilence(t *testing.T) {
	for _, act := range gates.Acts() {
		p, doubts, err := policyfile.Check(fmt.Appendf(nil, "protect: [{what: %s}]", act.Kind), nil)
		if act.Gate == "" || err != nil {
			continue
		}
		applies := p.Protect[0].Matches(catalog.SystemWorkspace, act.Kind) || operations.Guards(&p, act.Kind)
		refused := policyfile.Futile(nil, &p)
		if applies && refused != nil || !applies && refused == nil && !strings.Contains(fmt.Sprint(doubts), "never applies") {
			t.Errorf("%s: applies: %t, notes: %v, refusal: %v", act.Kind, applies, doubts, refused)
		}
		if err := policyfile.Futile(&p, &p); err != nil {
			t.Errorf("an item that is in force is refused: %v", err)
		}
	}
	if p, err := policyfile.Parse([]byte("protect: [{what: app/cluster.peer.add}]")); err != nil || policyfile.Futile(nil, &p) != nil {
		t.Errorf("an application's own kind is refused (%v)", err)
	}
}
