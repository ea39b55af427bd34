package ledger

import (
	"bytes"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"os"
	"strconv"
	"strings"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/ledger/segments"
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
// a crash interrupted. Errors are *OpenError.
func Open(dir string, o Options) (*Store, error) { return reopen(dir, o, false) }

// OpenReadOnly opens a stopped node's ledger for reading and verification. It changes nothing
// except the lock file. It checks only what reads depend on, since the verifier looks for damage.
// Errors are *OpenError.
func OpenReadOnly(dir string, o Options) (*Store, error) { return reopen(dir, o, true) }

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
	s, err := openDB(dir, o, false)
	if err != nil {
		return nil, err
	}
	s.created = true
	if err := s.initialise(); err != nil {
		return nil, errors.Join(err, s.Close())
	}
	if err := writeFormat(fs, dir, ""); err != nil {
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
	s.tree = &chain.Tree{}
	v := &view{tiles: s.tree.Reader(storedTiles{s})}
	v.meta.Root = s.tree.Root()
	s.view.Store(v)
	s.growFilter(newFilter(minFilterKeys))
	return s.guard("create", func() error {
		w := writer{batch: s.db.NewBatch()}
		w.set([]byte{byte(tableFormat)}, append([]byte(keyCheck), key[:]...))
		return s.publish(&w, nil, nil, pebble.Sync, v)
	})
}

func reopen(dir string, o Options, readOnly bool) (*Store, error) {
	fail := func(err error) (*Store, error) { return nil, &OpenError{dir, err} }
	fs := o.fs()
	version, err := readFormat(fs, dir)
	if err != nil {
		return fail(err)
	}
	s, err := openDB(dir, o, readOnly)
	if err != nil {
		return fail(err)
	}
	err = s.guardOpen(func() error { return s.load(version) })
	if err == nil && readOnly {
		err = s.findLogDamage(fs, fs.PathJoin(dir, dbDir))
	}
	if err != nil {
		s.unwritten.newer = nil // Close would write them into a ledger that was refused
		return fail(errors.Join(err, s.Close()))
	}
	return s, nil
}

// guardOpen runs load and returns its error unchanged, since it says more than that the store
// failed. Only Pebble's own corruption errors become a *CorruptError.
func (s *Store) guardOpen(load func() error) error {
	err := load()
	if err != nil && pebble.IsCorruptionError(err) {
		if c := (*CorruptError)(nil); !errors.As(err, &c) {
			err = corrupt("database", err, "cannot be read")
		}
	}
	return err
}

// findLogDamage sets s.lost if the log contains an entry that can't be read.
func (s *Store) findLogDamage(fs vfs.FS, db string) error {
	end, err := readLogs(fs, db)
	if err != nil {
		return err
	}
	if end.damage != "" {
		s.lost = corruptAt("database", s.Meta().Head.Size, nil,
			"%s: this entry and all later ones cannot be read, unless the node lost power; in that case the log ends there, and raft's log has the missing entries", end.damage)
	}
	return nil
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

// openDB locks and opens the database of the ledger in root, but reads nothing from it yet.
func openDB(root string, o Options, readOnly bool) (_ *Store, err error) {
	fs := o.fs()
	dir := fs.PathJoin(root, dbDir)
	if !readOnly {
		if err := mkdirSynced(fs, dir); err != nil {
			return nil, err
		}
	}
	lock, err := pebble.LockDirectory(dir, fs)
	if err != nil {
		if errors.Is(err, os.ErrPermission) || errors.Is(err, os.ErrNotExist) {
			return nil, err
		}
		return nil, fmt.Errorf("%w: %w", ErrLocked, err)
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
		files:    segments.Open(fs, fs.PathJoin(root, entriesDir)),
	}
	close(s.moved)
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
	db, err := s.openPebble(dir, opts)
	if err != nil {
		if pebble.IsCorruptionError(err) {
			return nil, nameLogDamage(fs, dir, corrupt("database", err, "cannot be opened"))
		}
		return nil, fmt.Errorf("open database: %w", err)
	}
	s.db = db
	return s, nil
}

// nameLogDamage adds the first unreadable entry to an error from opening the database, if a log is
// damaged.
func nameLogDamage(fs vfs.FS, dir string, c *CorruptError) error {
	if end, err := readLogs(fs, dir); err == nil && end.damage != "" && end.hasSize {
		c.Sequence, c.HasSequence, c.Found = end.size, true, end.damage
	}
	return c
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
	content, err := readFile(fs, fs.PathJoin(dir, formatFile))
	if errors.Is(err, os.ErrNotExist) {
		if len(names) == 0 || len(names) == 1 && names[0] == formatFile+".tmp" {
			return 0, ErrNotExist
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
	switch {
	case !ok || !ended || err != nil || version < 1:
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
	return syncDir(fs, dir)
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
	return syncDir(fs, fs.PathDir(dir))
}

func syncDir(fs vfs.FS, dir string) error {
	d, err := fs.OpenDir(dir)
	if err != nil {
		return err
	}
	return errors.Join(d.Sync(), d.Close())
}
