package sim

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
)

// TestKindsAtTheirGates checks that a new version of a kind keeps its gate, unless a legislator
// approves the change. A rejected change of the catalog can be requested again.
func TestKindsAtTheirGates(t *testing.T) {
	policy := testPolicy(t, gates.Approval{Needs: gates.Needs{Count: 1, Roles: []gates.Role{gates.Approver}, TTL: time.Hour}})
	policy.Overrides = []gates.Override{{Kind: catalog.KindCatalogRetire, AtLeast: chain.Escalate}, {Kind: "deploy.prod", AtLeast: chain.Escalate}}
	inCourt(t, policy, func(t *testing.T, c *court) {
		at := c.follower()
		register := func(kind, gate, schema string) error {
			_, err := at.node.RegisterKind(c.ctx, as("olga"), kind, gate, []byte(schema))
			return err
		}
		retire := func(kind string) error {
			_, err := at.node.RetireKind(c.ctx, as("olga"), kind, "r")
			return err
		}
		gate := func(kind string) string {
			for _, k := range at.node.View().Gates().Catalog().Kinds() {
				if k.Name == kind {
					return fmt.Sprint(k.SchemaVersion, " ", k.Gate)
				}
			}
			return "none"
		}
		is := func(kind, want string) {
			t.Helper()
			if got := gate(kind); got != want {
				t.Errorf("%s is %q, want %q", kind, got, want)
			}
		}
		deploy := chain.Event{Workspace: "app", Source: "test", ID: "d", Kind: "deploy.prod", Payload: []byte(`{}`), ContentType: "application/json"}
		if err := c.submit(at, deploy)[0].Err; api.CodeOf(err) != api.Precondition {
			t.Errorf("policy has an override for the kind, and it passes no gate: %v", err)
		}
		must(register("deploy.prod", catalog.GateToolExecute, `{}`))
		must(register("deploy.prod", "", `{"type":"object"}`))
		is("deploy.prod", "2 tool.execute")
		if err := register("deploy.prod", catalog.NoGate, `{}`); api.CodeOf(err) != api.Precondition {
			t.Errorf("policy has an override for the kind: %v", err)
		}

		must(register("my.kind", catalog.GateToolExecute, `{}`))
		asked := func(err error) uint64 {
			t.Helper()
			if api.CodeOf(err) != api.Escalated {
				t.Fatalf("it waits for nobody: %v", err)
			}
			return api.AsError(err).Sequence
		}
		decides := func(who string, request uint64, approve bool) {
			t.Helper()
			if _, _, err := c.decide(at, who, request, approve); err != nil {
				t.Fatal(err)
			}
		}
		for range 2 {
			request := asked(register("my.kind", catalog.NoGate, `{}`))
			if r, _ := c.request(at, request); r.Subject != "my.kind from gate tool.execute to none" {
				t.Errorf("who approves is told %q", r.Subject)
			}
			if again := asked(register("my.kind", catalog.NoGate, `{}`)); again != request {
				t.Errorf("sent twice, it is request %d and %d", request, again)
			}
			if err := register("my.kind", catalog.GateAssessRun, `{}`); api.CodeOf(err) != api.Conflict || !strings.Contains(err.Error(), "waiting for approval") {
				t.Errorf("another version: %v", err)
			}
			decides("anna", request, false)
		}
		is("my.kind", "1 tool.execute")
		decides("lena", asked(register("my.kind", catalog.NoGate, `{}`)), true)
		is("my.kind", "2 ")
		must(register("my.kind", catalog.NoGate, `{}`)) // changes nothing

		decides("anna", asked(retire("deploy.prod")), false)
		decides("anna", asked(retire("deploy.prod")), true)
		is("deploy.prod", "none")
		must(register("deploy.prod", "", `{}`))
		is("deploy.prod", "3 tool.execute")
		if err := retire(catalog.KindToolExecute); err == nil || !strings.Contains(err.Error(), "built-in") {
			t.Errorf("a built-in kind: %v", err)
		}

		head, err := at.node.Head(c.ctx)
		must(err)
		if _, err := at.node.FinalCheckpoint(c.ctx, head.Size, false); err != nil {
			t.Errorf("the verdicts are not final: %v", err)
		}
	})
}
