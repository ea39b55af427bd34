package segments

import (
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/exonode/exonode/chain"
)

var packSuffixes = [halves]string{"headers", "payloads"}

// pack is a compressed segment, on disk or in the archive.
type pack struct {
	Range
	archived bool
	// unsaved is the stub of an archived pack that is still being examined.
	unsaved *table
	// bytes is the size of the local files, once it is known.
	bytes atomic.Int64
	// moved is set once the stub's lists of blocks have failed, so that the objects' own lists are used.
	moved atomic.Bool
	// failedAt is when a request or a check of each archived half last failed.
	failedAt [halves]atomic.Pointer[time.Time]
	// readTo is the sequence at which the current read of an unsaved pack will end.
	readTo atomic.Uint64
}

// file returns the name of the local file that stands for a half.
func (p *pack) file(h half) string {
	if p.archived {
		return p.String() + "." + stubSuffix
	}
	return p.String() + "." + packSuffixes[h]
}

func (p *pack) files() []string { return slices.Compact([]string{p.file(headers), p.file(payloads)}) }

// block has the decoded entries of a block, or some of them.
type block struct {
	Range
	// parts has one header, or two envelopes, for each entry.
	parts [][]byte
	// size is roughly the memory that the block takes.
	size int
}

// header returns an entry's header, from a block of headers.
func (b *block) header(seq uint64) []byte { return b.parts[seq-b.From] }

// envelope returns an entry's Envelope or Beside, from a block of payloads.
func (b *block) envelope(seq uint64, p Part) []byte {
	return b.parts[2*(seq-b.From)+uint64(p-Envelope)]
}

// block returns the block of a half that has an entry. If few is set, an excerpt with that entry will do. known is as
// for checkEnvelopes.
func (r Reader) block(p *pack, h half, seq uint64, few bool, known *block) (b *block, err error) {
	f := r.files
	if p.archived {
		t, err := f.table(p, h)
		switch {
		case err != nil:
			return nil, err
		case t.damaged:
			return nil, &DamageError{seq, Part(h), p.file(h)}
		}
		return r.await(p, h, seq, t.Copy, func() (*block, error) { return f.archivedBlock(p, h, seq, t, known) })
	}
	list, err := f.localList(p, h)
	if err != nil {
		return nil, err
	}
	b, err = f.localBlock(p, h, seq, list, few)
	if errors.Is(err, errMalformed) {
		t, tableErr := f.table(p, h)
		if tableErr != nil {
			return nil, tableErr
		}
		if !slices.Equal(t.Blocks, list) { // the list is damaged, and perhaps not the block
			b, err = f.localBlock(p, h, seq, t.Blocks, few)
		}
	}
	if errors.Is(err, errMalformed) {
		return nil, &DamageError{seq, Part(h), p.file(h)}
	}
	return b, err
}

// packReader reads the parts of a pack's entries. Its results belong to the cache.
type packReader struct {
	from Reader
	pack *pack
	// few is set if only one entry will be read.
	few bool
	// recent has the block of each half that was used last.
	recent [halves]*block
	// wrong has the last fault of each half, so that the next entry doesn't download the same block again.
	wrong [halves]*ArchiveError
}

func (r *packReader) part(seq uint64, p Part) ([]byte, error) {
	b, err := r.stored(seq, p)
	if err != nil {
		if fault := wrongObject(err); fault != nil {
			return nil, r.excuse(Place{seq, p}, fault)
		}
	}
	return b, err
}

// stored is like part, but excuses no fault of the archive.
func (r *packReader) stored(seq uint64, p Part) (_ []byte, err error) {
	if p == Tiles {
		return r.tiles(seq)
	}
	h := halfOf(p)
	if r.recent[h] == nil || !r.recent[h].contains(seq) {
		if fault := r.wrong[h]; fault != nil && fault.entries.contains(seq) {
			return nil, &ArchiveError{seq, fault.Object, fault.Err, fault.entries}
		}
		if r.recent[h], err = r.from.block(r.pack, h, seq, r.few, r.recent[headers]); err != nil {
			r.recent[h] = nil
			r.wrong[h] = wrongObject(err)
			if damage, ok := errors.AsType[*DamageError](err); ok {
				err = &DamageError{damage.Sequence, p, damage.File}
			}
			return nil, err
		}
	}
	b := r.recent[h]
	if p == Header {
		return b.header(seq), nil
	}
	envelope := b.envelope(seq, p)
	if r.pack.archived {
		return r.expected(Place{seq, p}, envelope)
	}
	return envelope, nil
}

// tiles returns the tiles that an entry completes. For the last entry, it checks both tables.
func (r *packReader) tiles(seq uint64) ([]byte, error) {
	p := r.pack
	completes := (seq+1)%chain.TileWidth == 0
	isLast := seq+1 == p.To
	if isLast {
		t, err := r.from.files.table(p, payloads)
		if err != nil {
			return nil, err
		}
		if t.damaged {
			return nil, &DamageError{seq, Tiles, p.file(payloads)}
		}
	}
	if !isLast && !completes {
		return nil, nil
	}
	t, err := r.from.files.table(p, headers)
	if err != nil {
		return nil, err
	}
	if t.damaged {
		return nil, &DamageError{seq, Tiles, p.file(headers)}
	}
	if !completes {
		return nil, nil
	}
	tiles, ok := t.tiles(p.Range, seq)
	if !ok {
		return nil, &DamageError{seq, Tiles, p.file(headers)}
	}
	return tiles, nil
}

// readPack is Read for a pack. It stops at a multiple of blockEntries.
func (r Reader) readPack(p *pack, entries Range, reverse bool, last Part, limit int64, yield func(uint64, *Entry)) error {
	parts := packReader{from: r, pack: p, few: entries.len() == 1}
	seq := entries.From
	if reverse {
		seq = entries.To - 1
	}
	aligned := seq - seq%blockEntries
	entries = Range{max(entries.From, aligned), min(entries.To, aligned+blockEntries)}
	// A long read up to the border of a block is probably part of a scan.
	toBorder := entries.To == aligned+blockEntries
	if reverse {
		toBorder = entries.From == aligned
	}
	scanning := toBorder && entries.To-entries.From >= blockEntries/4
	var claimed [halves]*cacheItem
	if scanning && !p.archived {
		for h := range halfOf(min(last, Beside)) + 1 {
			r.files.readAhead(p, h, entries, reverse)
			parts.recent[h], claimed[h] = r.files.claim(p, h, entries)
		}
	}
	if last > Header {
		r.planBoth(p, seq)
	}
	sparse := entries.len() < fewEntries
	found := make([]Entry, 0, entries.To-entries.From)
	size := 0
	step := uint64(1)
	if reverse {
		step = ^uint64(0) // adding it subtracts 1
	}
	var err error
	for at := seq; entries.contains(at) && int64(size) <= limit && err == nil; at += step {
		var e Entry
		for part := Header; part <= last && err == nil; part++ {
			if sparse {
				e[part], err = parts.sparsePart(at, part, last)
			} else {
				e[part], err = parts.part(at, part)
			}
			size += len(e[part])
		}
		if err == nil {
			found = append(found, e)
		}
	}
	// Callers may keep and change the parts. So they get copies, unless they get all of a block that isn't in the cache.
	for h, item := range claimed {
		if item != nil && len(found) < entries.len() {
			r.files.cache.put(item)
			claimed[h] = nil
		}
	}
	var own []byte
	for i := range found {
		for part, b := range found[i] {
			if b != nil && claimed[halfOf(Part(part))] == nil {
				own = slices.Grow(own, size-len(own))
				own = append(own, b...)
				b = own[len(own)-len(b):]
			}
			found[i][part] = slices.Clip(b)
		}
		yield(seq+step*uint64(i), &found[i])
	}
	if len(found) > 0 {
		return nil // the next call reports the error
	}
	return err
}

// Reached reports whether a compressed or archived segment may have an envelope that x covers, but older doesn't.
// older may be nil. With it, payloads under a lasting hold aren't read again after every sweep.
func (f *Files) Reached(s Segment, x, older *chain.Expiry) (bool, error) {
	t, err := f.wholeTable(s.pack, payloads)
	if err != nil {
		return false, err
	}
	if t.damaged {
		return true, nil
	}
	newlyExpired := func(o oldest) bool { return x.Adds(older, o.Workspace, o.Kind, s.To, o.Time, o.Last) }
	return slices.ContainsFunc(t.Oldest, newlyExpired), nil
}

// Newest returns the time of a compressed segment's last entry, in Unix nanoseconds.
func (f *Files) Newest(s Segment) (int64, error) {
	t, err := f.table(s.pack, headers)
	if err != nil {
		return 0, err
	}
	if t.damaged {
		return 0, &DamageError{s.To - 1, Tiles, s.pack.file(headers)}
	}
	return t.Newest, nil
}
