package node

import (
	"context"
	"time"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/node/reads"
	"github.com/exonode/exonode/node/upkeep/undelivered"
)

// mostActs limits the sender's own acts that firstEvent passes over.
const mostActs = 16

// mend marks the reports whose senders deliver again. If the chain can't be searched in time, a report stays open.
func (u *upkeep) mend(ctx context.Context, reports []undelivered.Report) {
	ctx, cancel := context.WithTimeout(ctx, reads.Optional)
	defer cancel()
	expiries := make(map[string]time.Time)
	for _, t := range u.tokens.expired.With(u.store.view().Gates().Tokens()) {
		if t.Expires != 0 {
			expiries[t.ID] = time.Unix(0, t.Expires)
		}
	}
	firstEvent := func(like chain.Filter) time.Time { return u.firstEvent(ctx, like, 0) }
	for i := range reports {
		reports[i].Mend(undelivered.Evidence{Now: u.store.clock.Now(), Expired: expiries[reports[i].Token], FirstEvent: firstEvent})
	}
}

// firstEvent returns the time of the first event that a filter selects from a sequence on, or the zero time. It leaves out
// the workspace system.
func (u *upkeep) firstEvent(ctx context.Context, like chain.Filter, from uint64) time.Time {
	acts := 0
	for record, err := range u.reader.Scan(ctx, like, from, u.store.view().Head().Size, false) {
		if err != nil || acts == mostActs {
			break
		}
		if h, err := chain.DecodeHeader(record.Header); err == nil && h.Workspace != catalog.SystemWorkspace {
			return time.Unix(0, h.Time)
		}
		acts++
	}
	return time.Time{}
}
