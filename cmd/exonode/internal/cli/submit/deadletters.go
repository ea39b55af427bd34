package submit

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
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
	lines.Scan()
	return isDeadLetter(lines.Bytes())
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
		Hint: "name that file, and no other, with --file; it must begin with a whole line",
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
		if sum := blake3.Sum256(refusal.Event); !seen[sum] {
			seen[sum] = true
			batch = append(batch, r.mend(number, refusal, event))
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
			id, retry := l.nextID(answer)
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

// againSuffix separates an event's own ID from the number of a further one.
const againSuffix = ".again-"

// nextID returns another ID for an event, if an answer only says that its present one is taken.
func (l *deadLetter) nextID(answer client.Result) (id string, retry bool) {
	own, attempt := splitID(l.event.ID)
	sealed := api.ReasonOf(answer.Err) == api.EventSealed
	if l.refusal.Code == api.Conflict && sealed {
		// Counting would skip the entry that another principal has made of this very line.
		return fmt.Sprint(own, againSuffix, l.refusal.Time.UnixMicro()), attempt == 0
	}
	var deniedBefore bool
	switch api.CodeOf(answer.Err) {
	case api.GateDenied:
		deniedBefore = answer.Ack.Duplicate
	case api.NotComparable:
		deniedBefore = l.refusal.Code == api.GateDenied && api.ReasonOf(answer.Err) == api.EventRefused
	case api.Conflict:
		deniedBefore = l.refusal.Code == api.GateDenied && !sealed
	}
	return fmt.Sprint(own, againSuffix, attempt+1), deniedBefore
}

// splitID takes an ID such as 7.again-2 apart. attempt is 0 for an event's own ID.
func splitID(id string) (own string, attempt uint64) {
	at := strings.LastIndex(id, againSuffix)
	if at < 0 {
		return id, 0
	}
	attempt, err := strconv.ParseUint(id[at+len(againSuffix):], 10, 63)
	if err != nil {
		return id, 0
	}
	return id[:at], attempt
}

func (r *linesRun) countLetter(l *deadLetter, answer client.Result, result *linesResult) {
	at := linePlace{Line: l.line}
	switch code := api.CodeOf(answer.Err); {
	case answer.Err == nil && answer.Ack.Duplicate, api.ReasonOf(answer.Err) == api.EventSealed:
		result.Duplicates++
		return
	case api.ReasonOf(answer.Err) == api.EventErased:
		result.Erased++
		return
	case answer.Err == nil:
		result.Sealed++
	case code == api.Queued:
		result.Queued++
	default:
		result.Refused++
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
		return cli.ErrSilent
	case result.Queued > 0:
		r.a.Note("the relay has queued %d: run the same command later, to see what became of them", result.Queued)
	default:
		r.a.Note("the ledger has all these events; erasures don't reach %s, so delete it", r.f.file)
	}
	return nil
}
