package sim

import (
	"context"
	"fmt"
	"net"
	"slices"
	"testing"
	"time"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/internal/faults"
	"github.com/exonode/exonode/internal/timing/wait"
	"github.com/exonode/exonode/node"
)

// failover is a cluster whose leader is about to suffer a fault.
type failover struct {
	*T
	nodes  []*Node
	events int
}

// startFailover starts voters that are a millisecond apart. Those with the given indexes have only raft's timers.
func startFailover(t *T, voters int, timersOnly ...int) *failover {
	f := &failover{T: t, nodes: t.AddCluster(voters)}
	for i, n := range f.nodes {
		t.c.net.distance(n.m.at, time.Millisecond)
		n.Config.Chaos = true
		n.Adapt = func(cfg *node.Config) { cfg.Platform.Without.Failover = slices.Contains(timersOnly, i) }
	}
	t.Start(f.nodes...)
	t.AwaitWhole()
	return f
}

// roles returns the leader, and the other voters.
func (f *failover) roles() (leader *Node, others []*Node) {
	leading := f.c.leading()
	i := slices.IndexFunc(f.nodes, func(n *Node) bool { return n.m == leading })
	return f.nodes[i], slices.Delete(slices.Clone(f.nodes), i, i+1)
}

func (f *failover) term(n *Node) uint64 {
	status, err := n.Process().Status(f.Context())
	f.Must(err)
	return status.Term
}

// write records an event through a node.
func (f *failover) write(n *Node) { f.Must(f.tryWrite(n)) }

func (f *failover) tryWrite(n *Node) error {
	ctx, cancel := context.WithTimeout(f.Context(), time.Minute)
	defer cancel()
	f.events++
	pending, err := n.Process().Submit(ctx, caller, []chain.Event{{Workspace: "shop", Source: "till", ID: fmt.Sprint(f.events), Kind: "app.view"}})
	if err != nil {
		return err
	}
	acks, err := pending.Wait(ctx)
	if err != nil {
		return err
	}
	return acks[0].Err
}

// pause applies a fault to the leader, and returns how long the next write takes, and how many terms that costs.
func (f *failover) pause(fault leaderFault) (took time.Duration, terms uint64) {
	leader, others := f.roles()
	f.write(others[0])
	before := f.term(leader)
	began := time.Now()
	written := make(chan error, 1)
	time.AfterFunc(time.Millisecond, func() { // a crash returns only once the old process has ended
		err := f.tryWrite(others[0])
		took = time.Since(began)
		written <- err
	})
	undo := fault(f, leader, others)
	f.Must(<-written)
	terms = f.term(others[0]) - before
	undo()
	f.AwaitWhole()
	wait.For(f.Context(), 3*time.Second)
	return took, terms
}

type leaderFault func(f *failover, leader *Node, others []*Node) (undo func())

func killed(f *failover, leader *Node, _ []*Node) func() {
	leader.Crash()
	return func() { f.Start(leader) }
}

func isolated(f *failover, leader *Node, others []*Node) func() { return f.Cut(leader, others...) }

// TestFailoverIsQuick loses three leaders in a row. Each loss may cost one term.
func TestFailoverIsQuick(t *testing.T) {
	for name, test := range map[string]struct {
		voters  int
		standby bool
		fault   leaderFault
		limit   time.Duration
	}{
		"killed":                  {3, false, killed, 150 * time.Millisecond},
		"cut off":                 {3, false, isolated, 650 * time.Millisecond},
		"killed, of five":         {5, false, killed, 300 * time.Millisecond},
		"cut off, of five":        {5, false, isolated, 800 * time.Millisecond},
		"killed beside a standby": {3, true, killed, 150 * time.Millisecond},
	} {
		t.Run(name, func(t *testing.T) {
			if testing.Short() && (test.voters > 3 || test.standby) {
				t.Skip("make test-full runs it")
			}
			t.Parallel()
			Test(t, func(t *T) {
				f := startFailover(t, test.voters)
				if test.standby {
					t.Start(t.AddStandby(f.nodes...))
					t.AwaitWhole()
				}
				for range 3 {
					took, terms := f.pause(test.fault)
					t.Logf("the pause lasted %v", took)
					if took > test.limit || terms != 1 {
						t.Errorf("want at most %v, and one term; got %d", test.limit, terms)
					}
				}
			})
		})
	}
}

// TestSlowDisksDontSplitTheVote makes a candidate's syncs outlast the time for which its backer stands back.
func TestSlowDisksDontSplitTheVote(t *testing.T) {
	if testing.Short() {
		t.Skip("make test-full runs it")
	}
	t.Parallel()
	Test(t, func(t *T) {
		f := startFailover(t, 3)
		for range 4 {
			_, terms := f.pause(func(f *failover, leader *Node, others []*Node) func() {
				slowDown(250*time.Millisecond, others[0].m, others[1].m)
				restart := killed(f, leader, others)
				return func() {
					slowDown(0, others[0].m, others[1].m)
					restart()
				}
			})
			if terms != 1 {
				t.Errorf("the election cost %d terms", terms)
			}
		}
	})
}

// TestFailoverFallsBack checks that raft's timers still elect if a voter doesn't take part, as one of 0.5.0 doesn't.
// It also shows that the limits above need the failover.
func TestFailoverFallsBack(t *testing.T) {
	t.Parallel()
	Test(t, func(t *T) {
		f := startFailover(t, 3, 1, 2)
		for range 3 {
			if took, _ := f.pause(killed); took < 700*time.Millisecond || took > 6*time.Second {
				t.Errorf("the pause lasted %v", took)
			}
		}
	})
}

// TestUnfitVoterGoesLast gives the voter that would win a tie a wrong clock.
func TestUnfitVoterGoesLast(t *testing.T) {
	t.Parallel()
	Test(t, func(t *T) {
		f := startFailover(t, 3)
		leader, others := f.roles()
		unfit := others[0]
		if others[1].Process().NodeID() < unfit.Process().NodeID() {
			unfit = others[1]
		}
		unfit.m.running().change(func(p *faults.Plan) { p.Clock.Offset = faults.Duration(time.Minute) })
		wait.For(t.Context(), time.Minute)
		leader.Crash()
		t.Await(func() error {
			if t.c.leading() == nil {
				return fmt.Errorf("no leader after %s", leader.m.name)
			}
			return nil
		})
		if t.c.leading() == unfit.m {
			t.Error("the node with the wrong clock has won")
		}
		unfit.m.running().change(func(p *faults.Plan) { p.Clock.Offset = 0 })
	})
}

// TestNoNeedlessElection disturbs a cluster in ways that must leave its leader in place.
func TestNoNeedlessElection(t *testing.T) {
	lasts := func(f *failover, d time.Duration, via *Node) {
		for end := time.Now().Add(d); time.Now().Before(end); wait.For(f.Context(), 200*time.Millisecond) {
			f.write(via)
		}
	}
	for name, disturb := range map[string]func(f *failover, leader *Node, others []*Node){
		"one follower loses the leader": func(f *failover, leader *Node, others []*Node) {
			for _, n := range others {
				heal := f.Cut(leader, n)
				lasts(f, 4*time.Second, leader)
				heal()
				lasts(f, 3*time.Second, leader)
			}
		},
		"short silences": func(f *failover, leader *Node, others []*Node) {
			for range 10 {
				f.write(leader)
				heal := f.Cut(leader, others...)
				wait.For(f.Context(), 250*time.Millisecond)
				heal()
				lasts(f, time.Second, leader)
			}
		},
		"connections are reset": func(f *failover, leader *Node, _ []*Node) {
			for range 10 {
				f.c.net.conns.Reset(net.JoinHostPort(leader.m.host, peerPort))
				lasts(f, time.Second, leader)
			}
		},
		"the followers' disks are slow": func(f *failover, leader *Node, others []*Node) {
			slowDown(1500*time.Millisecond, others[0].m, others[1].m)
			lasts(f, 10*time.Second, leader)
			slowDown(0, others[0].m, others[1].m)
		},
		"links of 80 ms": func(f *failover, leader *Node, _ []*Node) {
			f.c.net.distance(leader.m.at, 80*time.Millisecond)
			lasts(f, 20*time.Second, leader)
		},
	} {
		t.Run(name, func(t *testing.T) {
			if testing.Short() && name != "one follower loses the leader" {
				t.Skip("make test-full runs it")
			}
			t.Parallel()
			Test(t, func(t *T) {
				f := startFailover(t, 3)
				leader, others := f.roles()
				before := f.term(leader)
				disturb(f, leader, others)
				for _, n := range f.nodes {
					if after := f.term(n); after != before {
						t.Errorf("%s has gone from term %d to %d", n.m.name, before, after)
					}
				}
			})
		})
	}
}
