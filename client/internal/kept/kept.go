// Package kept stores the items that a durable queue has delivered last, in a folder of append-only files. Each file has
// the records of one history.
package kept

import (
	"errors"
	"io/fs"
	"log/slog"
	"math"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/client/resend"
	"github.com/exonode/exonode/internal/files/atomicfile"
	"github.com/exonode/exonode/internal/host/hostinfo"
)

const (
	// fileBytes and fileSpan end a file. The bounds apply to whole files.
	fileBytes = 4 << 20
	fileSpan  = time.Minute
	// bufferBytes is the most that waits for Flush.
	bufferBytes = 64 << 10
	warnEvery   = 10 * time.Minute
)

// Bounds limit a folder.
type Bounds struct {
	// Age is how long a confirmed record stays. If it is negative, the folder keeps nothing.
	Age   time.Duration
	Bytes int64
	// Spare is the free space that the folder leaves to the queue.
	Spare int64
}

// Folder is safe for concurrent use. A failure to write must not stop deliveries, so it only logs those.
type Folder struct {
	dir    string
	bounds Bounds
	log    *slog.Logger

	mu     sync.Mutex // guards the fields below
	files  []File     // oldest first
	next   uint64     // the next file's number
	active *os.File   // the last of files, or nil. All others are synced.
	buffer []byte
	warned map[string]time.Time
}

// Open reads a folder, which need not exist. The caller must have locked it.
func Open(dir string, bounds Bounds, log *slog.Logger) (*Folder, error) {
	f := &Folder{dir: dir, bounds: bounds, log: log, warned: make(map[string]time.Time)}
	entries, err := os.ReadDir(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	for _, entry := range entries {
		file, ok := parseName(entry.Name())
		if !ok {
			continue
		}
		info, err := entry.Info()
		if err != nil {
			return nil, err
		}
		file.size = info.Size()
		f.files = append(f.files, file)
		f.next = file.number + 1
	}
	if !f.Keeps() {
		f.remove(func(File) bool { return true })
	}
	return f, nil
}

// Keeps reports whether the folder takes records.
func (f *Folder) Keeps() bool { return f.bounds.Age >= 0 }

func (f *Folder) path(file File) string { return filepath.Join(f.dir, file.name()) }

// Newest returns the last record that an earlier process has written, after it has synced it. Call it before Add.
func (f *Folder) Newest() (Record, bool, error) {
	for _, file := range slices.Backward(f.files) {
		records, _, err := f.parse(file)
		if err != nil {
			return Record{}, false, err
		}
		if len(records) == 0 {
			continue
		}
		open, err := os.OpenFile(f.path(file), os.O_WRONLY, 0)
		if err != nil {
			return Record{}, false, err
		}
		return records[len(records)-1], true, errors.Join(open.Sync(), open.Close())
	}
	return Record{}, false, nil
}

// Add keeps a record. It survives the process after Flush, and a power cut after Sync.
func (f *Folder) Add(h api.History, r *Record) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.active != nil && !f.takes(h) {
		f.finish()
	}
	if f.active == nil {
		if err := f.begin(h); err != nil {
			f.warn(writeFailed, "error", err)
			return
		}
	}
	before := len(f.buffer)
	f.buffer = appendRecord(f.buffer, r)
	f.files[len(f.files)-1].size += int64(len(f.buffer) - before)
	if len(f.buffer) >= bufferBytes {
		f.flush()
	}
}

const writeFailed = "failed to keep delivered events; a takeover or restore can lose them"

// takes reports whether the active file takes another record.
func (f *Folder) takes(h api.History) bool {
	file := &f.files[len(f.files)-1]
	return file.History == h && file.size < f.fileBytes() && time.Now().Before(file.until)
}

func (f *Folder) fileBytes() int64 { return min(fileBytes, f.bounds.Bytes/4) }

// begin makes room for a new file, and creates it.
func (f *Folder) begin(h api.History) error {
	if err := atomicfile.MakeDir(f.dir, atomicfile.SyncDir); err != nil {
		return err
	}
	f.makeRoom()
	until := time.Now().Add(min(fileSpan, f.bounds.Age) + time.Second).Truncate(time.Second)
	file := File{History: h, number: f.next, limit: math.MaxUint64, until: until}
	f.next++
	active, err := os.OpenFile(f.path(file), os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	f.active = active
	f.files = append(f.files, file)
	return atomicfile.SyncDir(f.dir)
}

// makeRoom removes the oldest files until another one fits the bound and the disk.
func (f *Folder) makeRoom() {
	excess := f.fileBytes() - f.bounds.Bytes
	for _, file := range f.files {
		excess += file.size
	}
	if free, known := hostinfo.FreeSpace(f.dir); known {
		excess = max(excess, f.bounds.Spare+f.fileBytes()-free)
	}
	f.remove(func(file File) bool {
		if excess <= 0 {
			return false
		}
		excess -= file.size
		if age := time.Since(file.until); age < f.bounds.Age {
			f.warn("no room to keep delivered events for the whole period; raise the limit, or free disk space", "kept_for", max(age, 0).Round(time.Second))
		}
		return true
	})
}

// Flush writes the records that Add has buffered.
func (f *Folder) Flush() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.flush()
}

func (f *Folder) flush() {
	if len(f.buffer) == 0 {
		return
	}
	_, err := f.active.Write(f.buffer)
	f.buffer = f.buffer[:0]
	if err != nil {
		f.warn(writeFailed, "error", err)
		f.finish() // a reader stops at a torn record
	}
}

// Sync makes all records durable. Add doesn't wait for it.
func (f *Folder) Sync() {
	f.mu.Lock()
	f.flush()
	active := f.active
	f.mu.Unlock()
	if active == nil {
		return
	}
	err := active.Sync()
	if err == nil || errors.Is(err, os.ErrClosed) { // finish has synced it
		return
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.warn(writeFailed, "error", err)
}

// finish syncs and closes the active file, if there is one.
func (f *Folder) finish() {
	f.flush()
	if f.active == nil {
		return
	}
	if err := errors.Join(f.active.Sync(), f.active.Close()); err != nil {
		f.warn(writeFailed, "error", err)
	}
	f.active = nil
}

// Close makes all records durable, and closes the active file. A later Add begins another.
func (f *Folder) Close() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.finish()
}

// Histories returns the histories of the records.
func (f *Folder) Histories() []api.History {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.histories()
}

func (f *Folder) histories() (all []api.History) {
	for _, file := range f.files {
		if !slices.Contains(all, file.History) {
			all = append(all, file.History)
		}
	}
	return all
}

// Files closes the active file, and returns the files of a history, oldest first.
func (f *Folder) Files(h api.History) []File {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.finish()
	return slices.DeleteFunc(slices.Clone(f.files), func(file File) bool { return file.History != h })
}

// Read returns a file's records from a sequence on, and whether it has others. If the file has been removed, it has none.
func (f *Folder) Read(file File, from uint64) (records []Record, others bool, _ error) {
	all, unread, err := f.parse(file)
	if unread > 0 {
		f.log.Warn("a file of delivered events is torn or damaged; its end can't be sent again", "file", f.path(file), "bytes", unread)
	}
	for _, r := range all {
		switch {
		case r.Sequence >= file.limit:
		case r.Sequence >= from:
			records = append(records, r)
		default:
			others = true
		}
	}
	return records, others, err
}

func (f *Folder) parse(file File) (records []Record, unread int, _ error) {
	data, err := os.ReadFile(f.path(file))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, 0, err
	}
	records, unread = parseRecords(data)
	return records, unread, nil
}

// Adopt notes that another history has a file's records below a sequence. It voids the others, so sync their copies first.
// A crash may undo it, which only repeats the work.
func (f *Folder) Adopt(file File, shared uint64, current api.History) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	at := slices.IndexFunc(f.files, func(other File) bool { return other.number == file.number })
	if at < 0 {
		return nil
	}
	adopted := file
	adopted.History = current
	adopted.limit = min(file.limit, shared)
	if err := os.Rename(f.path(file), f.path(adopted)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	f.files[at] = adopted
	return nil
}

// Remove removes a file that Files has returned.
func (f *Folder) Remove(file File) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.remove(func(other File) bool { return other.number == file.number })
}

// Trim removes old files. Call it only when a history has just answered, so that age doesn't count during an outage.
func (f *Folder) Trim(current api.History) {
	f.mu.Lock()
	defer f.mu.Unlock()
	confirms := resend.Confirms(current, f.histories())
	expired := func(file File) bool {
		if confirms && file.History == current {
			return time.Since(file.until) > f.bounds.Age
		}
		return time.Since(file.until) > max(f.bounds.Age, resend.Unconfirmed)
	}
	if f.active != nil && expired(f.files[len(f.files)-1]) {
		f.finish()
	}
	f.remove(expired)
}

// remove removes the files that it is told to, asking for the oldest first. The active file stays.
func (f *Folder) remove(goes func(File) bool) {
	f.files = slices.DeleteFunc(f.files, func(file File) bool {
		active := f.active != nil && file.number == f.next-1
		if active || !goes(file) {
			return false
		}
		if err := os.Remove(f.path(file)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			f.warn("failed to delete a file of delivered events", "error", err)
			return false
		}
		return true
	})
}

// warn logs a message, unless it has done so lately.
func (f *Folder) warn(message string, args ...any) {
	if last, ok := f.warned[message]; ok && time.Since(last) < warnEvery {
		return
	}
	f.warned[message] = time.Now()
	f.log.Warn(message, append(args, "dir", f.dir)...)
}
