package membership

import (
	"errors"
	"log/slog"
	"slices"
	"testing"
	"time"

	"github.com/hashicorp/raft"
)

// votersLike returns the input for voters n1, n2, …, of which n1 leads. Each is a letter: c has caught up, l lags,
// u hasn't reported yet, and d is dead.
func votersLike(states string) PlanInput {
	now := time.Unix(1e6, 0)
	in := PlanInput{Now: now, Self: "s1", LeaderSince: now.Add(-time.Hour), GossipSince: now.Add(-time.Hour), Policy: DefaultPolicy(), Goal: 100}
	for i, state := range states {
		id := string(rune('1' + i))
		s := Server{ServerID: "s" + id, NodeID: "n" + id, Voter: true, Entries: map[rune]uint64{'c': 100, 'l': 99}[state]}
		if state == 'd' {
			s.Contact = time.Hour
		}
		in.Servers = append(in.Servers, s)
	}
	return in
}

// TestEveryWayOutNeedsCaughtUpQuorum gives the same clusters to a request, to the plan, and to autopilot.
func TestEveryWayOutNeedsCaughtUpQuorum(t *testing.T) {
	for _, c := range []struct {
		voters, node string
		waits        bool
	}{
		{"ccc", "n2", false},
		{"ccl", "n2", true},
		{"ccl", "n1", true},
		{"ccl", "n3", false},
		{"uuu", "n2", true}, // a cluster's first seconds
		{"cld", "n3", false},
		{"ccccl", "n2", false},
		{"cccll", "n2", true},
		{"cccld", "n1", true},
		{"cl", "n1", true},
		{"cl", "n2", false},
	} {
		in := votersLike(c.voters)
		check := func(way string, err error) {
			t.Helper()
			if errors.Is(err, ErrLagging) != c.waits || err != nil && !c.waits {
				t.Errorf("%s of %s among %s: %v", way, c.node, c.voters, err)
			}
		}
		check("the request", MayRemove(in, c.node))
		id := raft.ServerID("s" + c.node[1:])
		for way, change := range map[string]func(recordingRaft, raft.ServerID, uint64, time.Duration) raft.IndexFuture{
			"autopilot's demotion": recordingRaft.DemoteVoter,
			"autopilot's removal":  recordingRaft.RemoveServer,
		} {
			f := newFakeRaft("12345"[:len(c.voters)], "")
			changer := NewChanger(f, f.record, slog.New(slog.DiscardHandler))
			check(way, change(recordingRaft{Raft: f, ctx: t.Context(), changer: changer, input: func() PlanInput { return in }}, id, 0, 0).Error())
			if changed := len(f.done) > 0; changed == c.waits {
				t.Errorf("%s of %s among %s has done %q", way, c.node, c.voters, f.done)
			}
		}
		in.Removed = []string{c.node}
		if plan := Plan(in); plans(plan, DoWait) != c.waits || plans(plan, DoRemove, DoTransfer) == c.waits {
			t.Errorf("the plan for %s among %s is %+v", c.node, c.voters, plan)
		}
	}
}

func plans(plan []Action, wanted ...Do) bool {
	return slices.ContainsFunc(plan, func(a Action) bool { return slices.Contains(wanted, a.Do) })
}

func TestRemovalsThatNeedNoWait(t *testing.T) {
	confirmed := votersLike("ccl")
	confirmed.Removed = []string{"n2"}
	confirmed.Confirming = []string{"n1", "n3"}
	emptied := votersLike("ccl")
	emptied.Joins = []Member{{NodeID: "n2", ServerID: "s2b"}}
	for name, in := range map[string]PlanInput{"a checkpoint has confirmed the others": confirmed, "the node has lost its disk": emptied} {
		if plan := Plan(in); !plans(plan, DoRemove) {
			t.Errorf("%s: the plan is %+v", name, plan)
		}
	}
}

// TestDeadVotersCanBeRemovedBesideLeavingOnes checks the way out for a cluster whose receipts have stopped.
func TestDeadVotersCanBeRemovedBesideLeavingOnes(t *testing.T) {
	for voters, leaving := range map[string][]string{"ccd": {"n2"}, "cccdd": {"n2", "n3"}} {
		in := votersLike(voters)
		in.Removed = leaving
		for _, s := range in.Servers[1+len(leaving):] {
			if err := MayRemove(in, s.NodeID); err != nil {
				t.Errorf("%s among %s: %v", s.NodeID, voters, err)
			}
		}
	}
}

func TestLeaderHandsOverToCaughtUpVoter(t *testing.T) {
	in := votersLike("clccc")
	in.Removed = []string{"n1"}
	if plan := Plan(in); len(plan) != 1 || plan[0].Do != DoTransfer || plan[0].NodeID != "n3" {
		t.Errorf("the plan is %+v", plan)
	}
}
