package stories

import (
	"fmt"
	"testing"
	"time"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/internal/faults"
	"github.com/exonode/exonode/internal/timing/wait"
	"github.com/exonode/exonode/test/sim"
)

// TestFailedOperationKeepsItsApprovalToItself lets an approved promotion fail, so that its permit stays open. The permit
// serves neither another operator nor another node.
func TestFailedOperationKeepsItsApprovalToItself(t *testing.T) {
	t.Parallel()
	sim.Test(t, func(t *sim.T) {
		p := startProtected(t, 1, protectingAll(t))
		promote := func(k token, n *sim.Node) error { return p.as(k).Promote(t.Context(), n.Process().NodeID()) }
		other := p.join(t.AddStandby(p.voters...))
		unfit := t.AddStandby(p.voters...)
		unfit.Config.Checkpoints.Off = true // a voter must sign checkpoints
		unfit.Config.Cluster = p.file
		t.Start(unfit)
		t.Await(func() error { return lacking(fmt.Sprint(promote(olga, unfit)), []string{"requires 1 approval"}) })
		t.Must(p.decide(anna, p.waits(promote(olga, unfit)), true))
		refuses(t, promote(olga, unfit), "can't become a voter yet")

		p.waits(promote(bert, unfit))
		p.waits(promote(olga, other))
		refuses(t, promote(olga, unfit), "can't become a voter yet")
	})
}

// TestExpiredPermitServesNoRetry lets an approved promotion fail, and repeats it after the day that its permit lasts.
func TestExpiredPermitServesNoRetry(t *testing.T) {
	t.Parallel()
	sim.Test(t, func(t *sim.T) {
		p := startProtected(t, 1, protectingAll(t))
		p.voters[0].Stop()
		p.voters[0].Config.Chaos = true // so that its clock can be set
		t.Start(p.voters[0])
		unfit := t.AddStandby(p.voters...)
		unfit.Config.Chaos = true
		unfit.Config.Checkpoints.Off = true // a voter must sign checkpoints
		unfit.Config.Cluster = p.file
		t.Start(unfit)
		promote := func() error { return p.as(olga).Promote(t.Context(), unfit.Process().NodeID()) }
		setClocks := func(ahead time.Duration) {
			plan := faults.Plan{Clock: faults.Clock{Offset: faults.Duration(ahead)}}
			t.Must(p.voters[0].Process().Faults().Apply(plan))
			t.Must(unfit.Process().Faults().Apply(plan))
			// A node waits a minute before it trusts a new time. The chain's time then follows its next entry.
			wait.For(t.Context(), 2*time.Minute)
			tick := chain.Event{Workspace: "shop", Source: "till", ID: ahead.String(), Kind: "app.view"}
			p.waits(only(p.as(olga).Append(t.Context(), tick)))
		}
		t.Await(func() error { return lacking(fmt.Sprint(promote()), []string{"requires 1 approval"}) })
		first := p.waits(promote())
		t.Must(p.decide(anna, first, true))
		refuses(t, promote(), "can't become a voter yet")

		setClocks(23 * time.Hour)
		refuses(t, promote(), "can't become a voter yet")
		setClocks(25 * time.Hour)
		if again := p.waits(promote()); again == first {
			t.Errorf("the promotion waits for request %d again", first)
		}
	})
}

// TestStatusRemindsOfAnApprovedOperation lets one approval lapse, and carries out the next.
func TestStatusRemindsOfAnApprovedOperation(t *testing.T) {
	t.Parallel()
	sim.Test(t, func(t *sim.T) {
		p := startProtected(t, 1, protectingAll(t))
		n := p.voters[0]
		n.Stop()
		n.Config.Chaos = true // so that its clock can be set
		t.Start(n)
		rotate := func() error { return p.as(bert).RotateNodeKey(t.Context(), n.Process().NodeID()) }
		reminds := func(texts ...string) {
			t.Helper()
			_, answer, err := p.as(olga).ClusterAnswer(t.Context())
			t.Must(err)
			var found []string
			for _, item := range answer.GetUpkeep().GetRunningOut() {
				if item.GetWhat() == "operation" {
					found = append(found, item.GetProblem()+" "+item.GetRemedy())
				}
			}
			if len(found) != min(len(texts), 1) {
				t.Fatalf("the reminders are %q, want %q", found, texts)
			}
			t.Must(lacking(fmt.Sprint(found), texts))
		}
		t.Await(func() error { return lacking(fmt.Sprint(rotate()), []string{"requires 1 approval"}) })
		request := p.waits(rotate())
		reminds()
		t.Must(p.decide(anna, request, true))
		reminds("bert has approval to rotate a node's keys", "repeat the command")

		t.Must(n.Process().Faults().Apply(faults.Plan{Clock: faults.Clock{Offset: faults.Duration(25 * time.Hour)}}))
		wait.For(t.Context(), 2*time.Minute) // a node waits a minute before it trusts a new time
		p.waits(only(p.as(olga).Append(t.Context(), chain.Event{Workspace: "shop", Source: "till", ID: "1", Kind: "app.view"})))
		reminds("the approval expired", "opens a new request")
		t.Must(p.decide(anna, p.waits(rotate()), true))
		reminds("repeat the command")
		t.Must(rotate())
		reminds()
	})
}
