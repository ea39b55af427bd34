package segments

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/zeebo/blake3"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/internal/crypto/blake3lanes"
)

// builder turns the entries of a range into the content of blocks, and describes them in a table. It leaves
// out the envelopes that are gone.
type builder struct {
	Range
	gone   func(*chain.Erasable) bool
	losses chain.Losses
	// expected is the stub that the table will replace, or nil. The table keeps expecting its lost envelopes, so that
	// one that turns up again isn't taken for an erased one. The content is then useless.
	expected *table
	// digests is set if the table needs its Digests.
	digests bool
	// emit receives each complete block. It must not keep the content.
	emit func(h half, entries Range, content []byte) error

	table table
	// last is the hash of the newest header, and dropped the number of envelopes that were left out.
	last    chain.Hash
	dropped int

	content [halves][]byte
	first   [halves]uint64
	oldest  map[[2]string]*oldest
	glancer glancer
}

func (b *builder) run(source Source) error {
	b.first = [halves]uint64{b.From, b.From}
	b.oldest = map[[2]string]*oldest{}
	b.table.Present = make([]byte, (b.To-b.From+3)/4)
	for next := b.From; next < b.To; {
		var err error
		if next, err = b.read(source, next); err != nil {
			return err
		}
	}
	for _, o := range b.oldest {
		b.table.Oldest = append(b.table.Oldest, *o)
	}
	slices.SortFunc(b.table.Oldest, func(x, y oldest) int {
		return cmp.Or(cmp.Compare(x.Workspace, y.Workspace), cmp.Compare(x.Kind, y.Kind))
	})
	return nil
}

// read adds the entries from one call of a source, and returns the next sequence. An error about an entry
// precedes that of the source.
func (b *builder) read(source Source, from uint64) (next uint64, err error) {
	next = from
	group := make([]Entry, 0, blake3lanes.Width)
	flush := func() {
		if err == nil {
			err = b.addGroup(next, group)
		}
		next += uint64(len(group))
		group = group[:0]
	}
	failed := source(from, b.To, func(_ uint64, e *Entry) {
		group = append(group, *e)
		if len(group) == blake3lanes.Width {
			flush()
		}
	})
	flush()
	return next, cmp.Or(err, failed)
}

// addGroup adds up to lanes.Width entries. Their headers are hashed together, which is several times faster.
func (b *builder) addGroup(first uint64, group []Entry) error {
	var inputs [blake3lanes.Width][]byte
	var hashes [blake3lanes.Width][hashSize]byte
	for i := range group {
		inputs[i] = group[i][Header]
	}
	headerHasher.SumAll(hashes[:], inputs[:len(group)])
	for i := range group {
		if err := b.add(first+uint64(i), group[i], hashes[i]); err != nil {
			return err
		}
	}
	return nil
}

// ErasablePlace returns the place of an erasable envelope.
func ErasablePlace(e *chain.Erasable) Place {
	if e.Beside {
		return Place{e.Sequence, Beside}
	}
	return Place{e.Sequence, Envelope}
}

func (b *builder) add(seq uint64, e Entry, hash chain.Hash) error {
	_, lost := b.losses.Of(seq, false)
	if lost && b.expected != nil {
		for _, p := range [...]Part{Envelope, Beside} {
			if len(e[p]) == 0 && b.expected.has(b.Range, Place{seq, p}) {
				e[p] = []byte{0} // any content keeps it in the table
			}
		}
	}
	if err := b.dropIfGone(seq, &e); err != nil && !lost { // a request can't be read without its own envelope
		return fmt.Errorf("entry %d: %w", seq, err)
	}
	var linked bool
	b.content[headers], linked = appendHeader(b.content[headers], seq-b.first[headers], e[Header], &b.last)
	if !linked {
		return fmt.Errorf("entry %d does not link to the previous one", seq)
	}
	b.last = hash
	if seq > b.first[payloads] && len(b.content[payloads])+len(e[Envelope])+len(e[Beside]) > blockBytes {
		if err := b.endBlock(payloads, seq); err != nil {
			return err
		}
	}
	for _, p := range [...]Part{Envelope, Beside} {
		b.content[payloads] = appendEnvelope(b.content[payloads], e[p])
		if len(e[p]) > 0 {
			i, bit := presentBit(b.Range, Place{seq, p})
			b.table.Present[i] |= bit
		}
	}
	if err := b.addTiles(seq, e[Tiles]); err != nil {
		return err
	}
	if seq+1 == b.To {
		h, err := chain.DecodeHeader(e[Header])
		if err != nil {
			return fmt.Errorf("entry %d: %w", seq, err)
		}
		b.table.Newest = h.Time
	}
	if b.endsBlock(seq) {
		if b.digests {
			digest := blake3.Sum256(b.content[headers])
			b.table.Digests = append(b.table.Digests, digest[:]...)
		}
		headersErr := b.endBlock(headers, seq+1)
		payloadsErr := b.endBlock(payloads, seq+1)
		return cmp.Or(headersErr, payloadsErr)
	}
	return nil
}

// endsBlock reports whether an entry is the last in its block of headers.
func (b *builder) endsBlock(seq uint64) bool { return (seq+1)%blockEntries == 0 || seq+1 == b.To }

// dropIfGone removes an entry's erasable envelope if it is gone, and otherwise notes its time.
func (b *builder) dropIfGone(seq uint64, e *Entry) error {
	// The next header's link covers the bytes that a glance skips. The builder checks no link between blocks.
	if len(e[Envelope]) > 0 && !b.endsBlock(seq) {
		// An emergency can only keep an envelope. So a glance can show that one stays, but not that it is gone.
		if erasable := b.glancer.glance(seq, e[Header]); erasable != nil && !b.gone(erasable) {
			b.noteTime(erasable)
			return nil
		}
	}
	erasable, ok, err := chain.ErasableOf(&chain.Record{Sequence: seq, Header: e[Header], Envelope: e[Envelope], Beside: e[Beside]})
	p := ErasablePlace(&erasable).Part
	if err != nil || !ok || len(e[p]) == 0 {
		return err
	}
	if b.gone(&erasable) {
		e[p] = nil
		b.dropped++
		return nil
	}
	b.noteTime(&erasable)
	return nil
}

// noteTime adds an envelope that stays to the table's Oldest.
func (b *builder) noteTime(erasable *chain.Erasable) {
	class := [2]string{erasable.Workspace, erasable.Kind}
	o := b.oldest[class]
	if o == nil {
		o = &oldest{Workspace: class[0], Kind: class[1], Time: erasable.Time}
		b.oldest[class] = o
	}
	// A recovery can set the time back.
	o.Time = min(o.Time, erasable.Time)
	o.Last = max(o.Last, erasable.Time)
}

func (b *builder) addTiles(seq uint64, tiles []byte) error {
	size := 0
	for n := seq + 1; n%chain.TileWidth == 0; n /= chain.TileWidth {
		size += chain.TileSize
	}
	if len(tiles) < size {
		return fmt.Errorf("entry %d lacks the tiles that it completes", seq)
	}
	if size > 0 {
		root := TileRoot(tiles)
		b.table.Roots = append(b.table.Roots, root[:]...)
		b.table.Upper = slices.Clone(tiles[chain.TileSize:size])
	}
	return nil
}

func (b *builder) endBlock(h half, to uint64) error {
	entries := Range{b.first[h], to}
	content := b.content[h]
	if len(content) > maxBlock/2 {
		return fmt.Errorf("entries %d to %d take %d bytes, which is too much for a block", entries.From, to-1, len(content))
	}
	b.first[h] = to
	b.content[h] = content[:0]
	return b.emit(h, entries, content)
}
