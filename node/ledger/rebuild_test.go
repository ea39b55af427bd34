package ledger

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/record"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/exonode/exonode/chain"
	disks "github.com/exonode/exonode/chaos/corrupt"
	"github.com/exonode/exonode/internal/files/atomicfile"
	"github.com/exonode/exonode/internal/files/damage"
	"github.com/exonode/exonode/node/ledger/ledgertest"
	"github.com/exonode/exonode/node/ledger/segments"
	"github.com/exonode/exonode/test/kit/level"
)

// plainFolder folds a chain whose entries change no other slot.
type plainFolder struct {
	target chain.Meta
	redact []chain.Redaction // by the last entry
}

func (f plainFolder) Target() chain.Meta     { return f.target }
func (f plainFolder) State() ([]byte, error) { return []byte("rebuilt"), nil }

func (f plainFolder) Fold(r *chain.Record, u *chain.Update, _ func(uint64) ([]byte, error)) error {
	h, err := chain.DecodeHeader(r.Header)
	u.Entries = append(u.Entries, chain.Sealing{Record: *r, Hash: chain.HeaderHash(r.Header), Time: h.Time, Key: h.Key(), Kind: h.Kind, Principal: h.Principal})
	if r.Sequence+1 == f.target.Head.Size {
		u.Redact = f.redact
	}
	return err
}

func copyDisk(disk *vfs.MemFS) *vfs.MemFS {
	return disk.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: 100, RNG: rand.New(rand.NewPCG(1, 1))})
}

// past is a ledger that was killed and closed several times.
type past struct {
	// disks has it closed, killed, and killed while several logs wait for a flush.
	disks map[string]*vfs.MemFS
	metas map[uint64]chain.Meta // by raft index
	keys  []chain.Key
}

func newPast(t *testing.T) *past {
	p := &past{disks: map[string]*vfs.MemFS{}, metas: map[uint64]chain.Meta{}}
	disk, b := vfs.NewCrashableMem(), ledgertest.NewBuilder(1)
	var flushing sync.RWMutex // held to keep Pebble from writing tables
	open := func(open func(string, Options) (*Store, error)) *Store {
		s, err := open("ledger", Options{CacheBytes: 1 << 20, MemTableBytes: 256 << 10, FS: errorfs.Wrap(disk, errorfs.InjectorFunc(func(op errorfs.Op) error {
			if op.Kind == errorfs.OpCreate && strings.HasSuffix(op.Path, ".sst") {
				flushing.RLock()
				defer flushing.RUnlock()
			}
			return nil
		}))})
		ok(t, err)
		s.TinyGenerations()
		p.metas[s.Meta().Applied] = s.Meta()
		return s
	}
	commit := func(s *Store) {
		for range 6 {
			u := b.NextN(15, 10)
			ok(t, s.Commit(u))
			p.metas[s.Meta().Applied] = s.Meta()
			for _, e := range u.Entries {
				p.keys = append(p.keys, e.Key)
			}
		}
		ok(t, s.Flush())
	}
	s := open(Create)
	commit(s)
	killed := copyDisk(disk)
	ok(t, s.Close())
	disk = killed
	s = open(Open)
	for range 7 { // more logs than Pebble keeps
		commit(s)
		ok(t, s.db.Flush())
	}
	commit(s)
	p.disks["killed"] = copyDisk(disk)
	flushing.Lock()
	for range 2 {
		_, err := s.db.AsyncFlush()
		ok(t, err)
		commit(s)
	}
	p.disks["flushing"] = copyDisk(disk)
	flushing.Unlock()
	ok(t, s.Close())
	p.disks["closed"] = disk
	return p
}

// check opens a ledger, and fails unless it answers as it did at its raft index.
func (p *past) check(t *testing.T, disk vfs.FS, what string) chain.Meta {
	t.Helper()
	s, err := Open("ledger", small(disk))
	if err != nil {
		t.Fatalf("%s: %v", what, err)
	}
	defer s.Close()
	meta := s.Meta()
	if meta != p.metas[meta.Applied] {
		t.Fatalf("%s: meta is %v, want %v", what, meta, p.metas[meta.Applied])
	}
	for seq, key := range p.keys {
		slot, found, err := s.Find(key)
		if err != nil || found != (uint64(seq) < meta.Head.Size) || found && slot.Sequence != uint64(seq) {
			t.Fatalf("%s: the key of entry %d of %d has slot %v (%t, %v)", what, seq, meta.Head.Size, slot, found, err)
		}
	}
	s.index.Wait() // the check expects an index that has stopped growing
	if err := s.checkRows(context.Background(), s.view.Load()); err != nil {
		t.Fatalf("%s: %v", what, err)
	}
	return meta
}

// try inspects a damaged ledger. It must be a prefix of the intact one, or equal to it after a rebuild.
func (p *past) try(t *testing.T, disk *vfs.MemFS, want chain.Meta, what string) (found *damage.Error) {
	t.Helper()
	before := contents(t, disk)
	in, err := Inspect("ledger", small(disk))
	if !maps.Equal(before, contents(t, disk)) {
		t.Fatalf("%s: Inspect changed a file", what)
	}
	if err == nil {
		if meta := p.check(t, disk, what); meta != in.Meta {
			t.Fatalf("%s: inspected %v, but opened %v", what, in.Meta, meta)
		}
		return nil
	}
	if !errors.As(err, &found) || found.Remedy != damage.Rebuild {
		t.Fatalf("%s: %v, want damage that a rebuild repairs", what, err)
	}
	if !strings.HasSuffix(found.Path, ".sst") { // Open reads only parts of tables
		if s, err := Open("ledger", small(copyDisk(disk))); err == nil {
			t.Errorf("%s: Open accepts what Inspect refuses: %v (%v)", what, found, s.Close())
		}
	}
	ok(t, CheckRebuild("ledger", small(disk), plainFolder{target: want}))
	if !maps.Equal(before, contents(t, disk)) {
		t.Fatalf("%s: CheckRebuild changed a file", what)
	}
	ok(t, Rebuild("ledger", small(disk), plainFolder{target: want}, func(uint64) {}))
	if meta := p.check(t, disk, what+", rebuilt"); meta != want {
		t.Fatalf("%s: rebuilt %v, want %v", what, meta, want)
	}
	return found
}

func contents(t *testing.T, disk vfs.FS) map[string]string {
	names, err := disks.Files(disk, "ledger")
	ok(t, err)
	files := map[string]string{}
	for _, name := range names {
		files[name] = readAll(t, disk, "ledger/"+name)
	}
	return files
}

// liveTables returns the tables that a ledger uses. A kill during a compaction leaves others behind.
func liveTables(t *testing.T, disk *vfs.MemFS) map[string]bool {
	s, err := OpenReadOnly("ledger", small(copyDisk(disk)))
	ok(t, err)
	defer s.Close()
	levels, err := s.db.SSTables()
	ok(t, err)
	live := map[string]bool{}
	for _, table := range slices.Concat(levels...) {
		live[fmt.Sprintf("db/%s.sst", table.BackingSSTNum)] = true
	}
	return live
}

// TestDamagedDatabase damages each file beside the entries in each way.
func TestDamagedDatabase(t *testing.T) {
	level.RaceNightly(t)
	p := newPast(t)
	for _, state := range slices.Sorted(maps.Keys(p.disks)) {
		if testing.Short() && state != "killed" {
			continue
		}
		t.Run(state, func(t *testing.T) {
			t.Parallel()
			intact, rng := p.disks[state], rand.New(rand.NewPCG(1, 1))
			want := p.check(t, copyDisk(intact), "intact")
			live, tables := liveTables(t, intact), 0
			for n, name := range slices.Sorted(maps.Keys(contents(t, intact))) {
				if live[name] {
					tables++
				}
				for i, kind := range disks.Kinds {
					if strings.HasPrefix(name, entriesDir) || path.Ext(name) == ".sst" && i != tables%20 { // tables are alike
						continue
					}
					if path.Ext(name) != ".sst" && !inSample(n+i, len(disks.Kinds)) { // one kind per file
						continue
					}
					disk := copyDisk(intact)
					what, err := disks.File(disk, "ledger/"+name, kind, rng)
					if errors.Is(err, disks.ErrNothing) {
						continue
					}
					ok(t, err)
					found := p.try(t, disk, want, name+": "+what)
					if (name == formatFile || live[name]) && (found == nil || found.Path != "ledger/"+name) {
						t.Errorf("%s: %s: found %v", name, what, found)
					}
				}
			}
			if tables == 0 {
				t.Errorf("none of the tables %v is on the disk", live)
			}
			disk := copyDisk(intact)
			ok(t, disk.RemoveAll("ledger/db"), atomicfile.SyncDirWith(disk.OpenDir, "ledger"))
			if p.try(t, disk, want, "no database") == nil {
				t.Error("a missing database is no damage")
			}
		})
	}
}

// TestLostRecords cuts the MANIFEST and the logs between records, where no checksum fails.
func TestLostRecords(t *testing.T) {
	if testing.Short() {
		t.Skip("make test-full runs it; TestDamagedDatabase covers a damaged MANIFEST and damaged logs")
	}
	p := newPast(t)
	intact := p.disks["flushing"]
	want := p.check(t, copyDisk(intact), "intact")
	refused := map[bool]int{}
	for name, content := range contents(t, intact) {
		var ends []int
		isLog := path.Ext(name) == ".log"
		number := 0
		if isLog {
			_, err := fmt.Sscanf(name, "db/%d.log", &number)
			ok(t, err)
			first, _ := chunk([]byte(content), 0, uint32(number))
			ends = []int{0, first}
		} else if strings.HasPrefix(name, "db/MANIFEST") {
			for r := record.NewReader(strings.NewReader(content), 0); ; {
				ends = append(ends, int(r.Offset()))
				if _, err := r.Next(); err != nil {
					break
				}
			}
		}
		for _, end := range ends {
			disk := copyDisk(intact)
			ok(t, replaceFile(disk, "ledger/db", path.Base(name), []byte(content[:end])))
			if p.try(t, disk, want, fmt.Sprintf("%s cut to %d bytes", name, end)) != nil {
				refused[isLog]++
			}
		}
	}
	if refused[true] < 4 || refused[false] < 3 {
		t.Errorf("refused %d cut logs and %d cut manifests", refused[true], refused[false])
	}
}

// TestCrashWhileOpening: no crash of a start looks like damage, however often it is repeated.
func TestCrashWhileOpening(t *testing.T) {
	level.RaceNightly(t)
	starts := 4
	if testing.Short() {
		starts = 1
	}
	p, rng := newPast(t), rand.New(rand.NewPCG(1, 1))
	disk := p.disks["flushing"]
	want := p.check(t, copyDisk(disk), "intact")
	for range starts {
		crashes := crashesOf(disk, rng, 6, func(o Options) {
			s, err := Open("ledger", o)
			ok(t, err)
			ok(t, s.Close())
		})
		for _, crashed := range crashes {
			if in, err := Inspect("ledger", small(crashed)); err != nil || in.Meta != want {
				t.Fatalf("after a crash: %v, %v", in, err)
			}
		}
		disk = crashes[rng.IntN(len(crashes))]
	}
	p.check(t, disk, "after all crashes")
}

// crashesOf returns what power failures during run leave, before about one write in every.
func crashesOf(disk *vfs.MemFS, rng *rand.Rand, every int, run func(Options)) (crashes []*vfs.MemFS) {
	var mu sync.Mutex
	run(small(errorfs.Wrap(disk, errorfs.InjectorFunc(func(op errorfs.Op) error {
		mu.Lock()
		defer mu.Unlock()
		if op.Kind.ReadOrWrite() == errorfs.OpIsWrite && rng.IntN(every) == 0 {
			crashes = append(crashes, disk.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: 50 * rng.IntN(3), RNG: rng}))
		}
		return nil
	}))))
	return append(crashes, disk.CrashClone(vfs.CrashCloneCfg{}))
}

// TestCrashWhileRebuilding: an interrupted rebuild is reported, and can be repeated.
func TestCrashWhileRebuilding(t *testing.T) {
	level.RaceNightly(t)
	every := 3
	if testing.Short() {
		every = 20
	}
	p := newPast(t)
	disk, want := p.disks["closed"], p.metas[20]
	ok(t, disk.Remove("ledger/"+formatFile), atomicfile.SyncDirWith(disk.OpenDir, "ledger"))
	crashes := crashesOf(disk, rand.New(rand.NewPCG(1, 1)), every, func(o Options) {
		ok(t, Rebuild("ledger", o, plainFolder{target: want}, func(uint64) {}))
	})
	for i, crashed := range crashes {
		found := p.try(t, crashed, want, fmt.Sprint("crash ", i))
		if meta := p.check(t, crashed, "afterwards"); meta != want || found != nil && i == len(crashes)-1 {
			t.Fatalf("crash %d of %d: %v, %v", i, len(crashes), meta, found)
		}
	}
}

// TestRebuildWithDamagedEntries: a rebuild needs only the headers up to its target.
func TestRebuildWithDamagedEntries(t *testing.T) {
	p := newPast(t)
	intact, want := p.disks["closed"], p.metas[20] // 300 entries
	const data = "entries/0000000000000000.data"
	for _, test := range []struct {
		seq    uint64
		part   segments.Part
		starts bool
		remedy damage.Remedy // of the rebuild's error
	}{
		{7, segments.Envelope, true, ""},
		{255, segments.Tiles, true, ""},
		{uint64(len(p.keys) - 1), segments.Envelope, true, ""},
		{uint64(len(p.keys) - 1), segments.Header, false, ""},
		{7, segments.Header, true, damage.Rejoin},
	} {
		disk := copyDisk(intact)
		part, err := segments.Open(disk, "ledger/entries").Part(test.seq, test.part)
		ok(t, err)
		flipByte(t, disk, "ledger/"+data, int64(strings.Index(readAll(t, disk, "ledger/"+data), string(part))))
		_, err = Inspect("ledger", small(disk))
		if d, _ := errors.AsType[*damage.Error](err); (err == nil) != test.starts || err != nil && d.Path != "ledger/"+data {
			t.Errorf("%v: Inspect says %v", test, err)
		}
		before := contents(t, disk)
		for _, err := range []error{
			CheckRebuild("ledger", small(disk), plainFolder{target: want}),
			Rebuild("ledger", small(disk), plainFolder{target: want}, func(uint64) {}),
		} {
			if d, _ := errors.AsType[*damage.Error](err); (err == nil) != (test.remedy == "") || err != nil && (d.Remedy != test.remedy || !IsUnreadable(err)) {
				t.Errorf("%v: the rebuild says %v", test, err)
			}
		}
		if test.remedy == "" {
			p.check(t, disk, fmt.Sprint(test))
		} else if !maps.Equal(before, contents(t, disk)) {
			t.Errorf("%v: a failed rebuild changed a file", test)
		}
	}
	want.Root[0]++
	if err := Rebuild("ledger", small(intact), plainFolder{target: want}, func(uint64) {}); err == nil || IsUnreadable(err) {
		t.Errorf("the rebuild of another chain says %v", err)
	}
}

// TestRebuildErases: an envelope that is redacted, but still on the disk, is gone after the next start.
func TestRebuildErases(t *testing.T) {
	disk, meta := stopped(t, true)
	ok(t, Rebuild("ledger", small(disk), plainFolder{meta, []chain.Redaction{{Sequence: 7}}}, func(uint64) {}))
	s, err := Open("ledger", small(disk))
	ok(t, err)
	defer s.Close()
	if b, err := s.files.Part(7, segments.Envelope); b != nil || err != nil || s.Staged() != meta.Head {
		t.Errorf("the envelope is %x (%v), and %d entries are staged", b, err, s.Staged().Size-meta.Head.Size)
	}
}

// TestInspectOnDisk checks locks and times of files, which a file system in memory lacks.
func TestInspectOnDisk(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "ledger")
	if _, err := Inspect(dir, Options{}); !errors.Is(err, ErrNotExist) {
		t.Errorf("without a ledger: %v", err)
	}
	s, err := Create(dir, Options{})
	ok(t, err)
	_, err = Inspect(dir, Options{})
	for _, err := range []error{err, Rebuild(dir, Options{}, plainFolder{target: s.Meta()}, func(uint64) {})} {
		if !errors.Is(err, ErrLocked) || errors.As(err, new(*damage.Error)) {
			t.Errorf("in use: %v", err)
		}
	}
	lock, then := filepath.Join(dir, dbDir, "LOCK"), time.Unix(1e9, 0)
	ok(t, s.Close(), os.Chtimes(lock, then, then))
	in, err := Inspect(dir, Options{})
	ok(t, err)
	if info, err := os.Stat(lock); err != nil || !info.ModTime().Equal(then) {
		t.Errorf("the lock file changed: %v", err)
	}
	if d, _ := errors.AsType[*damage.Error](in.CheckRaft(9, 7, 7, true)); d == nil || d.Remedy != damage.Rebuild {
		t.Errorf("behind a snapshot: %v", d)
	}
}
