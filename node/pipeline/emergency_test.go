package pipeline_test

import (
	"context"
	"encoding/json"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/node/pipeline"
)

// few leave room for little.
var few = pipeline.Limits{QueueEvents: 4, InFlight: 1, CommandBytes: 1}

// narrow starts a leader and a follower with few.
func narrow(g *group, m *mesh) (leader, follower *pipeline.Pipeline, stop func()) {
	leader, stopLeader := start(g, m, "n1", few)
	follower, stopFollower := start(g, m, "n2", few)
	leader.SetRole(pipeline.Role{Leading: true})
	follower.SetRole(pipeline.Role{Leader: "n1"})
	return leader, follower, func() { stopFollower(); stopLeader() }
}

// TestEmergencyOvertakes: a flood that fills the queue keeps neither an emergency from being declared
// nor its event from the chain, on the leader and elsewhere. What is proposed stays before them, and
// the others stay in their order.
func TestEmergencyOvertakes(t *testing.T) {
	for _, through := range []string{"n1", "n2"} {
		t.Run(through, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				g := newGroup(t, gates.Production)
				g.outcome = func(int) outcome { return waits }
				m := new(mesh)
				leader, follower, stop := narrow(g, m)
				defer stop()
				next, order := 0, make(map[*pipeline.Pipeline][]string)
				flood := func(p *pipeline.Pipeline) {
					for {
						synctest.Wait()
						e := event(next)
						e.Priority = 1 // anybody may say so
						if _, err := p.Submit(t.Context(), local, []chain.Event{e}); code(err) == api.QueueFull {
							return
						} else if err != nil {
							t.Fatal(err)
						}
						order[p] = append(order[p], e.ID)
						next++
					}
				}
				flood(leader)

				urgent, declaration := fire(t, g)
				answer := func(pending nodeapi.Pending, err error) nodeapi.Ack {
					t.Helper()
					if err != nil {
						t.Fatal(err)
					}
					for range 2 { // what is proposed, and what is to overtake the rest
						synctest.Wait()
						g.release()
					}
					synctest.Wait()
					acks, err := pending.Wait(t.Context())
					if err != nil || acks[0].Err != nil {
						t.Fatalf("%+v, %v", acks, err)
					}
					return acks[0]
				}
				declared := answer(leader.SubmitActs(context.Background(), []fsm.Proposal{declaration}))

				flood(follower)
				flood(leader)
				urgent.Causes = []uint64{declared.Sequence}
				p := m.nodes[through]
				if ack := answer(p.Submit(t.Context(), local, []chain.Event{urgent})); ack.Verdict.Emergency != declared.Sequence {
					t.Errorf("the event: %+v", ack.Verdict)
				}

				g.mu.Lock()
				g.outcome = func(int) outcome { return commits }
				g.mu.Unlock()
				g.release()
				time.Sleep(time.Minute)
				synctest.Wait()
				ids := g.sealed()
				if want := []string{"0", "declaration", "1", "fire"}; !slices.Equal(ids[:4], want) {
					t.Errorf("the chain begins with %v, want %v", ids, want)
				}
				for p, want := range order {
					got := slices.DeleteFunc(slices.Clone(ids), func(id string) bool { return !slices.Contains(want, id) })
					if !slices.Equal(got, want) {
						t.Errorf("of %v, the order is %v", want, got)
					}
					if n := p.QueueLen(); n != 0 {
						t.Errorf("%d events wait", n)
					}
				}
				g.verify()
			})
		})
	}
}

// TestUrgentHaveRoom: who has declared an emergency and sends its event again and again, while the leader
// hangs, gets so many calls, and so much of the queue, and no more. The others keep theirs.
func TestUrgentHaveRoom(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGroup(t, gates.Production)
		m := new(mesh)
		leader, follower, stop := narrow(g, m)
		defer stop()
		urgent, declaration := fire(t, g)
		pending, err := leader.SubmitActs(context.Background(), []fsm.Proposal{declaration})
		if err != nil {
			t.Fatal(err)
		}
		acks, err := pending.Wait(t.Context())
		if err != nil || acks[0].Err != nil {
			t.Fatal(err, acks)
		}
		urgent.Causes = []uint64{acks[0].Sequence}
		m.mu.Lock()
		m.silent = "n1"
		m.mu.Unlock()
		for taken := 0; ; taken++ {
			if _, err := follower.Submit(t.Context(), local, []chain.Event{urgent}); code(err) == api.QueueFull {
				break
			} else if err != nil || taken == 100 {
				t.Fatalf("%d are taken: %v", taken, err)
			}
			synctest.Wait()
		}
		m.mu.Lock()
		calls := m.calls
		m.mu.Unlock()
		if calls != 2*few.InFlight {
			t.Errorf("%d calls are open", calls)
		}
		if _, err := follower.Submit(t.Context(), local, []chain.Event{event(0)}); err != nil {
			t.Errorf("another event: %v", err)
		}
	})
}

// fire returns an event that can't wait, and what declares the emergency for it.
func fire(t *testing.T, g *group) (urgent chain.Event, declaration fsm.Proposal) {
	t.Helper()
	urgent = tool("fire")
	urgent.Salt = &[chain.SaltSize]byte{1}
	urgent.DeclaredEffect = &chain.Effect{7000}
	urgent.SetDefaults()
	digest, err := g.fsm.View().EmergencyDigest(&urgent)
	if err != nil {
		t.Fatal(err)
	}
	payload, err := json.Marshal(catalog.ChainEmergency{
		Operation: urgent.Kind, Reason: "fire", ReviewID: "review", ReviewDeadline: time.Now().Add(time.Hour).UnixNano(),
		Workspace: urgent.Workspace, Source: urgent.Source, ID: urgent.ID, Kind: urgent.Kind, Digest: digest.String(),
	})
	if err != nil {
		t.Fatal(err)
	}
	declaration = act("local", catalog.KindChainEmergency, "declaration", string(payload))
	declaration.Subject = urgent.Kind
	return urgent, declaration
}
