package node

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/internal/timing/wait"
	"github.com/exonode/exonode/node/nodeapi"
)

// docketEvery is the interval at which the leader checks for waiting periods and deadlines that
// have ended.
const docketEvery = time.Second

// runDocket commits approved events after their waiting period, and records expired requests
// and overdue reviews. It runs on the leader. Two leaders may do the same work: the state
// machine accepts each event once.
func (l *leadership) runDocket(ctx context.Context) {
	for {
		state := l.store.view().Gates()
		due := state.Due()
		for _, seq := range due.Release {
			if err := l.release(ctx, seq); err != nil && ctx.Err() == nil {
				l.log.Warn("failed to commit an approved event; will retry", "request", seq, "error", err)
			}
		}
		var late []nodeapi.Act
		overdue := func(seq uint64, payload any) {
			id := l.journal.ID(fmt.Sprintf("%s/%d", catalog.KindOf(payload), seq))
			late = append(late, nodeapi.Act{ID: id, Payload: payload})
		}
		for _, seq := range due.Expired {
			overdue(seq, catalog.GovernanceExpire{
				RequestID: strconv.FormatUint(seq, 10), RequestSeq: int64(seq),
			})
		}
		for _, g := range due.Lapsed {
			overdue(g.Sequence, catalog.GovernanceGrantExpire{Principal: g.Principal, GrantSeq: int64(g.Sequence)})
		}
		for _, r := range state.Reviews() {
			if !r.Overdue && r.Deadline <= state.Covered() {
				overdue(r.Sequence, catalog.GovernanceReviewOverdue{
					ReviewID: r.ID, SubjectSeq: int64(r.Sequence), Deadline: r.Deadline,
				})
			}
		}
		if len(late) > 0 { // a conflict means that an earlier attempt has recorded the event
			if err := l.journal.Commit(ctx, l.pipeline, state, late...); err != nil && api.CodeOf(err) != api.Conflict && ctx.Err() == nil {
				l.log.Warn("failed to record expired requests and grants, or overdue reviews; will retry", "error", err)
			}
		}
		if !wait.For(ctx, docketEvery) {
			return
		}
	}
}

// release proposes the event of a request, and returns once its outcome is known.
func (l *leadership) release(ctx context.Context, request uint64) error {
	pending, err := l.pipeline.ReleaseContext(ctx, request)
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
