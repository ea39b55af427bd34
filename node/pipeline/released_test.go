package pipeline_test

import (
	"fmt"
	"regexp"
	"testing"
	"testing/synctest"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/node/pipeline"
)

// TestReleasedSentences checks the texts that the programs of release a88cfd9c match, so they must not change. It also
// checks that a follower passes on the leader's reason and limit, and that both can be read from an older node's text.
func TestReleasedSentences(t *testing.T) {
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
		for _, test := range []struct {
			err     error
			message string
			reason  api.Reason
			limit   int64
		}{
			{send("denied", &chain.Effect{9999}, "t"), `is already used: its event was denied \(entry \d+\)$`, "event_refused", 0},
			{pipeline.NotComparable(g.fsm.View(), "tool.register"), `is already used: .*redact`, "event_erased", 0},
			{pipeline.NotComparable(g.fsm.View(), catalog.KindChainRedact), `is already used: .*redact`, "event_erased", 0},
			{send("large", nil, fmt.Sprintf("%200s", "")), `^payload: 216 bytes, limit 200`, "", 200},
			{send("waits", &chain.Effect{6000}, "t"), `: request \d+$`, "", 0},
			{pipeline.Refusal(gates.ErrNotApprover), `^the principal has no role that can decide this request`, "not_approver", 0},
			{pipeline.Refusal(gates.ErrNotRequester), `^only the requester can withdraw a request`, "not_requester", 0},
		} {
			e := api.AsError(test.err)
			if e == nil || !regexp.MustCompile(test.message).MatchString(e.Message) || e.Reason != test.reason || e.PayloadLimit != test.limit {
				t.Errorf("got %#v, want %s, reason %q and limit %d", e, test.message, test.reason, test.limit)
			} else if old := (&api.Error{Code: e.Code, Message: e.Message}); api.ReasonOf(old) != test.reason || api.PayloadLimitOf(old) != test.limit {
				t.Errorf("%q from an older node has reason %q and limit %d", e.Message, api.ReasonOf(old), api.PayloadLimitOf(old))
			}
		}
	})
}
