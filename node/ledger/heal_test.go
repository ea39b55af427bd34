package ledger

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"iter"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/exonode/exonode/chain"
	rot "github.com/exonode/exonode/chaos/corrupt"
	"github.com/exonode/exonode/internal/files/damage"
	"github.com/exonode/exonode/node/ledger/ledgertest"
	"github.com/exonode/exonode/node/ledger/segments"
	"github.com/exonode/exonode/test/kit/level"
)

const (
	firstData  = "ledger/entries/0000000000000000.data"
	firstIndex = "ledger/entries/0000000000000000.index"
)

// victim is a running store that is about to be damaged, with what it should contain.
type victim struct {
	*Store
	t    *testing.T
	disk *vfs.MemFS
	b    *ledgertest.Builder
	// want has the chain as it is, and unredacted as it was written.
	want, unredacted []chain.Record

	mu      sync.Mutex // guards repairs
	repairs []repair
}

// newVictim returns a store of about n entries, with an escalation and some redactions.
func newVictim(t *testing.T, n int, inject errorfs.InjectorFunc) *victim {
	p := &victim{t: t, disk: vfs.NewCrashableMem(), b: ledgertest.NewBuilder(1)}
	var fs vfs.FS = p.disk
	if inject != nil {
		fs = errorfs.Wrap(fs, inject)
	}
	var err error
	p.Store, err = Create("ledger", small(fs))
	ok(t, err)
	t.Cleanup(func() { _ = p.Close() }) // some tests fail the store
	p.commit(p.b.NextN(n/2, 40))
	for range 2 {
		beside := p.b.NextN(0, 0)
		event := ledgertest.Event(p.b.Head.Size, 30)
		other := ledgertest.NewBuilder(2).Seal(&event).Envelope
		event.Workspace, event.Kind = systemWorkspace, escalateKind
		event.Payload = fmt.Appendf(nil, `{"envelope_hash":"%s"}`, chain.EnvelopeHash(other))
		beside.Entries = []chain.Sealing{p.b.Seal(&event)}
		beside.Entries[0].Beside = other
		p.commit(beside)
	}
	for _, seq := range []int{3, n / 4, n/4 + 1, n/2 - 1, n / 2} {
		p.redact(uint64(seq))
	}
	p.commit(p.b.NextN(n/2, 40))
	ok(t, p.Flush())
	return p
}

func (p *victim) commit(u *chain.Update) {
	for _, e := range u.Entries {
		p.want, p.unredacted = append(p.want, e.Record), append(p.unredacted, e.Record)
	}
	ok(p.t, p.Commit(u))
}

func (p *victim) redact(seq uint64) {
	u := nextRedaction(p.b, seq)
	if r := &p.want[seq]; r.Beside != nil {
		r.Beside, u.Redact[0].Beside = nil, true
	} else {
		r.Envelope = nil
	}
	p.commit(u)
}

func (p *victim) heal(rewrite bool, peers ...Peer) {
	p.SetHealer(Healer{Peers: func() []Peer { return peers }, Rewrite: rewrite, Repaired: func(d *damage.Error, from, to uint64) {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.repairs = append(p.repairs, repair{span: span{from, to}, damage: d})
	}})
}

// peerOf returns a peer that has records, and lets change edit each one.
func peerOf(records []chain.Record, change func(*chain.Record) error) Peer {
	records = slices.Clone(records)
	return func(_ context.Context, from, to uint64) iter.Seq2[chain.Record, error] {
		return func(yield func(chain.Record, error) bool) {
			for seq := from; seq < min(to, uint64(len(records))); seq++ {
				r, err := records[seq], error(nil)
				if change != nil {
					err = change(&r)
				}
				if !yield(r, err) || err != nil {
					return
				}
			}
		}
	}
}

// unreliable returns peers of which none is good, but which have each entry between them.
func (p *victim) unreliable() []Peer {
	other := ledgertest.NewBuilder(1).NextN(len(p.want), 7)
	damagedAt := func(rest uint64) func(*chain.Record) error {
		return func(r *chain.Record) error {
			if r.Sequence%100 == rest {
				return errors.New("damaged")
			}
			return nil
		}
	}
	return []Peer{
		peerOf(p.want, func(r *chain.Record) error { *r = other.Entries[r.Sequence].Record; return nil }),
		peerOf(p.want, func(r *chain.Record) error { r.Envelope = other.Entries[r.Sequence].Envelope; return nil }),
		peerOf(p.want, func(r *chain.Record) error { r.Envelope, r.Beside = nil, nil; return nil }),
		peerOf(p.unredacted, damagedAt(10)),
		peerOf(p.unredacted, damagedAt(60)),
	}
}

func (p *victim) scrub() error {
	return p.Scrub(p.t.Context(), func(uint64, uint64, int) error { return nil })
}

// readsAll checks the entries, their keys and the tree.
func (p *victim) readsAll() {
	p.t.Helper()
	size := uint64(len(p.want))
	n := uint64(0)
	for r, err := range p.Scan(chain.Filter{}, 0, size, false) {
		ok(p.t, err)
		if w := p.want[n]; !bytes.Equal(r.Header, w.Header) || !bytes.Equal(r.Envelope, w.Envelope) || !bytes.Equal(r.Beside, w.Beside) ||
			(r.Envelope == nil) != (w.Envelope == nil) || (r.Beside == nil) != (w.Beside == nil) {
			p.t.Fatalf("entry %d is %v, want %v", n, r, w)
		}
		n++
	}
	var tree chain.Tree
	for seq, w := range p.want {
		tree.Append(w.Header, nil)
		if seq%251 != 0 {
			continue
		}
		root, err := p.RootAt(tree.Size())
		h, _ := chain.DecodeHeader(w.Header)
		slot, _, findErr := p.Find(h.Key())
		ok(p.t, err, findErr)
		if root != tree.Root() || slot.Sequence != uint64(seq) || n != size {
			p.t.Fatalf("entry %d has root %v and slot %v, and %d were read", seq, root, slot, n)
		}
	}
}

// isWhole checks that the store needs no peer, and has no redacted payload on its disk.
func (p *victim) isWhole() {
	p.t.Helper()
	p.SetHealer(Healer{})
	ok(p.t, p.scrub())
	if n, first := p.Unrepaired(); n != 0 {
		p.t.Fatalf("%d entries from %d on are unrepaired", n, first)
	}
	p.readsAll()
	data := readAll(p.t, p.disk, firstData)
	for seq, was := range p.unredacted {
		if is := p.want[seq]; is.Envelope == nil && strings.Contains(data, string(was.Envelope)) {
			p.t.Errorf("the envelope of entry %d is on the disk", seq)
		}
	}
}

// flipPart changes a bit of a part in place.
func (p *victim) flipPart(part []byte) {
	at := strings.Index(readAll(p.t, p.disk, firstData), string(part))
	f, err := p.disk.OpenReadWrite(firstData, vfs.WriteCategoryUnspecified)
	ok(p.t, err)
	_, err = f.WriteAt([]byte{part[0] ^ 1}, int64(at))
	ok(p.t, err, f.Close())
}

func TestHealsAnyDamage(t *testing.T) {
	level.RaceNightly(t)
	cases := 0
	for _, files := range [][]string{{firstData}, {firstIndex}, {firstData, firstIndex}} {
		for _, kind := range rot.Kinds {
			for seed := range uint64(4) {
				if cases++; !inSample(cases, 7) { // has each file and each kind
					continue
				}
				t.Run(fmt.Sprint(files, kind, seed), func(t *testing.T) {
					synctest.Test(t, func(t *testing.T) {
						p, rng := newVictim(t, 600, nil), rand.New(rand.NewPCG(seed, 1))
						for _, file := range files {
							_, err := rot.File(p.disk, file, kind, rng)
							ok(t, err, p.files.Reopen())
						}
						p.redact(rng.Uint64N(100) + 10)
						p.heal(false, p.unreliable()...)
						p.readsAll()
						ok(t, p.scrub())
						if n, _ := p.Unrepaired(); n == 0 && kind != rot.Flip || len(p.repairs) > 0 {
							t.Fatalf("without Rewrite, %d entries are unrepaired after %d repairs", n, len(p.repairs))
						}
						p.heal(true, p.unreliable()...)
						ok(t, p.scrub())
						synctest.Wait()
						p.commit(p.b.NextN(3, 10))
						p.isWhole()
						if len(p.repairs) > len(files)+1 {
							t.Errorf("%d repairs were reported", len(p.repairs))
						}
						ok(t, p.Close())
						ok(t, verify(t, p.disk))
					})
				})
			}
		}
	}
}

// TestHealsClosedSegment removes files that are still open, and with them a tile of level 1.
func TestHealsClosedSegment(t *testing.T) {
	if testing.Short() {
		t.Skip("make test-full runs it; TestHealsAnyDamage and TestCompressedDamage cover removed files")
	}
	synctest.Test(t, func(t *testing.T) {
		p := newVictim(t, segments.Length+100, nil)
		_, err := p.Record(1)
		ok(t, err, p.disk.Remove(firstData), p.disk.Remove(firstIndex))
		p.heal(true, peerOf(p.unredacted, nil))
		ok(t, p.scrub())
		synctest.Wait()
		if r := p.repairs; len(r) != 1 || r[0].span != (span{0, segments.Length}) || r[0].damage.Remedy != damage.Fetch || r[0].damage.Path != firstIndex {
			t.Errorf("the repairs are %v", r)
		}
		p.isWhole()
		ok(t, p.Close())
		ok(t, verify(t, p.disk))
	})
}

func TestRebuildsTilesWithoutPeers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newVictim(t, 600, nil)
		tile, err := p.ReadTile(0, 0, chain.TileWidth)
		ok(t, err)
		p.flipPart(tile)
		p.heal(true)
		p.readsAll()
		synctest.Wait()
		if r := p.repairs; len(r) != 1 || r[0].damage.Remedy != damage.Rebuild {
			t.Errorf("the repairs are %v", r)
		}
		p.isWhole()
	})
}

func TestWaitsForGoodCopy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newVictim(t, 100, nil)
		p.flipPart(p.want[7].Envelope)
		var back atomic.Bool
		p.heal(true, peerOf(p.want, func(r *chain.Record) error {
			if !back.Load() {
				r.Envelope = nil
			}
			return nil
		}))
		_, err := p.Record(7)
		if c, _ := errors.AsType[*CorruptError](err); !IsEntryDamage(err) || c.Sequence != 7 {
			t.Fatalf("got %v, want damage at entry 7", err)
		}
		n := 0
		for _, err = range p.Reader(t.Context(), ReachArchive).Stored().Scan(chain.Filter{}, 0, 20, false) {
			n++
		}
		if n != 8 || !IsEntryDamage(err) {
			t.Errorf("a peer gets %d entries, and %v", n-1, err)
		}
		ok(t, p.scrub(), p.Err())
		if n, first := p.Unrepaired(); n != 1 || first != 7 {
			t.Errorf("%d entries from %d on are unrepaired", n, first)
		}
		// The state machine gives up on an envelope that the peer keeps lacking.
		_, err = p.Patient().Record(7)
		if d, _ := errors.AsType[*damage.Error](err); d == nil || d.Remedy != damage.Rejoin {
			t.Errorf("got %v, want the remedy rejoin", err)
		}
		time.AfterFunc(lackingTimeout/2, func() { back.Store(true) })
		_, err = p.Patient().Record(7)
		ok(t, err)
		<-time.After(lastRepairPause)
		synctest.Wait()
		p.isWhole()
	})
}

func TestRedactionDuringRepair(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newVictim(t, 100, nil)
		p.flipPart(p.want[7].Envelope)
		p.flipPart(p.want[8].Envelope)
		release := make(chan struct{})
		p.heal(true, peerOf(p.unredacted, func(r *chain.Record) error {
			if r.Sequence == 8 { // entry 7 has been gathered
				<-release
			}
			return nil
		}))
		p.damage.note(span{7, 8})
		synctest.Wait()
		p.redact(7)
		close(release)
		synctest.Wait()
		p.isWhole()
	})
}

// TestCrashDuringRepair keeps a random part of the unsynced writes, before each write of a repair.
func TestCrashDuringRepair(t *testing.T) {
	level.RaceNightly(t)
	synctest.Test(t, func(t *testing.T) {
		var p *victim
		var armed atomic.Bool
		var crashed []*vfs.MemFS
		rng := rand.New(rand.NewPCG(1, 1))
		p = newVictim(t, 1200, func(op errorfs.Op) error {
			if armed.Load() && strings.Contains(op.Path, entriesDir) && op.Kind.ReadOrWrite() == errorfs.OpIsWrite {
				crashed = append(crashed, p.disk.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: 50, RNG: rng}))
			}
			return nil
		})
		for name, size := range map[string]int{firstData: 9000, firstIndex: 8192} {
			f, err := p.disk.OpenReadWrite(name, vfs.WriteCategoryUnspecified)
			ok(t, err)
			_, err = f.WriteAt(make([]byte, size), 0)
			ok(t, err, f.Sync(), f.Close())
		}
		armed.Store(true)
		p.heal(true, peerOf(p.unredacted, nil))
		ok(t, p.scrub())
		synctest.Wait()
		armed.Store(false)
		if len(crashed) < 4 {
			t.Fatalf("only %d crashes", len(crashed))
		}
		for _, disk := range crashed {
			// The running store takes over the segments that the crash left.
			for _, name := range []string{firstData, firstIndex} {
				f, err := p.disk.Create(name, vfs.WriteCategoryUnspecified)
				ok(t, err)
				_, err = f.Write([]byte(readAll(t, disk, name)))
				ok(t, err, f.Close())
			}
			synctest.Wait()
			p.damage.repairs = nil // as after a restart
			p.heal(true, peerOf(p.unredacted, nil))
			ok(t, p.scrub())
			p.isWhole()
		}
	})
}

func TestFailingDisk(t *testing.T) {
	t.Run("damaged again", func(t *testing.T) {
		p := newVictim(t, 100, nil)
		p.heal(true, peerOf(p.want, nil))
		for i := range maxRepairs + 1 {
			p.flipPart(p.want[7].Header)
			if err := p.scrub(); errors.Is(err, ErrFailingDisk) != (i == maxRepairs) {
				t.Fatalf("repair %d: %v", i+1, err)
			}
		}
	})
	for _, lasts := range []bool{false, true} {
		t.Run(fmt.Sprint("EIO lasts: ", lasts), func(t *testing.T) {
			var bad atomic.Bool
			p := newVictim(t, 100, func(op errorfs.Op) error {
				if op.Path == firstData && op.Kind == errorfs.OpFileWriteAt && !lasts {
					bad.Store(false)
				}
				if op.Path == firstData && op.Kind == errorfs.OpFileReadAt && bad.Load() {
					return syscall.EIO
				}
				return nil
			})
			bad.Store(true)
			p.heal(false, peerOf(p.want, nil))
			p.readsAll()
			p.heal(true, peerOf(p.want, nil))
			if err := p.scrub(); errors.Is(err, ErrFailingDisk) != lasts {
				t.Fatal(err)
			}
			if !lasts {
				p.isWhole()
			}
		})
	}
}

func TestScrubFindsDamagedDatabase(t *testing.T) {
	level.RaceNightly(t)
	start := func(t *testing.T) *victim {
		p := newVictim(t, 300, nil)
		ok(t, p.locked("write slots", p.writeSlots), p.db.Flush(), p.scrub())
		return p
	}
	fails := func(t *testing.T, p *victim, remedy damage.Remedy) {
		t.Helper()
		err := p.scrub()
		if d, found := errors.AsType[*damage.Error](p.Err()); err == nil || !found || d.Remedy != remedy {
			t.Errorf("got %v, want remedy %s", err, remedy)
		}
	}
	names, err := start(t).disk.List("ledger/db")
	ok(t, err)
	for _, name := range names {
		for i, kind := range rot.Kinds {
			if kind != rot.Remove && !inSample(i, len(rot.Kinds)) {
				continue
			}
			if name == "LOCK" || strings.HasSuffix(name, ".log") || kind != rot.Remove && !strings.HasSuffix(name, ".sst") && !strings.HasPrefix(name, "MANIFEST") {
				continue
			}
			t.Run(fmt.Sprint(name, " ", kind), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) { // the scrub pauses before it looks again
					p := start(t)
					_, err := rot.File(p.disk, "ledger/db/"+name, kind, rand.New(rand.NewPCG(1, 1)))
					ok(t, err)
					fails(t, p, damage.Rebuild)
				})
			})
		}
	}
	t.Run("no posting", func(t *testing.T) {
		p := start(t)
		ok(t, p.db.Delete(appendPostingKey(nil, mainSpace, tableWorkspace, systemWorkspace, 0), pebble.Sync))
		fails(t, p, damage.Rebuild)
	})
	t.Run("another envelope", func(t *testing.T) {
		p := start(t)
		ok(t, ledgertest.Tamper(p.disk, "ledger", 9, func(e *segments.Entry) { e[segments.Envelope][9]++ }))
		fails(t, p, damage.Rejoin)
	})
}

func TestScrubBesideWriter(t *testing.T) {
	p := newVictim(t, sectionSize, nil)
	done := make(chan struct{})
	var scrubs sync.WaitGroup
	scrubs.Go(func() {
		for more := true; more; {
			select {
			case <-done:
				more = false
			default:
			}
			var last uint64
			if err := p.Scrub(t.Context(), func(done, total uint64, _ int) error {
				if done < last || done > total {
					return fmt.Errorf("%d of %d are done, after %d", done, total, last)
				}
				last = done
				return nil
			}); err != nil {
				t.Error(err)
				return
			}
		}
	})
	rounds := uint64(20)
	if testing.Short() {
		rounds = 4
	}
	for i := range rounds {
		p.commit(p.b.NextN(50, 100))
		p.redact(10 + i)
		u := p.b.NextN(50, 100)
		for _, e := range u.Entries {
			p.want = append(p.want, e.Record)
		}
		ok(t, p.Stage(u), p.Promote(nil, p.b.Index, 1, 0), p.db.Compact(t.Context(), []byte{0}, []byte{255}, false))
	}
	close(done)
	scrubs.Wait()
	p.isWhole()
}

func BenchmarkScrub(b *testing.B) {
	s, err := Create(b.TempDir(), Options{})
	if err != nil {
		b.Fatal(err)
	}
	defer s.Close()
	for builder := ledgertest.NewBuilder(1); builder.Head.Size < 100_000 && err == nil; {
		err = s.Commit(builder.NextN(100, 250))
	}
	s.awaitBackground()
	for b.Loop() {
		if err := errors.Join(err, s.Scrub(b.Context(), func(uint64, uint64, int) error { return nil })); err != nil {
			b.Fatal(err)
		}
	}
}
