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
	if !p.waits() {
		return p.Err.Error()
	}
	warnOnce(ctx, resend.WaitingWarning, p.Err.Error())
	return waitingPrefix + p.Err.Error()
}

// releaseWaiting makes the waiting rows deliverable, if their time has come.
func (s *Sender) releaseWaiting(ctx context.Context) error {
	if time.Now().Before(s.nextRelease) {
		return nil
	}
	const waiting = " WHERE refused LIKE '" + waitingPrefix + "%'"
	var count int // it looks first, since SQLite would hold the write lock during the search
	if err := s.DB.QueryRowContext(ctx, "SELECT count(*) FROM exonode_outbox"+waiting).Scan(&count); err != nil {
		return err
	}
	s.nextRelease = time.Now().Add(resend.RetryAfter(count))
	if count == 0 {
		return nil
	}
	_, err := s.DB.ExecContext(ctx, "UPDATE exonode_outbox SET refused = NULL"+waiting)
	return err
}
