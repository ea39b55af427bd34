package stories

import (
	"testing"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/test/sim"
)

// approvedStep is a sender whose event has been approved, and so recorded. It has two earlier copies of the node's disk.
type approvedStep struct {
	*sender
	cluster                       *protected
	beforeRequest, beforeApproval sim.Disk
}

const stepWaits = "pay " + string(api.Escalated)

func withApprovedStep(t *testing.T, story func(t *sim.T, s *approvedStep)) {
	t.Parallel()
	sim.Test(t, func(t *sim.T) {
		policy := parsePolicy(t, plainPolicy+"protect: [{what: app.step, by: security}]\n")
		s := &approvedStep{cluster: startProtected(t, 1, policy)}
		s.sender = &sender{t: t, node: s.cluster.voters[0], dir: t.TempDir(), token: olga}
		s.open(client.DurableOptions{})
		s.beforeRequest = s.snapshot()
		s.deliver(step("pay"))
		s.beforeApproval = s.snapshot()
		s.approve()
		s.expect("pay", 0, 0, stepWaits)
		story(t, s)
	})
}

// approve approves the only open request.
func (s *approvedStep) approve() {
	s.t.Helper()
	open, err := s.cluster.as(anna).Requests(s.t.Context())
	s.t.Must(err)
	if len(open) != 1 {
		s.t.Fatalf("the open requests are %v, want one", open)
	}
	s.t.Must(s.cluster.decide(anna, open[0].Sequence, true))
}

// loseApproval goes back to a disk, and checks the sender's reports before and after another approval.
func (s *approvedStep) loseApproval(disk sim.Disk, setAside int, refused ...string) {
	s.t.Helper()
	s.node.Crash()
	s.recoverFrom(disk, 0)
	s.expect("", 0, setAside, refused...)
	s.approve()
	s.expect("pay", 0, setAside, refused...)
}

func TestLostRequestIsMadeAgain(t *testing.T) {
	withApprovedStep(t, func(_ *sim.T, s *approvedStep) {
		s.loseApproval(s.beforeRequest, 1, stepWaits, stepWaits)
	})
}

func TestAcknowledgedEventWhoseApprovalIsLostIsSetAside(t *testing.T) {
	withApprovedStep(t, func(_ *sim.T, s *approvedStep) {
		s.deliver(step("pay"))
		s.loseApproval(s.beforeApproval, 1, stepWaits, stepWaits)
	})
}

// The sender has only seen the event wait, and has nothing to report.
func TestRequestWhoseApprovalIsLostWaitsAgain(t *testing.T) {
	withApprovedStep(t, func(_ *sim.T, s *approvedStep) {
		s.loseApproval(s.beforeApproval, 0, stepWaits)
	})
}
