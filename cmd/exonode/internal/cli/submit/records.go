package submit

import (
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"maps"
	"strings"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/api/intake"
	"github.com/exonode/exonode/api/intake/csvjson"
	"github.com/exonode/exonode/api/mapping"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/cmd/exonode/internal/logfollow"
)

// events yields the events of records, and notes where each begins.
func (r *linesRun) events(ctx context.Context, records iter.Seq2[inputRecord, error]) iter.Seq2[chain.Event, error] {
	return func(yield func(chain.Event, error) bool) {
		for h, err := range records {
			if err != nil {
				yield(chain.Event{}, err)
				return
			}
			r.warnOfHashedID(ctx, &h)
			r.rememberRun(ctx, &h)
			if !r.sendToPump(h, yield) {
				return
			}
		}
	}
}

// remainingRecords returns the records of an input from the run's position.
func (r *linesRun) remainingRecords(ctx context.Context, in *eventInput, grows bool) (iter.Seq2[inputRecord, error], error) {
	r.input = in
	if form := r.exportForm(in); form != noExport {
		return r.readExport(ctx, in, form)
	}
	text, err := r.remainingText(in)
	if err != nil {
		return nil, err
	}
	return r.read(text, grows), nil
}

// records yields those of the remaining records that the run hasn't answered yet.
func (r *linesRun) records(remaining iter.Seq2[inputRecord, error], grows bool) iter.Seq2[inputRecord, error] {
	s := r.state
	return func(yield func(inputRecord, error) bool) {
		toSkip := s.linesToSkip()
		line := uint64(0)
		lastID := s.LastID
		equal := equalLines{s.Equal.Own, maps.Clone(s.Equal.Counts)}
		for h, err := range remaining {
			if err != nil {
				yield(inputRecord{}, err)
				return
			}
			if toSkip > 0 {
				if h.At.Line != line {
					line = h.At.Line
					toSkip--
				}
				if toSkip > 0 || h.hasID(lastID) {
					continue
				}
				if lastID != "" {
					yield(inputRecord{}, cli.Failf(cli.CodeInput, r.changedInputHint(),
						"%w: line %d is not the one that run %s had reached", logfollow.ErrChanged, h.At.Line, s.Run))
					return
				}
				// Version 0.1 refused this line while it was incomplete. It is valid now, so submit it again.
				s.Done--
				s.Refused--
			}
			if h.Err != nil && h.Unfinished && grows {
				r.unfinished = h.At.Line
				return
			}
			r.bar.Set(r.input.n)
			nth := r.suffixAcrossFiles(&h)
			h.local.ID += nth
			h.Event.ID += nth
			h.Event.ID += equal.add(&h)
			if !yield(h, nil) {
				return
			}
		}
		if toSkip > 0 {
			yield(inputRecord{}, cli.Failf(cli.CodeInput, r.changedInputHint(), "%w than when run %s read it", logfollow.ErrShorter, s.Run))
		}
	}
}

// hasID reports whether a state file's ID is that of this record, even if the record couldn't be read when it was answered.
// Version 0.1 recorded no ID in that case.
func (h *inputRecord) hasID(id string) bool {
	if h.id() == id || h.Record.ID(h.from.Stream) == id {
		return true
	}
	return h.Err != nil && id == ""
}

// sendToPump gives a record to the pump. With --follow, one that can't be read becomes unreadable events.
func (r *linesRun) sendToPump(h inputRecord, yield func(chain.Event, error) bool) bool {
	give := func(ev chain.Event, err error) bool {
		r.mu.Lock()
		r.lines = append(r.lines, h)
		r.mu.Unlock()
		if err == nil {
			r.sign(&ev)
		}
		return yield(ev, err)
	}
	if h.exported != nil && h.exported.shared != nil {
		return give(h.Event, errShared)
	}
	if h.Err == nil || !r.f.follow {
		return give(h.Event, h.Err)
	}
	parts := h.from.Unreadable(h.Item, h.Err)
	for i := range parts {
		h.unreadable = &parts[i]
		h.more = i < len(parts)-1
		if !give(parts[i], nil) {
			return false
		}
	}
	return true
}

// read yields the records of the input from the run's position.
func (r *linesRun) read(text io.Reader, grows bool) iter.Seq2[inputRecord, error] {
	s := r.state
	options := client.LineOptions{Workspace: r.f.workspace, Source: r.f.source, Kind: r.f.kind, Payloads: r.f.payloads}
	from := &intake.Source{
		Mapping: r.mapping,
		Family:  mapping.FamilyOf(r.f.kind),
		Stream:  s.stream(),
		Origin:  mapping.Origin{Written: r.input.written()},
		Decode:  func(text []byte) (chain.Event, error) { return client.DecodeLine(text, options) },
	}
	from.Origin.Noted = func(t time.Time) {
		r.yearNote.Do(func() {
			r.bar.Aside(func() {
				r.a.Note("the times have no year: the first is taken to be in %d; --time-year sets it", t.Year())
			})
		})
	}
	first := s.Done == 0 || r.f.files != nil
	// A log that begins later is read unattended, so its format is trusted. A table's header must still be known.
	trusted := s.Syntax != client.LineFormat(csvjson.CSV) && (r.unattended || r.f.raw.Format != "")
	split := csvjson.Split{
		Format:  string(s.Syntax),
		From:    csvjson.Position(s.Last),
		Max:     csvjson.DefaultMax,
		Growing: grows,
		Keep:    r.f.follow,
		Certain: r.f.follow && (!first || trusted),
		Earlier: s.Header,
	}
	base := chain.Event{Workspace: r.f.workspace, Source: r.f.source}
	return func(yield func(inputRecord, error) bool) {
		for it, err := range from.Records(base, text, split) {
			if err != nil {
				err = r.readError(err, it.At.Line)
			} else if first && r.mapping != nil {
				err = r.checkWrapper(it)
			}
			if err == nil {
				err = r.f.checkWorkspace(it)
			}
			if first && r.mapping == nil && (err != nil || it.Err != nil) {
				if name := recognised(r.f.file); name != "" {
					r.a.Note("the input looks like a format that `--raw --mapping %s` knows", name)
				}
			}
			if it.Err != nil && r.mapping == nil && !r.f.follow {
				it.Err = explainDeadLetter(it.Text, explainExportLine(it.Text, it.Err))
			}
			first = false
			r.subjects = r.subjects || it.Event.Subject != ""
			r.actors = r.actors || it.Event.Actor() != ""
			h := inputRecord{Item: it, from: from, file: r.reading}
			r.identify(&h)
			if !yield(h, err) {
				return
			}
		}
	}
}

// readError explains an error that ended the input at a line.
func (r *linesRun) readError(err error, line uint64) error {
	if other, ok := errors.AsType[*csvjson.FormatError](err); ok {
		return r.wrongFormatError(other)
	}
	if api.CodeOf(err) != "" {
		return commandError(err)
	}
	if errors.Is(err, io.ErrUnexpectedEOF) {
		return fmt.Errorf("the compressed input is incomplete: read line %d: %w", line, err)
	}
	return fmt.Errorf("read line %d: %w", line, err)
}

// changedInputHint says what to do if the input isn't the one that the run had read.
func (r *linesRun) changedInputHint() string {
	edited := "run " + r.repeatCommand() + ": it skips the lines that have the same number and text as before"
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

// wrongFormatError says how to submit an input that isn't JSON.
func (r *linesRun) wrongFormatError(e *csvjson.FormatError) error {
	if e.Command == "" {
		return cli.Failf(cli.Code(api.Malformed), "", "%w", e)
	}
	hint := "pass --format csv for a table, or --format text for lines without fields"
	if r.mapping != nil {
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
