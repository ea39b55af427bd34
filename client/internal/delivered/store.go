// Package delivered stores copies of the items that a durable queue has delivered recently, so that the queue can send them
// again after a takeover or a restore. The copies are records in a folder of append-only files. Each file has the records
// of one history.
package delivered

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
	// A file is finished once it reaches fileBytes or fileSpan. The limits apply to whole files.
	fileBytes = 4 << 20
	fileSpan  = time.Minute
	// bufferBytes is the size at which Add writes its buffer without waiting for Flush.
	bufferBytes = 64 << 10
	warnEvery   = 10 * time.Minute
)

// Limits restrict the age and the size of a store.
type Limits struct {
	// Age is how long a confirmed record stays. If it is negative, the store is disabled.
	Age   time.Duration
	Bytes int64
	// ReservedSpace is the free disk space that the store leaves to the queue.
	ReservedSpace int64
}

// Store is a folder of records. It is safe for concurrent use. It only logs a failure to write, since that must not stop deliveries.
type Store struct {
	dir    string
	limits Limits
	log    *slog.Logger
	// damaged has the numbers of the files of whose damage the log has warned.
	damaged sync.Map

	mu     sync.Mutex // guards the fields below
	files  []File     // oldest first
	next   uint64     // the next file's number
	active *os.File   // the last of files, or nil. All others are synced.
	buffer []byte
	warned map[string]time.Time
}

// Open reads a folder, which need not exist. The caller must have locked it.
func Open(dir string, limits Limits, log *slog.Logger) (*Store, error) {
	s := &Store{dir: dir, limits: limits, log: log, warned: make(map[string]time.Time)}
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
		s.files = append(s.files, file)
		s.next = file.number + 1
	}
	if !s.Enabled() {
		s.remove(func(File) bool { return true })
	}
	return s, nil
}

// Enabled reports whether the store accepts records.
func (s *Store) Enabled() bool { return s.limits.Age >= 0 }

func (s *Store) path(file File) string { return filepath.Join(s.dir, file.name()) }

// Newest returns the last record that an earlier process has written, after it has synced it. Call it before Add.
func (s *Store) Newest() (Record, bool, error) {
	for _, file := range slices.Backward(s.files) {
		records, err := s.parse(file)
		if err != nil {
			return Record{}, false, err
		}
		if len(records) == 0 {
			continue
		}
		open, err := os.OpenFile(s.path(file), os.O_WRONLY, 0)
		if err != nil {
			return Record{}, false, err
		}
		return records[len(records)-1], true, errors.Join(open.Sync(), open.Close())
	}
	return Record{}, false, nil
}

// Add stores a record. It survives the process after Flush, and a power cut after Sync.
func (s *Store) Add(h api.History, r *Record) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.active != nil && !s.activeAccepts(h) {
		s.finishFile()
	}
	if s.active == nil {
		if err := s.startFile(h); err != nil {
			s.warn(writeFailed, "error", err)
			return
		}
	}
	before := len(s.buffer)
	s.buffer = appendRecord(s.buffer, r)
	s.files[len(s.files)-1].size += int64(len(s.buffer) - before)
	s.files[len(s.files)-1].note(r.Entry)
	if len(s.buffer) >= bufferBytes {
		s.flush()
	}
}

const writeFailed = "failed to keep delivered events; a takeover or restore can lose them"

// activeAccepts reports whether the active file accepts another record.
func (s *Store) activeAccepts(h api.History) bool {
	file := &s.files[len(s.files)-1]
	return file.History == h && file.size < s.fileBytes() && time.Now().Before(file.until)
}

func (s *Store) fileBytes() int64 { return min(fileBytes, s.limits.Bytes/4) }

// startFile makes room for a new file, and creates it.
func (s *Store) startFile(h api.History) error {
	if err := atomicfile.MakeDir(s.dir, atomicfile.SyncDir); err != nil {
		return err
	}
	s.makeRoom()
	until := time.Now().Add(min(fileSpan, s.limits.Age) + time.Second).Truncate(time.Second)
	file := File{History: h, number: s.next, limit: math.MaxUint64, until: until}
	s.next++
	active, err := os.OpenFile(s.path(file), os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	s.active = active
	s.files = append(s.files, file)
	return atomicfile.SyncDir(s.dir)
}

// makeRoom removes the oldest files until another one fits the size limit and the disk.
func (s *Store) makeRoom() {
	excess := s.fileBytes() - s.limits.Bytes
	for _, file := range s.files {
		excess += file.size
	}
	if free, known := hostinfo.FreeSpace(s.dir); known {
		excess = max(excess, s.limits.ReservedSpace+s.fileBytes()-free)
	}
	s.remove(func(file File) bool {
		if excess <= 0 {
			return false
		}
		excess -= file.size
		if age := time.Since(file.until); age < s.limits.Age {
			s.warn("no room to keep delivered events for the whole period; raise the limit, or free disk space", "kept_for", max(age, 0).Round(time.Second))
		}
		return true
	})
}

// Flush writes the records that Add has buffered.
func (s *Store) Flush() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.flush()
}

func (s *Store) flush() {
	if len(s.buffer) == 0 {
		return
	}
	_, err := s.active.Write(s.buffer)
	s.buffer = s.buffer[:0]
	if err != nil {
		s.warn(writeFailed, "error", err)
		s.finishFile() // a reader would take the next records for the rest of a torn one
	}
}

// Sync makes all records durable. Add doesn't wait for it.
func (s *Store) Sync() {
	s.mu.Lock()
	s.flush()
	active := s.active
	s.mu.Unlock()
	if active == nil {
		return
	}
	err := active.Sync()
	if err == nil || errors.Is(err, os.ErrClosed) { // finishFile has synced it
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.warn(writeFailed, "error", err)
}

// finishFile syncs and closes the active file, if there is one.
func (s *Store) finishFile() {
	s.flush()
	if s.active == nil {
		return
	}
	if err := errors.Join(s.active.Sync(), s.active.Close()); err != nil {
		s.warn(writeFailed, "error", err)
	}
	s.active = nil
}

// Close makes all records durable, and closes the active file. A later Add begins another.
func (s *Store) Close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.finishFile()
}

// Histories returns the histories of the records.
func (s *Store) Histories() []api.History {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.histories()
}

func (s *Store) histories() (all []api.History) {
	for _, file := range s.files {
		if !slices.Contains(all, file.History) {
			all = append(all, file.History)
		}
	}
	return all
}

// Files closes the active file, and returns the files of a history, oldest first.
func (s *Store) Files(h api.History) []File {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.finishFile()
	return slices.DeleteFunc(slices.Clone(s.files), func(file File) bool { return file.History != h })
}

// Read returns a file's records from a sequence on, and whether it has others. If the file has been removed, it has none.
func (s *Store) Read(file File, from uint64) (records []Record, others bool, _ error) {
	all, err := s.parse(file)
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

// parse returns a file's intact records. It logs any damage, once per file.
func (s *Store) parse(file File) ([]Record, error) {
	data, err := os.ReadFile(s.path(file))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	records, unread := parseRecords(data)
	if unread > 0 {
		if _, warned := s.damaged.LoadOrStore(file.number, true); !warned {
			s.log.Warn("a file of delivered events is torn or damaged; the events at that place can't be sent again",
				"file", s.path(file), "bytes", unread, "intact_events", len(records))
		}
	}
	for i := range records {
		if records[i].Time.IsZero() {
			records[i].Time = file.until
		}
	}
	return records, nil
}

// Reassign moves a file to the current history, which shares the file's records below a sequence. The file's other
// records become void and are deleted, so the caller must have stored and synced them anew. A crash may undo the move,
// which only repeats the work.
func (s *Store) Reassign(file File, shared uint64, current api.History) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	at := slices.IndexFunc(s.files, func(other File) bool { return other.number == file.number })
	if at < 0 {
		return nil
	}
	reassigned := file
	reassigned.History = current
	reassigned.limit = min(file.limit, shared)
	if err := os.Rename(s.path(file), s.path(reassigned)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	s.files[at] = reassigned
	return s.rewrite(at, nil, nil)
}

// Remove removes a file that Files has returned.
func (s *Store) Remove(file File) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.remove(func(other File) bool { return other.number == file.number })
}

// Trim removes old files. Call it only when a history has just answered, so that age doesn't count during an outage.
func (s *Store) Trim(current api.History) {
	s.mu.Lock()
	defer s.mu.Unlock()
	confirms := resend.Confirms(current, s.histories())
	expired := func(file File) bool {
		if confirms && file.History == current {
			return time.Since(file.until) > s.limits.Age
		}
		return time.Since(file.until) > max(s.limits.Age, resend.Unconfirmed)
	}
	if s.active != nil && expired(s.files[len(s.files)-1]) {
		s.finishFile()
	}
	s.remove(expired)
}

// remove deletes the files for which expired returns true. It asks about the oldest file first, and skips the active one.
func (s *Store) remove(expired func(File) bool) {
	s.files = slices.DeleteFunc(s.files, func(file File) bool {
		active := s.active != nil && file.number == s.next-1
		if active || !expired(file) {
			return false
		}
		if err := os.Remove(s.path(file)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			s.warn("failed to delete a file of delivered events", "error", err)
			return false
		}
		return true
	})
}

// warn logs a message, unless it has done so lately.
func (s *Store) warn(message string, args ...any) {
	if last, ok := s.warned[message]; ok && time.Since(last) < warnEvery {
		return
	}
	s.warned[message] = time.Now()
	s.log.Warn(message, append(args, "dir", s.dir)...)
}
