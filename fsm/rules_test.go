package fsm_test

import (
	"fmt"
	"testing"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/gates"
)

// raise returns a principal's proposal to put a rules version in force.
func raise(h *history, version uint64, principal string) fsm.Proposal {
	p := h.event("rules", fmt.Sprintf(`{"version":%d}`, version))
	p.Workspace, p.Kind, p.Principal = catalog.SystemWorkspace, catalog.KindClusterRules, principal
	return p
}

// TestRaiseIsRefused checks that the version never goes back, and that only the leader can stop older builds.
func TestRaiseIsRefused(t *testing.T) {
	for principal, version := range map[string]uint64{
		fsm.NodePrincipal("n1"): gates.FirstRules,
		fsm.NodePrincipal("n2"): gates.NewestRules + 1,
		"local":                 gates.NewestRules + 1,
	} {
		r, h := begun(t, gates.Development)
		result, ok := r.apply(h.batch(1, raise(h, version, principal)))[0].(*fsm.BatchResult)
		if !ok || result.Results[0].Status != fsm.Refused {
			t.Errorf("version %d by %s: %+v, want a refusal", version, principal, result)
		}
	}
}
