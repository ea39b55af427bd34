package submit

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/api/mapping"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/cmd/exonode/internal/logfollow"
	"github.com/exonode/exonode/internal/intake"
	"github.com/exonode/exonode/internal/plaintext"
	"github.com/exonode/exonode/internal/plural"
)

// linesRun is one run of submit over lines.
type linesRun struct {
	a     *cli.App
	f     *submitFlags
	c     *client.Client
	state *runState
	bar   cli.Progress
	input *eventInput
	sign  func(*chain.Event)
	// mapping is nil without --raw. subjects and actors report whether it has found any.
	mapping          *mapping.Mapping
	subjects, actors bool
	reading          string // the name of the file, with --follow
	// unattended is set once --follow has polled.
	unattended bool
	advice
	// unfinished is the number of a last line that is still being written, or 0.
	unfinished uint64
	escalated  uint64          // the number of refused lines that await approval
	kinds      map[string]bool // of answered events, up to maxKinds
	reached    uint64          // the sequence after the newest entry of an answered event

	// mu guards lines: those that were handed to the pump and aren't answered yet.
	mu    sync.Mutex
	lines []handed
}

// advice is what a run has told the user, or will tell at its end.
type advice struct {
	looked    bool      // at the beginning of the input
	known     string    // the built-in mapping that knows the input, without --mapping
	many      string    // the note for an input that is one record with many objects
	year      sync.Once // for the note that the year of times was taken from the file
	refusals  int       // the number of printed refusals
	hint      string    // that of the last refusal
	otherFlag bool      // a hint advised another flag, so the same command won't do
}

// handed is a record that was handed to the pump.
type handed struct {
	*intake.Item
	from *intake.Source
	// unreadable is the event that stands for a part of the record, if any. more is set unless that is the last part.
	unreadable *chain.Event
	more       bool
}

func (h *handed) at() client.LinePosition { return client.LinePosition(h.At) }

// id returns the id by which a state file knows the record.
func (h *handed) id() string {
	if h.Err != nil {
		return h.Record.ID(h.from.Stream)
	}
	return h.Event.ID
}

// linePlace is the position of an event in the input.
type linePlace struct {
	File string `json:"file,omitempty"` // with --follow
	Line uint64 `json:"line"`
	// Item counts the events that begin on the line. It is 0 for the first one.
	Item uint64 `json:"item,omitempty"`
}

func (r *linesRun) placeOf(at client.LinePosition) linePlace {
	if at.Object == 0 {
		return linePlace{File: r.reading, Line: at.Line}
	}
	return linePlace{r.reading, at.Line, at.Object + 1}
}

func (p linePlace) String() string {
	text := fmt.Sprintf("line %d", p.Line)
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

// linesResult is the summary of a run.
type linesResult struct {
	Run        string  `json:"run"`
	Sealed     uint64  `json:"sealed"`
	Duplicates uint64  `json:"duplicates"`
	Refused    uint64  `json:"refused"`
	Queued     uint64  `json:"queued,omitempty"`     // by an agent, and not in the chain yet
	Unreadable uint64  `json:"unreadable,omitempty"` // with --follow
	Resumed    uint64  `json:"resumed_after,omitempty"`
	Unfinished uint64  `json:"unfinished_line,omitempty"`
	Seconds    float64 `json:"seconds"`
	covered
}

// awaitAll waits up to --timeout for a checkpoint that covers the whole chain, with the events of earlier
// runs.
func awaitAll(ctx context.Context, a *cli.App, c *client.Client, wait string) (covered, error) {
	ctx, cancel := context.WithTimeout(ctx, a.Timeout)
	defer cancel()
	head, err := c.At(client.Linearizable).Head(ctx)
	if err != nil {
		return covered{}, err
	}
	return awaitCheckpoint(ctx, a, c, wait, head.Size)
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
	submit := r.follow
	if !f.follow {
		in, err := openInput(ctx, a, f.file)
		if err != nil {
			return err
		}
		defer func() { in.Close() }() // check may replace the Closer
		if f.check {
			if err := r.check(ctx, in); err != nil {
				return err
			}
		}
		submit = func(ctx context.Context) error { return r.submit(ctx, in, state.path != "") }
	}
	if r.c, err = a.Connect(ctx); err != nil {
		return err
	}
	defer r.c.Close()
	if r.sign, err = newSigner(ctx, a, r.c, f.sign); err != nil {
		return err
	}
	limit := time.Second
	if state.Reached.Next > 0 { // there may be nothing left to submit, and so no later check
		limit = a.Timeout
	}
	if err := r.checkHistory(ctx, limit); err != nil {
		return err
	}
	began := time.Now()
	result := linesResult{Run: state.Run, Resumed: state.Done}
	if state.Done > 0 {
		a.Note("continuing run %s after %s", state.Run, plural.Of(state.Done, "event"))
	}
	err = submit(ctx)
	result.Sealed, result.Duplicates, result.Refused, result.Unfinished = state.Sealed, state.Duplicates, state.Refused, r.unfinished
	result.Queued, result.Unreadable, result.Seconds = state.Queued, state.Unreadable, time.Since(began).Seconds()
	if err != nil {
		if cli.Is[*client.IncompleteError](err) || state.Done > result.Resumed || ctx.Err() != nil {
			r.sayHowToGoOn(f)
		}
		return err
	}
	if f.follow { // it was interrupted, which is how it ends
		return cmp.Or(r.summary(result), r.missing())
	}
	if r.many != "" && state.Done == 1 {
		r.a.Note("%s", r.many)
	}
	if m != nil && m.ReadsSubject() && !r.subjects && state.Done > result.Resumed+result.Refused {
		a.Note("no record has a subject: check --subject-from")
	}
	if m != nil && m.File().ActorFrom != "" && !r.actors && state.Done > result.Resumed+result.Refused {
		a.Note("no record has an actor: check --actor-from")
	}
	if r.unfinished > 0 {
		a.Note("line %d is not complete yet: the next run submits it", r.unfinished)
	}
	if sealed := result.Sealed + result.Duplicates; f.wait != cli.WaitCommitted && sealed > 0 {
		if result.covered, err = awaitAll(ctx, r.a, r.c, f.wait); err != nil {
			a.Note("%s in the chain, but not all %s yet", plural.Of(sealed, "event"), f.wait)
			return err
		}
	}
	if err := r.summary(result); err != nil {
		return err
	}
	warnOfKinds(ctx, a, r.c, slices.Collect(maps.Keys(r.kinds))...)
	if result.Refused > 0 {
		return cli.ErrSilent
	}
	if f.resume == "" && result.Sealed+result.Duplicates+result.Queued == 0 {
		return cli.Failf(cli.CodeFailed, "check the program that writes it; with --resume, the input may be empty", "the input has no events")
	}
	return nil
}

// submit submits the rest of an input. If the input grows, a last line without an end waits for the next run.
func (r *linesRun) submit(ctx context.Context, in *eventInput, grows bool) error {
	if err := r.vet(ctx, in); err != nil {
		return err
	}
	text, err := r.rest(in)
	if err != nil {
		return err
	}
	r.input, r.lines = in, nil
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
	_, err = r.c.Pump(pumping, r.events(text, grows), client.PumpOptions{
		Acked:      func(_ uint64, ack client.Ack, err error) error { return stop(r.acked(ctx, ack, err)) },
		Checkpoint: func(done uint64) error { return stop(r.checkpoint(done)) },
	})
	return err
}

func (r *linesRun) summary(s linesResult) error {
	if r.a.Output == "json" {
		return r.a.EmitLine(s)
	}
	total := s.Sealed + s.Duplicates + s.Refused + s.Queued + s.Unreadable
	took := "nothing was left to do"
	if total > s.Resumed {
		took = fmt.Sprintf("in %.1f s (%.0f events/s)", s.Seconds, float64(total-s.Resumed)/max(s.Seconds, 1e-6))
	}
	if total > 0 && total == s.Resumed {
		took = "all by earlier runs: " + took
	}
	if s.Queued > 0 {
		took += fmt.Sprintf("; %d queued by the relay, and not in the chain yet", s.Queued)
	}
	if s.Unreadable > 0 {
		took += fmt.Sprintf("; %d unreadable", s.Unreadable)
	}
	if s.Final > 0 {
		took += fmt.Sprintf("; all final %s", s.text())
	}
	if hidden := r.refusals - maxRefusals; hidden > 0 && !r.f.follow {
		r.a.Note("%s not shown: -o json lists them all", plural.Of(hidden, "more refused line"))
	}
	if _, err := fmt.Fprintf(r.a.Stdout, "%s: %d sealed, %s, %d refused, %s\n", plural.Of(total, "event"), s.Sealed, plural.Of(s.Duplicates, "duplicate"), s.Refused, took); err != nil {
		return err
	}
	if r.escalated > 0 {
		r.a.Note("%s will commit once approved: see `exonode request list`", plural.Of(r.escalated, "refused event"))
	}
	if s.Refused > r.escalated && s.Refused < total && !r.otherFlag && !r.f.follow {
		r.a.Note("correct the refused lines in place, then run %s: it skips the others", r.again())
	}
	return nil
}

func (r *linesRun) sayHowToGoOn(f *submitFlags) {
	if f.resume != "" {
		r.a.Note("%s done: run the same command to continue", plural.Of(r.state.Done, "event"))
		return
	}
	r.a.Note("%s done: run %s to continue without duplicates", plural.Of(r.state.Done, "event"), r.again())
}

// events yields the rest of the input, and notes where each event begins.
func (r *linesRun) events(text io.Reader, grows bool) iter.Seq2[chain.Event, error] {
	s := r.state
	hint := r.otherInput()
	return func(yield func(chain.Event, error) bool) {
		known, line, lastID := s.known(), uint64(0), s.LastID
		for h, err := range r.read(text, grows) {
			if err != nil {
				yield(chain.Event{}, err)
				return
			}
			if known > 0 {
				if h.At.Line != line {
					line = h.At.Line
					known--
				}
				// The last known event must be the one that was answered last, even if it couldn't be read
				// then. Version 0.1 recorded no id in that case. If the event is valid now, its line was
				// incomplete at the time.
				switch {
				case known > 0 || h.id() == lastID || h.Record.ID(h.from.Stream) == lastID || h.Err != nil && lastID == "":
					continue
				case lastID != "":
					yield(chain.Event{}, cli.Failf(cli.CodeInput, hint, "%w: line %d is not the one that run %s had reached", logfollow.ErrChanged, h.At.Line, s.Run))
					return
				}
				s.Done--
				s.Refused--
			}
			if h.Err != nil && h.Unfinished && grows {
				r.unfinished = h.At.Line
				return
			}
			r.bar.Set(r.input.n)
			if !r.hand(h, yield) {
				return
			}
		}
		if known > 0 {
			yield(chain.Event{}, cli.Failf(cli.CodeInput, hint, "%w than when run %s read it", logfollow.ErrShorter, s.Run))
		}
	}
}

// hand gives a record to the pump. With --follow, one that can't be read becomes unreadable events.
func (r *linesRun) hand(h handed, yield func(chain.Event, error) bool) bool {
	give := func(ev chain.Event, err error) bool {
		r.mu.Lock()
		r.lines = append(r.lines, h)
		r.mu.Unlock()
		if err == nil {
			r.sign(&ev)
		}
		return yield(ev, err)
	}
	if h.Err == nil || !r.f.follow {
		return give(h.Event, h.Err)
	}
	parts := h.from.Unreadable(h.Item, h.Err)
	for i := range parts {
		if h.unreadable, h.more = &parts[i], i < len(parts)-1; !give(parts[i], nil) {
			return false
		}
	}
	return true
}

// read yields the records of the input from the run's position.
func (r *linesRun) read(text io.Reader, grows bool) iter.Seq2[handed, error] {
	s := r.state
	options := client.LineOptions{Workspace: r.f.workspace, Source: r.f.source, Kind: r.f.kind, Payloads: r.f.payloads}
	from := &intake.Source{
		Mapping: r.mapping, Family: mapping.FamilyOf(r.f.kind), Stream: s.stream(), Origin: mapping.Origin{Written: r.input.written()},
		Decode: func(text []byte) (chain.Event, error) { return client.DecodeLine(text, options) },
	}
	from.Origin.Noted = func(t time.Time) {
		r.year.Do(func() {
			r.bar.Aside(func() {
				r.a.Note("the times have no year: the first is taken to be in %d; --time-year sets it", t.Year())
			})
		})
	}
	// A log that begins later is read unattended, so its format is trusted. A table's header must still be known.
	first, sure := s.Done == 0, s.Syntax != client.LineFormat(plaintext.CSV) && (r.unattended || r.f.raw.Format != "")
	split := plaintext.Split{
		Format: string(s.Syntax), From: plaintext.Position(s.Last), Max: plaintext.DefaultMax, Growing: grows,
		Keep: r.f.follow, Certain: r.f.follow && (!first || sure), Earlier: s.Header,
	}
	base := chain.Event{Workspace: r.f.workspace, Source: r.f.source}
	return func(yield func(handed, error) bool) {
		for it, err := range from.Records(base, text, split) {
			if other, ok := errors.AsType[*plaintext.FormatError](err); ok {
				err = r.otherFormat(other)
			} else if api.CodeOf(err) != "" {
				err = ending(err)
			} else if errors.Is(err, io.ErrUnexpectedEOF) {
				err = fmt.Errorf("the compressed input is incomplete: read line %d: %w", it.At.Line, err)
			} else if err != nil {
				err = fmt.Errorf("read line %d: %w", it.At.Line, err)
			} else if first && r.mapping != nil {
				err = r.doubt(it)
			}
			if first && r.mapping == nil && (err != nil || it.Err != nil) {
				if name := recognised(r.f.file); name != "" {
					r.a.Note("the input looks like a format that `--raw --mapping %s` knows", name)
				}
			}
			first, r.subjects, r.actors = false, r.subjects || it.Event.Subject != "", r.actors || it.Event.Actor() != ""
			if !yield(handed{Item: it, from: from}, err) {
				return
			}
		}
	}
}

// otherInput says what to do if the input isn't the one that the run had read.
func (r *linesRun) otherInput() string {
	edited := "run " + r.again() + ": it skips the lines that have the same number and text as before"
	if r.input.file == nil {
		return edited
	}
	if r.f.follow {
		return "--follow can't continue in a file that was edited, or that begins with the same hundreds of lines after a rotation; a new state file imports it from the start"
	}
	old := cli.Quoted([]string{"--file", r.input.file.Name() + ".1", "--resume", r.state.path})
	return "if the log was rotated, finish the old file first, as in `" + r.f.command + " " + old +
		"`, then use a new state file for the new log; if it was edited, " + edited
}

// otherFormat says how to submit an input that isn't JSON.
func (r *linesRun) otherFormat(e *plaintext.FormatError) error {
	if e.Command == "" {
		return cli.Failf(cli.Code(api.Malformed), "", "%w", e)
	}
	if hint := "pass --format csv for a table, or --format text for lines without fields"; r.mapping != nil {
		if r.f.follow {
			hint += "; with --format json, such lines become unreadable entries"
		}
		return cli.Failf(cli.Code(api.Malformed), hint, "the input %s", e.Problem)
	}
	command := e.Command
	if r.input.file != nil {
		command = strings.ReplaceAll(command, "FILE", cli.Quoted([]string{r.input.file.Name()}))
	}
	if r.f.kind != "" {
		command = strings.ReplaceAll(command, "KIND", cli.Quoted([]string{r.f.kind}))
	}
	return cli.Failf(cli.Code(api.Malformed), "to submit it, run `"+command+"`", "the input %s", e.Problem)
}

// again returns the command that submits the input once more. Lines with the same number and text get the
// same ids, and are duplicates.
func (r *linesRun) again() string {
	file := r.f.file
	if r.input != nil && r.input.file != nil {
		file = r.input.file.Name()
	}
	command := r.f.command + " --run " + cli.Quoted([]string{r.state.stream()})
	if file == "" || file == "-" {
		return "`" + command + "` with the same input"
	}
	return "`" + command + " --file " + cli.Quoted([]string{file}) + "`"
}

// acked takes one answer. It reports a refused event and goes on. An unknown outcome stops the run.
func (r *linesRun) acked(ctx context.Context, ack client.Ack, err error) error {
	r.mu.Lock()
	if len(r.lines) == 0 { // the input ended with an error
		r.mu.Unlock()
		return err
	}
	h := r.lines[0]
	r.lines[0], r.lines = handed{}, r.lines[1:]
	r.mu.Unlock()
	if h.unreadable == nil && api.CodeOf(err) == api.Conflict {
		ack, err = r.repeat(ctx, &h, err)
	}
	if unanswered(err) {
		return err
	}
	if h.unreadable != nil || r.f.follow && (intake.Spoilt(err) || api.CodeOf(err) == api.Conflict) {
		return r.unread(ctx, &h, ack, err)
	}
	if code := api.CodeOf(err); r.f.follow && (code == api.Unauthorized || code == api.UnknownKind) {
		return err // an operator can fix this, but couldn't get skipped lines back
	}
	// Print before counting: the next run prints what this one can't.
	if err == nil && r.f.acks {
		if err := r.accept(r.placeOf(h.at()), ack); err != nil {
			return err
		}
	}
	switch {
	case api.CodeOf(err) == api.Queued:
		r.state.Queued++
	case err != nil:
		r.state.Refused++
		if api.CodeOf(err) == api.Escalated {
			r.escalated++
		}
		r.refuse(r.placeOf(h.at()), err)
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
	r.state.answered(h.at(), h.id())
	return nil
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

// maxRefusals limits the refusals that are printed for people.
const maxRefusals = 100

// refuse reports an event that was refused.
func (r *linesRun) refuse(at linePlace, err error) {
	r.bar.Aside(func() {
		if r.a.Output == "json" {
			// A failure to print shows at the summary.
			_ = r.a.EmitLine(refusedLine{at, cli.NewErrorView(err)})
			return
		}
		if r.refusals++; r.refusals > maxRefusals && !r.f.follow {
			return
		}
		text, hint := cli.Describe(err)
		if e, ok := errors.AsType[*api.Error](err); ok && !strings.Contains(text, e.Field) {
			text = e.Field + ": " + text
		}
		r.a.Note("%v: %s (%s)", at, cli.Visible(text), cli.CodeOf(err))
		if hint != "" && hint != r.hint {
			r.a.Note("  %s", cli.Visible(hint))
		}
		r.hint, r.otherFlag = hint, r.otherFlag || strings.Contains(hint, " --")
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
		return cli.Misuse(cli.CodeFile, "to submit the input again without duplicates, run "+r.again()+then, err)
	}
	return nil
}
