package undelivered

import (
	"fmt"
	"strings"
	"time"

	"github.com/exonode/exonode/chain"
)

// quietDay is how long after the last refusal any event of the sender ends the advice. The refused events may never come,
// as when the sender had mistyped their kind.
const quietDay = 24 * time.Hour

// Evidence is what a node knows about a report's sender.
type Evidence struct {
	Now time.Time
	// Expired is when the report's token has expired, or zero.
	Expired time.Time
	// FirstEvent returns the time of the first event that a filter selects, or the zero time.
	FirstEvent func(chain.Filter) time.Time
}

// firstAfter is like FirstEvent, for the events after a time.
func (e Evidence) firstAfter(like chain.Filter, t time.Time) time.Time {
	like.TimeFrom = t.UnixNano() + 1
	return e.FirstEvent(like)
}

// Mend turns a report into history, without a remedy, if the cluster has accepted events like the refused ones since.
func (r *Report) Mend(e Evidence) {
	like := chain.Filter{Principal: r.Principal, Source: r.Source}
	if like == (chain.Filter{}) {
		return
	}
	recent := e.Now.Sub(r.Last) < quietDay
	if recent && r.Reason.concernsEvent() {
		like.Workspace = r.Workspace
		like.Kind = r.Kind
	}
	accepted := e.firstAfter(like, r.Last)
	if accepted.IsZero() || recent && (r.mayRecur(e, like) || r.turnToOpenKind(e)) {
		return
	}
	r.Accepted = accepted
	r.Ongoing = 0
	r.Remedy = ""
	r.Problem = fmt.Sprintf("the cluster accepts events from %s again; until %s, it %s %s (%s)",
		r.sender(), r.Last.UTC().Format(time.RFC3339), r.verb(), r.count(), r.Reason)
}

// mayRecur reports whether such events also arrived while the cause held, and the next refusal may be yet to come. That
// is so if one event in a hundred is bad, or if another job has the same principal.
func (r *Report) mayRecur(e Evidence, like chain.Filter) bool {
	began := r.First
	pause := max(ongoing, 2*r.Last.Sub(r.First))
	if r.Reason == CredentialExpired && !e.Expired.IsZero() && e.Expired.Before(r.Last) {
		began = e.Expired
		pause = quietDay
	}
	return e.Now.Sub(r.Last) < pause && !e.firstAfter(like, began).After(r.Last)
}

// turnToOpenKind makes the report name an earlier unknown kind of which no event has been accepted yet. It reports whether
// there is one.
func (r *Report) turnToOpenKind(e Evidence) bool {
	for kind := range strings.FieldsSeq(r.EarlierKinds) {
		if e.firstAfter(chain.Filter{Principal: r.Principal, Kind: kind}, r.First).IsZero() {
			r.Kind = kind
			r.describe(e.Now)
			return true
		}
	}
	return false
}

// concernsEvent reports whether a sender's other events may be accepted while the reason still holds.
func (r Reason) concernsEvent() bool {
	return r != CredentialExpired && r != HookToken && r != Unavailable && r != QueueFull
}
