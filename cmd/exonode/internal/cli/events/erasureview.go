package events

import (
	"fmt"
	"slices"
	"strings"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/internal/text/plural"
	"github.com/exonode/exonode/node/erasure/erasurereport"
)

// erasureView is the result of an erasure.
type erasureView struct {
	Erasure api.Erasure `json:"erasure"`
	copiesView
}

// previewView is the preview of an erasure.
type previewView struct {
	api.Erasure
	// Selection has the filters, with their times resolved.
	Selection map[string]string `json:"selection,omitempty"`
}

func (v *previewView) print(p *cli.Page) {
	cli.PrintSelection(p, v.Selection)
	printPreview(p, &v.Erasure)
	printList(p, "check the selection", cli.DoubtLines(v.Undecided, v.Hints))
	if v.NameWarning != "" {
		p.Printf("warning: %s\n", cli.Visible(v.NameWarning))
	}
}

func (v *erasureView) print(p *cli.Page) {
	e := &v.Erasure
	left := e.Remainders
	if e.State == api.ErasureWaiting { // its preview has them
		left = nil
	}
	printVerdict(p, e.Verdict, left)
	switch e.State {
	case api.ErasureWaiting:
		p.Printf("request %d waits for approval, or for its waiting period; nothing is erased until then\n", e.Request)
		printPreview(p, e)
		return
	case api.ErasureRefused:
		p.Printf("request %d has ended without erasing anything; `exonode request show %[1]d` says why\n", e.Request)
		return
	case api.ErasureRunning:
		p.Printf("erasure %d has redacted about %s of %s; `exonode redact --erasure %[1]d` shows the result\n",
			e.Number(), plural.Grouped(e.Erased), plural.Long(e.Entries, "entry"))
		if e.Problem != "" {
			p.Printf("it waits, since %s\n", cli.Visible(e.Problem))
		}
		return
	}
	if e.Sequence != 0 {
		p.Printf("erasure %d: %q\n", e.Number(), e.Reason)
	}
	p.Printf("erased the payloads of %s of %s\n", plural.Grouped(e.Erased), plural.Long(e.Entries, "entry"))
	if e.Later > 0 {
		p.Printf("a later request erased %s of them, and its result has their times\n", plural.Grouped(e.Later))
	}
	if !e.Redacted.IsZero() {
		p.Printf("the last one was redacted at %s\n", wholeSecond(e.Redacted))
	}
	if e.Verdict != nil && e.Verdict.ConfirmedIn != 0 {
		p.Printf("entry %d records that every node has confirmed it\n", e.Verdict.ConfirmedIn)
	}
	cli.PrintErasureKinds(p, e.Kinds)
	printNames(p, e)
	printList(p, "not erased", noteLines(e.Left))
	printList(p, "check the selection", cli.DoubtLines(e.Undecided, nil))
	if e.Search.NearMisses > 0 {
		p.Printf("%s\n", cli.NearMissesText(e.Search))
	}
	if e.Rest > 0 {
		p.Printf("to erase the rest: exonode redact --rest-of %d --reason TEXT\n", e.Number())
	}
	if e.Erased > 0 {
		v.printCopies(p, remains(e))
	}
	if e.Verdict != nil && e.Sequence != 0 {
		p.Printf("a page for the person who asked: exonode redact --erasure %d --confirmation FILE.html\n", e.Number())
		p.Printf("a receipt for your own files, from the erasure's entry: exonode receipt %d --envelope\n", e.Sequence)
	}
	if e.ErasableNames && e.Sequence != 0 && !v.Complete {
		p.Printf("erased names match no filter, so check again with: exonode redact --erasure %d\n", e.Number())
	}
}

func printPreview(p *cli.Page, e *api.Erasure) {
	if !e.SelectorUntil.IsZero() {
		p.Printf("%s\n", erasurereport.SelectorText(e.SelectorUntil))
	}
	if e.Entries == 0 {
		p.Printf("no event matches; check the filters with `exonode list`\n")
		printList(p, "left out", remainderLines(e.Remainders))
		printUnmatchedNames(p, e)
		return
	}
	p.Printf("%s, with their requests and calls: %s to erase", plural.Long(e.Entries, "entry"), plural.Grouped(e.ToErase))
	if e.Erased > 0 {
		p.Printf(", %s already erased", plural.Grouped(e.Erased))
	}
	p.Printf("\n")
	if e.Search.Others > 0 {
		p.Printf("warning: %s\n  %s\n", cli.OthersText(e.Search), othersAdvice)
	}
	if len(e.CommonSubjects) > 0 {
		p.Printf("  %s\n", commonSubjectsText(e.CommonSubjects))
	}
	printList(p, "something will be left", remainderLines(e.Remainders))
	cli.PrintErasureKinds(p, e.Kinds)
	printNames(p, e)
	printRetained(p, e)
	printList(p, "not to be erased now", noteLines(e.Left))
	printList(p, "stays in the chain", append(remains(e), reasonLine(e)))
}

// reasonLine says who can see an erasure's reason.
func reasonLine(e *api.Erasure) string {
	if e.ReasonIsPrivate {
		return "your reason, which only the erasure's approvers and the readers of workspace system can see"
	}
	return "your reason, which the readers of each of these entries can see"
}

// printNames says what becomes of actors and subjects.
func printNames(p *cli.Page, e *api.Erasure) {
	switch {
	case e.KeptNames > 0:
		p.Printf("actors and subjects go with their payloads, except for %s: written without erasable_names, or part of a permit or call\n",
			plural.Long(e.KeptNames, "entry"))
	case e.ErasableNames:
		p.Printf("actors and subjects go with their payloads\n")
	case slices.ContainsFunc(e.Remainders, func(r api.ErasureRemainder) bool { return r.Code == string(erasurereport.Names) }):
		p.Printf("to make the actors and subjects of later events erasable, amend the policy with `erasable_names: true`\n")
	}
}

// printUnmatchedNames says why the cluster may have a name although no event matches it.
func printUnmatchedNames(p *cli.Page, e *api.Erasure) {
	if e.KeptNames > 0 {
		p.Printf("the actor or subject stays in %s of the cluster's own, such as permits and older denials\n", plural.Long(e.KeptNames, "entry"))
	}
	if e.ErasableNames {
		p.Printf("erased names match no filter, even while a node still has them: `exonode redact --erasure NUMBER` shows that\n")
	}
}

func printRetained(p *cli.Page, e *api.Erasure) {
	printList(p, "without this erasure", noteLines(e.Retained))
}

// remains says what the chain keeps of the entries.
func remains(e *api.Erasure) []string {
	lines := []string{"of every entry: its workspace, source, ID, kind, times, principal and extensions"}
	if e.ErasableNames {
		lines = []string{"of every entry: its workspace, source, ID, kind, times, principal, verdict, payload size, and other extensions"}
	}
	lines = append(lines, noteLines(e.Stays)...)
	if e.Own > 0 {
		lines = append(lines, plural.Long(e.Own, "entry")+" of the cluster's own, such as denials, which match but have no event's payload")
	}
	return lines
}

func noteLines(notes []api.ErasureNote) (lines []string) {
	for _, n := range notes {
		which := plural.Long(n.Count, "entry")
		if n.Count <= 5 {
			which += " (" + strings.ReplaceAll(strings.Trim(fmt.Sprint(n.Sequences), "[]"), " ", ", ") + ")"
		}
		lines = append(lines, which+": "+n.Text)
	}
	return lines
}

func printList(p *cli.Page, title string, lines []string) {
	if len(lines) > 0 {
		p.Printf("%s:\n  %s\n", title, strings.Join(lines, "\n  "))
	}
}

// othersAdvice follows cli.OthersText.
const othersAdvice = "--others include erases those too; with --person, --others omit leaves them out, and `exonode list` with --others only shows them"

// printVerdict prints the node's verdict with what is left, if there is one.
func printVerdict(p *cli.Page, v *api.ErasureVerdict, left []api.ErasureRemainder) {
	if v == nil {
		return
	}
	p.Printf("%s. %s\n", cli.Visible(v.Title), cli.Visible(v.Summary))
	for _, line := range remainderLines(left) {
		p.Printf("  %s\n", line)
	}
	if v.Backups != "" {
		p.Printf("%s\n", cli.Visible(v.Backups))
	}
	p.Printf("\n")
}

func remainderLines(left []api.ErasureRemainder) (lines []string) {
	for _, r := range left {
		lines = append(lines, cli.Visible(r.Text))
	}
	return lines
}
