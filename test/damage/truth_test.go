//go:build linux

package damage

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/client"
)

const (
	workspace     = "shop"
	kinds         = 16
	forwardedKind = "order.step0"
)

// event returns the event with a number.
func event(n int) chain.Event {
	return chain.Event{
		Workspace: workspace, Source: fmt.Sprint("till", n%13), ID: fmt.Sprint("e", n), Kind: fmt.Sprint("order.step", n%kinds),
		Subject: fmt.Sprint("order/", n%47), Payload: fmt.Appendf(nil, `{"text":%q}`, marker(n)),
	}
}

// marker is a text that only the payload of one event has.
func marker(n int) string { return fmt.Sprintf("payload-%d-end", n) }

// deployment returns an event that waits for approval.
func deployment(subject string) chain.Event {
	return chain.Event{Workspace: "prod", Source: "ci", ID: subject, Kind: "app.deploy", Subject: subject, Payload: []byte("{}")}
}

// truth is what the nodes have said so far. No node may ever contradict it.
type truth struct {
	// Hashes has the hash of each entry. Unknown ones are zero.
	Hashes []chain.Hash
	// Sequences has the entry of each event that was submitted, or 0 while its outcome is unknown.
	Sequences []uint64
	// Redactions has the sequence of the chain.redact of each redacted event.
	Redactions map[int]uint64
	// Tree is the head at the end of the template.
	Tree client.Head
	// IDs has the ID of each node in the template, by name.
	IDs map[string]string
}

// errWrong marks an answer that contradicts the truth. Any other error only means that there was no answer.
var errWrong = errors.New("wrong answer")

func wrong(format string, args ...any) error {
	return fmt.Errorf("%w: %s", errWrong, fmt.Sprintf(format, args...))
}

// acknowledged returns the size of the shortest chain with all known events.
func (tr *truth) acknowledged() uint64 { return slices.Max(tr.Sequences) + 1 }

func (tr *truth) sawHash(seq uint64, hash chain.Hash) error {
	for uint64(len(tr.Hashes)) <= seq {
		tr.Hashes = append(tr.Hashes, chain.Hash{})
	}
	if known := tr.Hashes[seq]; known != (chain.Hash{}) && known != hash {
		return wrong("a fork: entry %d had the hash %v, and now has %v", seq, known, hash)
	}
	tr.Hashes[seq] = hash
	return nil
}

func (tr *truth) sawEvent(n int, seq uint64, hash chain.Hash) error {
	if known := tr.Sequences[n]; known != 0 && known != seq {
		return wrong("event %d was entry %d, and is now entry %d", n, known, seq)
	}
	tr.Sequences[n] = seq
	return tr.sawHash(seq, hash)
}

// sawEntry checks an entry from a node whose chain has at least size entries.
func (tr *truth) sawEntry(e client.Entry, size uint64) error {
	if e.Header.Workspace != workspace {
		return tr.sawHash(e.Sequence, e.Hash)
	}
	n, err := strconv.Atoi(e.Header.ID[1:])
	if err != nil || n >= len(tr.Sequences) {
		return wrong("entry %d has the ID %q, which was never submitted", e.Sequence, e.Header.ID)
	}
	switch redaction, redacted := tr.Redactions[n]; {
	case e.Envelope == nil && !redacted:
		return wrong("entry %d has lost its payload", e.Sequence)
	case e.Envelope != nil && redacted && redaction < size:
		return wrong("the redacted payload of entry %d is back", e.Sequence)
	case e.Envelope != nil && !bytes.Equal(e.Envelope.Payload, event(n).Payload):
		return wrong("entry %d has the payload %q", e.Sequence, e.Envelope.Payload)
	}
	return tr.sawEvent(n, e.Sequence, e.Hash)
}

// submit submits the events with numbers in [from, to). Those that are known must be duplicates.
func (c *cluster) submit(from, to int) (failed error) {
	tr := &c.truth
	tr.Sequences = append(tr.Sequences, make([]uint64, max(0, to-len(tr.Sequences)))...)
	var events []chain.Event
	for n := from; n < to; n++ {
		events = append(events, event(n))
	}
	for i, result := range c.client.AppendBatch(c.t.Context(), events) {
		n, err := from+i, result.Err
		_, redacted := tr.Redactions[n]
		switch code := api.CodeOf(err); {
		case err == nil && tr.Sequences[n] != 0 && !result.Ack.Duplicate:
			err = wrong("event %d was entry %d, and is sealed again as entry %d", n, tr.Sequences[n], result.Ack.Sequence)
		case err == nil:
			err = tr.sawEvent(n, result.Ack.Sequence, result.Ack.Hash)
		case redacted && code == api.NotComparable:
			err = nil
		case slices.Contains([]api.Code{api.Conflict, api.NotComparable, api.Taken, api.GateDenied, api.UnknownKind}, code):
			err = wrong("event %d is refused: %v", n, err)
		}
		if errors.Is(err, errWrong) {
			c.t.Fatal(err)
		}
		if err != nil {
			failed = fmt.Errorf("event %d: %w", n, err)
		}
	}
	return failed
}

// add submits new events until they are acknowledged.
func (c *cluster) add(count int) {
	c.t.Helper()
	from := len(c.truth.Sequences)
	c.await("acknowledgements", func() error { return c.submit(from, from+count) })
}

// read checks a node's answers at a level of consistency. A wrong answer fails the test. The error says
// which answers the node didn't give.
func (c *cluster) read(name string, level client.Consistency, r *rand.Rand) error {
	c.t.Helper()
	before, err := c.status(name)
	if err != nil {
		return err
	}
	err = c.readAll(c.on(name).At(level), level, r)
	if !errors.Is(err, errWrong) {
		return err
	}
	// The stale chain of a node is shorter after it has started again to repair itself.
	if after, _ := c.status(name); level == client.Stale && !after.Started.Equal(before.Started) {
		return fmt.Errorf("%s restarted during the reads", name)
	}
	c.t.Fatalf("%s, %s: %v", name, level, err)
	return err
}

func (c *cluster) readAll(from client.Reader, level client.Consistency, r *rand.Rand) error {
	tr := &c.truth
	head, err := from.Head(c.t.Context())
	if err != nil || head.Size == 0 && level == client.Stale {
		return err
	}
	if level == client.Linearizable && head.Size < tr.acknowledged() {
		return wrong("the chain has %d entries, but %d were acknowledged", head.Size, tr.acknowledged())
	}
	like := event(r.IntN(len(tr.Sequences)))
	errs := []error{tr.sawHash(head.Size-1, head.Hash), c.list(from, head.Size, chain.Filter{})}
	for _, f := range []chain.Filter{{Kind: like.Kind}, {Source: like.Source}, {Subject: like.Subject}, {IDPrefix: like.ID[:min(3, len(like.ID))]}} {
		f.Workspace = workspace
		errs = append(errs, c.list(from, head.Size, f))
	}
	sample := []int{0, len(tr.Sequences) - 1}
	for n := range tr.Redactions {
		sample = append(sample, n)
	}
	for range 20 {
		sample = append(sample, r.IntN(len(tr.Sequences)))
	}
	for _, n := range sample {
		if seq := tr.Sequences[n]; seq != 0 && seq < head.Size {
			if errs = append(errs, c.find(from, head.Size, n)); errs[len(errs)-1] != nil {
				break // each failure takes the time of its retries
			}
		}
	}
	return errors.Join(errs...)
}

// list checks that a list has all matching events below size, and no others.
func (c *cluster) list(from client.Reader, size uint64, f chain.Filter) error {
	tr, listed, next := &c.truth, make(map[uint64]bool), uint64(0)
	for e, err := range from.List(c.t.Context(), client.ListQuery{Filter: f, To: size, PageSize: 1000}) {
		if err == nil && (e.Sequence < next || f == chain.Filter{} && e.Sequence != next) {
			err = wrong("entry %d comes where entry %d is next", e.Sequence, next)
		} else if err == nil {
			err = tr.sawEntry(e, size)
		}
		if err != nil {
			return fmt.Errorf("list %s: %w", describe(f), err)
		}
		listed[e.Sequence], next = true, e.Sequence+1
	}
	for n, seq := range tr.Sequences {
		if seq != 0 && seq < size && listed[seq] != matches(f, n) {
			return wrong("list %s: it is %t that event %d (entry %d) is listed", describe(f), listed[seq], n, seq)
		}
	}
	return nil
}

func matches(f chain.Filter, n int) bool {
	if f == (chain.Filter{}) {
		return true
	}
	e := event(n)
	return f.Kind == e.Kind || f.Source == e.Source || f.Subject == e.Subject || f.IDPrefix != "" && f.IDPrefix == e.ID[:min(len(e.ID), len(f.IDPrefix))]
}

func describe(f chain.Filter) string {
	return strconv.Quote(f.Kind + f.Source + f.Subject + f.IDPrefix)
}

// find looks an event up, and checks the proof of its entry.
func (c *cluster) find(from client.Reader, size uint64, n int) error {
	tr, e := &c.truth, event(n)
	if tr.Sequences[n] == 0 {
		return fmt.Errorf("event %d was never acknowledged", n)
	}
	found, err := from.Lookup(c.t.Context(), e.Key())
	if err != nil {
		return fmt.Errorf("look up event %d: %w", n, err)
	}
	if found.State != client.Sealed || found.Entry.Sequence != tr.Sequences[n] {
		return wrong("event %d is entry %d, but its lookup says %s", n, tr.Sequences[n], found.State)
	}
	seq := found.Entry.Sequence
	if err := tr.sawEntry(*found.Entry, size); err != nil || seq >= tr.Tree.Size || size < tr.Tree.Size {
		return err
	}
	proof, err := from.InclusionProof(c.t.Context(), seq, tr.Tree.Size)
	if err != nil {
		return fmt.Errorf("prove entry %d: %w", seq, err)
	}
	if err := chain.VerifyInclusion(chain.LeafHash(found.Entry.Record.Header), seq, tr.Tree.Size, tr.Tree.Root, proof.Hashes); err != nil {
		return wrong("the proof of entry %d: %v", seq, err)
	}
	return nil
}

// forwarded returns nil if the destination has each acknowledged event of its kind once.
func (c *cluster) forwarded() error {
	files, err := filepath.Glob(filepath.Join(c.Dir(), forwardDir, "*.jsonl"))
	if err != nil {
		return err
	}
	copies := make(map[uint64]int)
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			return err
		}
		for line := range bytes.Lines(text) {
			var e struct{ Sequence uint64 }
			if err := json.Unmarshal(line, &e); err != nil {
				return fmt.Errorf("%s: %w", file, err)
			}
			copies[e.Sequence]++
		}
	}
	for n := 0; n < len(c.truth.Sequences); n += kinds {
		if seq := c.truth.Sequences[n]; seq != 0 && copies[seq] != 1 {
			return fmt.Errorf("the destination has event %d (entry %d) %d times", n, seq, copies[seq])
		}
	}
	return nil
}
