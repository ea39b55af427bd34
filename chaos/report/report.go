// Package report shows the results of a run of the chaos lab: as a self-contained HTML file, as
// JSON, and as a line for a terminal.
//
// It only presents the recorded history and the verdicts of the checkers. It is a function of its
// input, without clock, network or files. The history may contain data from a broken cluster or
// from somebody else's, so the package trusts none of it and escapes everything.
//
// `exonode chaos` and the simulation use this package.
package report

import (
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/exonode/exonode/chaos/history"
	"github.com/exonode/exonode/internal/text/plural"
)

// maxEvidence is the maximum length of the evidence in a line.
const maxEvidence = 160

// JSON writes the summary of a run as a JSON object with the structure of Summary. Names never
// change. Times are decimal seconds since the start of the run, and null means that there is no
// time. Series have one element per time bucket, not per operation.
func JSON(w io.Writer, r *history.Result) error {
	e := json.NewEncoder(w)
	e.SetIndent("", " ")
	return e.Encode(Summarise(r))
}

// Line describes the result of a run in one line, without a final newline. Failures come first,
// with the first evidence.
func Line(r *history.Result) string {
	s := Summarise(r)
	var b strings.Builder
	switch failed := s.failed(); {
	case s.Held:
		b.WriteString("passed: ")
	case s.Inconclusive:
		b.WriteString("INCONCLUSIVE: no fault had an effect · ")
	case len(failed) == 0:
		b.WriteString("nothing was checked: ")
	default:
		b.WriteString("FAILED: " + failed[0].Name)
		if n := len(failed) - 1; n > 0 {
			fmt.Fprintf(&b, " and %d more", n)
		}
		if len(failed[0].Evidence) > 0 {
			b.WriteString(": " + shorten(failed[0].Evidence[0], maxEvidence))
		} else if failed[0].Checked == 0 {
			b.WriteString(": there was nothing to check")
		}
		b.WriteString(" · ")
	}
	parts := []string{
		s.name(),
		s.Run.Length.Duration().Round(time.Second).String(),
		s.Run.Size(),
		fmt.Sprintf("seed %d", s.Run.Seed),
		plural.Long(s.Counts.Acknowledged, "event"),
		plural.Long(s.Counts.Faults, "fault") + s.Counts.missed(),
		plural.Long(s.Counts.Elections, "election"),
		"longest without a write " + strings.ReplaceAll(span(s.Longest.Duration()), "\u00a0", ""),
	}
	b.WriteString(strings.Join(parts, " · "))
	return printable(b.String())
}

// missed describes the planned faults that didn't happen, if there are any.
func (c *Counts) missed() string {
	var parts []string
	if c.NotDone > 0 {
		parts = append(parts, plural.Grouped(c.NotDone)+" not carried out")
	}
	if c.NeverReached > 0 {
		parts = append(parts, plural.Long(c.NeverReached, "crash point")+" never reached")
	}
	if c.NoEffect > 0 {
		parts = append(parts, plural.Grouped(c.NoEffect)+" without effect")
	}
	if c.Contradicted > 0 {
		parts = append(parts, plural.Grouped(c.Contradicted)+" contradicted")
	}
	if len(parts) == 0 {
		return ""
	}
	return " (" + strings.Join(parts, ", ") + ")"
}

// Size returns the initial number of nodes, and how many joined later.
func (r Run) Size() string {
	size := plural.Long(len(r.Nodes)-r.Joined, "node")
	if r.Joined > 0 {
		size += fmt.Sprintf(" (+%d joined)", r.Joined)
	}
	return size
}

// name returns the scenario's title, or else the kinds of faults.
func (s *Summary) name() string {
	if s.Run.Title != "" {
		return s.Run.Title
	}
	if kinds := faultKinds(s.Faults); len(kinds) > 0 {
		return strings.Join(kinds, ", ")
	}
	return "no faults"
}

// failed returns the verdicts that aren't OK.
func (s *Summary) failed() []history.Verdict {
	return slices.DeleteFunc(slices.Clone(s.Verdicts), func(v history.Verdict) bool { return v.OK })
}

// printable removes everything that could move a terminal's cursor or end the line.
func printable(s string) string {
	return strings.Map(func(r rune) rune {
		if !unicode.IsPrint(r) {
			return ' '
		}
		return r
	}, s)
}

// shorten truncates s to limit characters.
func shorten(s string, limit int) string {
	runes := []rune(s)
	if len(runes) <= limit {
		return s
	}
	return string(runes[:limit-1]) + "…"
}

// span formats a duration with up to three digits, and with a single unit below a minute. The space
// before the unit is non-breaking.
func span(d time.Duration) string {
	const nbsp = "\u00a0"
	switch {
	case d < 0:
		return "–"
	case d == 0:
		return "0" + nbsp + "s"
	case d < time.Millisecond:
		return fmt.Sprintf("%d%sµs", d.Microseconds(), nbsp)
	case d < 10*time.Millisecond:
		return trimZero(fmt.Sprintf("%.1f", d.Seconds()*1e3)) + nbsp + "ms"
	case d < 999500*time.Microsecond:
		return fmt.Sprintf("%.0f%sms", d.Seconds()*1e3, nbsp)
	case d < 59950*time.Millisecond:
		return trimZero(fmt.Sprintf("%.1f", d.Seconds())) + nbsp + "s"
	}
	d = d.Round(time.Second)
	h := int(d.Hours())
	m := int(d.Minutes()) % 60
	s := int(d.Seconds()) % 60
	switch {
	case h > 0:
		return fmt.Sprintf("%d%sh %d%smin", h, nbsp, m, nbsp)
	case s == 0:
		return fmt.Sprintf("%d%smin", m, nbsp)
	}
	return fmt.Sprintf("%d%smin %d%ss", m, nbsp, s, nbsp)
}

func trimZero(s string) string { return strings.TrimSuffix(s, ".0") }

// clock formats a moment of the run as minutes and seconds, with tenths if fine is set.
func clock(d time.Duration, fine bool) string {
	if fine {
		d = d.Round(100 * time.Millisecond)
	}
	h := int(d.Hours())
	m := int(d.Minutes()) % 60
	s := int(d.Seconds()) % 60
	text := fmt.Sprintf("%d:%02d", m, s)
	if h > 0 {
		text = fmt.Sprintf("%d:%02d:%02d", h, m, s)
	}
	if fine {
		text += fmt.Sprintf(".%d", d.Milliseconds()/100%10)
	}
	return text
}
