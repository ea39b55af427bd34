package extract

import (
	"fmt"
	"slices"
	"strings"

	"github.com/exonode/exonode/internal/text/plural"
)

// Findings are some of the things that a valid extract lacks. The members of Result with the same names describe all of them.
type Findings struct {
	Restored       bool      `json:"restored,omitempty"`
	Breaks         []Break   `json:"breaks,omitempty"`
	Redacted       uint64    `json:"redacted"`
	LastErasure    string    `json:"last_erasure,omitempty"`
	ErasureReasons []string  `json:"erasure_reasons,omitempty"`
	Lost           uint64    `json:"lost"`
	NoContent      NoContent `json:"no_content,omitzero"`
}

// news returns what the previous extract didn't show. Without one, that is everything.
func (r *Result) news() *Findings {
	if r.New != nil {
		return r.New
	}
	return &Findings{r.Restored, r.Breaks, r.Redacted, r.LastErasure, r.ErasureReasons, r.Lost, r.NoContent}
}

// clauses returns the findings for people. The provider's own words come last, so that they can't bury anything.
func (f *Findings) clauses(withReasons bool) (clauses []string) {
	if f.Restored {
		clauses = append(clauses, describeBreaks(f.Breaks))
	}
	if f.NoContent.Events > 0 {
		clauses = append(clauses, f.NoContent.describe(""))
	}
	if f.Lost > 0 {
		clauses = append(clauses, "the ledger has lost the content of "+plural.Of(f.Lost, "event"))
	}
	if f.Redacted == 0 {
		return clauses
	}
	erased := fmt.Sprintf("the provider has erased the content of %s, last at %s", plural.Of(f.Redacted, "event"), toSecond(f.LastErasure))
	if withReasons {
		erased += quoteReasons(f.ErasureReasons)
	}
	return append(clauses, erased)
}

// quoteReasons returns the first few reasons in brackets, after a space.
func quoteReasons(reasons []string) string {
	const most = 3
	if len(reasons) == 0 {
		return ""
	}
	var quoted []string
	for _, reason := range reasons[:min(len(reasons), most)] {
		quoted = append(quoted, fmt.Sprintf("%.200q", reason))
	}
	if len(reasons) > most {
		quoted = append(quoted, "and others")
	}
	return " (reasons given: " + strings.Join(quoted, ", ") + ")"
}

// nothingNew returns the clause for an extract without news. Its reader may stop there, so it names what the check can't show.
func (r *Result) nothingNew() string {
	const text = "this extract shows no new restore, recovery, erasure or loss since the previous one"
	var limits []string
	if r.Previous.Earlier > 0 {
		limits = append(limits, fmt.Sprintf("it leaves out %s of that one, whose erasure wouldn't show", plural.Of(r.Previous.Earlier, "entry")))
	}
	provesPeriod := !r.Selection.claimsPeriod() || r.met.To != nil
	if !r.Trusted {
		limits = append(limits, "without a trust file it proves nothing")
	} else if r.Proven == nil || !provesPeriod {
		limits = append(limits, "it isn't proven complete")
	}
	if len(limits) == 0 {
		return text
	}
	return text + ", but " + strings.Join(limits, ", and ")
}

// caveats returns sentences with everything that the reader doesn't get, although the extract is valid. With a previous
// extract, the first one says what is new, even if nothing is. lacks is set if there is anything.
func (r *Result) caveats() (sentences []string, lacks bool) {
	var views []string
	if r.NoViews {
		views = []string{"someone has removed the events' readable form"}
	}
	if r.New == nil {
		all := slices.Concat(r.lateStart(), views, r.news().clauses(false))
		return sentence("", all), len(all) > 0
	}
	news := r.New.clauses(true)
	old := slices.Concat(r.lateStart(), r.Known.clauses(false))
	lead := sentence("New since the previous extract: ", slices.Concat(views, news))
	if len(news) == 0 {
		lead = sentence("", slices.Concat(views, []string{r.nothingNew()}))
	}
	return slices.Concat(lead, sentence("Not new: ", old)), len(views)+len(news)+len(old) > 0
}

// sentence joins clauses. It returns nil if there are none.
func sentence(opening string, clauses []string) []string {
	if len(clauses) == 0 {
		return nil
	}
	text := opening + strings.Join(clauses, "; ")
	return []string{strings.ToUpper(text[:1]) + text[1:] + "."}
}

// lateStart returns a clause if the expected period may start before the log did. The provider could have replayed some of
// the events into a new ledger.
func (r *Result) lateStart() []string {
	from := spanTime(r.met.From)
	switch {
	case from == "":
		return nil
	case from < r.Began:
		return []string{fmt.Sprintf("the log began only at %s, after the start that you expect", toSecond(r.Began))}
	case from < r.BeganBy:
		return []string{fmt.Sprintf("nothing shows that the log began before %s, although you expect an earlier start", toSecond(r.BeganBy))}
	}
	return nil
}

// provenText returns the proven period for people. If that starts with the log, it says when the log began.
func (r *Result) provenText() string {
	switch {
	case r.Began != "":
		return fmt.Sprintf("%v (the log began at %s)", r.Proven, toSecond(r.Began))
	case r.BeganBy != "":
		return fmt.Sprintf("%v (the log began by %s; this extract shows nothing older)", r.Proven, toSecond(r.BeganBy))
	}
	return r.Proven.String()
}
