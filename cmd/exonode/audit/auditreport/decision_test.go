package auditreport

import (
	"testing"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
)

// TestGivenBack: such a permit needs no outcome, except in the older formats with the whole chain, whose bytes are fixed.
func TestGivenBack(t *testing.T) {
	stillOpen := map[string]int{Format: 1, Format2: 1, Format3: 1, Format4: 1}
	for name, f := range formats {
		c := collector{format: f, permits: map[uint64]permit{7: {}}}
		c.allow(&chain.Header{Workspace: catalog.SystemWorkspace, Kind: catalog.KindGovernanceForgo, Subject: "7"}, nil, gates.State{})
		if len(c.permits) != stillOpen[name] {
			t.Errorf("%s: %d permits are open, want %d", name, len(c.permits), stillOpen[name])
		}
	}
}
