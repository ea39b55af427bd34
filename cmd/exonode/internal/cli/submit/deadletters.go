package submit

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"time"

	"github.com/zeebo/blake3"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/client/resend"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/internal/files/diskqueue"
	"github.com/exonode/exonode/internal/text/plural"
	"github.com/exonode/exonode/internal/text/textfile"
)

// This file submits the events in a durable queue's dead.jsonl. The file stays as it is, and a repeat records nothing twice.

// deadLetter is a refused event on its way back to the cluster.
type deadLetter struct {
	line    uint64
	refusal resend.Refusal
	event   chain.Event
	// changes says how the event differs from the refused one.
	changes []string
}

// letterLines reads the lines that a file had when it was opened. A relay may add some meanwhile.
func letterLines(in *eventInput) *bufio.Scanner {
	lines := bufio.NewScanner(textfile.Reader(io.NewSectionReader(in.file, 0, in.size)))
	lines.Buffer(nil, 2*diskqueue.MaxItem)
	return lines
}

func parseRefusal(line []byte) (resend.Refusal, chain.Event, error) {
	var refusal resend.Refusal
	if err := json.Unmarshal(line, &refusal); err != nil {
		return refusal, chain.Event{}, &api.Error{Code: api.Malformed, Message: "the line is damaged: " + err.Error()}
	}
	event, err := api.EventFromJSON(refusal.Event)
	return refusal, event, err
}

// hasDeadLetters reports whether an input is a file of refused events.
func (r *linesRun) hasDeadLetters(in *eventInput) bool {
	if in == nil || in.file == nil || r.mapping != nil || r.f.payloads {
		return false
	}
	lines := letterLines(in)
	for range 2 { // the first may be damaged
		if lines.Scan() && isDeadLetter(lines.Bytes()) {
			return true
		}
	}
	return false
}

func isDeadLetter(line []byte) bool {
	refusal, event, err := parseRefusal(line)
	return err == nil && refusal.Code != "" && event.Kind != ""
}

// explainDeadLetter replaces the refusal of a dead letter within another input.
func explainDeadLetter(line []byte, refusal error) error {
	if !isDeadLetter(line) {
		return refusal
	}
	return &api.Error{
		Code: api.Malformed, Message: "the line comes from a queue's dead.jsonl",
		Hint: "name that file, and no other, with --file",
	}
}

// letterBatch limits the events that are submitted together.
const letterBatch = 256

// submitDeadLetters submits a file of refused events, and reports the result.
func (r *linesRun) submitDeadLetters(ctx context.Context, in *eventInput) error {
	began := time.Now()
	r.bar = r.a.NewProgress("submitting", in.size, true)
	defer r.bar.Done()
	var result linesResult
	var batch []*deadLetter
	seen := make(map[[32]byte]bool) // a queue stores an event again each time that it is refused
	lines := letterLines(in)
	for number := uint64(1); lines.Scan(); number++ {
		if len(lines.Bytes()) == 0 {
			continue
		}
		refusal, event, err := parseRefusal(lines.Bytes())
		if err != nil {
			r.refuse(linePlace{Line: number}, err)
			result.Refused++
			continue
		}
		l := r.mend(number, refusal, event)
		if sum := l.content(); !seen[sum] {
			seen[sum] = true
			batch = append(batch, l)
		}
		if len(batch) < letterBatch {
			continue
		}
		if err := r.offer(ctx, batch, &result); err != nil {
			return err
		}
		batch = nil
	}
	if err := lines.Err(); err != nil {
		return cli.Failf(cli.CodeInput, "", "read %s: %w", r.f.file, err)
	}
	if err := r.offer(ctx, batch, &result); err != nil {
		return err
	}
	r.bar.Done()
	result.Seconds = time.Since(began).Seconds()
	return r.finishDeadLetters(ctx, result)
}

// content returns a hash of the event, without what differs between two attempts to deliver it.
func (l *deadLetter) content() [32]byte {
	e := &l.event
	return blake3.Sum256(fmt.Appendf(nil, "%q %q %q %q %d %s", e.Key(), e.Kind, e.Subject, e.Actor(), e.ClientTime, e.Payload))
}

// mend removes what a restore has made untrue: causes that now name other entries, and a signature for a lost epoch.
func (r *linesRun) mend(line uint64, refusal resend.Refusal, event chain.Event) *deadLetter {
	l := &deadLetter{line: line, refusal: refusal, event: event}
	if refusal.Code == api.Precondition && refusal.Field == "causes" {
		l.event.Causes = nil
		l.changes = append(l.changes, "its causes, which a restore has lost")
	}
	if len(l.changes) > 0 || refusal.Field == "client_signature" || r.f.sign != "" {
		r.signAnew(l)
	}
	return l
}

// signAnew replaces an event's signature with that of --sign, or with none.
func (r *linesRun) signAnew(l *deadLetter) {
	if len(l.event.ClientSignature) > 0 && r.f.sign == "" {
		l.changes = append(l.changes, "its signature, which no longer fits")
	}
	l.event.ClientKeyID = ""
	l.event.ClientSignature = nil
	mark, err := l.event.TakeResent() // no signature covers it
	r.sign(&l.event)
	if err == nil {
		l.event.MarkResent(mark)
	}
}

// offer submits some events. One whose ID is taken gets the next, until the cluster has judged it anew or has it already.
func (r *linesRun) offer(ctx context.Context, batch []*deadLetter, result *linesResult) error {
	for len(batch) > 0 {
		events := make([]chain.Event, len(batch))
		for i, l := range batch {
			events[i] = l.event
		}
		var again []*deadLetter
		for i, answer := range r.c.AppendBatch(ctx, events) {
			l := batch[i]
			if cli.Is[*client.IncompleteError](answer.Err) {
				return answer.Err
			}
			id, retry := l.afterDenial(answer)
			if api.ReasonOf(answer.Err) == api.EventSealed {
				id, retry, answer = r.afterConflict(ctx, l, answer)
			}
			if !retry {
				r.countLetter(l, answer, result)
				continue
			}
			l.event.ID = id
			r.signAnew(l)
			again = append(again, l)
		}
		batch = again
	}
	return nil
}

func (r *linesRun) countLetter(l *deadLetter, answer client.Result, result *linesResult) {
	at := linePlace{Line: l.line}
	switch code := api.CodeOf(answer.Err); {
	case answer.Err == nil && answer.Ack.Duplicate:
		result.Duplicates++
		return
	case api.ReasonOf(answer.Err) == api.EventErased && !l.hasTakenID(): // otherwise, the erased entry is another event
		result.Erased++
		return
	case answer.Err == nil:
		result.Sealed++
	case code == api.Queued:
		result.Queued++
	default:
		result.Refused++
		if code == api.Escalated {
			result.Waiting++
		}
		r.refuse(at, answer.Err)
		return
	}
	for _, change := range slices.Compact(l.changes) {
		r.bar.Aside(func() { r.a.Note("%v: submitted without %s", at, change) })
	}
}

// finishDeadLetters prints the summary, and returns the error that sets the exit status.
func (r *linesRun) finishDeadLetters(ctx context.Context, result linesResult) (err error) {
	recorded := result.Sealed + result.Duplicates + result.Erased
	if r.f.wait != cli.WaitCommitted && recorded > 0 {
		if result.covered, err = awaitAll(ctx, r.a, r.c, r.f.wait); err != nil {
			return err
		}
	}
	if r.a.Output == "json" {
		err = r.a.EmitLine(result)
	} else {
		_, err = fmt.Fprintf(r.a.Stdout, "%s: %d sealed, %d recorded before, %d refused again\n",
			plural.Of(recorded+result.Queued+result.Refused, "refused event"), result.Sealed, result.Duplicates+result.Erased, result.Refused)
	}
	switch {
	case err != nil:
		return err
	case result.Refused > 0:
		r.a.Note("once the cluster can accept them, run the same command: it skips the others")
		return result.refusal()
	case result.Queued > 0:
		r.a.Note("the relay has queued %d: run the same command later, to see what became of them", result.Queued)
	case filepath.Base(r.f.file) == "dead.jsonl":
		r.a.Note("the ledger has all these events; since the sender may add others, rename the file, submit it once more, and then delete it")
	default:
		r.a.Note("the ledger has all these events; erasures don't reach %s, so delete it", r.f.file)
	}
	return nil
}
