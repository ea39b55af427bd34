package ledger

import (
	"bytes"
	"encoding/binary"
	"errors"
	"log/slog"
	"os"
	"reflect"
	"strings"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/internal/files/atomicfile"
	"github.com/exonode/exonode/node/ledger/ledgertest"
	"github.com/exonode/exonode/node/ledger/segments"
	"github.com/exonode/exonode/test/kit/level"
)

// inRows returns a ledger of format 1 that fill has written, and its entries. The script
// released.txtar of package cmd/exonode has ledgers that the released version wrote itself.
func inRows(t *testing.T, fill func(*Store, *ledgertest.Builder)) (*vfs.MemFS, []segments.Entry) {
	t.Helper()
	disk := vfs.NewCrashableMem()
	s, err := Create("ledger", Options{FS: disk})
	ok(t, err)
	fill(s, ledgertest.NewBuilder(1))
	s.mu.Lock() // stops the mover
	v, entries := s.stagedView(), allEntries(t, s)
	w := writer{batch: s.db.NewBatch()}
	for i, e := range entries {
		seq := uint64(i)
		key := func(t table) []byte { return appendTable(nil, space(v.promoted.contains(seq)), t) }
		for p, b := range e[:segments.Tiles] {
			if b != nil {
				w.set(binary.BigEndian.AppendUint64(key(partTables[p]), seq), b)
			}
		}
		for level := range len(e[segments.Tiles]) / chain.TileSize {
			index := seq >> (chain.TileHeight * (level + 1))
			w.set(binary.BigEndian.AppendUint64(append(key(tableTile), byte(level)), index), e[segments.Tiles][level*chain.TileSize:][:chain.TileSize])
		}
	}
	ok(t, w.apply(s.db, pebble.Sync), s.db.Flush())
	old := disk.CrashClone(vfs.CrashCloneCfg{})
	s.mu.Unlock()
	ok(t, s.Close(), old.RemoveAll("ledger/entries"), replaceFile(old, "ledger", formatFile, []byte("exonode ledger 1\n")))
	return old, entries
}

// allEntries returns the entries of a store, including staged ones.
func allEntries(t *testing.T, s *Store) (entries []segments.Entry) {
	t.Helper()
	v := s.stagedView()
	for seq := range v.meta.Head.Size {
		e, err := s.at(v).entry(seq, segments.Tiles)
		ok(t, err)
		entries = append(entries, e)
	}
	return entries
}

// migrated migrates a ledger, and checks that it has the entries and nothing of the old format.
func migrated(t *testing.T, disk vfs.FS, want []segments.Entry) *Store {
	t.Helper()
	s, err := Open("ledger", small(disk))
	ok(t, err)
	ok(t, s.Migrate(), s.waitMoved())
	if !reflect.DeepEqual(allEntries(t, s), want) {
		t.Fatal("the entries have changed")
	}
	for _, sp := range [...]space{mainSpace, stagingSpace} {
		ok(t, s.each(sp, tableHeader, func([]byte, []byte) error { return errors.New("a header's row remains") }))
	}
	if _, err := disk.Stat("ledger/" + migrationFile); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("%s remains: %v", migrationFile, err)
	}
	return s
}

func format(t *testing.T, disk vfs.FS) int {
	t.Helper()
	version, err := readFormat(disk, "ledger")
	ok(t, err)
	return version
}

// withStaged fills a ledger whose entry 10 has the secret, and whose staged entries redact it.
func withStaged(t *testing.T) func(*Store, *ledgertest.Builder) {
	return func(s *Store, b *ledgertest.Builder) {
		ok(t, s.Commit(b.NextN(10, 100)), s.Commit(nextSecret(b)), s.Commit(nextRedaction(b, 3)), s.Commit(b.NextN(250, 10)))
		ok(t, s.Stage(b.NextN(260, 10)), s.Stage(nextRedaction(b, 10)))
	}
}

// TestMigrationCrashes crashes before every write of a migration.
func TestMigrationCrashes(t *testing.T) {
	level.RaceNightly(t)
	disk, want := inRows(t, withStaged(t))
	var c crashes
	ok(t, migrated(t, c.watch(disk, func(string) bool { return false }), want).Close())
	formats := map[int]int{}
	for i, disk := range c.disks {
		if !inSample(len(c.disks)-1-i, 29) { // counted from the end, where the format changes
			continue
		}
		formats[format(t, disk)]++
		s := migrated(t, disk, want)
		ok(t, s.Promote(nil, 99, 1, 0), s.Close(), verify(t, disk))
		ok(t, atomicfile.SyncDirWith(disk.OpenDir, "ledger/db")) // Pebble doesn't sync deletions
		if found := withSecret(t, disk); len(found) > 0 {
			t.Errorf("crash %d: a redacted payload is still in %v", i, found)
		}
	}
	if formats[1] == 0 || formats[2] == 0 {
		t.Errorf("crashes per format: %v", formats)
	}
}

// TestMigrationWhileMoving migrates a ledger that stopped with a promoted range, whose redaction
// wasn't carried out yet.
func TestMigrationWhileMoving(t *testing.T) {
	disk, want := inRows(t, withStaged(t))
	s, err := Open("ledger", small(disk))
	ok(t, err)
	meta := metaRow{s.Meta(), true}
	meta.Head, meta.Root = s.staging.head, s.staging.tree.Root()
	w := writer{batch: s.db.NewBatch()}
	w.set([]byte{byte(tableMeta)}, meta.encode())
	w.set([]byte{byte(tablePromoted)}, span{s.staging.from, meta.Head.Size}.encode())
	w.delete(appendTable(nil, stagingSpace, tableMeta))
	w.delete(appendTable(nil, stagingSpace, tableState))
	ok(t, w.apply(s.db, pebble.Sync), s.Close(), verify(t, disk))
	want[10][segments.Envelope] = nil
	ok(t, migrated(t, disk, want).Close(), verify(t, disk), atomicfile.SyncDirWith(disk.OpenDir, "ledger/db"))
	if found := withSecret(t, disk); len(found) > 0 {
		t.Errorf("a redacted payload is still in %v", found)
	}
}

// TestOlderFormatStays checks that only a successful migration shuts out the previous version.
func TestOlderFormatStays(t *testing.T) {
	disk, want := inRows(t, withStaged(t))
	s, err := Open("ledger", small(errorfs.Wrap(disk, errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind == errorfs.OpFileWriteAt && strings.HasSuffix(op.Path, ".data") {
			return syscall.ENOSPC
		}
		return nil
	}))))
	ok(t, err)
	want = want[:s.Meta().Head.Size]
	ok(t, s.DropStaging(), s.Flush())
	if err := s.Migrate(); !errors.Is(err, syscall.ENOSPC) {
		t.Errorf("migrated on a full disk: %v", err)
	}
	_ = s.Close() // repeats the error
	ok(t, verify(t, disk))
	if _, err := disk.Stat("ledger/entries"); !errors.Is(err, os.ErrNotExist) || format(t, disk) != rowsFormat {
		t.Errorf("after a failed migration: format %d, partial copy: %v", format(t, disk), err)
	}
	ok(t, migrated(t, disk, want).Close())
}

// TestMigrationResumes crashes after the first segment. The next attempt continues there, unless the
// previous version has written in the meantime, or the copy was deleted.
func TestMigrationResumes(t *testing.T) {
	level.Nightly(t, "crash")
	disk, want := inRows(t, func(s *Store, b *ledgertest.Builder) { ok(t, s.Commit(b.NextN(segments.Length+5, 0))) })
	var c crashes
	s, err := Open("ledger", small(c.watch(disk, func(path string) bool { return len(c.disks) > 0 || !strings.HasSuffix(path, "65536.data") })))
	ok(t, err)
	row := metaRow{s.Meta(), true}
	ok(t, s.Migrate(), s.Close())
	for _, test := range []struct {
		from             string
		written, deleted bool
	}{{from: "copied=65536"}, {from: "copied=0", written: true}, {from: "copied=0", deleted: true}} {
		from, written := test.from, test.written
		var log bytes.Buffer
		o := small(c.disks[0].CrashClone(vfs.CrashCloneCfg{}))
		o.Logger = slog.New(slog.NewTextHandler(&log, nil))
		if test.deleted {
			ok(t, o.FS.RemoveAll("ledger/entries"))
		}
		s, err := Open("ledger", o)
		ok(t, err)
		if written {
			row.Applied++
			ok(t, s.db.Set([]byte{byte(tableMeta)}, row.encode(), pebble.Sync), s.Close())
			s, err = Open("ledger", o)
			ok(t, err)
		}
		ok(t, s.Migrate())
		if !written && !reflect.DeepEqual(allEntries(t, s), want) {
			t.Error("the entries have changed")
		}
		ok(t, s.Close())
		if _, progress, _ := strings.Cut(log.String(), `"migrating the ledger" `); !strings.HasPrefix(progress, from) {
			t.Errorf("want a migration that starts with %s, got:\n%s", from, &log)
		}
	}
}
