package client_test

import (
	"context"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/exonode/exonode/api"
	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
	"github.com/exonode/exonode/client"
)

// switched are credentials that the test replaces.
type switched struct {
	atomic.Pointer[client.Credential]
}

func (s *switched) Current() *client.Credential { return s.Load() }
func (s *switched) Renew(_ context.Context, refused *client.Credential, _ bool) bool {
	return s.Load() != refused
}

// TestRevokedAtLeader checks that queued events don't become dead letters if the leader learns of a revocation before
// the node that has the stream. Each event then gets the refusal as its own answer.
func TestRevokedAtLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cl := newCluster(t, address(0))
		cl.nodes[address(0)].onMessage = func(message int, _ []*exonodev1.Event) fault {
			if message < 3 {
				return fault{code: api.Unauthorized, reason: api.CredentialUnknown}
			}
			return fault{}
		}
		d := openDurable(t, cl.client(func(*client.Config) {}), t.TempDir(), client.DurableOptions{
			Refused: func(l client.DeadLetter) { t.Errorf("dead letter %s: %v", l.Event.ID, l.Err) },
		})
		enqueue(t, d, 0, 10)
		if err := d.Flush(t.Context()); err != nil || cl.size() != 10 {
			t.Errorf("%d entries, %v", cl.size(), err)
		}
	})
}

// TestStreamMovesOn checks that an open stream gives way to one with the new credential, even while the old one works.
// No event in flight is sent twice.
func TestStreamMovesOn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cl, credentials := newCluster(t, address(0)), new(switched)
		credentials.Store(&client.Credential{Token: "old"})
		n := cl.nodes[address(0)]
		n.onMessage = func(message int, _ []*exonodev1.Event) fault {
			if message == 0 {
				credentials.Store(&client.Credential{Token: "new"})
			}
			return fault{}
		}
		c := cl.client(func(cfg *client.Config) { cfg.Credentials = credentials })
		for i := range 5 {
			if ack, err := c.Append(t.Context(), testEvent(i)); err != nil || ack.Duplicate {
				t.Errorf("event %d: %+v, %v", i, ack, err)
			}
		}
		var shown []string
		n.set(func(n *node) {
			for _, h := range n.headers {
				shown = append(shown, h.Get("Authorization"))
			}
		})
		if !slices.Equal(slices.Compact(shown), []string{"Bearer old", "Bearer new"}) {
			t.Errorf("the streams had %q", shown)
		}
	})
}

// replaced switches to a new token once a node refuses the old one.
type replaced struct{ switched }

func (r *replaced) Renew(_ context.Context, refused *client.Credential, _ bool) bool {
	return refused.Token == "old" && r.CompareAndSwap(refused, &client.Credential{Token: "new"})
}

// TestRenewsByReason checks which refusals make a client renew its credential.
func TestRenewsByReason(t *testing.T) {
	for name, test := range map[string]struct {
		reason  api.Reason
		message string
		renews  bool
	}{
		"missing":              {"credential_missing", "reworded", true},
		"unknown":              {"credential_unknown", "reworded", true},
		"expired":              {"credential_expired", "reworded", true},
		"no reason":            {"", "the token has expired", false},
		"the reason overrules": {"not_approver", "the token has expired", false},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				cl, credentials := newCluster(t, address(0)), new(replaced)
				credentials.Store(&client.Credential{Token: "old"})
				cl.nodes[address(0)].onMessage = func(int, []*exonodev1.Event) fault {
					if credentials.Load().Token == "old" {
						return fault{refuse: &api.Error{Code: api.Unauthorized, Reason: test.reason, Message: test.message}}
					}
					return fault{}
				}
				c := cl.client(func(cfg *client.Config) { cfg.Credentials = credentials })
				if _, err := c.Append(t.Context(), testEvent(0)); (err == nil) != test.renews {
					t.Errorf("got %v with the %s token", err, credentials.Load().Token)
				}
			})
		})
	}
}
