package submit

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/api/intake"
	"github.com/exonode/exonode/api/mapping"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/internal/text/plural"
)

// linesRun is one run of submit over lines.
type linesRun struct {
	a     *cli.App
	f     *submitFlags
	c     *client.Client
	state *runState
	// memory belongs to the goroutine that reads the input, except for its refusedCaller.
	memory runMemory
	bar    cli.Progress
	input  *eventInput
	sign   func(*chain.Event)
	// mapping is nil without --raw. subjects and actors report whether it has found any.
	mapping          *mapping.Mapping
	subjects, actors bool
	reading          string // the name of the file, with --follow or several files
	// With several files: the number that couldn't be read, and the number that have each place.
	failedFiles int
	places      map[[16]byte]int32
	rights      *rights // nil if no record can have an ID
	otherForms  int     // the number of duplicates that differ from their entries
	// exports is nil until the run has read an export.
	exports *exportReport
	// reads caches mayRead. erasedConflicts counts the refused lines that differ from an erased entry with their ID.
	reads           *bool
	erasedConflicts uint64
	// unattended is set once --follow has polled.
	unattended bool
	advice
	// unfinished is the number of a last line that is still being written, or 0.
	unfinished uint64
	kinds      map[string]bool // of answered events, up to maxKinds
	reached    uint64          // the sequence after the newest entry of an answered event

	// mu guards lines: those that were handed to the pump and aren't answered yet.
	mu    sync.Mutex
	lines []inputRecord
}

// advice is what a run has told the user, or will tell at its end.
type advice struct {
	looked               bool      // at the beginning of the input
	recognisedAs         string    // the built-in mapping that knows the input, without --mapping
	eachNote             string    // the note for an input that is one record with many objects
	yearNote             sync.Once // for the note that the year of times was taken from the file
	dateNote, misfitNote sync.Once // for the notes of a date that isn't read, and of a setting that doesn't fit a followed log
	sawHashedID          bool      // see warnOfHashedID
	refusals             int       // the number of printed refusals
	hint                 string    // that of the last refusal
	otherFlag            bool      // a hint advised another flag, so the same command won't do
}

// inputRecord is a record on its way from the input to the pump.
type inputRecord struct {
	*intake.Item
	from  *intake.Source
	file  string
	local chain.Key // see identify
	// unreadable is the event that stands for a part of the record, if any. more is set unless that is the last part.
	unreadable *chain.Event
	more       bool
	// meetsErased is set if the record conflicts with an entry whose payload is gone.
	meetsErased bool
	// exported is nil unless the input is an export. compared is set once the entry that has the event's ID was read.
	exported *exportedEntry
	compared bool
}

func (h *inputRecord) at() client.LinePosition { return client.LinePosition(h.At) }

// id returns the id by which a state file knows the record.
func (h *inputRecord) id() string {
	if h.Err != nil {
		return h.Record.ID(h.from.Stream)
	}
	return h.local.ID
}

// linePlace is the position of an event in the input.
type linePlace struct {
	File string `json:"file,omitempty"` // with --follow or several files
	Line uint64 `json:"line"`
	// Item counts the events that begin on the line. It is 0 for the first one.
	Item uint64 `json:"item,omitempty"`
	// Entry is the event's sequence in an export. Entry 0 is never an event.
	Entry uint64 `json:"export_entry,omitempty"`
}

func (r *linesRun) placeOf(h *inputRecord) linePlace {
	p := linePlace{File: r.reading, Line: h.At.Line}
	if h.At.Object > 0 {
		p.Item = h.At.Object + 1
	}
	if h.exported != nil {
		p.Entry = h.exported.sequence
	}
	return p
}

func (p linePlace) String() string {
	text := fmt.Sprintf("line %d", p.Line)
	if p.Line == 0 {
		return p.File
	}
	if p.Entry > 0 {
		text = fmt.Sprintf("exported entry %d", p.Entry)
	}
	if p.File != "" {
		text = p.File + ", " + text
	}
	if p.Item > 0 {
		text += fmt.Sprintf(", item %d", p.Item)
	}
	return text
}

// ackedLine is the output for a line that is in the chain.
type ackedLine struct {
	linePlace
	ackView
}

// refusedLine is the output for a line that was refused.
type refusedLine struct {
	linePlace
	Error cli.ErrorView `json:"error"`
}

func submitLines(ctx context.Context, a *cli.App, f *submitFlags) error {
	m, err := f.raw.mapping(f.kind, f.file)
	if err != nil {
		return err
	}
	state, err := openRun(f)
	if err != nil {
		return err
	}
	r := &linesRun{a: a, f: f, state: state, mapping: m, kinds: make(map[string]bool)}
	var in *eventInput // nil with --follow
	var deadLetters bool
	if !f.follow {
		if in, err = f.openOnly(ctx, a); err != nil {
			return err
		}
		defer func() { in.Close() }() // snapshot may replace the Closer
		deadLetters = r.hasDeadLetters(in)
	}
	if in != nil && !deadLetters {
		defer r.memory.release()
		if err := r.continueInterrupted(ctx, in); err != nil {
			return err
		}
		if f.check {
			if err := r.check(ctx, in); err != nil {
				return err
			}
			r.exports = nil // the submission counts again
		}
	}
	if r.c, err = a.ConnectTo(ctx, a.Addrs, client.Config{Sender: true, Handles: r.handles()}); err != nil {
		return err
	}
	defer r.c.Close()
	defer r.noteHistories()
	if r.sign, err = newSigner(ctx, a, r.c, f.sign); err != nil {
		return err
	}
	if deadLetters {
		return r.submitDeadLetters(ctx, in)
	}
	if err := r.learnRights(ctx); err != nil {
		return err
	}
	limit := time.Second
	if state.Reached.Next > 0 { // there may be nothing left to submit, and so no later check
		limit = a.Timeout
	}
	if err := r.checkHistory(ctx, limit); err != nil {
		return err
	}
	return r.run(ctx, in)
}

// run submits the input, and reports the result.
func (r *linesRun) run(ctx context.Context, in *eventInput) error {
	state := r.state
	began := time.Now()
	result := linesResult{Run: state.Run, Resumed: state.Done}
	if state.Done > 0 {
		r.a.Note("continuing run %s after %s", state.Run, plural.Of(state.Done, "event"))
	}
	var err error
	if r.f.follow {
		err = r.follow(ctx)
	} else {
		err = r.submitAll(ctx, in)
	}
	result.Sealed = state.Sealed
	result.Duplicates = state.Duplicates
	result.Erased = state.Erased
	result.Refused = state.Refused
	result.Waiting = state.Waiting
	result.Unfinished = r.unfinished
	result.Queued = state.Queued
	result.Unreadable = state.Unreadable
	result.Seconds = time.Since(began).Seconds()
	if err != nil {
		if cli.Is[*client.IncompleteError](err) || state.Done > result.Resumed || ctx.Err() != nil {
			r.noteHowToContinue(r.f)
		}
		return err
	}
	if r.f.follow { // it was interrupted, which is how it ends
		return cmp.Or(r.summary(result), r.unrecordedError())
	}
	r.advise(result)
	r.noteExports(ctx)
	return r.finish(ctx, result)
}

// submitAll checks the settings against the first records, and then submits each input.
func (r *linesRun) submitAll(ctx context.Context, in *eventInput) error {
	if err := r.checkSettings(ctx, in); err != nil {
		return err
	}
	grows := r.state.path != ""
	return r.eachInput(ctx, in, func(in *eventInput) error { return r.submit(ctx, in, grows) })
}

// submit submits the rest of an input. If the input grows, a last line without an end waits for the next run.
func (r *linesRun) submit(ctx context.Context, in *eventInput, grows bool) error {
	remaining, err := r.remainingRecords(ctx, in, grows)
	if err != nil {
		return err
	}
	r.lines = nil
	if !r.f.follow {
		r.bar = r.a.NewProgress("submitting", in.size, true)
		defer r.bar.Done()
	}
	pumping, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	stop := func(err error) error {
		if err != nil && in.file == nil && !r.f.follow { // the pump would wait for the next line of an idle pipe
			cancel(err)
			in.Close()
		}
		return err
	}
	records := r.probeLocalKeys(pumping, r.records(remaining, grows))
	_, err = r.c.Pump(pumping, r.events(pumping, records), client.PumpOptions{
		Acked:      func(_ uint64, ack client.Ack, err error) error { return stop(r.acked(ctx, ack, err)) },
		Checkpoint: func(done uint64) error { return stop(r.checkpoint(done)) },
	})
	return err
}

// acked takes one answer. It reports a refused event and goes on. An unknown outcome stops the run.
func (r *linesRun) acked(ctx context.Context, ack client.Ack, err error) error {
	r.mu.Lock()
	if len(r.lines) == 0 { // the input ended with an error
		r.mu.Unlock()
		return err
	}
	h := r.lines[0]
	r.lines[0] = inputRecord{}
	r.lines = r.lines[1:]
	r.mu.Unlock()
	switch conflict := api.CodeOf(err) == api.Conflict; {
	case errors.Is(err, errShared):
		ack = *h.exported.shared
		err = nil
	case conflict && h.exported != nil:
		ack, err = r.resolveExportConflict(ctx, &h, err)
	case conflict && h.unreadable == nil:
		ack, err = r.resolveConflict(ctx, &h, err)
	}
	if unanswered(err) {
		return err
	}
	if intake.Erased(err) && !h.more {
		return r.skipErased(&h, api.AsError(err).Sequence)
	}
	keptAsUnreadable := r.f.follow && !h.meetsErased && (intake.Spoilt(err) || api.CodeOf(err) == api.Conflict)
	if h.unreadable != nil || keptAsUnreadable {
		return r.recordUnreadable(ctx, &h, ack, err)
	}
	if code := api.CodeOf(err); r.f.follow && (code == api.Unauthorized || code == api.UnknownKind) {
		return err // an operator can fix this, but couldn't get skipped lines back
	}
	// Print before counting: the next run prints what this one can't.
	if err == nil && r.f.acks {
		if err := r.accept(r.placeOf(&h), ack); err != nil {
			return err
		}
	}
	r.count(&h, ack, err)
	return nil
}

// count records the final answer for a record, and reports it if it is a refusal.
func (r *linesRun) count(h *inputRecord, ack client.Ack, err error) {
	switch {
	case api.CodeOf(err) == api.Queued:
		r.state.Queued++
	case err != nil:
		r.state.Refused++
		r.memory.noteRefusal(err)
		if api.CodeOf(err) == api.Escalated {
			r.state.Waiting++
		}
		if h.meetsErased {
			r.erasedConflicts++
		}
		r.refuse(r.placeOf(h), r.withConflictHint(h, err))
	case ack.Duplicate:
		r.state.Duplicates++
	default:
		r.state.Sealed++
	}
	if !ack.Hash.IsZero() {
		r.reached = max(r.reached, ack.Sequence+1)
	}
	if len(r.kinds) < maxKinds && h.Err == nil {
		r.kinds[h.Event.Kind] = true
	}
	r.state.answered(h)
}

// accept reports an event that is in the chain.
func (r *linesRun) accept(at linePlace, ack client.Ack) (err error) {
	v := newAckView(ack)
	r.bar.Aside(func() {
		if r.a.Output == "json" {
			err = r.a.EmitLine(ackedLine{at, v})
			return
		}
		_, err = fmt.Fprintf(r.a.Stdout, "%v: %s %d %s\n", at, v.Outcome, v.Sequence, v.ID)
	})
	return err
}

// maxKinds is how many kinds are compared with the catalog.
const maxKinds = 100

// hiddenRefusals returns how many refusals weren't printed, since they would have flooded a terminal.
func (r *linesRun) hiddenRefusals() int {
	limit := int(cli.DefaultLimit(r.a.Stderr))
	if limit == 0 || r.f.follow {
		return 0
	}
	return max(r.refusals-limit, 0)
}

// refuse reports an event that was refused.
func (r *linesRun) refuse(at linePlace, err error) {
	r.bar.Aside(func() {
		if r.a.Output == "json" {
			// A failure to print shows at the summary.
			_ = r.a.EmitLine(refusedLine{at, r.a.NewErrorView(err)})
			return
		}
		r.refusals++
		if r.hiddenRefusals() > 0 {
			return
		}
		text, hint := r.a.Describe(err)
		if e, ok := errors.AsType[*api.Error](err); ok && !strings.Contains(text, e.Field) {
			text = e.Field + ": " + text
		}
		r.a.Note("%v: %s (%s)", at, cli.Visible(text), cli.CodeOf(err))
		if hint != "" && hint != r.hint {
			r.a.Note("  %s", cli.Visible(hint))
		}
		r.hint = hint
		r.otherFlag = r.otherFlag || strings.Contains(hint, " --")
	})
}

func (r *linesRun) checkpoint(uint64) error {
	if err := r.checkHistory(context.Background(), time.Second); err != nil {
		return err
	}
	return r.state.save()
}

// checkHistory calls that of the run's state, and adds the remedy to its error.
func (r *linesRun) checkHistory(ctx context.Context, limit time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	if err := r.state.checkHistory(ctx, r.c.At(client.Stale), r.reached); err != nil {
		then := ", with a new file for --resume"
		if r.f.follow { // a new state file would number the log's files anew, and so change their ids
			then = fmt.Sprintf(` (for each earlier file of the log, lower the number after / by one); then remove "reached" from %s, and follow again`, r.state.path)
		}
		return cli.Misuse(cli.CodeFile, "to submit the input again without duplicates, run "+r.repeatCommand()+then, err)
	}
	return nil
}
