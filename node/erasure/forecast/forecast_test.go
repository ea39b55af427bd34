//level:full

package forecast

import (
	"slices"
	"testing"
	"time"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
)

// TestEveryDeletingActHasAPreview fails for a new act that changes the chain's data or rules, until it is classified.
func TestEveryDeletingActHasAPreview(t *testing.T) {
	without := map[string]string{
		catalog.KindChainErase:      "it has the preview of erasures",
		catalog.KindChainRedact:     "it has the preview of erasures",
		catalog.KindChainHold:       "it only keeps payloads",
		catalog.KindChainRotate:     "it changes a key",
		catalog.KindChainEmergency:  "it adds an event",
		catalog.KindCatalogRegister: "periods don't depend on the catalog",
		catalog.KindCatalogRetire:   "periods don't depend on the catalog",
		catalog.KindGovernanceVeto:  "it ends a request, and a hold keeps nothing while it is pending",
	}
	aboutPeopleOrNodes := []string{catalog.GateAuthGrant, catalog.GateAuthRevoke, catalog.GateMeshConnect, catalog.GateMeshDisconnect}
	for _, act := range gates.Acts() {
		if act.Gate == "" || slices.Contains(aboutPeopleOrNodes, act.Gate) {
			continue
		}
		if Previews(catalog.SystemWorkspace, act.Kind) == (without[act.Kind] != "") {
			t.Errorf("%s needs either a preview, or a reason why it has none", act.Kind)
		}
	}
}

func TestPlanAgreesWithSweep(t *testing.T) {
	const year = 366 * 24 * time.Hour
	policy := &gates.Policy{Retain: []gates.Retention{
		{What: "*", For: year},
		{What: "bill.*", For: 80 * year},
		{What: "lab/*", For: 90 * year},
		{What: "login.ok", For: time.Hour},
		{What: "will.sign", For: gates.Forever},
	}}
	now := time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)
	plan := NewPlan(gates.State{}, policy, now)
	for s, want := range map[sort]time.Duration{
		{"shop", "cart.add"}:  year,
		{"shop", "login.ok"}:  time.Hour,
		{"shop", "bill.send"}: 80 * year,
		{"lab", "bill.send"}:  90 * year,
		{"lab", "login.ok"}:   90 * year,
		{"lab", "will.sign"}:  gates.Forever,
	} {
		for _, age := range []time.Duration{0, time.Hour, time.Hour + 1, year, year + 1, 50 * year} {
			e := chain.Erasable{Workspace: s.workspace, Kind: s.kind, Time: now.Add(-age).UnixNano()}
			o := plan.Of(e)
			if o.Period != want || (o.Fate == Expires) != plan.sweep.Covers(e) {
				t.Errorf("%v after %v: got %+v, want the period %v and the sweep's answer", s, age, o, want)
			}
		}
	}
}
