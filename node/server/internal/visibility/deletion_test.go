package visibility_test

import (
	"testing"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/node/server/internal/visibility"
)

// TestWhoMayPreview checks that a role with a scope gets no counts, since they include other workspaces.
func TestWhoMayPreview(t *testing.T) {
	c := newCluster(t, "")
	for name, test := range map[string]struct {
		change  api.DeletionRequest
		callers string
	}{
		"an amendment": {api.DeletionRequest{Policy: "retain: []"}, "auditor legislator"},
		"a release":    {api.DeletionRequest{Release: "lawsuit"}, "auditor judge"},
		"a loss":       {api.DeletionRequest{Loss: chain.Losses{{First: 1, Last: 2}}}, "auditor operator"},
		"a resumption": {api.DeletionRequest{Resume: true}, "auditor operator"},
	} {
		c.allows(name, test.callers, func(v visibility.Visibility) bool { return v.MayPreview(test.change) })
	}
}

func TestWhoMayListErasures(t *testing.T) {
	newCluster(t, "").allows("erasures", systemReaders, func(v visibility.Visibility) bool {
		return v.MayListErasures() == nil
	})
}

func TestOffersAreForReadersOfTheirEvents(t *testing.T) {
	c := newCluster(t, "")
	for workspace, callers := range map[string]string{
		"shop":   "reader auditor shop-reader shop-auditor curbed-auditor",
		"clinic": "reader auditor",
	} {
		c.allows(workspace, callers, func(v visibility.Visibility) bool {
			offer := api.ErasureOffer{Erasure: api.ErasureRequest{Selection: map[string]string{"workspace": workspace, "kind": "app.step"}}}
			return len(v.ReadableOffers([]api.ErasureOffer{offer})) == 1
		})
	}
	rest := api.ErasureOffer{Erasure: api.ErasureRequest{RestOf: 7}}
	if len(c.of("judge").ReadableOffers([]api.ErasureOffer{rest})) != 1 {
		t.Error("a judge doesn't get the offer to complete an erasure, which names no events")
	}
}

func TestHiddenHoldsAreDropped(t *testing.T) {
	c := newCluster(t, "")
	c.act(2, "judge", catalog.ChainHold{HoldID: "shop", Workspace: "shop"})
	c.act(3, "judge", catalog.ChainHold{HoldID: "clinic", Workspace: "clinic"})
	for id, callers := range map[string]string{
		"shop":   systemReaders + "reader shop-reader shop-auditor curbed-auditor curbed-operator",
		"clinic": systemReaders + "reader",
	} {
		c.allows(id, callers, func(v visibility.Visibility) bool {
			_, kept := v.DropHiddenHolds(c.State).LegalHold(id)
			return kept
		})
	}
}

func TestCountsSkipHiddenEvents(t *testing.T) {
	c := newCluster(t, "")
	for workspace, callers := range map[string]string{
		"shop":   "reader auditor shop-reader shop-auditor curbed-auditor",
		"clinic": "reader auditor",
	} {
		scope := gates.Scope{Workspace: workspace, Kind: "app.step", Source: "till"}
		c.allows(workspace, callers, func(v visibility.Visibility) bool {
			sees := v.EventTest()
			if sees == nil {
				return true
			}
			first := sees(scope)
			if sees(scope) != first {
				t.Errorf("%s gets another answer about %s the second time", v.Principal(), workspace)
			}
			return first
		})
	}
}
