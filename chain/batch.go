package chain

import (
	"bytes"
	"context"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/exonode/exonode/internal/crypto/blake3lanes"
)

// batchBytes limits the size of a batch, unless a single entry is larger. entryBytes is the space
// per entry in the batches of a short chain, which needs less. maxBatches bounds the memory on a large machine.
const (
	maxBatches = 33
	batchBytes = 1 << 20
	entryBytes = 16 << 10
)

// pipeline passes batches from one reader to the workers, to the verifier and back. Each batch is
// sent on both jobs and ordered. Its done channel reports that a worker has finished it. All
// channels have room for every batch, plus one that carries an error if no batch is free. So the
// reader only ever blocks while it waits for a free batch.
type pipeline struct {
	free, jobs, ordered chan *batch
	unmade              int // batches that may still be created; owned by the reader
	width, bytes        int // of a batch
}

func newPipeline(workers int, total uint64) *pipeline {
	n := min(2*workers+1, maxBatches)
	return &pipeline{
		free: make(chan *batch, n+1), jobs: make(chan *batch, n+1), ordered: make(chan *batch, n+1),
		unmade: n,
		width:  int(min(total, TileWidth)),
		bytes:  int(min(total, batchBytes/entryBytes)) * entryBytes,
	}
}

// batch holds up to TileWidth consecutive entries: those of one tile of level 0, if they fit. Its
// memory is reused.
type batch struct {
	n       int
	entries []Entry
	bad     []*BadEntryError // found by the worker
	// arena holds the copied bytes of the records. It never grows while it is in use, since records
	// point into it.
	arena []byte
	// envelopes and besides are decoded envelopes. Entries point to them.
	envelopes, besides []Envelope
	leaves             []byte // leaf hashes
	perfect            bool   // the entries fill a tile, and root is its root
	root               Hash
	err                error // the error that ended the source after these entries
	done               chan struct{}
}

func newBatch(width int) *batch {
	return &batch{
		entries: make([]Entry, width), bad: make([]*BadEntryError, width),
		envelopes: make([]Envelope, width), besides: make([]Envelope, width),
		leaves: make([]byte, 0, width*hashSize), done: make(chan struct{}, 1),
	}
}

func (b *batch) reset(size int) {
	b.n = 0
	b.err = nil
	b.perfect = false
	b.arena = b.arena[:0]
	if cap(b.arena) != size {
		b.arena = make([]byte, 0, size)
	}
}

// add copies a record into the batch. It returns false if the batch is full.
func (b *batch) add(rec *Record) bool {
	size := len(rec.Header) + len(rec.Envelope) + len(rec.Beside)
	if size > cap(b.arena)-len(b.arena) {
		if b.n > 0 {
			return false
		}
		b.arena = make([]byte, 0, size)
	}
	e := &b.entries[b.n]
	e.Record.Sequence = rec.Sequence
	e.Record.Header = b.keep(rec.Header)
	e.Record.Envelope = b.keep(rec.Envelope)
	e.Record.Beside = b.keep(rec.Beside)
	b.n++
	return true
}

// keep copies bytes to the arena. It turns an empty slice into nil.
func (b *batch) keep(p []byte) []byte {
	if len(p) == 0 {
		return nil
	}
	at := len(b.arena)
	b.arena = append(b.arena, p...)
	return b.arena[at:len(b.arena):len(b.arena)]
}

// read fills batches until the source ends or fails, or ctx ends.
func (p *pipeline) read(ctx context.Context, src Source, from, to uint64) {
	defer close(p.ordered)
	defer close(p.jobs)
	b := p.next(ctx)
	seq := from
	for rec, err := range src.Records(ctx, from, to) {
		if b == nil {
			break
		}
		if err != nil {
			p.end(b, err)
			return
		}
		if seq == to {
			break
		}
		if !b.add(&rec) {
			p.send(b)
			b = p.next(ctx)
			if b == nil {
				break
			}
			b.add(&rec)
		}
		seq++
		if seq%TileWidth == 0 {
			p.send(b)
			b = p.next(ctx)
		}
	}
	p.end(b, ctx.Err())
}

// next returns a free batch, or nil if ctx has ended.
func (p *pipeline) next(ctx context.Context) *batch {
	var b *batch
	select {
	case b = <-p.free:
	default:
	}
	if b == nil && p.unmade > 0 {
		p.unmade--
		b = newBatch(p.width)
	}
	if b == nil {
		select {
		case b = <-p.free:
		case <-ctx.Done():
			return nil
		}
	}
	b.reset(p.bytes)
	return b
}

func (p *pipeline) send(b *batch) {
	p.jobs <- b
	p.ordered <- b
}

// end sends the last batch, with the error that ended reading, if any. b is nil if ctx ended before
// a batch was free.
func (p *pipeline) end(b *batch, err error) {
	if b == nil {
		b = newBatch(0)
	}
	b.err = err
	p.send(b)
}

// hasBad reports whether check has found a bad entry.
func (b *batch) hasBad() bool {
	return slices.ContainsFunc(b.bad[:b.n], func(bad *BadEntryError) bool { return bad != nil })
}

// work checks batches until there are no more.
func (p *pipeline) work(prepare func([]Entry)) {
	for b := range p.jobs {
		b.check()
		if prepare != nil && b.n > 0 && !b.hasBad() {
			prepare(b.entries[:b.n])
		}
		b.done <- struct{}{}
	}
}

// check decodes and hashes each entry by itself, and computes the tile of the batch.
func (b *batch) check() {
	b.leaves = b.leaves[:0]
	text := b.text()
	var hashes entryHashes
	for i := range b.entries[:b.n] {
		lane := i % blake3lanes.Width
		if lane == 0 {
			hashes.compute(b.entries[i:min(i+blake3lanes.Width, b.n)])
		}
		e := &b.entries[i]
		size := len(e.Record.Header)
		e.Hash = hashes.headers[lane]
		b.bad[i] = b.checkEntry(e, i, text[:size], hashes.envelopes[lane])
		text = text[size:]
		e.Leaf = LeafHash(e.Record.Header)
		e.Prepared = nil
		b.leaves = append(b.leaves, e.Leaf[:]...)
	}
	if b.n == TileWidth {
		b.perfect = true
		b.root = perfectRoot(b.leaves)
	}
}

// entryHashes are the hashes of entries that are hashed together.
type entryHashes struct{ headers, envelopes [blake3lanes.Width][32]byte }

func (h *entryHashes) compute(entries []Entry) {
	var headers, envelopes [blake3lanes.Width][]byte
	for i := range entries {
		headers[i] = entries[i].Record.Header
		envelopes[i] = entries[i].Record.Envelope
	}
	headerHasher.SumAll(h.headers[:], headers[:len(entries)])
	envelopeHasher.SumAll(h.envelopes[:], envelopes[:len(entries)])
}

// text returns a copy of all headers in one string. The decoded texts are parts of it, which saves
// allocations.
func (b *batch) text() string {
	size := 0
	for i := range b.entries[:b.n] {
		size += len(b.entries[i].Record.Header)
	}
	var all strings.Builder
	all.Grow(size)
	for i := range b.entries[:b.n] {
		all.Write(b.entries[i].Record.Header)
	}
	return all.String()
}

// checkEntry decodes an entry and checks its envelopes against the header. text is a copy of the
// header, and envelope the hash of the record's envelope.
func (b *batch) checkEntry(e *Entry, i int, text string, envelope Hash) *BadEntryError {
	bad := func(part Part, err error) *BadEntryError {
		return &BadEntryError{Sequence: e.Record.Sequence, Part: part, Err: err}
	}
	e.Envelope = nil
	e.Beside = nil
	if err := e.Header.decode(e.Record.Header, text); err != nil {
		return bad(PartHeader, err)
	}
	h := &e.Header
	if e.Record.Envelope != nil {
		if envelope != h.Envelope.Hash {
			return bad(PartEnvelope, errors.New("does not match the hash in the header"))
		}
		e.Envelope = &b.envelopes[i]
		if err := e.Envelope.UnmarshalBinary(e.Record.Envelope); err != nil {
			return bad(PartEnvelope, err)
		}
		if n := uint64(len(e.Envelope.Payload)); n != h.Envelope.Size {
			return bad(PartEnvelope, fmt.Errorf("the payload has %d bytes, but the header says %d", n, h.Envelope.Size))
		}
	}
	if e.Record.Beside != nil {
		if part, err := b.checkBeside(e, i); err != nil {
			return bad(part, err)
		}
	}
	if err := e.addNames(); err != nil {
		return bad(PartEnvelope, err)
	}
	return nil
}

// checkBeside decodes an entry's second envelope, and checks it against the first. With an error, it returns the bad part.
func (b *batch) checkBeside(e *Entry, i int) (Part, error) {
	if !e.Header.isRequest() || e.Envelope == nil {
		return PartBeside, errors.New("only a governance.escalate entry can have a second envelope")
	}
	want, err := besideHash(e.Envelope.Payload)
	if err != nil {
		return PartEnvelope, err
	}
	if EnvelopeHash(e.Record.Beside) != want {
		return PartBeside, errors.New("does not match the hash in the governance.escalate entry")
	}
	e.Beside = &b.besides[i]
	return PartBeside, e.Beside.UnmarshalBinary(e.Record.Beside)
}

// redactTarget returns the sequence in the payload of a redaction entry.
func redactTarget(payload []byte) (uint64, error) {
	return uintMember(payload, "target_seq")
}

// besideHash returns the envelope hash in a governance.escalate payload.
func besideHash(payload []byte) (Hash, error) {
	return hashMember(payload, "envelope_hash")
}

// checkRecovery checks that a chain.recover payload matches the headers of its own entry and of the
// previous one.
func checkRecovery(h *Header, payload []byte) error {
	epoch, err := uintMember(payload, "epoch")
	if err != nil {
		return err
	}
	last, err := uintMember(payload, "last_seq")
	if err != nil {
		return err
	}
	hash, err := hashMember(payload, "head_hash")
	if err != nil {
		return err
	}
	if epoch != h.Epoch || last != h.Sequence-1 || hash != h.Previous {
		return fmt.Errorf("the payload says epoch %d after entry %d with hash %v, but the headers say epoch %d after entry %d with hash %v",
			epoch, last, hash, h.Epoch, h.Sequence-1, h.Previous)
	}
	return nil
}

func uintMember(payload []byte, name string) (uint64, error) {
	raw, err := member(payload, name)
	if err != nil {
		return 0, err
	}
	n, err := strconv.ParseUint(string(raw), 10, 64)
	if err != nil {
		return 0, fmt.Errorf("payload: %s: %w", name, err)
	}
	return n, nil
}

func hashMember(payload []byte, name string) (Hash, error) {
	raw, err := member(payload, name)
	if err != nil {
		return Hash{}, err
	}
	text := bytes.Trim(raw, `"`)
	var h Hash
	if len(raw) != len(text)+2 || len(text) != hex.EncodedLen(len(h)) {
		return Hash{}, fmt.Errorf("payload: %s is not a string of 64 hex digits", name)
	}
	if err := h.UnmarshalText(text); err != nil {
		return Hash{}, fmt.Errorf("payload: %s: %w", name, err)
	}
	return h, nil
}

// member returns the raw value of a JSON object's member. The name must match exactly.
func member(payload []byte, name string) (json.RawMessage, error) {
	var object map[string]json.RawMessage
	if err := json.Unmarshal(payload, &object); err != nil {
		return nil, fmt.Errorf("payload: %w", err)
	}
	raw, ok := object[name]
	if !ok {
		return nil, fmt.Errorf("payload: %s is missing", name)
	}
	return raw, nil
}
