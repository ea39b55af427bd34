package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/fsm"
)

// docketEvery is the interval at which the leader checks for waiting periods and deadlines that
// have ended.
const docketEvery = time.Second

// runDocket commits approved events after their waiting period, and records expired requests
// and overdue reviews. It runs on the leader. Two leaders may do the same work: the state
// machine accepts each event once.
func (n *Node) runDocket(ctx context.Context) {
	tick := time.NewTicker(docketEvery)
	defer tick.Stop()
	for {
		state := n.fsm.View().Gates()
		due := state.Due()
		for _, seq := range due.Release {
			if err := n.release(ctx, seq); err != nil && ctx.Err() == nil {
				n.log.Warn("failed to commit an approved event; will retry", "request", seq, "error", err)
			}
		}
		var late []fsm.Proposal
		for _, seq := range due.Expired {
			late = n.overdue(late, catalog.KindGovernanceExpire, seq, catalog.GovernanceExpire{
				RequestID: strconv.FormatUint(seq, 10), RequestSeq: int64(seq),
			})
		}
		for _, r := range state.Reviews() {
			if !r.Overdue && r.Deadline <= state.Covered() {
				late = n.overdue(late, catalog.KindGovernanceReviewOverdue, r.Sequence, catalog.GovernanceReviewOverdue{
					ReviewID: r.ID, SubjectSeq: int64(r.Sequence), Deadline: r.Deadline,
				})
			}
		}
		if err := n.seal(ctx, late); err != nil && ctx.Err() == nil {
			n.log.Warn("failed to record expired requests or overdue reviews; will retry", "error", err)
		}
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
	}
}

// release proposes the event of a request, and returns once its outcome is known.
func (n *Node) release(ctx context.Context, request uint64) error {
	pending, err := n.pipeline.Release(request)
	if err != nil {
		return err
	}
	acks, err := pending.Wait(ctx)
	if err != nil {
		return err
	}
	if e := (*api.Error)(nil); errors.As(acks[0].Err, &e) && e.Code == api.GateDenied {
		return nil // the denial has its own entry
	}
	return acks[0].Err
}

// overdue adds an event to late. It records that the deadline of the request or review in entry
// seq has passed.
func (n *Node) overdue(late []fsm.Proposal, kind string, seq uint64, payload any) []fsm.Proposal {
	p, err := n.own(kind, n.witness.id(fmt.Sprintf("%s/%d", kind, seq)), strconv.FormatUint(seq, 10), payload)
	if err != nil {
		n.log.Error("failed to encode an expired request or overdue review", "entry", seq, "error", err)
		return late
	}
	return append(late, p)
}

// seal commits events of this node, on the leader. An event that is already committed under the same ID
// counts as committed.
func (n *Node) seal(ctx context.Context, proposals []fsm.Proposal) error {
	if len(proposals) == 0 {
		return nil
	}
	pending, err := n.pipeline.Witness(proposals)
	if err != nil {
		return err
	}
	acks, err := pending.Wait(ctx)
	for _, ack := range acks {
		if api.CodeOf(ack.Err) != api.Conflict {
			err = cmp.Or(err, ack.Err)
		}
	}
	return err
}
