package extract

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/exonode/exonode/internal/text/plural"
)

// String returns the selection for people.
func (s *Selection) String() string {
	text := "no sequences"
	if s.From < s.To {
		text = fmt.Sprintf("sequences %d to %d", s.From, s.To-1)
	}
	for _, name := range slices.Sorted(maps.Keys(s.Filter)) {
		text += fmt.Sprintf(", %s %q", name, s.Filter[name])
	}
	return text
}

// Details says in full what the extract proves, and what it doesn't.
func (r *Result) Details() (lines []string) {
	say := func(format string, args ...any) { lines = append(lines, fmt.Sprintf(format, args...)) }
	if r.Previous != nil || r.Completeness() == "" { // otherwise, they share a line
		caveats, _ := r.caveats()
		lines = slices.Concat(r.retiredLines(), caveats)
	}
	if r.Unbroken != nil && r.met.To != nil {
		say("No entry of the period that you expect is missing.")
	}
	leads := r.Tallied || r.Selection.claimsPeriod()
	if leads {
		say("%s", r.completeness())
	}
	all := plural.Of(r.Entries, "entry")
	switch {
	case r.Entries == 0:
		say("This extract has no entries.")
	case r.By.Retired != nil:
		say("This extract has %s. Each is in the log that those retired keys have signed.", all)
	case r.Trusted:
		say("This extract has %s. Each is genuine and unchanged: it is in the log that keys you trust have signed.", all)
	default:
		say("This extract has %s. Each matches the extract's own checkpoint.", all)
	}
	if !r.Trusted {
		say("Without a trust file, this check doesn't show that the extract is genuine: anyone could have made it up.")
	}
	if r.Tallied && r.Trusted {
		say(stillTrusted)
	}
	if !leads {
		say("%s", r.completeness())
	}
	for _, name := range []string{"person", "others", "text", "where"} {
		if _, claimed := r.Selection.Filter[name]; claimed {
			say("This check doesn't show whether the entries match the filter %s.", name)
		}
	}
	if r.Selection.Partial {
		say("The exporter may not read every entry that could match.")
	}
	lines = append(lines, r.breakLines()...)
	lines = append(lines, r.contentLines()...)
	lines = append(lines, r.keyLines()...)
	if r.Withheld > 0 {
		say("The file marks %s as withheld. Anyone can add that mark, and only period reports use it.", plural.Of(r.Withheld, "entry"))
	}
	switch p := r.Previous; {
	case p != nil && p.Earlier > 0 && r.met.From != nil:
		say("The log has only grown since the previous extract. This one starts later, as you expect, so %s could not be compared.",
			plural.Of(p.Earlier, "entry"))
	case p != nil && p.Earlier > 0:
		say("The log has only grown since the previous extract. But this one leaves out %s of that one, which could not be compared. "+
			"That it starts later is only the exporter's claim: unless you asked for that, someone may have removed entries.",
			plural.Of(p.Earlier, "entry"))
	case p != nil && r.New.Restored:
		say("No entry of the previous extract has disappeared. Events that were recorded after it may have been lost.")
	case p != nil:
		say("The log has only grown since the previous extract, and no entry of that extract has disappeared.")
	case r.End.Previous != nil:
		say("To check that the log has only grown, verify this extract together with the previous one.")
	}
	return lines
}

// claimsPeriod reports whether the filter has a time.
func (s *Selection) claimsPeriod() bool {
	return slices.ContainsFunc(TimeFilters, func(name string) bool { return s.Filter[name] != "" })
}

// completeness says how far the extract proves that nothing was left out.
func (r *Result) completeness() string {
	u := r.Unbroken
	switch period := r.Selection.claimsPeriod(); {
	case r.Tallied && r.Trusted && r.Previous != nil:
		return r.completeSentence()
	case r.Tallied && r.Trusted:
		return r.Completeness()
	case r.Tallied:
		return "This extract agrees with its own tallies, but only a trust file can show that nothing was left out."
	case period && r.Proven != nil:
		return fmt.Sprintf("The period that this extract claims is not proven complete. It has every entry only %s: others may have been left out.", r.provenText())
	case period:
		return "No part of this extract's period is proven complete: matching entries may have been left out."
	case r.Proven != nil:
		return fmt.Sprintf("Entries %d to %d are an unbroken range, %s. This check shows nothing about entries outside it.", u.First, u.Last, r.provenText())
	case u != nil:
		return fmt.Sprintf("Entries %d to %d are an unbroken range. This check shows nothing about entries outside it.", u.First, u.Last)
	}
	return "This check doesn't show whether matching entries were left out. Only an unbroken range proves that, " +
		"or a complete extract of one whole workspace."
}

// shortList returns the first few sequences, separated by commas, and the number of the others.
func shortList(sequences []uint64) string {
	const most = 20
	var shown []string
	for _, seq := range sequences[:min(len(sequences), most)] {
		shown = append(shown, fmt.Sprint(seq))
	}
	list := strings.Join(shown, ", ")
	if len(sequences) > most {
		list += fmt.Sprintf(" and %d more", len(sequences)-most)
	}
	return list
}
