package stories

import (
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/exonode/exonode/chain/checkpoint"
	"github.com/exonode/exonode/node/checkpoints"
	"github.com/exonode/exonode/test/sim"
)

// TestFirstTrustFileFollows promotes a standby, replaces a dead voter and rotates the log's key. Each time, the leader is killed
// before it has confirmed the change.
func TestFirstTrustFileFollows(t *testing.T) {
	withStandby(t, 3, func(t *sim.T, voters []*sim.Node, standby *sim.Node) {
		awaitKeys(t, voters)
		first, err := clientOf(t, standby).TrustPolicy(t.Context())
		t.Must(err)
		var calls sync.WaitGroup
		defer calls.Wait()

		// The killed leader may never answer the operator, so follows checks the outcome.
		dead := voters[0]
		operator := clientOf(t, standby)
		promoted := standby.Process().NodeID()
		calls.Go(func() { _ = operator.Promote(t.Context(), promoted) })
		killDuringChange(t, dead)
		voters = []*sim.Node{voters[1], voters[2], standby}
		follows(t, first, voters, dead)

		leader := voters[0]
		lead(t, leader)
		successor := t.AddNode(voters...)
		successor.Config.Name = dead.Config.Name
		t.Start(successor)
		killDuringChange(t, leader)
		t.Start(leader)
		t.AwaitWhole()
		voters = append(voters, successor)
		follows(t, first, voters)

		lead(t, leader)
		submit(t, leader, 1) // waits until the new leader serves
		atLeader := clientOf(t, leader)
		calls.Go(func() { _, _ = atLeader.RotateLogKey(t.Context()) })
		killDuringChange(t, leader)
		t.Start(leader)
		calls.Wait()
		follows(t, first, voters)
		if _, err := first.Verify(final(t, standby, submit(t, standby, 1))); err == nil {
			t.Error("the first keys still sign checkpoints")
		}
	})
}

// killDuringChange kills a leader as soon as its chain has a change of keys that no checkpoint confirms.
func killDuringChange(t *sim.T, leader *sim.Node) {
	t.Helper()
	process := leader.Process()
	limit := time.After(2 * time.Minute)
	for view := process.View(); !checkpoints.Unconfirmed(view); view = process.View() {
		select {
		case <-process.Grown(view.Head().Size):
		case <-limit:
			t.Fatalf("the keys don't change under %s", leader.Config.Name)
		}
	}
	leader.Crash()
	if !checkpoints.Unconfirmed(process.View()) {
		t.Fatalf("%s has confirmed the change before it was killed", leader.Config.Name)
	}
}

// follows checks that each running voter's steps lead from a trust file to exactly the voters, and to keys that sign a new entry.
func follows(t *sim.T, trust *checkpoint.Policy, running []*sim.Node, dead ...*sim.Node) {
	t.Helper()
	var want []string
	for _, n := range slices.Concat(running, dead) {
		want = append(want, "exonode/node/"+n.Process().NodeID())
	}
	slices.Sort(want)
	for _, n := range running {
		note := final(t, n, submit(t, n, 1))
		followed, err := clientOf(t, n).FollowTrust(t.Context(), trust)
		if err != nil {
			t.Fatalf("follow the steps of %s: %v", n.Config.Name, err)
		}
		var got []string
		for _, key := range followed.Policy.VoterKeys() {
			got = append(got, key.Name)
		}
		slices.Sort(got)
		if !slices.Equal(got, want) {
			t.Fatalf("the steps of %s lead to the voters %q, want %q", n.Config.Name, got, want)
		}
		_, err = followed.Policy.Verify(note)
		t.Must(err)
	}
}
