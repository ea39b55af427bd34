package ledger

import (
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cespare/xxhash/v2"
	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/node/ledger/ledgertest"
	"github.com/exonode/exonode/node/ledger/seek"
)

const (
	firstVolume = "ledger/db/names-000000.hashes"
	// A named store has two complete sections. Its first entries have their names in their headers.
	namedSize   = 2*sectionSize + 300
	firstNamed  = 200
	namedPeople = 40
	// These entries are requests, and that one was written in an emergency.
	oldRequest, newRequest = 500, namedSize - 20
	inEmergency, emergency = 700, 7
)

// samples are the entries whose subjects the tests look for.
var samples = []uint64{100, 300, 301, 303, oldRequest, inEmergency, 5000, 5001, 5003, namedSize - 50, namedSize - 49, newRequest}

func chartOf(seq uint64) string { return fmt.Sprint("chart/", seq) }
func userOf(seq uint64) string  { return fmt.Sprint("user/", seq%namedPeople) }

// named is a store with erasable names. Its purge only runs when a test asks for that.
type named struct{ *member }

func newEmptyNamed(t *testing.T, inject errorfs.InjectorFunc) named {
	p := &victim{t: t, disk: vfs.NewCrashableMem(), b: ledgertest.NewBuilder(1)}
	b := &memoryBucket{objects: map[string][]string{}, locked: map[string]bool{}}
	var disk vfs.FS = p.disk
	if inject != nil {
		disk = errorfs.Wrap(disk, inject)
	}
	var err error
	p.Store, err = Create("ledger", b.options(disk))
	ok(t, err)
	t.Cleanup(func() { _ = p.Close() })
	return named{p.join(b)}
}

func newNamed(t *testing.T, inject errorfs.InjectorFunc) named {
	n := newEmptyNamed(t, inject)
	for _, size := range []uint64{1000, sectionSize, namedSize} {
		n.commit(n.growTo(size))
		n.pause()
		if size < namedSize {
			n.closeSegment()
		}
	}
	return n
}

func (n named) growTo(size uint64) *chain.Update {
	u := n.b.Next()
	for seq := n.b.Head.Size; seq < size; seq++ {
		e := ledgertest.Event(seq, 10)
		e.Subject = chartOf(seq)
		e.Extensions = []chain.Extension{{Name: chain.ActorExtension, Value: userOf(seq)}}
		n.b.ErasableNames = seq >= firstNamed
		n.b.Verdict = nil
		if seq == inEmergency {
			n.b.Verdict = &chain.Verdict{Gate: "g", Decision: chain.Permit, PolicyHash: chain.Hash{1}, Profile: "thresholds/1", Emergency: emergency}
		}
		var beside []byte
		if seq == oldRequest || seq == newRequest {
			other := *n.b
			beside = other.Seal(&e).Envelope
			e.Payload = fmt.Appendf(nil, `{"envelope_hash":"%s","workspace":%q,"kind":%q,"source":"s"}`, chain.EnvelopeHash(beside), e.Workspace, e.Kind)
			e.Workspace = systemWorkspace
			e.Kind = escalateKind
			e.DropNames()
		}
		sealed := n.b.Seal(&e)
		sealed.Beside = beside
		u.Entries = append(u.Entries, sealed)
	}
	return u
}

// pause ends the purge's goroutine, and waits for the backfill.
func (n named) pause() {
	n.indexHooks().PausePurge()
	n.awaitBackground()
}

// purge does all the work on the name index.
func (n named) purge() {
	n.t.Helper()
	for range 2 {
		ok(n.t, n.indexHooks().Purge(n.t.Context()))
		n.awaitBackground()
	}
	n.files.AwaitPlans() // tests go on to change the bucket
}

func (n named) restarted(disk *vfs.MemFS) named {
	next := named{n.reopened(disk, n.bucket.options(nil)).join(n.bucket)}
	next.pause()
	next.SetExpiry(n.erasures.Expiry())
	return next
}

// sweep records that the agents' payloads have expired, except for some open entries.
func (n named) sweep(open ...uint64) {
	sweep := &chain.Sweep{Size: n.b.Head.Size, Rules: []chain.Cutoff{{What: "agent.*", Before: n.b.Head.Time}}, Open: open}
	n.commit(n.b.Next(chain.Event{Workspace: systemWorkspace, Source: "s", ID: fmt.Sprint(sweep.Size), Kind: chain.ExpireKind, Payload: sweep.Encode()}))
	n.SetExpiry(n.erasures.Expiry().With(sweep))
	for seq, r := range n.want {
		n.want[seq] = n.erasures.Expiry().Hide(r)
	}
}

// findsAll compares searches and counts with a filter over all entries.
func (n named) findsAll() {
	n.t.Helper()
	headers := make([]chain.Header, len(n.want))
	for seq := range n.want {
		var err error
		headers[seq], err = n.want[seq].NamedHeader()
		ok(n.t, err)
	}
	filters := []chain.Filter{
		{Actor: userOf(300)}, {Actor: userOf(303), Workspace: "team-0"}, {Actor: "nobody"},
		{Actor: userOf(301), Subject: chartOf(301)}, {Actor: userOf(300), Subject: chartOf(301)},
	}
	if testing.Short() {
		filters = filters[1:4]
	}
	for _, seq := range fullOr(samples, []uint64{300, oldRequest, 5000, namedSize - 50}) {
		filters = append(filters, chain.Filter{Subject: chartOf(seq)})
	}
	r := n.Reader(n.t.Context(), ReachPeers)
	for i, f := range filters {
		var got, want []uint64
		for seq := range headers {
			if f.Match(&headers[seq]) {
				want = append(want, uint64(seq))
			}
		}
		q := seek.Query{Filter: f, To: n.b.Head.Size, Reverse: i%2 == 1, Brief: i%3 == 0}
		for rec, err := range r.Search(n.t.Context(), q) {
			ok(n.t, err)
			if h, err := rec.NamedHeader(); err != nil || !f.Match(&h) {
				n.t.Fatalf("%+v yields entry %d without its names: %v", f, rec.Sequence, err)
			}
			got = append(got, rec.Sequence)
		}
		slices.Sort(got)
		var count total
		q.Counter = &count
		for _, err := range r.Search(n.t.Context(), q) {
			ok(n.t, err)
			count++
			if n.Unindexed() == 0 && !n.indexHooks().VolumeDamaged(0) {
				n.t.Fatalf("the count of %+v reads an entry", f)
			}
		}
		if !slices.Equal(got, want) || int(count) != len(want) {
			n.t.Fatalf("%+v finds %d and counts %d, want %d", f, got, count, want)
		}
	}
}

// hasHash reports whether a file of the database has the hash of an entry's subject.
func (n named) hasHash(seq uint64) bool {
	hash := binary.BigEndian.AppendUint64(nil, xxhash.Sum64String(chartOf(seq)))
	rest := hash[1:6] // the bytes that a row has
	files, err := n.disk.List("ledger/db")
	ok(n.t, err)
	return slices.ContainsFunc(files, func(name string) bool {
		content, _ := readWhole(n.disk, "ledger/db/"+name) // Pebble may have removed it
		return strings.Contains(string(content), string(rest))
	})
}

func (n named) hasRightHashes() {
	n.t.Helper()
	for _, seq := range samples[1:] {
		want := n.want[seq].HasNames() && seq/sectionSize < n.b.Head.Size/sectionSize
		if n.hasHash(seq) != want {
			n.t.Fatalf("a file has the hash of entry %d: %t", seq, !want)
		}
	}
}

func TestNamesAreErased(t *testing.T) {
	for tier, move := range map[string]func(named){
		"plain":      func(named) {},
		"compressed": func(n named) { ok(n.t, n.compress()) },
		"archived":   func(n named) { n.expect("", sectionSize, false) },
	} {
		if testing.Short() && tier != "archived" { // that store has plain segments too
			continue
		}
		t.Run(tier, func(t *testing.T) {
			n := newNamed(t, nil)
			n.redact(301) // before its section is saved
			n.findsAll()
			n.purge()
			move(n)
			n.hasRightHashes()
			for _, erase := range []func(){
				func() {
					for _, seq := range []uint64{100, 303, 5000, namedSize - 50, newRequest} {
						n.redact(seq)
					}
				},
				func() { n.sweep(emergency, 5001) },
				func() { n.sweep() },
			} {
				erase()
				n.findsAll()
				ok(t, n.scrub())
				n.sync()
				if pending, _ := n.Erasing(); !pending || n.indexHooks().VolumeDamaged(0) {
					t.Fatalf("before the purge, the erasure is pending: %t; or the scrub has found damage", pending)
				}
				n.purge()
				if pending, obstacle := n.Erasing(); pending {
					t.Fatalf("the erasure is still pending: %v", obstacle)
				}
				n.findsAll()
				n.hasRightHashes()
			}
			n.commit(n.growTo(3 * sectionSize)) // the open section still had hashes of gone names
			n.purge()
			n.findsAll()
			n.hasRightHashes()
		})
	}
}

// TestNamePurgeIsInterrupted fails each write of a purge in turn. The store then tries again, and so does a copy that lost power.
func TestNamePurgeIsInterrupted(t *testing.T) {
	var left atomic.Int64
	n := newNamed(t, func(op errorfs.Op) error {
		writes := op.Kind.ReadOrWrite() == errorfs.OpIsWrite && op.Kind != errorfs.OpFileClose
		if writes && strings.Contains(op.Path, "names-") && left.Add(-1) == 0 {
			return syscall.ENOSPC
		}
		return nil
	})
	n.purge()
	n.sync()
	for i, seq := range []uint64{5000, 5001, 5003, 300} { // create, write, sync, rename
		if !inSample(i, 3) {
			continue
		}
		n.redact(seq)
		n.sync()
		left.Store(int64(i) + 1)
		err := n.indexHooks().Purge(t.Context())
		if pending, _ := n.Erasing(); !pending || !errors.Is(err, syscall.ENOSPC) {
			t.Fatalf("write %d: the purge returns %v, and the erasure is pending: %t", i, err, pending)
		}
		crashed := n.disk.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: 50, RNG: rand.New(rand.NewPCG(seq, 1))})
		for _, m := range []named{n.restarted(crashed), n} {
			m.findsAll()
			m.purge()
			m.hasRightHashes()
		}
	}
}

func TestNamePurgeRunsByItself(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newEmptyNamed(t, nil)
		n.commit(n.growTo(namedSize))
		time.Sleep(10 * time.Second) // the purge saves every five seconds
		n.hasRightHashes()
		n.redact(5000)
		time.Sleep(time.Second)
		n.hasRightHashes()
	})
}

// TestCountsDuringNamePurge: a redaction lowers the count at once, wherever the purge is.
func TestCountsDuringNamePurge(t *testing.T) {
	n := newNamed(t, nil)
	r := n.Reader(t.Context(), ReachPeers)
	var purges sync.WaitGroup
	count := func() uint64 {
		found, _, err := r.CountEvents(chain.Filter{Actor: userOf(1)}, namedSize)
		ok(t, err)
		return found
	}
	want := count()
	for seq := uint64(firstNamed + 1); seq < namedSize; seq += 5 * namedPeople {
		var err error
		purges.Go(func() { err = n.indexHooks().Purge(t.Context()) })
		n.redact(seq)
		want--
		during := count()
		purges.Wait()
		if after := count(); during != want || after != want || err != nil {
			t.Fatalf("after the redaction of entry %d, the counts are %d and %d, want %d; the purge returns %v", seq, during, after, want, err)
		}
	}
}

// TestNamesAreDerivedAgain takes the name index away. While the archive lacks envelopes, searches must fail, and not miss them.
func TestNamesAreDerivedAgain(t *testing.T) {
	n := newNamed(t, nil)
	n.redact(300)
	n.purge()
	n.expect("", sectionSize, false)
	ok(t, n.disk.Remove(firstVolume))
	n.findsAll()

	n.awaitBackground()
	n.files.AwaitPlans()
	object := n.bucket.names(".payloads")[1]
	versions := n.bucket.objects[object]
	delete(n.bucket.objects, object)
	ok(t, n.files.Reopen())
	n.purge()
	n.indexHooks().PauseBackfill() // its next attempt could read the bucket while the object is put back
	_, _, err := n.Reader(t.Context(), ReachPeers).CountEvents(chain.Filter{Actor: userOf(1)}, namedSize)
	if !IsArchiveFailure(err) || n.Unindexed() != sectionSize {
		t.Fatalf("without an object, the count returns %v, and %d entries aren't indexed", err, n.Unindexed())
	}
	n.files.AwaitPlans()
	n.bucket.objects[object] = versions
	n.index.RetryBackfill()
	n.purge()
	n.findsAll()
	n.hasRightHashes()
}

func TestNamesAfterCatchUp(t *testing.T) {
	n := newEmptyNamed(t, nil)
	u := n.growTo(namedSize)
	u.Redact = []chain.Redaction{{Sequence: 300}}
	for _, e := range u.Entries {
		n.want = append(n.want, e.Record)
	}
	n.want[300].Envelope = nil
	ok(t, n.Stage(u), n.Promote(u.State, 1, 1, 0))
	n.pause()
	n.purge()
	n.findsAll()
	n.hasRightHashes()
	n.forget(t, 0, 1) // as before the backfill
	n.findsAll()
}

// TestNamesAfterRebuild rebuilds the database while the only envelope with names in the newest section is damaged.
func TestNamesAfterRebuild(t *testing.T) {
	const last = 2 * sectionSize
	n := newEmptyNamed(t, nil)
	n.commit(n.growTo(last + 1))
	n.pause()
	n.purge()
	n.redact(300)
	ok(t, n.Close())
	damaged := strings.Replace(readAll(t, n.disk, firstData), chartOf(last), strings.ToUpper(chartOf(last)), 1)
	ok(t, replaceFile(n.disk, "ledger/entries", n.disk.PathBase(firstData), []byte(damaged)))
	ok(t, Rebuild("ledger", n.bucket.options(n.disk), plainFolder{target: n.Meta()}, func(uint64) {}))
	n = n.restarted(n.disk)
	n.purge()
	n.heal(true, peerOf(n.want, nil))
	found, _, err := n.Reader(t.Context(), ReachPeers).CountEvents(chain.Filter{Subject: chartOf(last)}, last+1)
	if found != 1 || err != nil || n.hasHash(300) || !n.hasHash(301) {
		t.Errorf("the count returns %d, %v; a file has the redacted hash: %t, another: %t", found, err, n.hasHash(300), n.hasHash(301))
	}
}

// TestLostNames records a loss, and then brings the objects back.
func TestLostNames(t *testing.T) {
	for i, suffixes := range [][]string{{".payloads"}, {".payloads", ".headers"}} {
		if !inSample(i, 2) {
			continue
		}
		n := newNamed(t, nil)
		n.purge()
		n.expect("", sectionSize, false)
		objects := maps.Clone(n.bucket.objects)
		for _, suffix := range suffixes {
			delete(n.bucket.objects, n.bucket.names(suffix)[0])
		}
		ok(t, n.files.Reopen())
		n.SetLosses(chain.Losses{{First: 0, Last: 999, Headers: len(suffixes) > 1}})
		n.sync()
		n.purge()
		count := func(seq uint64) uint64 {
			found, _, err := n.Reader(t.Context(), ReachPeers).CountEvents(chain.Filter{Subject: chartOf(seq)}, namedSize)
			ok(t, err)
			return found
		}
		if n.hasHash(300) || count(300) != 0 || count(1000) != 1 || n.Unindexed() > 0 {
			t.Fatalf("without %s, a file has the hash: %t; counts: %d lost, %d kept; unindexed: %d", suffixes, n.hasHash(300), count(300), count(1000), n.Unindexed())
		}
		maps.Copy(n.bucket.objects, objects)
		n.sync()
		n.purge()
		n.findsAll()
	}
}

func TestNameIndexIsChecked(t *testing.T) {
	original := newNamed(t, nil)
	original.sweep()
	original.purge()     // the segments still have the expired names,
	original.redact(303) // and the volume has a redacted one
	ok(t, original.Close())
	verify := func(n named) error {
		s, err := OpenReadOnly("ledger", n.bucket.options(copyDisk(n.disk)))
		ok(t, err)
		defer s.Close()
		see, wait := s.Source().StartIndexCheck(t.Context(), false, nil)
		see([]chain.Entry{{Record: n.want[5003]}})
		return wait()
	}
	ok(t, verify(original))

	forged, err := original.indexHooks().VolumeWithout(5003)
	ok(t, err)
	flipped := []byte(readAll(t, original.disk, firstVolume))
	flipped[len(flipped)/2] ^= 1
	for fault, file := range map[string][]byte{"flipped": flipped, "cut": flipped[:3000], "forged": forged} {
		if testing.Short() && fault != "forged" {
			continue
		}
		n := original.restarted(copyDisk(original.disk))
		ok(t, replaceFile(n.disk, "ledger/db", n.disk.PathBase(firstVolume), file))
		if verify(n) == nil {
			t.Errorf("the verifier accepts a %s volume", fault)
		}
		ok(t, n.scrub())
		n.purge()
		n.findsAll()
		n.hasRightHashes()
	}

	n := original.restarted(copyDisk(original.disk))
	ok(t, n.db.Delete(sectionKey(namedSectionPrefix, 1), pebble.Sync), n.Close())
	if verify(n) == nil || n.restarted(n.disk).scrub() == nil {
		t.Error("a check accepts a section that isn't marked")
	}
}

// TestNoNamesNoDownloads: without erasable names, the backfill needs no object of payloads.
func TestNoNamesNoDownloads(t *testing.T) {
	m := newMember(t, nil, nil, 1000)
	m.expect("", 1500, false)
	delete(m.bucket.objects, m.bucket.names(".payloads")[2])
	ok(t, m.files.Reopen())
	m.forget(t, 0)
	ok(t, m.indexHooks().Backfill(t.Context(), 1))
	if m.Unindexed() > 0 || m.indexHooks().Volumes() > 0 {
		t.Errorf("%d entries aren't indexed, and the name index has %d volumes", m.Unindexed(), m.indexHooks().Volumes())
	}
}
