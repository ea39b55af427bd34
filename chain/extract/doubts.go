package extract

import (
	"fmt"
	"slices"
	"time"

	"github.com/exonode/exonode/chain/checkpoint"
	"github.com/exonode/exonode/chain/entryjson"
	"github.com/exonode/exonode/internal/text/plural"
)

// Doubt is a reason why a valid extract doesn't show that nothing is missing. docs/FORMAT.md defines each.
type Doubt string

// The doubts, in the order of a result.
const (
	// Future also means that the extract's steps must not update a trust file.
	Future         Doubt = "future"
	RetiredKeys    Doubt = "retired"
	OtherLog       Doubt = "other_log"
	OtherWorkspace Doubt = "workspace"
	Incomplete     Doubt = "incomplete"
	LaterStart     Doubt = "start"
	OlderEnd       Doubt = "end"
	AbsentContent  Doubt = "absent"
)

// doubt adds a doubt, with its reason and advice for people.
func (r *Result) doubt(d Doubt, format string, args ...any) {
	r.Inconclusive = append(r.Inconclusive, d)
	r.doubts = append(r.doubts, fmt.Sprintf(format, args...))
}

// IsAhead reports whether a step is dated later than a right clock allows.
func IsAhead(step *checkpoint.Step, now time.Time) bool {
	return step.Time > now.Add(clockSlack).UnixNano()
}

// doubtKeys adds the doubts about who has signed.
func (r *Result) doubtKeys(memory *recollection, now time.Time) {
	implausible := func(s *checkpoint.Step) bool { return s.Size > r.Size || IsAhead(s, now) }
	endsAhead := r.Tallied && r.Proven.To > entryjson.Time(now.Add(clockSlack).UnixNano())
	if endsAhead || slices.ContainsFunc(r.Taken[r.recalled:], implausible) {
		r.doubt(Future, "its end or a change of its keys lies in the future, or beyond the log. "+
			"If this computer's clock is right, the file may be forged: keep your trust file, and ask for a new extract")
	}
	marks := memory.of(r.Origin)
	checkedBefore := slices.ContainsFunc(marks, func(m Mark) bool { return m.Size == r.Size })
	if r.By.Retired != nil && !checkedBefore {
		r.doubt(RetiredKeys, "only retired keys have signed it, so anyone who has those keys could have forged it. They were replaced by %s. "+
			"Keep your trust file, and ask for a new extract", minuteOf(r.Keys.Retired))
	}
	if len(memory.marks) > 0 && len(marks) == 0 || r.strange {
		r.doubt(OtherLog, "your earlier checks were of another log%s. A restore or takeover looks like this, but so does a forgery. "+
			"Ask the provider what happened. To accept the new log, run `exonode trust forget`", memory.remains(r))
	}
}

// remains says whether an extract of another log has the events of the last check, after a comma. It is "" if that is unknown.
func (c *recollection) remains(r *Result) string {
	if !r.Tallied || r.Proven.From != "" {
		return ""
	}
	m := latest(c.marks, r.Proven.Workspace)
	if m == nil || m.Next == 0 {
		return ""
	}
	if root := c.seen[m.Next].root; root != nil && *root == m.Root {
		return ", whose events up to " + minuteOf(m.To) + " are all in this one"
	}
	return ", whose events up to " + minuteOf(m.To) + " are not all in this one"
}

// doubtExtent adds the doubts about the workspace and the period. The exporter chooses the format, so no format is exempt.
func (r *Result) doubtExtent(memory *recollection, opts *Options) {
	x := &opts.Expect
	if !r.Tallied {
		if !x.completeness() && !opts.AllowIncomplete {
			r.doubt(Incomplete, "its entries are genuine, but nothing proves that none was left out. "+
				"Ask for a new extract of your whole workspace. If you asked for a selection, pass --allow-incomplete")
		}
		return
	}
	workspace := r.Proven.Workspace
	other := slices.IndexFunc(memory.marks, func(m Mark) bool { return m.Log != nil })
	if x.Workspace == "" && other >= 0 && latest(memory.marks, workspace) == nil {
		r.doubt(OtherWorkspace, "it is the log of %s, but your earlier checks were of %s. If you asked for this one, pass --expect-workspace",
			nameOf(workspace), nameOf(memory.marks[other].Log.Workspace))
	}
	if r.Proven.From != "" && x.From == nil && !opts.AllowLaterStart && !opts.AllowIncomplete {
		r.doubt(LaterStart, "it starts only on %s. If you asked for that, pass --expect-from", minuteAfter(r.Proven.From))
	}
	if m := latest(memory.of(r.Origin), workspace); m != nil && r.Proven.To < m.To && x.To == nil {
		r.doubt(OlderEnd, "it ends on %s, before an extract that you have checked already. If you want this older one, pass --expect-to",
			minuteOf(r.Proven.To))
	}
}

// doubtContent adds the doubt about absences that nothing explains or excuses.
func (r *Result) doubtContent(unexcused []uint64) {
	if len(unexcused) == 0 {
		return
	}
	which := "entries"
	if len(unexcused) == 1 {
		which = "entry"
	}
	r.doubt(AbsentContent, "the content of %s is missing, and no erasure or expiry explains that (%s %s). Ask for a new extract. "+
		"If this one is from before release 0.6, say for how long content must be kept, with --expect-kept",
		plural.Of(len(unexcused), "event"), which, shortList(unexcused))
}
