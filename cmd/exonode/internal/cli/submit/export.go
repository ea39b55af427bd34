package submit

import (
	"bytes"
	"context"
	"errors"
	"iter"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/api/intake"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
)

// errShared takes the place of an exported event whose own entry is in the cluster's chain. It needs no submission.
var errShared = errors.New("the chain has the entry")

// exportedEntry is the entry that a record comes from.
type exportedEntry struct {
	sequence uint64
	// shared is the answer for the event if the cluster's chain has this very entry, and otherwise nil.
	shared *client.Ack
}

// exportForm returns the form of an input that the run reads as an export. With --raw or --data-lines, its lines are payloads.
func (r *linesRun) exportForm(in *eventInput) exportForm {
	if r.mapping != nil || r.f.payloads {
		return noExport
	}
	return in.detectExport()
}

// readExport checks a whole export, and then returns its records from the run's position.
func (r *linesRun) readExport(ctx context.Context, in *eventInput, form exportForm) (iter.Seq2[inputRecord, error], error) {
	if r.f.follow {
		return nil, cli.Usagef("--follow is for logs, but %s is an export: omit the flag", r.f.file)
	}
	rewind, err := in.snapshot(r.a)
	if err != nil {
		return nil, err
	}
	plan, err := r.planExport(ctx, in, form)
	if err != nil {
		return nil, err
	}
	rewind()
	file, err := openExport(ctx, form, in)
	if err != nil {
		return nil, damagedExport(ctx, err)
	}
	if r.exports == nil {
		r.exports = newExportReport()
	}
	r.exports.extract = r.exports.extract || plan.extract
	return r.exportRecords(file, plan), nil
}

// planExport reads an export to its end. If the run has a cluster, it also compares their histories.
func (r *linesRun) planExport(ctx context.Context, in *eventInput, form exportForm) (*exportPlan, error) {
	file, err := openExport(ctx, form, in)
	if err != nil {
		return nil, damagedExport(ctx, err)
	}
	shared := sharedPart{timeout: r.a.Timeout}
	if r.c != nil {
		if err := shared.begin(ctx, r.c, file); err != nil {
			return nil, err
		}
	}
	bar := r.a.NewProgress("checking", in.size, true)
	defer bar.Done()
	plan := newExportPlan()
	plan.extract = form == linesExtract
	for e, err := range file.entries {
		if err == nil {
			err = plan.learn(e)
		}
		if err != nil || ctx.Err() != nil {
			return nil, damagedExport(ctx, err)
		}
		if err := shared.add(ctx, e); err != nil {
			return nil, err
		}
		bar.Set(in.n)
	}
	if err := shared.compare(ctx); err != nil {
		return nil, err
	}
	plan.shared = shared.size
	return plan, nil
}

// damagedExport explains an error that ended the check of an export.
func damagedExport(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return cli.Failf(cli.CodeInput, "use the file as `exonode export` wrote it, or export again; give several exports as separate files",
		"the export is not intact, so none of its events was submitted: %w", err)
}

// exportRecords yields the events of an export from the run's position. It reports on all entries, even if an earlier run has
// passed them.
func (r *linesRun) exportRecords(file *exportFile, plan *exportPlan) iter.Seq2[inputRecord, error] {
	from := new(intake.Source)
	resumeAt := r.state.Last.Line
	return func(yield func(inputRecord, error) bool) {
		line := uint64(1) // as in the JSON form, whose first line has no entry
		for e, err := range file.entries {
			if err != nil {
				yield(inputRecord{}, cli.Failf(cli.CodeInput, "repeat the command", "read the export a second time: %w", err))
				return
			}
			line++
			if why := plan.omission(e); why != notOmitted {
				r.exports.leaveOut(&e.Header, why)
				continue
			}
			h := inputRecord{Item: &intake.Item{Event: plan.event(e)}, from: from, file: r.reading}
			h.At.Line = line
			h.local.ID = e.Hash.String() // so that a state file can't fit another history
			h.exported = &exportedEntry{sequence: e.Header.Sequence}
			if e.Header.Sequence < plan.shared {
				h.exported.shared = new(duplicateOf(&e.Header, e.Hash))
				h.Event.Payload = nil
			} else {
				r.exports.compare(&e.Header, &h.Event)
			}
			if line >= resumeAt && !yield(h, nil) {
				return
			}
		}
	}
}

// duplicateOf returns the answer for an event that an entry has recorded.
func duplicateOf(h *chain.Header, hash chain.Hash) client.Ack {
	key := chain.Key{Workspace: h.Workspace, Source: h.Source, ID: h.ID}
	return client.Ack{Key: key, Sequence: h.Sequence, Hash: hash, Time: h.Time, Verdict: h.Verdict, Duplicate: true}
}

// resolveExportConflict takes the conflict of an exported event. The cluster also compares the principal and the causes. So the
// event may be a duplicate of what its sender, or a colleague, has submitted to this history.
func (r *linesRun) resolveExportConflict(ctx context.Context, h *inputRecord, conflict error) (client.Ack, error) {
	if !r.mayRead(ctx) {
		return client.Ack{}, conflict
	}
	ctx, cancel := context.WithTimeout(ctx, r.a.Timeout)
	defer cancel()
	ev := &h.Event
	e, err := r.c.At(client.Linearizable).Get(ctx, api.AsError(conflict).Sequence)
	switch {
	case err != nil || e.Header.Workspace != ev.Workspace: // a request is in another one
		return client.Ack{}, conflict
	case e.Envelope == nil:
		return client.Ack{}, r.compareErased(h, &e.Header, conflict)
	}
	h.compared = true
	ref := &e.Header.Envelope
	sameData := ref.ContentType == ev.ContentType && ref.DataSchema == ev.DataSchema && bytes.Equal(e.Envelope.Payload, ev.Payload)
	if !sameData || !sameFields(&e.Header, ev) {
		return client.Ack{}, conflict
	}
	r.otherForms++
	return duplicateOf(&e.Header, e.Hash), nil
}

// exportConflictHint says what it means that an exported event's ID is taken. An export can't be edited, so a new ID is no remedy.
func exportConflictHint(h *inputRecord, refusal error) string {
	switch reason := api.ReasonOf(refusal); {
	case reason == api.EventRefused:
		return "this chain has refused an event with that ID, which stays taken: keep the export as the event's record"
	case h.compared:
		return "the histories have different events with that ID: compare them with `exonode get`, and keep the export"
	case reason == api.EventSealed:
		return "another principal may have submitted the same event: with the right to read that entry, the command can tell"
	}
	return "an event with that ID may still await approval: see `exonode request list`"
}

// noteExports prints the report on the run's exports, if it has read any.
func (r *linesRun) noteExports(ctx context.Context) {
	if r.exports == nil {
		return
	}
	r.exports.print(&r.a.Printer)
	if r.exports.erasableNames && !erasesNames(ctx, r.a) {
		r.a.Note("warning: the export has erasable subjects or actors; the chain keeps them for ever, unless its policy has `erasable_names: true`")
	}
}
