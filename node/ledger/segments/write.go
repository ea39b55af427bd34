package segments

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/internal/files/atomicfile"
	"github.com/exonode/exonode/internal/host/pagecache"
)

const (
	// maxTail is how many bytes may wait in memory before Append writes them itself.
	maxTail = 4 << 20
	// keepCached is how many of the newest bytes stay in the operating system's cache, for watches.
	keepCached = 4 << 20
)

// Files are the segments in one directory. Only one goroutine at a time may call Cut, Append, CloseSegment,
// Erase, Rewrite and Draft.Replace. All other methods are safe for concurrent use. Callers must not read entries beyond the
// last one, and must repeat a read that overlapped with Erase.
//
// After a write has failed, all later writes fail too.
type Files struct {
	fs      vfs.FS
	dir     string
	readers readers
	current atomic.Pointer[layout]

	// hurry is set if drafts use a second core.
	hurry   atomic.Bool
	codec   zstdCodec
	cache   cache
	archive Archive
	gone    func(*chain.Erasable) bool
	// losses and failed are the arguments of Watch.
	losses func() chain.Losses
	failed func(seq uint64)
	// unchecked is the pack that Unchecked has read last, and nextUnchecked that of PlanUnchecked.
	unchecked, nextUnchecked atomic.Pointer[pack]
	downloads                *downloads
	// fetches counts the reads that run beside their readers, and turns has an element for each.
	fetches sync.WaitGroup
	turns   chan struct{}

	writer
	tailing
}

// writer is the state of writes.
type writer struct {
	// writing is held during each write to the disk. It guards the other fields, and changes of the layout.
	writing sync.Mutex
	// active has the files of the tail's segment, once they are open.
	active [files]vfs.File
	trail  pagecache.Trail
	err    error
	// drafts are those that exist. drafted counts all of them, and cuts the calls of Cut.
	drafts        []*Draft
	drafted, cuts uint64
}

// tailing is the end of the newest segment.
type tailing struct {
	// limit is the size of a data file at which its segment is closed, or 0.
	limit atomic.Int64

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
func Open(fs vfs.FS, dir string) *Files { return OpenWith(fs, dir, nil, nil) }

// OpenWith is like Open. archive has the archived segments. gone reports whether an envelope is redacted or
// has expired, although it may still be stored. It must not keep its argument, and an emergency must never be its reason. Both
// may be nil.
func OpenWith(fs vfs.FS, dir string, archive Archive, gone func(*chain.Erasable) bool) *Files {
	if gone == nil {
		gone = func(*chain.Erasable) bool { return false }
	}
	f := &Files{fs: fs, dir: dir, codec: newCodec(), archive: archive, gone: gone, turns: make(chan struct{}, maxFetches)}
	f.downloads = newDownloads(&f.cache)
	f.Watch(func() chain.Losses { return nil }, func(uint64) {})
	return f
}

func (f *Files) path(name string) string { return f.fs.PathJoin(f.dir, name) }

// SetLimit makes Append close a segment once it has this many bytes. Older versions can't read such segments.
func (f *Files) SetLimit(bytes int64) { f.limit.Store(bytes) }

// CloseSegment ends the newest segment, unless it is empty. Like Append, it must follow Cut. After a crash
// before the next entry is durable, the segment is open again.
func (f *Files) CloseSegment() error {
	return f.write(func() error { return f.continueAt(f.next, f.next, 0) })
}

// Closed returns the number of entries in closed segments, as of the last call of Cut, Append or CloseSegment.
func (f *Files) Closed() uint64 {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.first
}

// isActive reports whether Append may add to the segment that begins at first.
func (f *Files) isActive(first uint64) bool { return f.cuts > 0 && first >= f.Closed() }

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
	l.seq = f.next
	l.offset = f.written[dataFile] + int64(len(data))
	for p, b := range e {
		if len(b) > 0 {
			data = append(data, b...)
			data = binary.LittleEndian.AppendUint32(data, checksum(l.seq, Part(p), b))
		}
	}
	f.tail = [files][]byte{l.appendRecord(f.tail[indexFile]), data}
	f.next++
	f.mu.Unlock()
	switch limit := f.limit.Load(); {
	case (l.seq+1)%Length == 0 || limit > 0 && l.start(parts) >= limit:
		return f.CloseSegment()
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
	// Append leaves these bytes unchanged.
	tail := f.tail
	first := f.first
	written := f.written
	f.mu.Unlock()
	if len(tail[indexFile]) == 0 {
		return nil
	}
	if f.active[indexFile] == nil {
		for k := range files {
			if f.active[k], err = f.fs.OpenReadWrite(f.path(k.name(first)), vfs.WriteCategoryUnspecified); err != nil {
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

// continueAt sets the segment, sequence and offset of the next entry. The tail must be empty.
func (f *Files) continueAt(first, seq uint64, offset int64) error {
	f.addStart(first)
	f.mu.Lock()
	f.next = seq
	f.first = first
	f.written = [files]int64{recordOffset(first, seq), offset}
	f.mu.Unlock()
	if data := f.active[dataFile]; data != nil {
		f.trail.End(data)
	}
	return closeAll(&f.active)
}

// change opens a file of a plain segment, lets edit write to it, and syncs it. Callers hold writing.
func (f *Files) change(k file, first uint64, edit func(vfs.File) error) error {
	f.addStart(first)
	w, err := f.fs.OpenReadWrite(f.path(k.name(first)), vfs.WriteCategoryUnspecified)
	if err != nil {
		return err
	}
	if err = edit(w); err == nil {
		err = w.SyncData()
	}
	return errors.Join(err, w.Close())
}

func (f *Files) syncDir() error { return atomicfile.SyncDirWith(f.fs.OpenDir, f.dir) }

// Close closes the files. It doesn't sync them.
func (f *Files) Close() error {
	f.downloads.close()
	f.fetches.Wait()
	return f.Reopen()
}

// closeFiles closes all open files. Callers hold writing.
func (f *Files) closeFiles() error { return errors.Join(closeAll(&f.active), f.readers.close()) }

func closeAll(open *[files]vfs.File) (err error) {
	for k, file := range open {
		if file != nil {
			open[k] = nil
			err = errors.Join(err, file.Close())
		}
	}
	return err
}

// Size returns the number of entries, or 0 before the first call of Cut.
func (f *Files) Size() uint64 {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.next
}
