package founders

import (
	"testing"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/gates/policyfile"
)

// TestDeletionsNeedASecondPerson tries each shape of policy that a plan can have.
func TestDeletionsNeedASecondPerson(t *testing.T) {
	decisions := map[string]chain.Decision{
		catalog.KindChainHold:           chain.Permit,
		catalog.KindChainRelease:        chain.Escalate,
		catalog.KindChainRedact:         chain.Escalate,
		catalog.KindChainErase:          chain.Escalate,
		catalog.KindChainLoss:           chain.Escalate,
		catalog.KindGovernanceAmend:     chain.Escalate,
		catalog.KindGovernanceSupersede: chain.Escalate,
	}
	people := []string{"ann", "bob", "cho", "dan", "eve"}
	for size := 2; size <= len(people); size++ {
		for _, items := range [][]gates.Protection{nil, {{What: "app.deploy", Approvals: 1}}, {{What: "*", Approvals: 1}}} {
			plan := TeamPlan{People: people[:size], Items: items, SharedToken: true}
			plan.Services, _ = ReadServices(Application)
			policy := compile(t, string(plan.Document()))
			if gaps := policyfile.DeletionGaps(policy); gaps != nil {
				t.Errorf("%+v: %v", plan, gaps)
			}
			state := gates.Sketch(policy, catalog.Set{}, nil)
			for kind, want := range decisions {
				verdict, _, err := state.Verdict(gates.Event{Workspace: catalog.SystemWorkspace, Kind: kind, Principal: "ann"}, nil)
				if err != nil || verdict.Decision != want {
					t.Errorf("%+v: %s gets %v, with error %v; want %v", plan, kind, verdict.Decision, err, want)
				}
				if state.CheckEmergency("ann", catalog.SystemWorkspace, kind) == nil {
					t.Errorf("%+v: an emergency lets %s pass", plan, kind)
				}
			}
		}
	}
}
