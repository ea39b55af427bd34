package ledger

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"os"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/internal/files/atomicfile"
	"github.com/exonode/exonode/internal/files/damage"
	"github.com/exonode/exonode/node/ledger/erasuretracker"
	"github.com/exonode/exonode/node/ledger/index"
	"github.com/exonode/exonode/node/ledger/segments"
)

// Folder says what the entries of a chain mean, from entry 0 on. Package fsm implements it. One
// goroutine uses it, for one pass.
type Folder interface {
	// Target returns the position that the entries must lead to.
	Target() chain.Meta
	// Fold verifies the next entry, and adds it to u with its slot changes and redactions. An envelope is
	// nil if it is erased or damaged. header returns the header of an earlier entry.
	Fold(r *chain.Record, u *chain.Update, header func(seq uint64) ([]byte, error)) error
	// State verifies the folded state after the last entry, and returns it as the store keeps it.
	State() ([]byte, error)
}

// rebuildEntries is the number of entries in one batch of a rebuild.
const rebuildEntries = 1024

// CheckRebuild returns the error that Rebuild would return for the entries in dir. It changes nothing.
func CheckRebuild(dir string, o Options, f Folder) error {
	o.Write = nil
	err := checkRebuildable(o.fs(), dir)
	if err == nil {
		_, err = refold(o, dir, f, func(*segments.Files, *chain.Update) error { return nil })
	}
	if err != nil {
		return &OpenError{dir, err}
	}
	return nil
}

// Rebuild replaces the database of a closed ledger with one that it derives from the entries up to f's
// target. It changes no entry. The first write afterwards discards later entries, so raft's log must have
// them. progress is called with the number of entries that are done.
//
// Damaged tiles, and damaged envelopes that f doesn't need, are left to the healer. For other damage, the
// error wraps a *damage.Error with the remedy Rejoin, and the old database stays. IsUnreadable tells lost
// bytes from entries that aren't the target's. Errors are *OpenError.
//
// Commit point: db.new becomes db. While db.new exists, Inspect and Open report damage, and another call
// starts over.
func Rebuild(dir string, o Options, f Folder, progress func(done uint64)) error {
	if err := rebuild(dir, o, f, progress); err != nil {
		return &OpenError{dir, err}
	}
	return nil
}

// IsUnreadable reports whether an error is about bytes of an entry that are missing, or don't match their
// checksum.
func IsUnreadable(err error) bool { return damagedFile(err) != "" }

func rebuild(dir string, o Options, f Folder, progress func(uint64)) error {
	fs := o.fs()
	old := fs.PathJoin(dir, dbDir)
	next := fs.PathJoin(dir, newDBDir)
	if err := checkRebuildable(fs, dir); err != nil {
		return err
	}
	if err := mkdirSynced(fs, dir); err != nil {
		return err
	}
	if err := emptyDir(fs, next); err != nil {
		return err
	}
	s, err := createDB(dir, newDBDir, o)
	if err != nil {
		return err
	}
	if err := errors.Join(s.derive(o, f, progress), s.Close()); err != nil {
		if _, missing := fs.Stat(old); missing != nil {
			return errors.Join(err, emptyDir(fs, next)) // the directory shows that this is a ledger
		}
		return errors.Join(err, fs.RemoveAll(next), atomicfile.SyncDirWith(fs.OpenDir, dir))
	}
	if err := mkdirSynced(fs, fs.PathJoin(dir, entriesDir)); err != nil {
		return err
	}
	for _, name := range []string{dbDir, migrationFile} {
		if err := fs.RemoveAll(fs.PathJoin(dir, name)); err != nil {
			return err
		}
	}
	if err := writeFormat(fs, dir, ""); err != nil { // it also syncs the removals
		return err
	}
	if err := fs.Rename(next, old); err != nil {
		return err
	}
	return atomicfile.SyncDirWith(fs.OpenDir, dir)
}

// checkRebuildable returns an error unless dir is missing, or has a ledger with segments that isn't in use.
func checkRebuildable(fs vfs.FS, dir string) error {
	db := fs.PathJoin(dir, dbDir)
	switch version, err := readFormat(fs, dir); {
	case version == rowsFormat:
		return &damage.Error{Path: db, Remedy: damage.Rejoin, Err: errors.New("in format 1, the database has the only copy of the entries")}
	case err != nil && !isCorrupt(err) && !errors.Is(err, ErrNotExist):
		return err
	}
	lock, err := lockDB(untouchedFS{fs}, db)
	if err != nil {
		return err
	}
	return lock.Close()
}

// emptyDir durably removes the files in a directory, if it exists.
func emptyDir(fs vfs.FS, dir string) error {
	names, err := fs.List(dir)
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	for i := 0; i < len(names) && err == nil; i++ {
		err = fs.RemoveAll(fs.PathJoin(dir, names[i]))
	}
	if err != nil {
		return err
	}
	return atomicfile.SyncDirWith(fs.OpenDir, dir)
}

// derive writes the rows of the entries up to f's target into a new database. It bypasses Commit, which
// would cut the segments at the empty chain.
func (s *Store) derive(o Options, f Folder, progress func(uint64)) error {
	unread := make(map[uint64]bool)
	state, err := refold(o, s.dir, f, func(files *segments.Files, u *chain.Update) error {
		w := writer{batch: s.db.NewBatchWithSize(batchSize(u)), keys: s.keys, known: func(keyDigest) {}}
		w.slots(u)
		w.postings(u.Entries)
		s.index.MarkNames(w.set, u.Entries)
		addUnread(unread, files, u.Entries)
		for _, r := range u.Redact {
			// Open erases an envelope that is still there, or half erased.
			if p := erasuretracker.PlaceOf(r); !files.Erased(p) {
				w.set(appendRedactedKey(nil, mainSpace, p), nil)
			}
		}
		if err := s.guard("rebuild", func() error { return w.apply(s.db, pebble.NoSync) }); err != nil {
			return err
		}
		progress(headAfter(chain.Head{}, u).Size)
		return nil
	})
	if err != nil {
		return err
	}
	return s.guard("rebuild", func() error {
		w := writer{batch: s.db.NewBatch()}
		s.index.MarkUnread(w.set, maps.Keys(unread))
		row := metaRow{f.Target(), state != nil}
		if state != nil {
			w.set([]byte{byte(tableState)}, state)
		}
		w.set([]byte{byte(tableMeta)}, row.encode())
		return w.apply(s.db, pebble.Sync)
	})
}

// addUnread adds the sections in which some entries lack an envelope that isn't erased.
func addUnread(sections map[uint64]bool, files *segments.Files, entries []chain.Sealing) {
	for i := range entries {
		e := &entries[i]
		isRequest := e.Key.Workspace == systemWorkspace && e.Kind == escalateKind
		lacks := e.Envelope == nil || isRequest && e.Beside == nil
		if lacks && !files.Erased(erasuretracker.PlaceOf(chain.Redaction{Sequence: e.Sequence, Beside: isRequest})) {
			sections[e.Sequence/index.SectionSize] = true
		}
	}
}

// refold passes the entries up to f's target to f, and the results to write. It returns the folded state
// once everything matches the target.
func refold(o Options, root string, f Folder, write func(*segments.Files, *chain.Update) error) ([]byte, error) {
	archive, err := o.openArchive(root)
	if err != nil {
		return nil, err
	}
	defer archive.close()
	fs := o.fs()
	// The archive may have lost envelopes to redactions and sweeps since the node stopped.
	dir := fs.PathJoin(root, entriesDir)
	files := archive.files(fs, root, func(*chain.Erasable) bool { return true })
	defer files.Close() // nothing was written
	refuse := func(err error) ([]byte, error) {
		if err = readError("header", 0, err); isSystemError(err) || IsArchiveFailure(err) {
			return nil, err
		}
		return nil, &damage.Error{Path: fs.PathJoin(dir, damagedFile(err)), Remedy: damage.Rejoin, Err: err}
	}
	header := func(seq uint64) ([]byte, error) { return files.Part(seq, segments.Header) }
	var tree chain.Tree
	var head chain.Head
	target := f.Target()
	for head.Size < target.Head.Size {
		entries, lost, err := readAround(files, span{head.Size, min(head.Size+rebuildEntries, target.Head.Size)})
		if err != nil {
			return refuse(err)
		}
		u := chain.Update{Entries: make([]chain.Sealing, 0, len(entries))}
		for i := range entries {
			e := &entries[i]
			seq := head.Size + uint64(i)
			r := chain.Record{Sequence: seq, Header: e[segments.Header], Envelope: e[segments.Envelope], Beside: e[segments.Beside]}
			if err := f.Fold(&r, &u, header); err != nil {
				if lost != nil {
					return refuse(lost)
				}
				return refuse(corruptAt("header", seq, err, "it does not continue the chain"))
			}
			var tiles []byte
			tree.Append(r.Header, func(_ int, _ uint64, tile []byte) { tiles = append(tiles, tile...) })
			if stored := e[segments.Tiles]; len(stored) >= len(tiles) && !sameTiles(stored, tiles) {
				return refuse(corruptAt("tile", seq, nil, "the tiles that it completes do not match the headers"))
			}
		}
		if err := write(files, &u); err != nil {
			return nil, err
		}
		head = headAfter(head, &u)
	}
	if root := tree.Root(); head != target.Head || root != target.Root {
		return refuse(corrupt("header", nil, "%d entries have hash %s and root %s, want %s and %s", head.Size, head.Hash, root, target.Head.Hash, target.Root))
	}
	state, err := f.State()
	if err != nil {
		return refuse(corrupt("state", err, "cannot be folded from the entries"))
	}
	return state, nil
}

// sameTiles reports whether the stored tiles of an entry begin with the computed ones.
func sameTiles(stored, tiles []byte) bool {
	if len(tiles) > 0 && segments.IsShort(stored) {
		return segments.TileRoot(stored) == segments.TileRoot(tiles) && bytes.HasPrefix(stored[chain.TileSize:], tiles[chain.TileSize:])
	}
	return bytes.HasPrefix(stored, tiles)
}

// readAround returns the first entries of a range, at least one. If the first one is damaged but has its
// header, it is returned alone, without the damaged parts. lost then describes the damage.
func readAround(files *segments.Files, entries span) (out []segments.Entry, lost, err error) {
	err = files.Read(entries.from, entries.to, false, segments.Tiles, scanBytes, func(_ uint64, e *segments.Entry) { out = append(out, *e) })
	if len(out) > 0 {
		return out, nil, nil
	}
	if !errors.As(err, new(*segments.DamageError)) {
		return nil, nil, fmt.Errorf("read entry %d: %w", entries.from, err)
	}
	var e segments.Entry
	for p := segments.Header; p <= segments.Tiles; p++ {
		if e[p], err = files.Part(entries.from, p); err == nil {
			continue
		}
		if p == segments.Header || !errors.As(err, new(*segments.DamageError)) {
			return nil, nil, err
		}
		if lost == nil {
			lost = err
		}
	}
	return []segments.Entry{e}, lost, nil
}
