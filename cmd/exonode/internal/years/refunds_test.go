package years

import (
	"github.com/exonode/exonode/api"
)

// refundEvery is the number of weeks between refunds. The first comes after the team's first tokens have ended, unused.
const refundEvery = 13

// refunds are rare events that the team finance must approve.
type refunds struct {
	idle
	*story
	// waiting is the request of a refund that the team couldn't approve last week, or 0.
	waiting uint64
}

func (r *refunds) week() {
	r.approveWaiting()
	if r.weeks%refundEvery != 1 || r.weeks < 2*refundEvery {
		return
	}
	c := r.cluster.connect(r.cluster.leader(), r.wires.bank)
	defer c.Close()
	_, err := c.Append(r.ctx, r.events.next("refunds", "refund.issue"))
	if api.CodeOf(err) != api.Escalated {
		failf("a refund: want a request, got %v", err)
	}
	request := api.AsError(err).Sequence
	if err := r.staff.approve(request); err != nil {
		r.waiting = request
		r.operator.suffer(r.blocked(err))
	}
}

func (r *refunds) approveWaiting() {
	if r.waiting == 0 {
		return
	}
	if err := r.staff.approve(r.waiting); err != nil {
		failf("a week after the repair: %w", err)
	}
	r.waiting = 0
}

// blocked describes a team that can't approve.
func (r *refunds) blocked(cause error) harm {
	at := r.staff.lastsUntil(finance, refundApprovals)
	// Nothing foretells a departure. But the refund comes more than a month after it.
	if at.Before(r.turnover.departure.Add(month)) {
		at = r.now()
	}
	return harm{
		sort: blockedTeam, cause: cause, at: at,
		foretold: func(it item) bool { return it.What == "approvers" && it.Subject == "refund.issue" },
	}
}
