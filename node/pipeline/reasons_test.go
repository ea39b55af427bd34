package pipeline_test

import (
	"fmt"
	"testing"
	"testing/synctest"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/node/pipeline"
)

// TestReasons checks the reasons and limits of refusals, which a follower must pass on from the leader.
func TestReasons(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, m := newGroup(t, gates.Production), new(mesh)
		leader, stopLeader := start(g, m, "n1", pipeline.Limits{Payload: 200})
		defer stopLeader()
		follower, stopFollower := start(g, m, "n2", pipeline.Limits{})
		defer stopFollower()
		leader.SetRole(pipeline.Role{Leading: true})
		follower.SetRole(pipeline.Role{Leader: "n1"})
		send := func(id string, effect *chain.Effect, name string) error {
			acks, err := submit(t.Context(), follower, chain.Event{
				Workspace: "default", Source: "test", ID: id, Kind: "tool.register",
				Payload: fmt.Appendf(nil, `{"tool_name":%q}`, name), ContentType: "application/json", DeclaredEffect: effect,
			})
			if err != nil {
				t.Fatal(err)
			}
			return acks[0].Err
		}
		if err := send("denied", &chain.Effect{9999}, "t"); code(err) != api.GateDenied {
			t.Fatal(err)
		}
		for i, test := range []struct {
			err    error
			reason api.Reason
			limit  int64
		}{
			{send("denied", &chain.Effect{9999}, "t"), api.EventRefused, 0},
			{pipeline.NotComparable(g.fsm.View(), "tool.register"), api.EventErased, 0},
			{pipeline.NotComparable(g.fsm.View(), catalog.KindChainRedact), api.EventErased, 0},
			{send("large", nil, fmt.Sprintf("%200s", "")), "", 200},
			{send("waits", &chain.Effect{6000}, "t"), "", 0},
			{pipeline.Refusal(gates.ErrNotApprover), api.NotApprover, 0},
			{pipeline.Refusal(gates.ErrNotRequester), api.NotRequester, 0},
		} {
			e := api.AsError(test.err)
			if e == nil || e.Reason != test.reason || e.PayloadLimit != test.limit {
				t.Errorf("case %d: got %#v, want reason %q and limit %d", i, e, test.reason, test.limit)
			}
		}
	})
}
