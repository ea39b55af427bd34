package sqlbox

import (
	"context"
	"time"

	"github.com/exonode/exonode/client/resend"
)

// A resent event that the ledger can't take yet waits in the outbox, where no limit deletes it. Its row counts as refused,
// so the others continue, and the Sender offers it again now and then.

// waitingPrefix begins the column refused of such a row.
const waitingPrefix = "waiting: "

// waits reports whether a refused parcel is to be sent again later.
func (p *parcel) waits() bool { return p.event.IsResent() && p.lostCause == nil && resend.Waits(p.Err) }

// refusal returns a refused parcel's column refused.
func (p *parcel) refusal(ctx context.Context) string {
	reason := toASCII(p.Err.Error())
	switch {
	case p.lostCause != nil:
		return lostCausePrefix + reason
	case p.waits():
		warnOnce(ctx, resend.WaitingWarning, p.Err.Error())
		return waitingPrefix + reason
	case takesID(p.Err):
		return reason + takenSuffix
	}
	return reason
}

// releaseWaiting makes the waiting rows deliverable, if their time has come.
func (s *Sender) releaseWaiting(ctx context.Context) error {
	if time.Now().Before(s.nextRelease) {
		return nil
	}
	const waiting = " WHERE refused LIKE '" + waitingPrefix + "%'"
	// It looks first, since SQLite would hold the write lock during the search.
	count, err := queryValue[int](ctx, s.database(), "SELECT count(*) FROM exonode_outbox"+waiting)
	if err != nil {
		return err
	}
	s.nextRelease = time.Now().Add(resend.RetryAfter(count))
	if count == 0 {
		return nil
	}
	return s.database().exec(ctx, "UPDATE exonode_outbox SET refused = NULL"+waiting)
}
