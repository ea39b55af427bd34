package segments

import (
	"errors"
	"io"
	"io/fs"
	"sync"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// Part returns one part of an entry.
func (f *Files) Part(seq uint64, p Part) ([]byte, error) {
	found, err := f.locate(seq, seq+1)
	if err != nil {
		return nil, err
	}
	return f.partAt(&found[0], p)
}

func (f *Files) partAt(l *location, p Part) ([]byte, error) {
	if l.sizes[p] == 0 {
		return nil, nil
	}
	data, err := f.load(dataFile, l.seq, l.start(p), l.start(p+1))
	if err != nil {
		return nil, loadError(dataFile, l.seq, p, err)
	}
	return l.part(p, data, l.start(p))
}

// loadError turns the error of a read into a *DamageError if the bytes are lost.
func loadError(k file, seq uint64, p Part, err error) error {
	if unreadable(err) {
		return &DamageError{seq, p, k.name(seq)}
	}
	return err
}

// Read calls yield for the entries of [from, to), in order or in reverse, with their parts up to
// last. It stops early at the border of a segment, or after about limit bytes, but yields at least
// one entry. yield may keep the parts, which share their memory. If the disk can't read a part of
// the range, the error names its first entry.
func (f *Files) Read(from, to uint64, reverse bool, last Part, limit int64, yield func(uint64, *Entry)) error {
	if reverse {
		from = max(from, (to-1)-(to-1)%Length)
	} else {
		to = min(to, from-from%Length+Length)
	}
	found, err := f.locate(from, to)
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
	data, err := f.load(dataFile, from, base, found[len(found)-1].start(last+1))
	if err != nil {
		return loadError(dataFile, found[0].seq, Header, err)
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

// locate returns the locations of the entries of [from, to), which must lie in one segment. If a
// record is damaged, it returns the earlier ones with the error.
func (f *Files) locate(from, to uint64) ([]location, error) {
	index, err := f.load(indexFile, from, recordOffset(from), recordOffset(to-1)+int64(recordSize))
	if err != nil {
		return nil, loadError(indexFile, from, Header, err)
	}
	found := make([]location, 0, to-from)
	for seq := from; seq < to; seq, index = seq+1, index[recordSize:] {
		l, ok := decodeRecord(seq, index)
		if !ok || seq > from && l.offset != found[len(found)-1].start(parts) {
			return found, &DamageError{seq, Header, indexFile.name(seq)}
		}
		found = append(found, l)
	}
	return found, nil
}

// load returns the bytes [from, to) of the file that contains an entry, including its tail. Missing
// bytes are zeros, so that the checksum of the first affected entry fails.
func (f *Files) load(k file, seq uint64, from, to int64) ([]byte, error) {
	b := make([]byte, to-from)
	f.mu.Lock()
	if tail, written := f.tail[k], f.written[k]; len(tail) > 0 && seq/Length == f.first/Length && to > written {
		to = max(from, written)
		copy(b[to-from:], tail[min(to-written, int64(len(tail))):])
	}
	f.mu.Unlock()
	if to == from {
		return b, nil
	}
	err := f.readAt(k, seq, b[:to-from], from)
	if errors.Is(err, io.EOF) || errors.Is(err, fs.ErrNotExist) {
		err = nil
	}
	return b, err
}

// maxOpen is the number of files that stay open for reading.
const maxOpen = 32

// readers has the files that are open for reading.
type readers struct {
	mu   sync.RWMutex // held for reading while a file is in use
	open map[readerKey]vfs.File
	// closes counts the calls of close.
	closes uint64
}

type readerKey struct {
	file    file
	segment uint64
}

func (f *Files) readAt(k file, seq uint64, b []byte, at int64) (err error) {
	r, key := &f.readers, readerKey{k, seq / Length}
	r.mu.RLock()
	if open := r.open[key]; open != nil {
		defer r.mu.RUnlock()
		_, err = open.ReadAt(b, at)
		return err
	}
	closes := r.closes
	r.mu.RUnlock()
	open, err := f.fs.Open(f.path(k, seq))
	if err != nil {
		return err
	}
	_, err = open.ReadAt(b, at)
	r.keep(key, open, closes)
	return err
}

// keep adds a file, and closes an arbitrary one if there are too many. A file that was opened before
// the last close may have been replaced, and isn't kept.
func (r *readers) keep(key readerKey, file vfs.File, closes uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if closes != r.closes {
		_ = file.Close() // nothing was written to it
		return
	}
	if r.open == nil {
		r.open = make(map[readerKey]vfs.File)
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
