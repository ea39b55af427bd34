package undelivered

import (
	"fmt"
	"time"

	"github.com/exonode/exonode/chain"
)

// Mend turns a report into history, without a remedy, if the cluster has accepted an event like the refused ones since.
// firstEvent returns the time of the first event that a filter selects, or the zero time.
//
// If such events also arrived between the refusals, as from a sender with one bad event in a hundred, the next one
// proves nothing. The report then stays until its burst has ended.
func (r *Report) Mend(now time.Time, firstEvent func(chain.Filter) time.Time) {
	like := chain.Filter{Principal: r.Principal, Source: r.Source}
	if like == (chain.Filter{}) {
		return
	}
	if r.Reason.concernsEvent() {
		like.Workspace = r.Workspace
		like.Kind = r.Kind
	}
	like.TimeFrom = r.Last.UnixNano() + 1
	if now.Sub(r.Last) < ongoing {
		like.TimeFrom = max(r.First.UnixNano()+1, r.Last.Add(-ongoing).UnixNano())
	}
	accepted := firstEvent(like)
	if !accepted.After(r.Last) {
		return
	}
	r.Accepted = accepted
	r.Remedy = ""
	r.Problem = fmt.Sprintf("the cluster accepts events from %s again; until %s, it %s %s (%s)",
		r.sender(), r.Last.UTC().Format(time.RFC3339), r.verb(), r.count(), r.Reason)
}

// concernsEvent reports whether a sender's other events may be accepted while the reason still holds.
func (r Reason) concernsEvent() bool {
	return r != CredentialExpired && r != HookToken && r != Unavailable && r != QueueFull
}
