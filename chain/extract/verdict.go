package extract

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"time"

	"github.com/exonode/exonode/internal/text/plural"
)

// Summary is the answer for people. Its first line is the verdict, and the others say what is new.
func (r *Result) Summary() (lines []string) {
	for _, text := range r.doubts {
		opening := "Inconclusive: "
		if lines != nil {
			opening = "Also, "
		}
		lines = append(lines, opening+text+".")
	}
	if lines != nil {
		return lines
	}
	lines = []string{r.verdict()}
	if r.Tallied && r.Trusted {
		lines = append(lines, r.growth())
	}
	for _, clause := range slices.Concat(r.lateStart(), r.losses()) {
		lines = append(lines, sentence("", []string{clause})...)
	}
	return lines
}

// verdict is the first line for an extract without doubts.
func (r *Result) verdict() string {
	entries := plural.Of(r.Entries, "entry")
	switch {
	case !r.Trusted:
		return fmt.Sprintf("This extract has %s. Without a trust file, nothing shows that it is genuine: anyone could have made it up.", entries)
	case r.Proven == nil:
		return fmt.Sprintf("This extract of %s is genuine. It is a selection, so others may have been left out.", entries)
	}
	subject := "The log"
	if r.Tallied {
		subject = "The log of " + nameOf(r.Proven.Workspace)
	}
	if r.Proven.From == "" {
		return fmt.Sprintf("%s is genuine and complete up to %s.", subject, minuteOf(r.Proven.To))
	}
	from := minuteAfter(r.Proven.From)
	if r.Proven.From[:len("2006-01-02T15:04")] == r.Proven.To[:len("2006-01-02T15:04")] {
		return fmt.Sprintf("%s is genuine, but complete only for a part of one minute, on %s.", subject, minuteOf(r.Proven.To))
	}
	return fmt.Sprintf("%s is genuine and complete from %s up to %s.", subject, from, minuteOf(r.Proven.To))
}

// progress describes a complete extract against the last check of its workspace.
type progress struct {
	last   *MarkedLog
	events uint64
	// erased has only the erasures that the last check didn't show.
	erased Findings
}

// growth says how many events a complete extract has, or how many are new.
func (r *Result) growth() string {
	switch p := r.since; {
	case p == nil:
		return fmt.Sprintf("It has %s.", plural.Of(r.Entries, "event"))
	case p.last.To == r.Proven.To:
		return "It ends at the same time as your last check. If you expected a later end, ask for a new extract."
	default:
		return fmt.Sprintf("It has %s since your last check, which reached %s.", plural.Of(p.events, "new event"), minuteOf(p.last.To))
	}
}

// losses returns clauses for what the extract lacks. With an earlier check, it leaves out what that has shown already.
func (r *Result) losses() (clauses []string) {
	news := *r.news()
	expired := r.Expired
	further := ""
	if p := r.since; p != nil {
		further = "further "
		news.Restored = false // the last check was of the same epoch
		news.Redacted = p.erased.Redacted
		news.ErasureReasons = p.erased.ErasureReasons
		if r.Proven.From == p.last.From {
			expired -= min(expired, p.last.Expired)
		}
	}
	events := func(n uint64) string { return plural.Of(n, further+"event") }
	if news.Restored {
		clauses = append(clauses, describeBreaks(news.Breaks))
	}
	if r.NoViews {
		clauses = append(clauses, "someone has removed the events' readable form")
	}
	if news.Lost > 0 {
		clauses = append(clauses, "the ledger has lost the content of "+plural.Of(news.Lost, "event"))
	}
	if n := len(r.Unexplained); n > 0 {
		clauses = append(clauses, fmt.Sprintf("the content of %s is absent, as you allow", plural.Of(n, "event")))
	}
	if expired > 0 {
		clauses = append(clauses, fmt.Sprintf("the content of %s has expired, under the provider's retention rules", events(expired)))
	}
	if news.Redacted > 0 { // the provider's own words come last, so that they can't bury anything
		clauses = append(clauses, "the provider has erased the content of "+events(news.Redacted)+quoteReasons(news.ErasureReasons))
	}
	return clauses
}

// minuteOf returns a time of an extract for people, rounded down.
func minuteOf(text string) string { return minute(text, 0) }

// minuteAfter is like minuteOf, but rounds up.
func minuteAfter(text string) string { return minute(text, time.Minute-1) }

func minute(text string, add time.Duration) string {
	t, _ := time.Parse(time.RFC3339, text) // the verifier has written or checked it
	return t.Add(add).Format("2 January 2006, 15:04 UTC")
}

var plainName = regexp.MustCompile(`^[a-z0-9._-]+$`)

// nameOf returns a workspace for people. Only a forger's name needs quotes.
func nameOf(workspace string) string {
	if plainName.MatchString(workspace) {
		return workspace
	}
	return strconv.QuoteToASCII(workspace)
}
