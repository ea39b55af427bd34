package events

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"strings"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/internal/helpers/plural"
)

// erasing is the command redact, for a selection or a long list of entries.
type erasing struct {
	*cli.App
	client *client.Client
	wait   time.Duration
}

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
}

// call makes a call that reads every entry concerned, which may take longer than --timeout.
func (x erasing) call(ctx context.Context, do func(context.Context) (api.Erasure, error)) (api.Erasure, error) {
	ctx, cancel := context.WithTimeout(ctx, x.Timeout+x.wait)
	defer cancel()
	e, err := do(ctx)
	switch {
	case api.CodeOf(err) == api.Unimplemented:
		err = &api.Error{
			Code:    api.Unimplemented,
			Message: "this node is too old for erasures",
			Hint:    "upgrade all nodes; until then, you can only name up to 1000 entries to redact",
		}
	case err != nil && errors.Is(ctx.Err(), context.DeadlineExceeded):
		err = fmt.Errorf("no answer within --timeout and --wait; a large selection may need a longer --wait: %w", err)
	}
	return e, err
}

// erase shows what a request would erase, and then erases exactly that. search has the request's filters.
func (x erasing) erase(ctx context.Context, r api.ErasureRequest, search client.ListQuery, yes, dryRun bool) error {
	stop := x.SampleSearch(ctx, x.client.Reader, search, cli.Progress{})
	e, err := x.call(ctx, func(ctx context.Context) (api.Erasure, error) { return x.client.PreviewErasure(ctx, r) })
	stop()
	if err != nil {
		return err
	}
	preview := previewView{Erasure: e, Selection: r.Selection}
	if dryRun {
		return x.Show(preview, preview.print)
	}
	if e.ToErase == 0 {
		x.NoteDoubts(e.Undecided, e.Hints)
	} else {
		_, _ = io.WriteString(x.Stderr, cli.Render(preview.print))
		if err := x.Confirm(yes, "Permanently delete the payloads of %s?", plural.Long(e.ToErase, "entry")); err != nil {
			return err
		}
	}
	r.AtMost = new(e.ToErase)
	if r.Selection != nil { // entries that arrive from now on aren't covered
		r.Selection = maps.Clone(r.Selection)
		var to uint64
		_, _ = fmt.Sscan(r.Selection["to"], &to)
		if to == 0 || to > e.Size {
			r.Selection["to"] = fmt.Sprint(e.Size)
		}
	}
	e, err = x.call(ctx, func(ctx context.Context) (api.Erasure, error) { return x.client.Erase(ctx, r) })
	if err != nil {
		return err
	}
	return x.finish(ctx, e)
}

func (x erasing) get(ctx context.Context, seq uint64) (api.Erasure, error) {
	return x.call(ctx, func(ctx context.Context) (api.Erasure, error) { return x.client.Erasure(ctx, seq) })
}

// finish waits for an erasure that is running, and for the nodes, and prints the result.
func (x erasing) finish(ctx context.Context, e api.Erasure) (err error) {
	waiting, cancel := context.WithTimeout(ctx, x.wait)
	defer cancel()
	if e.State == api.ErasureRunning {
		undecided := e.Undecided // only the call with the selection knows it
		if e, err = x.follow(ctx, waiting, e); err != nil {
			return err
		}
		e.Undecided = undecided
	}
	v := erasureView{e, copiesView{Members: []client.Purge{}, OutOfReach: []string{}}}
	if e.State == api.ErasureDone && e.Erased > 0 {
		v.copiesView, err = x.copies(waiting, &e)
		if err != nil {
			return err
		}
		v.Complete = v.Complete && len(e.Left) == 0
	}
	if err := x.Show(v, v.print); err != nil || v.Complete {
		return err
	}
	if e.State == api.ErasureRefused {
		return cli.ErrSilent
	}
	return cli.WithStatus(cli.ExitPending, cli.ErrSilent)
}

// copies waits for the nodes to delete all erased payloads. It then gives their times for the erasure's own redactions,
// which a later erasure of the rest doesn't change.
func (x erasing) copies(ctx context.Context, e *api.Erasure) (copiesView, error) {
	v, err := awaitCopies(ctx, x.App, x.client, e.FirstErased, e.LastRedaction, nil)
	hasEarlierTimes := e.Later > 0 && e.OwnRedaction != 0
	if err != nil || !v.Complete || !hasEarlierTimes {
		return v, err
	}
	return findCopies(ctx, x.App, x.client, e.FirstErased, e.OwnRedaction, nil)
}

// follow shows the progress of a running erasure until it ends, or waiting does. It returns the latest report.
func (x erasing) follow(ctx, waiting context.Context, e api.Erasure) (_ api.Erasure, err error) {
	x.Note("erasure %d is running; the cluster finishes it even if you interrupt this command", e.Sequence)
	bar := x.NewProgress("redacting", int64(e.Entries), false)
	defer bar.Done()
	warned := false
	for e.State == api.ErasureRunning && waiting.Err() == nil {
		bar.Set(uint64(e.Erased))
		if e.Problem != "" && !warned {
			warned = true
			bar.Aside(func() { x.Note("waiting: %s", cli.Visible(e.Problem)) })
		}
		if e, err = x.get(ctx, e.Sequence); err != nil {
			return e, err
		}
	}
	return e, nil
}

func (v *erasureView) print(p *cli.Page) {
	e := &v.Erasure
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
			e.Sequence, plural.Grouped(e.Erased), plural.Long(e.Entries, "entry"))
		if e.Problem != "" {
			p.Printf("it waits, since %s\n", cli.Visible(e.Problem))
		}
		return
	}
	if e.Sequence != 0 {
		p.Printf("erasure %d: %q\n", e.Sequence, e.Reason)
	}
	p.Printf("erased the payloads of %s of %s\n", plural.Grouped(e.Erased), plural.Long(e.Entries, "entry"))
	if e.Later > 0 {
		p.Printf("a later request erased %s of them, and its result has their times\n", plural.Grouped(e.Later))
	}
	if !e.Redacted.IsZero() {
		p.Printf("the last one was redacted at %s\n", wholeSecond(e.Redacted))
	}
	cli.PrintErasureKinds(p, e.Kinds)
	printNames(p, e)
	printList(p, "not erased", noteLines(e.Left))
	printList(p, "check the selection", cli.DoubtLines(e.Undecided, nil))
	if e.Rest > 0 {
		p.Printf("to erase the rest: exonode redact --rest-of %d --reason TEXT\n", e.Sequence)
	}
	if e.Erased > 0 {
		v.printCopies(p, remains(e))
	}
	if e.ErasableNames && e.Sequence != 0 && !v.Complete {
		p.Printf("erased names match no filter, so check again with: exonode redact --erasure %d\n", e.Sequence)
	}
}

func printPreview(p *cli.Page, e *api.Erasure) {
	if e.Entries == 0 {
		p.Printf("no event matches; check the filters with `exonode list`\n")
		printUnmatchedNames(p, e)
		return
	}
	p.Printf("%s, with their requests and calls: %s to erase", plural.Long(e.Entries, "entry"), plural.Grouped(e.ToErase))
	if e.Erased > 0 {
		p.Printf(", %s already erased", plural.Grouped(e.Erased))
	}
	p.Printf("\n")
	cli.PrintErasureKinds(p, e.Kinds)
	printNames(p, e)
	printRetained(p, e)
	printList(p, "not to be erased now", noteLines(e.Left))
	printList(p, "stays in the chain", append(remains(e), "your reason, which the readers of each of these entries can see"))
}

// printNames says what becomes of actors and subjects, if they are erasable.
func printNames(p *cli.Page, e *api.Erasure) {
	switch {
	case e.KeptNames > 0:
		p.Printf("actors and subjects go with their payloads, except for %s: written without erasable_names, or part of a permit or call\n",
			plural.Long(e.KeptNames, "entry"))
	case e.ErasableNames:
		p.Printf("actors and subjects go with their payloads\n")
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
