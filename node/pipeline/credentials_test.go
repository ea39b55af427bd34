package pipeline_test

import (
	"encoding/json"
	"maps"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/node/pipeline"
)

// town returns a group whose chain has an operator, and sven, who submits to workspace
// default.
func town(t *testing.T) *group {
	policy, err := gates.BuiltIn(gates.Development)
	if err != nil {
		t.Fatal(err)
	}
	return newGroupUnder(t, &policy, func(g *fsm.Genesis) {
		g.Grants = []json.RawMessage{
			json.RawMessage(`{"principal":"olga","role":"operator"}`),
			json.RawMessage(`{"principal":"jane","role":"judge"}`),
			json.RawMessage(`{"principal":"lena","role":"legislator"}`),
			json.RawMessage(`{"principal":"sven","role":"submitter","scope":"workspace=default"}`),
		}
	})
}

// identify takes a token for its principal's name.
func identify(token nodeapi.Secret) (nodeapi.Caller, error) {
	if token == "" || token == "revoked" {
		return nodeapi.Caller{}, &api.Error{Code: api.Unauthorized, Message: "not let in"}
	}
	return nodeapi.Caller{Principal: string(token), Credential: "token", Token: token}, nil
}

func as(principal, token string) nodeapi.Caller {
	return nodeapi.Caller{Principal: principal, Credential: "token", Token: nodeapi.Secret(token)}
}

// TestLeaderIdentifies: what a follower forwards is of who shows it, and may do it.
func TestLeaderIdentifies(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := town(t)
		m := &mesh{identify: identify}
		leader, stopLeader := start(g, m, "n1", pipeline.Limits{})
		defer stopLeader()
		follower, stopFollower := start(g, m, "n2", pipeline.Limits{})
		defer stopFollower()
		leader.SetRole(pipeline.Role{Leading: true})
		follower.SetRole(pipeline.Role{Leader: "n1"})
		elsewhere := event(9)
		elsewhere.Workspace = "other"
		for i, test := range []struct {
			name   string
			caller nodeapi.Caller
			event  chain.Event
			want   api.Code
		}{
			{"sven", as("sven", "sven"), event(0), ""},
			{"sven again", as("sven", "sven"), event(1), ""},
			{"sven elsewhere", as("sven", "sven"), elsewhere, api.Unauthorized},
			{"olga, who operates", as("olga", "olga"), event(2), api.Unauthorized},
			{"olga as sven", as("sven", "olga"), event(3), api.Unauthorized},
			{"no token", as("sven", ""), event(4), api.Unauthorized},
			{"a revoked token", as("sven", "revoked"), event(5), api.Unauthorized},
			{"local", local, event(6), api.Unauthorized},
		} {
			pending, err := follower.Submit(t.Context(), test.caller, []chain.Event{test.event})
			if err != nil {
				t.Fatal(err)
			}
			acks, err := pending.Wait(t.Context())
			if err != nil || code(acks[0].Err) != test.want {
				t.Errorf("%d, %s: %+v, %v, want %q", i, test.name, acks, err, test.want)
			}
		}
		// What a follower says of others without their tokens is its word alone, and not on record.
		told := make(map[string]int)
		for d, n := range g.denied {
			told[d.Principal+" "+d.Workspace] += n
		}
		if want := map[string]int{"sven other": 1, "olga default": 1}; !maps.Equal(told, want) {
			t.Errorf("told of %v, want %v", told, want)
		}
		// A stream at the leader itself, whose token was revoked since.
		pending, err := leader.Submit(t.Context(), as("sven", "revoked"), []chain.Event{event(7)})
		if err != nil {
			t.Fatal(err)
		}
		if acks, err := pending.Wait(t.Context()); err != nil || code(acks[0].Err) != api.Unauthorized {
			t.Errorf("at the leader: %+v, %v", acks, err)
		}
		if ids := g.sealed(); len(ids) != 2 {
			t.Errorf("sealed %v", ids)
		}
		g.verify()
	})
}

// TestGovernedBeforeCommit has what governs an event change between its evaluation and its
// own command: it is looked at again, and not sealed.
func TestGovernedBeforeCommit(t *testing.T) {
	stricter, err := gates.BuiltIn(gates.Development)
	if err != nil {
		t.Fatal(err)
	}
	stricter.Overrides = []gates.Override{{Kind: "tool.execute", AtLeast: chain.Deny}}
	for name, test := range map[string]struct {
		by, kind, subject string
		payload           func(gates.State) any
		want              api.Code
	}{
		"revocation": {"olga", catalog.KindAuthRevoke, gates.RoleSubject(gates.Submitter, "sven"), func(gates.State) any {
			return catalog.AuthRevoke{Principal: "sven", Role: "submitter", Scope: "workspace=default", RevokedBy: "olga"}
		}, api.Unauthorized},
		"suspension": {"jane", catalog.KindAuthSuspend, "sven", func(gates.State) any { return catalog.AuthSuspend{Principal: "sven"} }, api.Unauthorized},
		"amendment":  {"lena", catalog.KindGovernanceAmend, "", func(s gates.State) any { return s.AmendPayload(&stricter, "r") }, api.GateDenied},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				g := town(t)
				p, stop := start(g, &mesh{identify: identify}, "n1", pipeline.Limits{})
				defer stop()
				g.mu.Lock()
				g.outcome = func(n int) outcome {
					if n == 0 {
						return waits
					}
					return commits
				}
				g.mu.Unlock()
				p.SetRole(pipeline.Role{Leading: true})
				e := event(0)
				e.Kind, e.Payload = "tool.execute", []byte(`{"agent_id":"a","tool":"t","args_hash":""}`)
				pending, err := p.Submit(t.Context(), as("sven", "sven"), []chain.Event{e})
				if err != nil {
					t.Fatal(err)
				}
				synctest.Wait() // raft has the command
				view := g.fsm.View()
				payload, err := json.Marshal(test.payload(view.Gates()))
				if err != nil {
					t.Fatal(err)
				}
				command, err := (&fsm.Command{Batch: &fsm.Batch{
					Stamp: time.Now().UnixNano(), Node: "n2", Revision: view.Revision(),
					Events: []fsm.Proposal{{
						Event: chain.Event{
							Workspace: "system", Source: "exonode:api", ID: "r", Kind: test.kind, SchemaVersion: 1,
							Subject: test.subject, Payload: payload, ContentType: "application/json", Salt: new([chain.SaltSize]byte),
						},
						Principal: test.by,
					}},
				}}).AppendBinary(nil)
				if err != nil {
					t.Fatal(err)
				}
				g.mu.Lock()
				r, ok := g.append(raft.LogCommand, command).(*fsm.BatchResult) // by another leader
				g.mu.Unlock()
				if !ok || r.Results[0].Status != fsm.Appended {
					t.Fatalf("%+v", r)
				}
				g.release()
				acks, err := pending.Wait(t.Context())
				if err != nil || code(acks[0].Err) != test.want || len(g.sealed()) != 0 {
					t.Errorf("%+v, %v; sealed %v", acks, err, g.sealed())
				}
			})
		})
	}
}
