package ledger

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/internal/files/atomicfile"
	"github.com/exonode/exonode/node/ledger/segments"
)

// Format 1 had no segments. It kept entries in these tables, in both keyspaces:
//
//	b seq:8             second envelope of an escalation
//	e seq:8             envelope; empty or missing if there is none
//	h seq:8             header
//	t level:1 index:8   full tile
//
// The store can read them. Before its first write, it migrates them:
//
//  1. Copy the entries. After each segment, the file MIGRATION records the progress.
//  2. Read the copy back, and check it as Open does.
//  3. Commit point: write format 2 to the file LEDGER. Until then, the rows are unchanged, and the
//     previous version can still open the ledger. If it adds entries, the migration starts over.
//  4. Delete the rows, and then MIGRATION. Open repeats this step if that file still exists.
const (
	rowsFormat    = 1
	migrationFile = "MIGRATION"
	// progressEvery is the interval between reports in the log.
	progressEvery = 5 * time.Second
)

// partInRows returns a part of an entry in a ledger of format 1.
func (s *Store) partInRows(v *view, seq uint64, p segments.Part) (b []byte, err error) {
	sp := space(v.promoted.contains(seq))
	if p != segments.Tiles {
		b, _, err = s.get(binary.BigEndian.AppendUint64(appendTable(nil, sp, partTables[p]), seq))
		switch {
		case len(b) > 0 || err != nil:
			return b, err
		case p == segments.Header:
			return nil, corruptAt("header", seq, nil, "is missing, the chain has %d entries", v.meta.Head.Size)
		}
		return nil, nil
	}
	for level, n := byte(0), seq+1; n%chain.TileWidth == 0; level++ {
		n /= chain.TileWidth
		tile, _, err := s.get(binary.BigEndian.AppendUint64(append(appendTable(nil, sp, tableTile), level), n-1))
		if err != nil {
			return nil, err
		}
		if len(tile) != chain.TileSize {
			return nil, corruptAt("tile", tileSpan(int(level), n-1).from, nil, "tile %d of level %d is missing or malformed (%d bytes)", n-1, level, len(tile))
		}
		b = append(b, tile...)
	}
	return b, nil
}

// Migrate converts a ledger of an older format, after which older versions can't open it. The first
// write does the same, so calling Migrate only decides when the time is spent.
func (s *Store) Migrate() error {
	if !s.view.Load().inRows {
		return nil
	}
	return s.write("migrate", func() error { return nil })
}

// migrate runs all steps. Callers hold mu.
func (s *Store) migrate() error {
	began := time.Now()
	old := s.stagedView()
	next := *s.view.Load()
	next.inRows = false
	next.hidden = nil
	err := s.copyRows(old)
	if err == nil {
		err = s.checkCopy(&next, old.meta.Head)
	}
	if err != nil {
		// Free the disk. The next attempt starts over, since MIGRATION is gone.
		if s.files.Close() == nil && s.fs.Remove(s.path(migrationFile)) == nil && atomicfile.SyncDirWith(s.fs.OpenDir, s.dir) == nil {
			_ = s.fs.RemoveAll(s.path(entriesDir)) // the next attempt cuts what remains
		}
		return fmt.Errorf("copy the entries into the new format, which needs room for a second copy (the ledger is unchanged): %w", err)
	}
	if err := writeFormat(s.fs, s.dir, ""); err != nil {
		return err
	}
	s.rewrites.Add(1)
	s.view.Store(&next)
	s.rewrites.Add(1)
	if err := s.deleteRows(next.moving); err != nil {
		return err
	}
	s.log.Info("migrated the ledger", "entries", old.meta.Head.Size, "took", time.Since(began).Round(time.Millisecond))
	s.startBackground()
	return nil
}

// copyRows copies the entries of a view into segments. It continues an earlier copy of the same ledger.
func (s *Store) copyRows(v *view) error {
	size := v.meta.Head.Size
	row := metaRow{Meta: s.Meta()}
	origin := append(row.encode(), encodeStagedMeta(0, v.meta.Head)...)
	progress, err := readFile(s.fs, s.path(migrationFile))
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	var seq uint64
	if done, ok := bytes.CutPrefix(progress, origin); ok && len(done) == 8 {
		seq = min(binary.BigEndian.Uint64(done), size)
	}
	if err := s.readBack(seq); err != nil {
		s.log.Warn("the interrupted migration's copy is unusable; starting over", "error", err)
		seq = 0
	}
	save := func() error {
		if err := s.files.Sync(); err != nil {
			return err
		}
		return replaceFile(s.fs, s.dir, migrationFile, binary.BigEndian.AppendUint64(origin, seq))
	}
	if err := save(); err != nil {
		return err
	}
	if err := mkdirSynced(s.fs, s.path(entriesDir)); err != nil {
		return err
	}
	if err := s.cutAt(seq); err != nil {
		return err
	}
	var reported time.Time
	for seq < size {
		if time.Since(reported) >= progressEvery {
			reported = time.Now()
			s.log.Info("migrating the ledger", "copied", seq, "entries", size)
		}
		for end := min(size, seq-seq%segments.Length+segments.Length); seq < end; seq++ {
			e, err := s.at(v).entry(seq, segments.Tiles)
			if err == nil {
				err = s.files.Append(&e)
			}
			if err != nil {
				return err
			}
		}
		if err := save(); err != nil {
			return err
		}
	}
	return nil
}

// readBack checks that the segments have size intact entries.
func (s *Store) readBack(size uint64) error {
	for seq := uint64(0); seq < size; {
		err := s.files.Read(seq, min(seq+scanEntries, size), false, segments.Tiles, scanBytes, func(uint64, *segments.Entry) { seq++ })
		if err != nil {
			return readError("header", seq, err)
		}
	}
	return nil
}

// checkCopy checks that the segments have intact entries up to a head, and agree with the database.
func (s *Store) checkCopy(v *view, head chain.Head) error {
	s.log.Info("checking the ledger's new copy", "entries", head.Size)
	if err := s.readBack(head.Size); err != nil {
		return err
	}
	if err := s.checkHead(&view{meta: chain.Meta{Head: head}}, head); err != nil {
		return err
	}
	return s.check(v)
}

// deleteRows removes the rows of format 1 from the disk, so that a redaction only has to reach the
// segments. A promoted range's redactions go too, since the copy lacks their envelopes.
func (s *Store) deleteRows(moving bool) error {
	s.log.Info("deleting the ledger's old copy; older versions can't open this directory any more")
	var ranges [][2][]byte
	for _, sp := range [...]space{mainSpace, stagingSpace} {
		for _, t := range partTables {
			ranges = append(ranges, [2][]byte{appendTable(nil, sp, t), append(appendTable(nil, sp, t), 0xff)}) // spares the search index
		}
	}
	if moving {
		ranges = append(ranges, [2][]byte{appendTable(nil, stagingSpace, tableRedacted), tableEnd(stagingSpace, tableRedacted)})
	}
	w := writer{batch: s.db.NewBatch()}
	for _, r := range ranges {
		w.deleteRange(r[0], r[1])
	}
	if err := w.apply(s.db, pebble.Sync); err != nil {
		return err
	}
	for _, r := range ranges {
		if err := s.db.Compact(context.Background(), r[0], r[1], false); err != nil {
			return err
		}
	}
	if err := s.fs.Remove(s.path(migrationFile)); err != nil {
		return err
	}
	return atomicfile.SyncDirWith(s.fs.OpenDir, s.dir)
}
