package segments

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/exonode/exonode/internal/durable"
	"github.com/exonode/exonode/internal/pagecache"
)

const (
	// maxTail is how many bytes may wait in memory before Append writes them itself.
	maxTail = 4 << 20
	// keepCached is how many of the newest bytes stay in the operating system's cache, for watches.
	keepCached = 4 << 20
)

// Files are the segments in one directory. Only one goroutine at a time may call Cut, Append, Erase
// and Rewrite. Sync and all reads are safe for concurrent use. Callers must not read entries beyond the
// last one, and must repeat a read that overlapped with Erase.
//
// After a write has failed, all later writes fail too.
type Files struct {
	fs      vfs.FS
	dir     string
	readers readers

	// writing is held during each write to the disk. It guards active, trail and err.
	writing sync.Mutex
	// active has the files of the tail's segment, once they are open.
	active [files]vfs.File
	trail  pagecache.Trail
	err    error

	// mu guards the fields below. It is never held during a write to the disk.
	mu sync.Mutex
	// next is the sequence of the next entry.
	next uint64
	// tail has the bytes that aren't on disk yet. They belong to the segment that starts at first,
	// at the offsets in written.
	tail    [files][]byte
	first   uint64
	written [files]int64
}

// Open returns the segments in a directory, without touching the disk. Call Cut before the first
// Append.
func Open(fs vfs.FS, dir string) *Files { return &Files{fs: fs, dir: dir} }

func (f *Files) path(k file, seq uint64) string { return f.fs.PathJoin(f.dir, k.name(seq)) }

// Append adds the next entry. It can be read at once, and is durable after Sync.
func (f *Files) Append(e *Entry) error {
	l := location{}
	for p, b := range e {
		if len(b) > maxPart {
			return fmt.Errorf("an entry has a part of %d bytes", len(b))
		}
		l.sizes[p] = uint32(len(b))
	}
	f.mu.Lock()
	data := f.tail[dataFile]
	l.seq, l.offset = f.next, f.written[dataFile]+int64(len(data))
	for p, b := range e {
		if len(b) > 0 {
			data = binary.LittleEndian.AppendUint32(append(data, b...), checksum(l.seq, Part(p), b))
		}
	}
	f.tail = [files][]byte{l.appendRecord(f.tail[indexFile]), data}
	f.next++
	f.mu.Unlock()
	switch {
	case (l.seq+1)%Length == 0:
		return f.write(func() error { return f.continueAt(l.seq+1, 0) })
	case len(data) > maxTail:
		return f.Sync()
	}
	return nil
}

// Unsynced returns roughly how many bytes aren't durable yet.
func (f *Files) Unsynced() int {
	f.mu.Lock()
	defer f.mu.Unlock()
	return len(f.tail[dataFile])
}

// Sync returns once all entries so far are durable.
func (f *Files) Sync() error { return f.write(func() error { return nil }) }

// write makes the tail durable, and then runs another write.
func (f *Files) write(then func() error) error {
	f.writing.Lock()
	defer f.writing.Unlock()
	if f.err == nil {
		f.err = f.writeTail()
	}
	if f.err == nil {
		f.err = then()
	}
	return f.err
}

func (f *Files) writeTail() (err error) {
	f.mu.Lock()
	tail, first, written := f.tail, f.first, f.written // Append leaves these bytes unchanged
	f.mu.Unlock()
	if len(tail[indexFile]) == 0 {
		return nil
	}
	if f.active[indexFile] == nil {
		for k := range files {
			if f.active[k], err = f.fs.OpenReadWrite(f.path(k, first), vfs.WriteCategoryUnspecified); err != nil {
				return err
			}
		}
		if err := f.syncDir(); err != nil {
			return err
		}
	}
	for k := range files {
		if _, err := f.active[k].WriteAt(tail[k], written[k]); err != nil {
			return err
		}
	}
	if err := errors.Join(f.active[dataFile].SyncData(), f.active[indexFile].SyncData()); err != nil {
		return err
	}
	f.trail.Release(f.active[dataFile], written[dataFile]-keepCached)
	f.mu.Lock()
	defer f.mu.Unlock()
	for k := range files {
		f.written[k] += int64(len(tail[k]))
		f.tail[k] = slices.Delete(f.tail[k], 0, len(tail[k]))
	}
	return nil
}

// continueAt sets the sequence and offset of the next entry. The tail must be empty.
func (f *Files) continueAt(seq uint64, offset int64) error {
	f.mu.Lock()
	f.next, f.first, f.written = seq, seq-seq%Length, [files]int64{recordOffset(seq), offset}
	f.mu.Unlock()
	if data := f.active[dataFile]; data != nil {
		f.trail.End(data)
	}
	return closeAll(&f.active)
}

// Cut durably destroys everything after the first size entries, so that no second copy of an
// envelope survives Erase. Append then continues there. A crash leaves those entries intact.
func (f *Files) Cut(size uint64) error {
	return f.write(func() error {
		var end int64
		if size%Length != 0 {
			last, err := f.locate(size-1, size)
			if err != nil {
				return err
			}
			end = last[0].start(parts)
			for k, from := range [files]int64{recordOffset(size), end} {
				if err := f.change(file(k), size, func(w vfs.File) error { return clearFrom(w, from) }); err != nil {
					return err
				}
			}
		}
		return errors.Join(f.continueAt(size, end), f.removeFrom(size))
	})
}

// clearFrom overwrites the end of a file with zeros, since vfs.File can't truncate.
func clearFrom(w vfs.File, from int64) error {
	info, err := w.Stat()
	if err != nil || from >= info.Size() {
		return err
	}
	zeros := make([]byte, min(info.Size()-from, 1<<20))
	for ; from < info.Size() && err == nil; from += int64(len(zeros)) {
		_, err = w.WriteAt(zeros[:min(int64(len(zeros)), info.Size()-from)], from)
	}
	return err
}

// removeFrom removes the segments that start at seq or later.
func (f *Files) removeFrom(seq uint64) error {
	names, err := f.fs.List(f.dir)
	if err != nil {
		return err
	}
	if err := f.readers.close(); err != nil {
		return err
	}
	removed := false
	for _, name := range names {
		number, _, _ := strings.Cut(name, ".")
		first, err := strconv.ParseUint(number, 10, 64)
		if err != nil || first < seq || name != indexFile.name(first) && name != dataFile.name(first) {
			continue
		}
		if err := f.fs.Remove(f.fs.PathJoin(f.dir, name)); err != nil {
			return err
		}
		removed = true
	}
	if !removed {
		return nil
	}
	return f.syncDir()
}

// Place identifies a part of an entry.
type Place struct {
	Sequence uint64
	Part     Part
}

// EraseError means that Erase missed some envelopes, since their entries' records are damaged. It has
// overwritten the others, and later writes are still possible.
type EraseError struct {
	Missed []Place
	// Damage describes one of the records.
	Damage *DamageError
}

// Error implements error.
func (e *EraseError) Error() string {
	return fmt.Sprintf("%d envelopes were not erased: %v", len(e.Missed), e.Damage)
}

// Unwrap returns Damage.
func (e *EraseError) Unwrap() error { return e.Damage }

// Erase durably overwrites envelopes. A crash can leave them damaged: call it again before reading them.
func (f *Files) Erase(places []Place) error {
	places = slices.SortedFunc(slices.Values(places), func(a, b Place) int { return cmp.Compare(a.Sequence, b.Sequence) })
	var missed EraseError
	err := f.write(func() (err error) {
		for len(places) > 0 && err == nil {
			first := places[0].Sequence
			err = f.change(dataFile, first, func(w vfs.File) error {
				for ; len(places) > 0 && places[0].Sequence/Length == first/Length; places = places[1:] {
					if err := f.erase(w, places[0]); errors.As(err, &missed.Damage) {
						missed.Missed = append(missed.Missed, places[0])
					} else if err != nil {
						return err
					}
				}
				return nil
			})
		}
		// A file that was removed would still show the envelope to its readers.
		return errors.Join(err, f.readers.close())
	})
	if err == nil && missed.Damage != nil {
		return &missed
	}
	return err
}

func (f *Files) erase(w vfs.File, p Place) error {
	l, err := f.locate(p.Sequence, p.Sequence+1)
	if err != nil || l[0].sizes[p.Part] == 0 {
		return err
	}
	_, err = w.WriteAt(l[0].erased(p.Part), l[0].start(p.Part))
	return err
}

// change opens the file that contains an entry, lets edit write to it, and syncs it.
func (f *Files) change(k file, seq uint64, edit func(vfs.File) error) error {
	w, err := f.fs.OpenReadWrite(f.path(k, seq), vfs.WriteCategoryUnspecified)
	if err != nil {
		return err
	}
	if err = edit(w); err == nil {
		err = w.SyncData()
	}
	return errors.Join(err, w.Close())
}

func (f *Files) syncDir() error { return durable.SyncDirWith(f.fs.OpenDir, f.dir) }

// Close closes the files. It doesn't sync them.
func (f *Files) Close() error { return f.Reopen() }

// closeFiles closes all open files. Callers hold writing.
func (f *Files) closeFiles() error { return errors.Join(closeAll(&f.active), f.readers.close()) }

func closeAll(open *[files]vfs.File) (err error) {
	for k, file := range open {
		if file != nil {
			open[k], err = nil, errors.Join(err, file.Close())
		}
	}
	return err
}
