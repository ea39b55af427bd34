package extract

import (
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/exonode/exonode/chain/checkpoint"
	"github.com/exonode/exonode/chain/view"
	"github.com/exonode/exonode/internal/helpers/plural"
)

// clockSlack is how far a checkpoint's time may be ahead of the verifier's clock.
const clockSlack = 5 * time.Minute

// NoContent describes events whose content is absent, although no erasure is recorded.
type NoContent struct {
	Events uint64 `json:"events"`
	// Newest is the sequence of the youngest one, and Time its commit time. AgeSeconds is its age at the checkpoint.
	Newest     uint64 `json:"newest"`
	Time       string `json:"time"`
	AgeSeconds int64  `json:"age_seconds"`
}

func (n *NoContent) add(x absence, age time.Duration) {
	n.Events++
	if at := view.Time(x.time); at >= n.Time {
		n.Newest = x.sequence
		n.Time = at
		n.AgeSeconds = int64(age / time.Second)
	}
}

// describe returns a clause for people. detail follows the words "no content".
func (n *NoContent) describe(detail string) string {
	which := fmt.Sprintf("%d events have no content%s, and the newest of them", n.Events, detail)
	if n.Events == 1 {
		which = fmt.Sprintf("1 event has no content%s, and it", detail)
	}
	return fmt.Sprintf("%s (entry %d) was %s old when the log was signed", which, n.Newest, ageInWords(n.AgeSeconds))
}

func ageInWords(seconds int64) string {
	switch age := time.Duration(seconds) * time.Second; {
	case age >= day:
		return plural.Of(int(age/day), "day")
	case age >= time.Hour:
		return plural.Of(int(age/time.Hour), "hour")
	case age >= time.Minute:
		return plural.Of(int(age/time.Minute), "minute")
	}
	return plural.Of(int(seconds), "second")
}

// signedAt returns the time up to which ages run. That is the time of the earliest trusted cosignature, so that one wrong clock
// can't make events look old. It is at least newest, the latest time of an entry. The verifier's own clock limits both.
func signedAt(by *checkpoint.Judgement, newest int64, now time.Time) time.Time {
	limit := now.Add(clockSlack)
	earliest := uint64(math.MaxUint64)
	for _, c := range by.Cosigned {
		if c.Time != 0 {
			earliest = min(earliest, c.Time, uint64(limit.Unix()))
		}
	}
	if earliest != math.MaxUint64 {
		endOfSecond := time.Unix(int64(earliest)+1, 0)
		newest = max(newest, endOfSecond.UnixNano())
	}
	return time.Unix(0, min(newest, limit.UnixNano()))
}

// judge sorts the events that lack content without an erasure. early are younger than their period, and unstated have none.
func (a *absences) judge(periods keptFor, signed time.Time) (early, unstated NoContent) {
	for _, x := range a.list {
		if x.event == nil {
			continue
		}
		age := max(signed.Sub(time.Unix(0, x.time)), 0)
		switch period, stated := periods.of(x.event.Kind); {
		case !stated:
			unstated.add(x, age)
		case age < period:
			early.add(x, age)
		}
	}
	return early, unstated
}

// caveat returns one sentence with everything that the reader doesn't get, although the extract is valid. It may be "".
func (r *Result) caveat() string {
	var clauses []string
	if r.NoContent.Events > 0 {
		clauses = append(clauses, r.NoContent.describe(""))
	}
	if r.Redacted > 0 {
		clauses = append(clauses, "the provider has erased the content of "+plural.Of(r.Redacted, "event"))
	}
	if r.NoViews {
		clauses = append(clauses, "someone has removed the events' readable form")
	}
	if r.Restored {
		clauses = append(clauses, restoredWarning)
	}
	if len(clauses) == 0 {
		return ""
	}
	text := strings.Join(clauses, "; ")
	return strings.ToUpper(text[:1]) + text[1:] + "."
}

// contentLines says why content is absent.
func (r *Result) contentLines() (lines []string) {
	say := func(format string, args ...any) { lines = append(lines, fmt.Sprintf(format, args...)) }
	for _, reason := range r.ErasureReasons {
		say("The provider gave this reason for an erasure (redaction): %.200q.", reason)
	}
	if len(r.ErasureReasons) == maxReasons {
		say("The extract may have further reasons, in the entries that record the erasures.")
	}
	if r.Expired > 0 {
		say("The content of %s was erased at the end of its retention period (expired).", plural.Of(r.Expired, "entry"))
	}
	if r.Lost > 0 {
		say("The content of %s is lost, as the ledger records.", plural.Of(r.Lost, "entry"))
	}
	switch n := len(r.Unexplained); {
	case n > 0 && r.NoContent.Events == 0:
		say("The content of %s is absent, but older than the period that you expect.", plural.Of(n, "entry"))
	case n > 0:
		say("The content of %s is absent and unexplained: %s. It may have expired, or someone may have removed it.",
			plural.Of(n, "entry"), shortList(r.Unexplained))
	}
	if r.NoContent.Events > 0 {
		say("To fail if content is missing too early, state for how long it must be kept: --expect-kept, or expect.kept in JavaScript.")
	}
	return lines
}
