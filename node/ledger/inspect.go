package ledger

import (
	"cmp"
	"context"
	"errors"
	"io"
	"os"
	"regexp"
	"slices"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/internal/files/damage"
)

// Inspection describes a ledger that Open would accept.
type Inspection struct {
	// Meta and State are what the open store would return.
	Meta  chain.Meta
	State []byte

	db     string
	remedy damage.Remedy
}

// Inspect makes the checks of Open, but creates, changes and removes no file. It also verifies the
// checksums of the database's tables, as far as that is quick. It then passes a read-only store to each
// further check, which must not keep it. A check reports damage with a *CorruptError.
//
// Errors are *OpenError. For damage, they wrap a *damage.Error. Its remedy is Rebuild, except in format 1.
// CheckRebuild says whether the entries allow that.
func Inspect(dir string, o Options, checks ...func(*Store) error) (_ *Inspection, err error) {
	o.Write = nil
	o.Fatal = nil
	o.Logger = nil
	fs := o.fs()
	db := fs.PathJoin(dir, dbDir)
	defer func() {
		if r := recover(); r != nil {
			err = &OpenError{dir, damaged(db, corrupt("database", nil, "cannot be read: %v", r))}
		}
	}()
	o.FS = untouchedFS{fs}
	s, err := reopen(dir, o, inspecting)
	if err != nil {
		return nil, err
	}
	defer s.Close() // nothing was written
	version := FormatVersion
	if s.view.Load().inRows {
		version = rowsFormat
	}
	in := &Inspection{Meta: s.Meta(), db: db, remedy: remedyFor(version)}
	err = s.guardOpen(func() (err error) {
		if err = s.checkTableFiles(context.Background(), o, inspectedBytes); err == nil {
			in.State, err = s.State()
		}
		for i := 0; i < len(checks) && err == nil; i++ {
			err = checks[i](s)
		}
		return err
	})
	if err != nil {
		return nil, &OpenError{dir, asDamage(fs, dir, version, err)}
	}
	return in, nil
}

// CheckRaft is like Store.CheckRaft. If the ledger is behind the snapshot, the error is a *damage.Error
// too. Any other error means that raft's state is damaged, or belongs to another node.
func (in *Inspection) CheckRaft(lastLog, snapshotIndex, snapshotStateMachineIndex uint64, raftStateExists bool) error {
	err := checkRaft(in.Meta, false, lastLog, snapshotIndex, snapshotStateMachineIndex, raftStateExists)
	if err != nil && in.Meta.Applied < snapshotStateMachineIndex {
		return &damage.Error{Path: in.db, Remedy: in.remedy, Err: err}
	}
	return err
}

// untouchedFS takes locks without creating or changing their files.
type untouchedFS struct{ vfs.FS }

// Lock implements vfs.FS, whose implementations create the file anew. So no process holds a lock whose
// file is missing or has content.
func (f untouchedFS) Lock(name string) (io.Closer, error) {
	info, err := f.Stat(name)
	if errors.Is(err, os.ErrNotExist) || err == nil && info.Size() > 0 {
		return io.NopCloser(nil), nil
	}
	if err != nil {
		return nil, err
	}
	if f.FS == vfs.Default {
		defer func() { _ = os.Chtimes(name, time.Time{}, info.ModTime()) }() // nothing depends on it
	}
	return f.FS.Lock(name)
}

// inspectedBytes limits how much of the tables Inspect reads: all of them, up to about a million entries.
const inspectedBytes = 32 << 20

// checkTableFiles verifies the checksums of the smallest tables, up to a number of bytes.
func (s *Store) checkTableFiles(ctx context.Context, o Options, limit uint64) error {
	levels, err := s.db.SSTables()
	if err != nil {
		return err
	}
	tables := slices.Concat(levels...)
	slices.SortFunc(tables, func(a, b pebble.SSTableInfo) int { return cmp.Compare(a.Size, b.Size) })
	opts := o.pebble(true, nil, nil)
	opts.EnsureDefaults()
	var read uint64
	for _, t := range tables {
		read += t.Size
		if read > limit || ctx.Err() != nil {
			return ctx.Err()
		}
		path := s.fs.PathJoin(s.dir, dbDir, t.BackingSSTNum.String()+".sst")
		if err := checkTableFile(s.fs, path, opts.MakeReaderOptions()); isSystemError(err) {
			return err
		} else if err != nil {
			return damaged(path, corrupt("database", nil, "bytes of a table do not match their checksum"))
		}
	}
	return nil
}

func checkTableFile(fs vfs.FS, path string, opts sstable.ReaderOptions) error {
	f, err := fs.Open(path)
	if err != nil {
		return err
	}
	file, err := sstable.NewSimpleReadable(f)
	if err != nil {
		return errors.Join(err, f.Close())
	}
	r, err := sstable.NewReader(context.Background(), file, opts)
	if err != nil {
		return errors.Join(err, file.Close())
	}
	return errors.Join(r.ValidateBlockChecksums(), r.Close())
}

// isSystemError reports whether a read failed for a reason that says nothing about the file's content.
func isSystemError(err error) bool {
	return errors.Is(err, os.ErrPermission) || errors.Is(err, ErrLocked) || isHarmless(err)
}

func isCorrupt(err error) bool {
	_, ok := errors.AsType[*CorruptError](err)
	return ok
}

// damaged returns the error for damage that Rebuild repairs.
func damaged(path string, found error) *damage.Error {
	return &damage.Error{Path: path, Remedy: damage.Rebuild, Err: found}
}

// remedyFor returns the remedy for a ledger that doesn't open. Format 1 has its entries in the database.
func remedyFor(version int) damage.Remedy {
	if version == rowsFormat {
		return damage.Rejoin
	}
	return damage.Rebuild
}

// asDamage adds the file and the remedy to an error that wraps a *CorruptError. Other errors remain unchanged.
func asDamage(fs vfs.FS, dir string, version int, err error) error {
	if d, ok := errors.AsType[*damage.Error](err); ok {
		return &damage.Error{Path: d.Path, Remedy: remedyFor(version), Err: d.Err}
	}
	c, ok := errors.AsType[*CorruptError](err)
	if !ok {
		return err
	}
	path := fs.PathJoin(dir, dbDir)
	if info := pebble.ExtractDataCorruptionInfo(c.Err); info != nil {
		path = info.Path
	} else if version != rowsFormat && slices.Contains(partNames[:], c.Part) {
		path = fs.PathJoin(dir, entriesDir, c.file)
	}
	return &damage.Error{Path: path, Remedy: remedyFor(version), Err: err}
}

// badTable matches Pebble's error for a table that is missing or has the wrong size. It has no type.
var badTable = regexp.MustCompile(`\bL\d: (\d{6,}): `)

// explain turns an error from opening the database in dir into damage, if it is that.
func (end *logEnd) explain(fs vfs.FS, dir string, err error, m mode) error {
	if isCorrupt(err) || isSystemError(err) || errors.Is(err, errAbandoned) {
		return err
	}
	if table := badTable.FindStringSubmatch(err.Error()); table != nil {
		return damaged(fs.PathJoin(dir, table[1]+".sst"), corrupt("database", nil, "a table of its manifest is missing or has the wrong size"))
	}
	// A writer also fails if the disk is full or refuses a write.
	if m == writing && !pebble.IsCorruptionError(err) {
		return err
	}
	c := corrupt("database", err, "cannot be opened")
	if end.damage == "" {
		return c
	}
	c.Sequence = end.size
	c.HasSequence = end.hasSize
	c.Found = end.damage
	return damaged(end.path, c)
}
