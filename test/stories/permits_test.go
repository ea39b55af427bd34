package stories

import (
	"context"
	"testing"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/test/sim"
)

// TestIDOfAPermitIsForOneOperation asks again with an approved ID. Only the same operation may get the permit, and only
// while that is open.
func TestIDOfAPermitIsForOneOperation(t *testing.T) {
	t.Parallel()
	sim.Test(t, func(t *sim.T) {
		p := startProtected(t, 1, parsePolicy(t, plainPolicy+"protect: [{what: 'app.*', by: security}]"))
		c := p.as(olga)
		var permit client.Permit
		actions := []client.Action{{ID: "hashed", Payload: []byte(`{"amount":5}`)}, {ID: "linked", Arguments: []byte(`{"amount":5}`)}}
		for i := range actions {
			a := &actions[i]
			a.Workspace = "shop"
			a.Source = "till"
			a.Kind = "app.refund"
			a.Subject = "order/1"
			t.Must(p.decide(anna, p.waits(only(c.Authorize(t.Context(), *a))), true))
			for name, change := range map[string]func(*client.Action){
				"workspace": func(a *client.Action) { a.Workspace = "clinic" },
				"source":    func(a *client.Action) { a.Source = "web" },
				"kind":      func(a *client.Action) { a.Kind = "app.payout" },
				"subject":   func(a *client.Action) { a.Subject = "order/2" },
				"amount": func(a *client.Action) {
					if a.Payload != nil {
						a.Payload = []byte(`{"amount":5000}`)
					} else {
						a.Arguments = []byte(`{"amount":5000}`)
					}
				},
			} {
				other := *a
				change(&other)
				if _, err := c.Authorize(t.Context(), other); api.CodeOf(err) != api.Conflict {
					t.Errorf("%s, with another %s: %v", a.ID, name, err)
				}
			}
			var err error
			permit, err = c.Authorize(t.Context(), *a)
			t.Must(err)
		}

		used := actions[1]
		report, err := used.Event(permit, client.Outcome{Payload: used.Arguments})
		t.Must(err)
		t.Must(only(c.Append(t.Context(), report)))
		if _, err := c.Authorize(t.Context(), used); api.CodeOf(err) != api.Taken {
			t.Errorf("a used permit, beside an open one: %v", err)
		}

		rejected := actions[0]
		rejected.ID = "rejected"
		t.Must(p.decide(anna, p.waits(only(c.Authorize(t.Context(), rejected))), false))
		refuses(t, only(c.Authorize(t.Context(), rejected)), "was rejected by anna")
	})
}

func TestApprovedActionCanBeErased(t *testing.T) {
	t.Parallel()
	sim.Test(t, func(t *sim.T) {
		p := startProtected(t, 1, parsePolicy(t, plainPolicy+"protect: [{what: app.refund, by: security, if: amount > 100}]"))
		c := p.as(olga)
		approvals := 0
		for _, amount := range []string{"500", "5"} {
			action := client.Action{
				Workspace: "shop", Source: "till", Kind: "app.refund", Command: []string{"refund", "--to=quill"},
				Payload: []byte(`{"amount":` + amount + `,"customer":"Zoe Quill"}`),
				Waits: func(r client.Request) {
					approvals++
					t.Must(p.decide(anna, r.Sequence, true))
				},
			}
			t.Must(c.Do(t.Context(), action, func(context.Context) (client.Outcome, error) { return client.Outcome{}, nil }))
		}
		calls := 0
		for _, err := range c.List(t.Context(), client.ListQuery{Filter: chain.Filter{Kind: catalog.KindGovernanceCall}}) {
			t.Must(err)
			calls++
		}
		if approvals != 1 || calls != 1 {
			t.Errorf("%d approvals and %d entries with arguments, want one of each", approvals, calls)
		}
		e, err := erasing{c, t}.erase(selecting("person", "Zoe Quill"))
		t.Must(err)
		e = erasing{c, t}.finished(e.Sequence)
		if e.Erased != 3 || len(e.Left) > 0 {
			t.Errorf("%d entries are erased, and %+v are left", e.Erased, e.Left)
		}
		hasNoTrace(t, p.voters[0].Config.DataDir, "Quill", "quill")
	})
}

// TestActionWithoutDataStillWaits has a condition that can't be decided without data, and would be false with any.
func TestActionWithoutDataStillWaits(t *testing.T) {
	t.Parallel()
	sim.Test(t, func(t *sim.T) {
		p := startProtected(t, 1, parsePolicy(t, plainPolicy+"protect: [{what: app.pay, by: security, if: has(danger)}]"))
		p.waits(only(p.as(olga).Authorize(t.Context(), client.Action{Source: "till", Kind: "app.pay", Command: []string{"pay"}})))
	})
}
