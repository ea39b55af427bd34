package node

import (
	"context"
	"time"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/node/upkeep/undelivered"
)

// mostActs limits the sender's own acts that acceptedSince passes over.
const mostActs = 16

// acceptedSince returns when the chain first got an event like those of a report, after the last refusal. It returns the zero
// time if there is none, or if that can't be found out in time.
func (u *upkeep) acceptedSince(ctx context.Context, r *undelivered.Report) time.Time {
	if r.Principal == "" {
		return time.Time{}
	}
	like := chain.Filter{Principal: r.Principal, TimeFrom: r.Last.UnixNano() + 1}
	if r.Reason.ConcernsEvent() {
		like.Workspace = r.Workspace
		like.Kind = r.Kind
	}
	acts := 0
	for record, err := range u.reader.Scan(ctx, like, 0, u.store.view().Head().Size, false) {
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
