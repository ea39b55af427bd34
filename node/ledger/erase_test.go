package ledger

import (
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/node/ledger/ledgertest"
	"github.com/exonode/exonode/test/kit/level"
)

// secret is a payload that compression leaves unchanged, so that tests can search files for it.
var secret = func() []byte {
	b := make([]byte, 64)
	_, _ = rand.NewChaCha8([32]byte{9}).Read(b) // never fails
	return b
}()

// nextSecret returns an Update whose only entry has the secret.
func nextSecret(b *ledgertest.Builder) *chain.Update {
	e := ledgertest.Event(b.Head.Size, 0)
	e.Payload = secret
	return b.Next(e)
}

// nextRedaction returns an Update that redacts an entry.
func nextRedaction(b *ledgertest.Builder, target uint64) *chain.Update {
	u := b.Next()
	u.Entries, u.Redact = []chain.Sealing{b.Redact(target)}, []chain.Redaction{{Sequence: target}}
	return u
}

// withSecret returns the ledger's files that contain the secret after a power failure.
func withSecret(t *testing.T, disk *vfs.MemFS) (found []string) {
	t.Helper()
	disk = disk.CrashClone(vfs.CrashCloneCfg{})
	for _, dir := range []string{"ledger/db/", "ledger/entries/"} {
		names, _ := disk.List(dir) // format 1 has no entries
		for _, name := range names {
			if strings.Contains(readAll(t, disk, dir+name), string(secret)) {
				found = append(found, dir+name)
			}
		}
	}
	return found
}

func TestRedactionErases(t *testing.T) {
	for name, redact := range map[string]func(*Store, *ledgertest.Builder){
		"committed": func(s *Store, b *ledgertest.Builder) {
			ok(t, s.Commit(nextSecret(b)), s.Commit(b.NextN(300, 100)), s.Flush())
		},
		"staged": func(s *Store, b *ledgertest.Builder) {
			ok(t, s.Stage(nextSecret(b)), s.Promote(nil, b.Index, 1, 0))
		},
		// The staged copy lies further back in the file, behind a longer entry.
		"staged, dropped and committed": func(s *Store, b *ledgertest.Builder) {
			other := *b
			ok(t, s.Stage(other.NextN(1, 9000)), s.Stage(nextSecret(&other)), s.FlushStaging(), s.Commit(nextSecret(b)), s.Flush())
		},
	} {
		for _, staged := range []bool{false, true} {
			disk := vfs.NewCrashableMem()
			s, err := Create("ledger", small(disk))
			ok(t, err)
			b := ledgertest.NewBuilder(1)
			ok(t, s.Commit(b.NextN(10, 100)))
			redact(s, b)
			if len(withSecret(t, disk)) == 0 {
				t.Fatalf("%s: the payload is in no file before its redaction", name)
			}
			u := nextRedaction(b, 10)
			if staged {
				ok(t, s.Stage(u), s.Promote(nil, b.Index, 1, 0))
			} else {
				ok(t, s.Commit(u))
			}
			if found := withSecret(t, disk); len(found) > 0 {
				t.Errorf("%s, redaction staged %t: the payload is still in %v", name, staged, found)
			}
			ok(t, s.Close(), verify(t, disk))
		}
	}
}

// crashes has what a power failure would have left before each write to a disk.
type crashes struct {
	mu    sync.Mutex // Pebble writes from several goroutines
	disks []*vfs.MemFS
}

// watch returns a disk that adds to c, unless skip returns true for the file. Crashes take turns to
// keep none, half and all of the unsynced blocks.
func (c *crashes) watch(disk *vfs.MemFS, skip func(path string) bool) vfs.FS {
	rng := rand.New(rand.NewPCG(3, 3))
	return errorfs.Wrap(disk, errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind.ReadOrWrite() == errorfs.OpIsWrite && op.Kind != errorfs.OpFileClose && !skip(op.Path) {
			c.mu.Lock()
			defer c.mu.Unlock()
			c.disks = append(c.disks, disk.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: 50 * (len(c.disks) % 3), RNG: rng}))
		}
		return nil
	}))
}

// TestCrashAtEveryWrite crashes before each write to a segment, its index and the database's log.
// The ledger must verify both before and after it is opened. An envelope must be erased if the ledger
// has its redaction, and kept otherwise.
func TestCrashAtEveryWrite(t *testing.T) {
	level.RaceNightly(t)
	disk := vfs.NewCrashableMem()
	s, err := Create("ledger", small(disk))
	ok(t, err, s.Close())
	var c crashes
	s, err = Open("ledger", small(c.watch(disk, func(path string) bool {
		return !strings.Contains(path, entriesDir) && !strings.HasSuffix(path, ".log")
	})))
	ok(t, err)
	b := ledgertest.NewBuilder(1)
	ok(t, s.Commit(b.NextN(10, 5000)), s.Commit(nextSecret(b)), s.Flush(), s.Commit(nextRedaction(b, 3)))
	dropped := *b
	ok(t, s.Stage(dropped.NextN(30, 900)), s.FlushStaging(), s.Commit(b.NextN(250, 10)))
	ok(t, s.Stage(b.NextN(20, 100)), s.Stage(nextRedaction(b, 10)), s.Promote(nil, b.Index, 1, 0), s.Close())

	var sizes []uint64
	for i, disk := range c.disks {
		// A power failure can leave a gap in the log, which the verifier must report.
		if err := verify(t, disk); err != nil && !strings.Contains(err.Error(), "unless the node lost power") {
			t.Fatalf("crash %d, before opening: %v", i, err)
		}
		s, err := Open("ledger", small(disk))
		ok(t, err)
		again := ledgertest.NewBuilder(1)
		again.Head = s.Meta().Head
		sizes = append(sizes, again.Head.Size)
		if kept := len(withSecret(t, disk)) > 0; again.Head.Size > 10 && kept == (again.Head == b.Head) {
			t.Errorf("crash %d: the ledger has %d of %d entries, and the payload: %t", i, again.Head.Size, b.Head.Size, kept)
		}
		ok(t, s.Commit(again.NextN(3, 10)), s.Close(), verify(t, disk))
	}
	for _, size := range []uint64{0, 11, 12, b.Head.Size} {
		if !slices.Contains(sizes, size) {
			t.Errorf("no crash left %d entries: %v", size, sizes)
		}
	}
}
