package extract

import (
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/exonode/exonode/chain/checkpoint"
	"github.com/exonode/exonode/chain/entryjson"
	"github.com/exonode/exonode/internal/text/plural"
)

// clockSlack is how far the time of a checkpoint, tally or step may be ahead of the verifier's clock.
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
	if at := entryjson.Time(x.time); at >= n.Time {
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

// judge describes the chosen absences. early are the events that lack content within their period, without an erasure.
func (a *absences) judge(periods keptFor, signed time.Time, chosen func(absence) bool) (f Findings, early NoContent) {
	for _, x := range a.list {
		if x.event == nil || !chosen(x) {
			continue
		}
		if a.causeOf(x) == lostCause {
			f.Lost++
		}
		age := max(signed.Sub(time.Unix(0, x.time)), 0)
		switch period, stated := periods.of(x.event.Kind); {
		case !stated:
			f.NoContent.add(x, age)
		case age < period:
			early.add(x, age)
		}
	}
	a.describeErasures(&f, func(e erasure) bool { return chosen(a.list[e.target]) })
	return f, early
}

// describeErasures adds the chosen erasures to some findings.
func (a *absences) describeErasures(f *Findings, chosen func(erasure) bool) {
	var last int64
	for _, e := range a.erasures {
		if !chosen(e) {
			continue
		}
		f.Redacted++
		last = max(last, e.time)
		reason := e.reason.Value()
		if reason != "" && len(f.ErasureReasons) < maxReasons && !slices.Contains(f.ErasureReasons, reason) {
			f.ErasureReasons = append(f.ErasureReasons, reason)
		}
	}
	f.LastErasure = timeOrEmpty(last)
}

// reasonLines quotes the reasons for some erasures, such as "a new erasure".
func reasonLines(erasure string, reasons []string) (lines []string) {
	for _, reason := range reasons {
		lines = append(lines, fmt.Sprintf("The provider gave this reason for %s (redaction): %.200q.", erasure, reason))
	}
	if len(reasons) == maxReasons {
		lines = append(lines, "The extract may have further reasons, in the entries that record the erasures.")
	}
	return lines
}

// contentLines says why content is absent.
func (r *Result) contentLines() []string {
	lines := reasonLines("an erasure", r.ErasureReasons)
	if r.New != nil {
		lines = slices.Concat(reasonLines("a new erasure", r.New.ErasureReasons), reasonLines("an earlier erasure", r.Known.ErasureReasons))
	}
	say := func(format string, args ...any) { lines = append(lines, fmt.Sprintf(format, args...)) }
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
