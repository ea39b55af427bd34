package ledger

import (
	"bytes"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"math/bits"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/internal/files/atomicfile"
	"github.com/exonode/exonode/node/ledger/erasuretracker"
)

// FormatVersion is the version of the directory layout that this package writes, and the newest
// that it reads.
const FormatVersion = 2

const (
	formatFile  = "LEDGER"
	formatMagic = "exonode ledger"
	creating    = "creating"
	dbDir       = "db"
	entriesDir  = "entries"
	// newDBDir has the database that Rebuild is writing.
	newDBDir = "db.new"
	// keyCheck precedes the ID index's key in row F.
	keyCheck = "\x01"
)

// Create creates an empty ledger in dir and opens it. The directory must be empty or not exist.
// Errors are *OpenError.
//
// Commit point: the word "creating" disappears from the file LEDGER. After an earlier crash, Open
// returns ErrNotExist for the directory, and Create starts over.
func Create(dir string, o Options) (*Store, error) {
	s, err := create(dir, o)
	if err != nil {
		return nil, &OpenError{dir, err}
	}
	return s, nil
}

// Open opens the ledger in dir after checking that its parts agree. It resumes a move that Close or
// a crash interrupted. Errors are *OpenError, and wrap a *damage.Error if a file is damaged.
func Open(dir string, o Options) (*Store, error) { return reopen(dir, o, writing) }

// OpenReadOnly opens a stopped node's ledger for reading and verification. It changes nothing
// except the lock file. It checks only what reads depend on, since the verifier looks for damage.
// Errors are *OpenError.
func OpenReadOnly(dir string, o Options) (*Store, error) { return reopen(dir, o, reading) }

// mode is the purpose for which a ledger is opened.
type mode int

const (
	writing    mode = iota
	inspecting      // makes the checks of writing, but changes nothing
	reading         // leaves most checks to the verifier
)

func create(dir string, o Options) (*Store, error) {
	fs := o.fs()
	switch version, err := readFormat(fs, dir); {
	case err == nil:
		return nil, fmt.Errorf("%w (version %d)", ErrExist, version)
	case errors.Is(err, ErrForeign), errors.Is(err, ErrNewer):
		return nil, err
	case !errors.Is(err, ErrNotExist):
		return nil, err
	}
	if err := mkdirSynced(fs, dir); err != nil {
		return nil, err
	}
	if err := writeFormat(fs, dir, creating); err != nil {
		return nil, err
	}
	if err := errors.Join(fs.RemoveAll(fs.PathJoin(dir, dbDir)), mkdirSynced(fs, fs.PathJoin(dir, entriesDir))); err != nil {
		return nil, err
	}
	s, err := createDB(dir, dbDir, o)
	if err != nil {
		return nil, err
	}
	s.created = true
	if err := writeFormat(fs, dir, ""); err != nil {
		return nil, errors.Join(err, s.Close())
	}
	return s, nil
}

// createDB creates the database of an empty chain, in a subdirectory of root that doesn't exist yet.
func createDB(root, name string, o Options) (*Store, error) {
	if err := mkdirSynced(o.fs(), o.fs().PathJoin(root, name)); err != nil {
		return nil, err
	}
	s, err := openDB(root, name, o, false, func() error { return nil })
	if err != nil {
		return nil, err
	}
	if err := s.initialise(); err != nil {
		return nil, errors.Join(err, s.Close())
	}
	return s, nil
}

// initialise writes the rows that every ledger has.
func (s *Store) initialise() error {
	var key [keySize]byte
	if _, err := rand.Read(key[:]); err != nil {
		return err
	}
	s.keys = newKeyHasher(key)
	if err := s.index.LoadNames(nameSeed(s.keys)); err != nil {
		return err
	}
	s.tree = &chain.Tree{}
	v := &view{edge: s.tree.Reader(nil)}
	v.meta.Root = s.tree.Root()
	s.view.Store(v)
	s.growFilter(newFilter(minFilterKeys))
	return s.guard("create", func() error {
		w := writer{batch: s.db.NewBatch()}
		w.set([]byte{byte(tableFormat)}, append([]byte(keyCheck), key[:]...))
		return s.publish(&w, nil, nil, pebble.Sync, v)
	})
}

func reopen(dir string, o Options, m mode) (*Store, error) {
	fs := o.fs()
	version, err := readFormat(fs, dir)
	if err != nil {
		return nil, &OpenError{dir, err}
	}
	fail := func(err error) (*Store, error) { return nil, &OpenError{dir, asDamage(fs, dir, version, err)} }
	db := fs.PathJoin(dir, dbDir)
	if _, err := fs.Stat(db); errors.Is(err, os.ErrNotExist) {
		return fail(damaged(db, corrupt("database", nil, "its directory is missing")))
	}
	var end logEnd
	s, err := openDB(dir, dbDir, o, m != writing, func() (err error) {
		end, err = checkFiles(fs, db)
		return err
	})
	if err != nil {
		return fail(end.explain(fs, db, err, m))
	}
	if err := s.guardOpen(func() error { return s.load(version, m) }); err != nil {
		s.unwritten.newer = nil // Close would write them into a ledger that was refused
		return fail(errors.Join(err, s.Close()))
	}
	if m == reading && end.damage != "" {
		s.lost = corruptAt("database", s.Meta().Head.Size, nil,
			"%s: this entry and all later ones cannot be read, unless the node lost power; in that case the log ends there, and raft's log has the missing entries", end.damage)
	}
	return s, nil
}

// guardOpen runs load and returns its error unchanged, since it says more than that the store
// failed. Only Pebble's own corruption errors and unreadable bytes become a *CorruptError.
func (s *Store) guardOpen(load func() error) error {
	err := load()
	if read, ok := errors.AsType[*os.PathError](err); pebble.IsCorruptionError(err) || ok && read.Op == "read" && errors.Is(err, syscall.EIO) {
		if c := (*CorruptError)(nil); !errors.As(err, &c) {
			err = corrupt("database", err, "cannot be read")
		}
	}
	return err
}

// openPebble opens the database. If Pebble can't write what it replays from its log, it retries
// forever and reports that only in the background. In that case, openPebble gives up, and the
// process must end. Until then, Pebble's goroutine keeps running, and the directory stays locked.
func (s *Store) openPebble(dir string, opts *pebble.Options) (*pebble.DB, error) {
	type outcome struct {
		db       *pebble.DB
		err      error
		panicked any
	}
	done := make(chan outcome, 1)
	go func() {
		var o outcome
		defer func() {
			o.panicked = recover()
			done <- o
		}()
		o.db, o.err = pebble.Open(dir, opts)
	}()
	select {
	case o := <-done:
		if o.panicked != nil {
			panic(o.panicked)
		}
		return o.db, o.err
	case <-s.failed:
		return nil, fmt.Errorf("%w: %w", errAbandoned, s.Err())
	}
}

// errAbandoned marks an attempt to open the database that is still running.
var errAbandoned = errors.New("the database cannot be restored to its previous state")

// lockDB locks a database's directory.
func lockDB(fs vfs.FS, dir string) (*pebble.Lock, error) {
	lock, err := pebble.LockDirectory(dir, fs)
	if err != nil && !errors.Is(err, os.ErrPermission) && !errors.Is(err, os.ErrNotExist) {
		return nil, fmt.Errorf("%w: %w", ErrLocked, err)
	}
	return lock, err
}

// openDB locks and opens the database in a subdirectory of root, but reads no row yet. It calls check
// before Pebble sees the files.
func openDB(root, name string, o Options, readOnly bool, check func() error) (_ *Store, err error) {
	fs := o.fs()
	dir := fs.PathJoin(root, name)
	archive, err := o.openArchive(root)
	if err != nil {
		return nil, err
	}
	lock, err := lockDB(fs, dir)
	if err != nil {
		return nil, err
	}
	s := &Store{
		lock:     lock,
		readOnly: readOnly,
		log:      o.logger(),
		moved:    make(chan struct{}),
		stop:     make(chan struct{}),
		failed:   make(chan struct{}),
		fs:       fs,
		dir:      root,
		archive:  archive,
	}
	s.erasures = erasuretracker.NewTracker(archive != nil)
	s.files = archive.files(fs, root, s.erasures.Gone)
	s.files.Watch(s.erasures.Losses, func(seq uint64) { s.archiver.Load().Suspect(seq) })
	close(s.moved)
	s.damage.repairing = make(chan struct{}, 1)
	s.unwritten.generation = o.generation()
	s.view.Store(&view{})
	// A read-only store doesn't fail, so a goroutine that blocks would never be noticed. It panics
	// instead, and the caller gets the error.
	opening := new(atomic.Bool)
	opening.Store(!readOnly)
	defer opening.Store(false)
	failed := o.failure(s, opening)
	opts := o.pebble(readOnly, failed, opening)
	opts.FS = logFS{fs, s.files.Sync}
	if o.Fatal != nil && !readOnly {
		opts.FS = failStop{opts.FS, failed, opening}
	}
	opts.Lock = lock
	// Pebble returns an error if it can't open the database, or panics if it can't write its log or
	// manifest.
	defer func() {
		if r := recover(); r != nil {
			cause, ok := r.(error)
			if !ok {
				cause = fmt.Errorf("%v", r)
			}
			err = fmt.Errorf("open database: %w", cause)
		}
		if err != nil && !errors.Is(err, errAbandoned) {
			err = errors.Join(err, lock.Close())
		}
	}()
	if err := check(); err != nil {
		return nil, err
	}
	if s.db, err = s.openPebble(dir, opts); err != nil {
		return nil, fmt.Errorf("open database: %w", err)
	}
	s.index = newIndex(s)
	return s, nil
}

func (o Options) fs() vfs.FS {
	fs := o.FS
	if fs == nil {
		fs = vfs.Default
	}
	if o.Write == nil {
		return fs
	}
	return errorfs.Wrap(fs, errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind.ReadOrWrite() == errorfs.OpIsRead || op.Kind == errorfs.OpFileClose {
			return nil
		}
		return o.Write()
	}))
}

// readFormat returns the layout version of the ledger in dir.
func readFormat(fs vfs.FS, dir string) (version int, err error) {
	names, err := fs.List(dir)
	if err != nil {
		if errors.Is(err, os.ErrNotExist) {
			return 0, ErrNotExist
		}
		return 0, err
	}
	if slices.Contains(names, newDBDir) {
		return 0, damaged(fs.PathJoin(dir, dbDir), corrupt("database", nil, "its rebuild was interrupted"))
	}
	// Only a ledger has both of these directories.
	ours := slices.Contains(names, dbDir) && slices.Contains(names, entriesDir)
	path := fs.PathJoin(dir, formatFile)
	content, err := readFile(fs, path)
	if errors.Is(err, os.ErrNotExist) {
		switch {
		case len(names) == 0 || len(names) == 1 && names[0] == formatFile+".tmp":
			return 0, ErrNotExist
		case ours:
			return 0, damaged(path, corrupt("meta", nil, "file %s is missing", formatFile))
		}
		return 0, fmt.Errorf("%w: it contains %q, but no file %s", ErrForeign, names[0], formatFile)
	}
	if err != nil {
		return 0, err
	}
	text, ok := strings.CutPrefix(string(content), formatMagic+" ")
	text, ended := strings.CutSuffix(text, "\n")
	number, state, _ := strings.Cut(text, " ")
	version, err = strconv.Atoi(number)
	malformed := !ok || !ended || err != nil || version < 1
	switch {
	case ours && (malformed || version > FormatVersion && bits.OnesCount(uint(version^FormatVersion)) == 1):
		// A flipped bit can look like a newer format. So a version that introduces one must also raise
		// the format of the data directory, which keeps this version from getting here.
		return 0, damaged(path, corrupt("meta", nil, "file %s has unknown content", formatFile))
	case malformed:
		return 0, fmt.Errorf("%w: file %s has unknown content", ErrForeign, formatFile)
	case version > FormatVersion:
		return 0, fmt.Errorf("%w: its format is %d, this version reads up to %d", ErrNewer, version, FormatVersion)
	case state == creating:
		return 0, fmt.Errorf("%w: its creation was interrupted", ErrNotExist)
	}
	return version, nil
}

// writeFormat durably replaces the format file.
func writeFormat(fs vfs.FS, dir, state string) error {
	text := fmt.Sprintf("%s %d", formatMagic, FormatVersion)
	if state != "" {
		text += " " + state
	}
	return replaceFile(fs, dir, formatFile, []byte(text+"\n"))
}

// replaceFile durably replaces a file in dir.
func replaceFile(fs vfs.FS, dir, name string, content []byte) error {
	name = fs.PathJoin(dir, name)
	f, err := fs.Create(name+".tmp", vfs.WriteCategoryUnspecified)
	if err != nil {
		return err
	}
	_, err = f.Write(bytes.Clone(content)) // a vfs.File may change its argument
	if err == nil {
		err = f.Sync()
	}
	if err := errors.Join(err, f.Close()); err != nil {
		return err
	}
	if err := fs.Rename(name+".tmp", name); err != nil {
		return err
	}
	return atomicfile.SyncDirWith(fs.OpenDir, dir)
}

func readFile(fs vfs.FS, name string) ([]byte, error) {
	f, err := fs.Open(name)
	if err != nil {
		return nil, err
	}
	var b bytes.Buffer
	_, err = io.Copy(&b, io.LimitReader(f, 4096))
	return b.Bytes(), errors.Join(err, f.Close())
}

// mkdirSynced creates a directory and syncs its parent, so that the directory survives a crash.
func mkdirSynced(fs vfs.FS, dir string) error {
	if _, err := fs.Stat(dir); err == nil {
		return nil
	}
	if err := fs.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	return atomicfile.SyncDirWith(fs.OpenDir, fs.PathDir(dir))
}
