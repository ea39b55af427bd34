package events

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/internal/files/outfile"
	"github.com/exonode/exonode/internal/text/plural"
	"github.com/exonode/exonode/node/erasure/erasurereport"
)

// erasing is the command redact, for a selection or a long list of entries.
type erasing struct {
	*cli.App
	client *client.Client
	wait   time.Duration
	// confirmation is the file for the page of the person who asked, or "".
	confirmation string
	heading      erasurereport.Heading
}

// call makes a call that reads every entry concerned, which may take longer than --timeout.
func (x erasing) call(ctx context.Context, do func(context.Context) (api.Erasure, error)) (api.Erasure, error) {
	ctx, cancel := context.WithTimeout(ctx, x.Timeout+x.wait)
	defer cancel()
	e, err := do(ctx)
	if err != nil && errors.Is(ctx.Err(), context.DeadlineExceeded) {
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
	r.Remember = !e.SelectorUntil.IsZero()
	if e.ToErase == 0 && !r.Remember {
		x.NoteDoubts(e.Undecided, e.Hints)
	} else {
		_, _ = io.WriteString(x.Stderr, cli.Render(preview.print))
		if e.Search.Others > 0 && r.Selection["others"] == "" && r.Selection["subject"] == "" {
			return cli.Misuse(cli.CodeUsage, othersAdvice, errors.New(api.OthersUnchosen(e.Search).Message))
		}
		if err := x.Confirm(yes, "Permanently delete the payloads of %s?", erasedByPreview(&e)); err != nil {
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
	return x.finish(ctx, e, r)
}

// erasedByPreview names what a person confirms.
func erasedByPreview(e *api.Erasure) string {
	const restored = "the matching events that senders restore"
	entries := plural.Long(e.ToErase, "entry")
	switch {
	case e.SelectorUntil.IsZero():
		return entries
	case e.ToErase == 0:
		return restored
	}
	return entries + ", and of " + restored
}

func (x erasing) get(ctx context.Context, seq uint64) (api.Erasure, error) {
	return x.call(ctx, func(ctx context.Context) (api.Erasure, error) { return x.client.Erasure(ctx, seq) })
}

// finish waits for an erasure that is running, and for the nodes, and prints the result. asked matters only
// if the entries were erased before, so that the result has no number.
func (x erasing) finish(ctx context.Context, e api.Erasure, asked api.ErasureRequest) (err error) {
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
		outdated := e.Verdict != nil && (e.Verdict.Outcome == api.OutcomePending || !v.Complete)
		if outdated {
			x.judgeAgain(ctx, &v.Erasure, asked)
		}
		if verdict := v.Erasure.Verdict; verdict != nil { // it is the later answer
			v.Complete = verdict.Outcome != api.OutcomePending
		}
		v.Complete = v.Complete && len(e.Left) == 0
		v.fitTimesTo(v.Erasure.Verdict)
	}
	if e.State == api.ErasureDone && e.Entries == 0 { // it only remembers its selector
		v.Complete = true
	}
	if x.confirmation != "" {
		if err := x.saveConfirmation(ctx, e.Number()); err != nil {
			return err
		}
	}
	if err := x.Show(v, v.print); err != nil || v.Complete {
		return err
	}
	switch e.State {
	case api.ErasureRefused:
		return cli.ErrSilent
	case api.ErasureWaiting:
		return cli.ErrWaiting
	}
	return cli.WithStatus(cli.ExitPending, cli.ErrSilent)
}

// copies waits for the nodes to delete all erased payloads. It then gives their times for the erasure's own redactions,
// which a later erasure of the rest doesn't change.
func (x erasing) copies(ctx context.Context, e *api.Erasure) (copiesView, error) {
	get := awaitCopies
	if e.Verdict != nil && e.Verdict.ConfirmedIn != 0 { // today's members no longer matter
		get = findCopies
	}
	v, err := get(ctx, x.App, x.client, e.FirstErased, e.LastRedaction, nil)
	hasEarlierTimes := e.Later > 0 && e.OwnRedaction != 0
	if err != nil || !v.Complete || !hasEarlierTimes {
		return v, err
	}
	return findCopies(ctx, x.App, x.client, e.FirstErased, e.OwnRedaction, nil)
}

// follow shows the progress of a running erasure until it ends, or waiting does. It returns the latest report.
func (x erasing) follow(ctx, waiting context.Context, e api.Erasure) (_ api.Erasure, err error) {
	x.Note("erasure %d is running; the cluster finishes it even if you interrupt this command", e.Number())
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

// judgeAgain replaces a verdict from before the wait for the nodes. If that fails, there is no verdict.
func (x erasing) judgeAgain(ctx context.Context, e *api.Erasure, asked api.ErasureRequest) {
	now, err := x.call(ctx, func(ctx context.Context) (api.Erasure, error) {
		if e.Sequence == 0 {
			return x.client.PreviewErasure(ctx, asked)
		}
		return x.client.Erasure(ctx, e.Sequence)
	})
	e.Verdict = now.Verdict
	e.Remainders = now.Remainders
	if err != nil {
		x.Note("there is no verdict: %s", cli.Visible(err.Error()))
	}
}

func (x erasing) saveConfirmation(ctx context.Context, number uint64) error {
	ctx, cancel := context.WithTimeout(ctx, x.Timeout+x.wait)
	defer cancel()
	page, err := x.client.ErasureConfirmation(ctx, number)
	if err != nil {
		return fmt.Errorf("get the confirmation: %w", err)
	}
	if err := outfile.WriteBytes(ctx, x.confirmation, 0o600, []byte(x.heading.AddTo(page.HTML))); err != nil {
		return err
	}
	x.Note("wrote the page for the person who asked to %s", x.confirmation)
	return nil
}
