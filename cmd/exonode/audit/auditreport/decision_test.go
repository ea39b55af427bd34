package auditreport

import (
	"testing"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
)

// TestGivenBack: such a permit needs no outcome, except in the formats with the whole chain, whose bytes are fixed.
func TestGivenBack(t *testing.T) {
	for part, want := range map[*Part]int{nil: 1, {}: 0} {
		c := collector{part: part, permits: map[uint64]permit{7: {}}}
		c.allow(&chain.Header{Workspace: catalog.SystemWorkspace, Kind: catalog.KindGovernanceForgo, Subject: "7"}, nil, gates.State{})
		if len(c.permits) != want {
			t.Errorf("%d permits are open, want %d", len(c.permits), want)
		}
	}
}
