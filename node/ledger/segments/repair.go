package segments

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// These errors of Rewrite leave the files unchanged, and later writes possible.
var (
	// ErrNoPlace means that the previous entry's record is damaged too. Rewrite that entry first.
	ErrNoPlace = errors.New("the previous entry's place is unknown")
	// ErrMisfit means that the parts don't fit into the place that the intact records leave.
	ErrMisfit = errors.New("the entry does not fit into its place")
)

// Remains are what can still be read of an entry.
type Remains struct {
	Entry Entry
	// Lost is set for each part that is damaged.
	Lost [parts]bool
	// Damage describes the first of them. It is nil if the entry is intact.
	Damage *DamageError
}

// Salvage reads the intact parts of an entry. Damage is no error.
func (f *Files) Salvage(seq uint64) (r Remains, err error) {
	for p := Header; p < parts && err == nil; p++ {
		r.Entry[p], err = f.Part(seq, p)
		if damage, ok := errors.AsType[*DamageError](err); ok {
			r.Lost[p] = true
			err = nil
			if r.Damage == nil {
				r.Damage = damage
			}
		}
	}
	return r, err
}

// Reopen makes later reads and writes open their files by name. An open file hides that it was removed,
// and the cache hides damage.
func (f *Files) Reopen() error {
	f.writing.Lock()
	defer f.writing.Unlock()
	f.downloads.drop(func(*pack) bool { return true })
	return f.closeFiles()
}

// ReopenLocal is like Reopen, but keeps what came from the archive.
func (f *Files) ReopenLocal() error {
	f.writing.Lock()
	defer f.writing.Unlock()
	f.cache.drop(func(key cacheKey) bool { return !key.pack.archived || key.what == cachedStub })
	return f.closeFiles()
}

// Rewrite durably replaces the entries from from on, which must lie in one plain segment. The files have
// size entries. An envelope that is empty, but not nil, is known to be redacted. Like Erase, Rewrite
// must not run beside Cut or Append.
//
// An entry keeps its place if its record is intact. Otherwise it follows the previous entry. If the
// size of an erased envelope is lost as well, it takes no bytes. The last entry before an intact
// record then fills the gap with zeros after its tiles, since entries must be adjacent.
//
// Records are written after their data is durable. Checksums cover the sequence and the part, so a
// crash leaves each part either right or damaged.
func (f *Files) Rewrite(from uint64, entries []Entry, size uint64) error {
	if err := f.Sync(); err != nil {
		return err
	}
	s, err := f.At(from)
	if err != nil {
		return err
	}
	if s.Tier != Plain || from+uint64(len(entries)) > s.To {
		return ErrOvertaken
	}
	places, open, err := f.place(Range{s.From, min(s.To, size)}, from, entries)
	if err != nil {
		return err
	}
	var content [files][]byte
	for i := range places {
		l := &places[i]
		content[indexFile] = l.appendRecord(content[indexFile])
		if content[dataFile], err = l.appendParts(content[dataFile], &entries[i]); err != nil {
			return err
		}
	}
	return f.write(func() error {
		err := f.change(dataFile, s.From, func(w vfs.File) error {
			if _, err := w.WriteAt(content[dataFile], places[0].offset); err != nil || !open {
				return err
			}
			// No second copy of an envelope may survive Erase.
			return clearFrom(w, places[len(places)-1].start(parts))
		})
		if err != nil {
			return err
		}
		err = f.change(indexFile, s.From, func(w vfs.File) error {
			_, err := w.WriteAt(content[indexFile], recordOffset(s.From, from))
			return err
		})
		return errors.Join(err, f.syncDir(), f.closeFiles())
	})
}

// appendParts appends the bytes that an entry has in the data file.
func (l *location) appendParts(b []byte, e *Entry) ([]byte, error) {
	for p := Header; p < parts; p++ {
		switch size := int(l.sizes[p]); {
		case size == 0:
		case len(e[p]) == 0 && (p == Envelope || p == Beside):
			b = append(b, l.erased(p)...)
		case len(e[p]) == size, len(e[p]) < size && p == Tiles:
			b = append(append(b, e[p]...), make([]byte, size-len(e[p]))...)
			b = binary.LittleEndian.AppendUint32(b, checksum(l.seq, p, b[len(b)-size:]))
		default:
			return nil, fmt.Errorf("entry %d: %w", l.seq, ErrMisfit)
		}
	}
	return b, nil
}

// place returns adjacent locations for entries in a segment. open is set if the last one got a new record, and
// nothing follows it in the data file.
func (f *Files) place(segment Range, from uint64, entries []Entry) (places []location, open bool, err error) {
	var at int64 // the end of the previous entry, or -1
	if from != segment.From {
		at = -1
		if previous, err := f.locate(segment.From, from-1, from); err == nil {
			at = previous[0].start(parts)
		}
	}
	var next location // the next intact record
	for i := range entries {
		seq := from + uint64(i)
		if i == 0 || next.seq < seq {
			if next, err = f.nextRecord(segment, seq); err != nil {
				return nil, false, err
			}
		}
		l := next
		switch {
		case next.seq == seq && i > 0 && l.offset != at:
			return nil, false, fmt.Errorf("entry %d: %w", seq, ErrMisfit)
		case next.seq == seq:
		case at < 0:
			return nil, false, fmt.Errorf("entry %d: %w", seq, ErrNoPlace)
		default:
			l = f.layOut(location{first: segment.From, seq: seq, offset: at}, &entries[i])
			if next.offset >= 0 && !l.fit(&next) {
				return nil, false, fmt.Errorf("entry %d: %w", seq, ErrMisfit)
			}
			open = next.offset < 0 && next.seq == seq+1
		}
		places = append(places, l)
		at = l.start(parts)
	}
	return places, open, nil
}

// nextRecord returns the first intact record from seq on. If the segment has none, the
// result has the sequence at which the segment ends. Its offset is where Append continues, or -1.
func (f *Files) nextRecord(segment Range, seq uint64) (location, error) {
	first := segment.From
	end := segment.To
	for step := uint64(1); seq < end; {
		to := min(end, seq+step)
		index, err := f.load(indexFile, first, recordOffset(first, seq), recordOffset(first, to))
		switch {
		case err != nil && !unreadable(err):
			return location{}, err
		case err != nil && step > 1:
			step = 1
			continue
		case err != nil:
			seq++
			continue
		}
		for ; seq < to; seq, index = seq+1, index[recordSize:] {
			if l, ok := decodeRecord(first, seq, index); ok {
				return l, nil
			}
		}
		step = 1024
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.next == end && f.first == first {
		return location{seq: end, offset: f.written[dataFile]}, nil
	}
	return location{seq: end, offset: -1}, nil
}

// layOut adds the sizes of an entry to its location.
func (f *Files) layOut(l location, e *Entry) location {
	for p := Header; p < parts; p++ {
		l.sizes[p] = uint32(len(e[p]))
		if e[p] != nil && len(e[p]) == 0 {
			l.sizes[p] = f.erasedSize(l, p)
		}
	}
	return l
}

// erasedSize returns the size of an erased part that is still in the data file, or 0. l has the sizes
// of the earlier parts.
func (f *Files) erasedSize(l location, p Part) uint32 {
	if _, err := f.partAt(&l, Header); err != nil {
		return 0
	}
	const step = 64 << 10
	for zeros := int64(0); zeros < maxPart; zeros += step {
		b, err := f.load(dataFile, l.first, l.start(p)+zeros, l.start(p)+zeros+step)
		if err != nil {
			break
		}
		if i := slices.IndexFunc(b, func(c byte) bool { return c != 0 }); i >= 0 {
			// The checksum may begin with zeros.
			for size := zeros + int64(i); size > max(0, zeros+int64(i)-sumSize); size-- {
				l.sizes[p] = uint32(size)
				if part, err := f.partAt(&l, p); err == nil && part == nil {
					return l.sizes[p]
				}
			}
			break
		}
	}
	return 0
}

// fit reports whether the entry ends before a later one. It extends the entry up to its successor.
func (l *location) fit(later *location) bool {
	gap := later.offset - l.start(parts)
	if gap <= 0 || later.seq > l.seq+1 {
		return gap >= 0
	}
	size := later.offset - l.start(Tiles) - sumSize
	l.sizes[Tiles] = uint32(size)
	return size > 0 && size <= maxPart
}
