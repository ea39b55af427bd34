package segments

import (
	"errors"
	"io"
	"io/fs"
	"slices"
	"sync"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// Part returns one part of an entry.
func (f *Files) Part(seq uint64, p Part) ([]byte, error) { return f.reader().Part(seq, p) }

// Part is like Files.Part.
func (r Reader) Part(seq uint64, p Part) (b []byte, err error) {
	err = r.files.reading(seq, func(s Segment) error {
		b, err = r.partIn(s, seq, p)
		return err
	})
	return b, err
}

func (r Reader) partIn(s Segment, seq uint64, p Part) ([]byte, error) {
	f := r.files
	if s.Tier != Plain {
		packed := packReader{from: r, pack: s.pack, few: true}
		if halfOf(p) == payloads {
			r.planBoth(s.pack, seq)
		}
		b, err := packed.sparsePart(seq, p, p)
		return slices.Clone(b), err
	}
	found, err := f.locate(s.From, seq, seq+1)
	if err != nil {
		return nil, err
	}
	return f.partAt(&found[0], p)
}

func (f *Files) partAt(l *location, p Part) ([]byte, error) {
	if l.sizes[p] == 0 {
		return nil, nil
	}
	data, err := f.load(dataFile, l.first, l.start(p), l.start(p+1))
	if err != nil {
		return nil, loadError(dataFile.name(l.first), l.seq, p, err)
	}
	return l.part(p, data, l.start(p))
}

// loadError turns the error of a read into a *DamageError if the bytes are lost.
func loadError(name string, seq uint64, p Part, err error) error {
	if unreadable(err) {
		return &DamageError{seq, p, name}
	}
	return err
}

// Read calls yield for the entries of [from, to), in order or in reverse, with their parts up to
// last. It stops early at the border of a segment or block, or after about limit bytes, but yields at least
// one entry. yield may keep the parts, which share their memory. If the disk can't read a part of
// the range, the error names its first entry.
func (f *Files) Read(from, to uint64, reverse bool, last Part, limit int64, yield func(uint64, *Entry)) error {
	return f.reader().Read(from, to, reverse, last, limit, yield)
}

// Read is like Files.Read.
func (r Reader) Read(from, to uint64, reverse bool, last Part, limit int64, yield func(uint64, *Entry)) error {
	f := r.files
	seq := from
	if reverse {
		seq = to - 1
	}
	return f.reading(seq, func(s Segment) error {
		left := Range{max(from, s.From), min(to, s.To)}
		if s.Tier != Plain {
			return r.readPack(s.pack, left, reverse, last, limit, yield)
		}
		first := r
		r.buffer = nil // a repeated read must not overwrite the parts that this one has yielded
		return first.readPlain(s.From, left.From, left.To, reverse, last, limit, func(seq uint64, e *Entry) {
			// If the read is repeated, it continues after this entry.
			if reverse {
				to = seq
			} else {
				from = seq + 1
			}
			yield(seq, e)
		})
	})
}

// maxLocate is the number of records that one read of a plain segment looks at.
const maxLocate = 1024

// readPlain is Read for the plain segment that begins at first.
func (r Reader) readPlain(first, from, to uint64, reverse bool, last Part, limit int64, yield func(uint64, *Entry)) error {
	f := r.files
	if reverse {
		from = max(from, to-min(to, maxLocate))
	} else {
		to = min(to, from+maxLocate)
	}
	found, err := f.locate(first, from, to)
	if len(found) == 0 || err != nil && reverse {
		return err
	}
	// Entries before a damaged record are still yielded. The next call reports the damage.
	for len(found) > 1 && found[len(found)-1].start(last+1)-found[0].offset > limit {
		if reverse {
			found = found[1:]
		} else {
			found = found[:len(found)-1]
		}
	}
	base := found[0].offset
	data := r.buffer.zeros(found[len(found)-1].start(last+1) - base)
	if err := f.fill(data, dataFile, first, base); err != nil {
		return loadError(dataFile.name(first), found[0].seq, Header, err)
	}
	var e Entry
	for i := range found {
		if reverse {
			i = len(found) - 1 - i
		}
		for p := range last + 1 {
			if e[p], err = found[i].part(p, data, base); err != nil {
				return err
			}
		}
		yield(found[i].seq, &e)
	}
	return nil
}

// locate returns the locations of the entries of [from, to), in the plain segment that begins at
// first. If a record is damaged, it returns the earlier ones with the error.
func (f *Files) locate(first, from, to uint64) ([]location, error) {
	index, err := f.load(indexFile, first, recordOffset(first, from), recordOffset(first, to))
	if err != nil {
		return nil, loadError(indexFile.name(first), from, Header, err)
	}
	found := make([]location, 0, to-from)
	for seq := from; seq < to; seq, index = seq+1, index[recordSize:] {
		l, ok := decodeRecord(first, seq, index)
		if !ok || seq > from && l.offset != found[len(found)-1].start(parts) {
			return found, &DamageError{seq, Header, indexFile.name(first)}
		}
		found = append(found, l)
	}
	return found, nil
}

// load returns the bytes [from, to) of a file of a plain segment, including its tail. Missing
// bytes are zeros, so that the checksum of the first affected entry fails.
func (f *Files) load(k file, first uint64, from, to int64) ([]byte, error) {
	b := make([]byte, to-from)
	return b, f.fill(b, k, first, from)
}

// fill is like load, for as many bytes as b has. They must be zeros.
func (f *Files) fill(b []byte, k file, first uint64, from int64) error {
	to := from + int64(len(b))
	f.mu.Lock()
	tail := f.tail[k]
	written := f.written[k]
	if len(tail) > 0 && first == f.first && to > written {
		to = max(from, written)
		copy(b[to-from:], tail[min(to-written, int64(len(tail))):])
	}
	f.mu.Unlock()
	if to == from {
		return nil
	}
	_, err := f.readAt(k.name(first), b[:to-from], from)
	if errors.Is(err, io.EOF) || errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// maxOpen is the number of files that stay open for reading.
const maxOpen = 32

// readers has the files that are open for reading.
type readers struct {
	mu   sync.RWMutex // held for reading while a file is in use
	open map[string]vfs.File
	// closes counts the calls of close.
	closes uint64
}

func (f *Files) readAt(name string, b []byte, at int64) (int, error) {
	r := &f.readers
	r.mu.RLock()
	if open := r.open[name]; open != nil {
		defer r.mu.RUnlock()
		return open.ReadAt(b, at)
	}
	closes := r.closes
	r.mu.RUnlock()
	open, err := f.fs.Open(f.path(name))
	if err != nil {
		return 0, err
	}
	defer r.keep(name, open, closes)
	return open.ReadAt(b, at)
}

// keep adds a file, and closes an arbitrary one if there are too many. A file that was opened before
// the last close may have been replaced, and isn't kept.
func (r *readers) keep(key string, file vfs.File, closes uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if closes != r.closes {
		_ = file.Close() // nothing was written to it
		return
	}
	if r.open == nil {
		r.open = make(map[string]vfs.File)
	}
	for other, open := range r.open {
		if other == key || len(r.open) >= maxOpen {
			_ = open.Close() // nothing was written to it
			delete(r.open, other)
		}
	}
	r.open[key] = file
}

func (r *readers) close() (err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, open := range r.open {
		err = errors.Join(err, open.Close())
	}
	r.open = nil
	r.closes++
	return err
}
