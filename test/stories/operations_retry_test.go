package stories

import (
	"fmt"
	"testing"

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
