package ledger

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/checkpoint"
	"github.com/exonode/exonode/node/ledger/archive"
	"github.com/exonode/exonode/node/ledger/ledgertest"
	"github.com/exonode/exonode/node/ledger/segments"
	"github.com/exonode/exonode/test/kit/level"
)

// member is a store with an archive.
type member struct {
	*victim
	bucket   *memoryBucket
	archiver *archive.Archiver
	leads    bool
	epoch    uint64
}

// newMember returns a leader with about 1,500 entries in closed segments that can be evicted. ends says where
// else they end, which differs between nodes.
func newMember(t *testing.T, b *memoryBucket, inject errorfs.InjectorFunc, ends ...int) *member {
	var p *victim
	if inject == nil && len(ends) == 0 {
		p = copyEvictable(t)
	} else { // a copy is fully synced, so a crash would lose less
		p = newEvictable(t, ends...)
	}
	if b == nil {
		b = &memoryBucket{objects: map[string][]string{}, locked: map[string]bool{}}
	}
	var disk vfs.FS = p.disk
	if inject != nil {
		disk = errorfs.Wrap(disk, inject)
	}
	var err error
	p.Store, err = Open("ledger", b.options(disk))
	ok(t, err)
	p.awaitBackground() // or the indexer might read from the archive, beside a test that counts requests
	return p.join(b)
}

// newEvictable returns the closed store of a new member.
func newEvictable(t *testing.T, ends ...int) *victim {
	p := newVictim(t, 600, nil)
	for _, end := range append(ends, 1500, 1500+archive.KeepEntries) {
		p.closeSegment()
		p.commit(p.b.NextN(end-len(p.want), 40))
	}
	p.awaitBackground()
	ok(t, p.compress(), p.Close())
	return p
}

// evictable is the original that copyEvictable copies. The tests of the archive aren't parallel.
var evictable *victim

// copyEvictable is like newEvictable without further ends, but builds the store only once.
func copyEvictable(t *testing.T) *victim {
	if evictable == nil {
		evictable = newEvictable(t)
	}
	e, b := evictable, *evictable.b
	p := &victim{Store: e.Store, t: t, disk: copyDisk(e.disk), b: &b, want: slices.Clone(e.want), unredacted: slices.Clone(e.unredacted)}
	t.Cleanup(func() { _ = p.Close() })
	return p
}

func (p *victim) join(b *memoryBucket) *member {
	m := &member{victim: p, bucket: b, leads: true}
	ok(p.t, p.write("remember", p.rememberArchive))
	m.archiver = newArchiver(p.Store, Archiving{
		ChainID: "chain", Window: Window{Bytes: 1}, Lock: time.Hour, Now: time.Now, Release: func() error { return nil },
		Epoch: func() uint64 { return m.epoch }, Leads: func(context.Context) bool { return m.leads },
		Checkpoint: func() (uint64, []byte) {
			c := checkpoint.Checkpoint{Origin: fmt.Sprint("chain/", m.epoch), Size: p.Meta().Head.Size, Root: p.Meta().Root}
			return c.Size, []byte(c.Text() + "\n— chain c2lnbmF0dXJl\n")
		},
	})
	return m
}

// sync does all the work that is due, and returns the problems.
func (m *member) sync() (problems string) {
	m.t.Helper()
	ok(m.t, m.compress())
	for range 2 {
		m.archiver.ForgetListing()
		for rounds := 0; m.archiver.Round(m.t.Context()); rounds++ {
			if rounds > 20 {
				m.t.Fatal("the rounds don't end")
			}
		}
	}
	m.files.AwaitPlans()
	for _, p := range m.Usage().Archive.Problems {
		problems += fmt.Sprintf("%s: %s\n", p.Kind, p.Text)
	}
	return problems
}

func (m *member) expect(problem string, archived uint64, erasing bool) {
	m.t.Helper()
	problems := m.sync()
	pending, obstacle := m.Erasing()
	if got := m.Usage().Archived.Entries; !strings.Contains(problems, problem) || problem == "" && problems != "" || got != archived || pending != erasing {
		m.t.Fatalf("problems: %q, %d entries only in the archive, erasing: %t (%v); want %q, %d, %t", problems, got, pending, obstacle, problem, archived, erasing)
	}
}

func (m *member) hasRightObjects() {
	m.t.Helper()
	m.hasRightEnvelopes(slices.Concat(slices.Collect(maps.Values(m.bucket.objects))...), span{0, 1500})
	m.hasRightFiles()
}

// read returns an entry, bypassing the cache.
func (m *member) read(seq uint64) (chain.Record, error) {
	ok(m.t, m.files.Reopen())
	defer m.files.AwaitPlans()
	return m.Record(seq)
}

func TestArchive(t *testing.T) {
	leader := newMember(t, nil, nil, 1000)
	follower := newMember(t, leader.bucket, nil, 700, 1200)
	follower.leads = false
	follower.expect("", 0, false)
	if len(leader.bucket.objects) > 0 {
		t.Fatalf("a follower wrote %v", leader.bucket.names(""))
	}
	both := []*member{leader, follower}
	for _, m := range both {
		m.expect("", 1500, false)
		m.readsAll()
		ok(t, m.scrub())
	}
	for _, name := range leader.bucket.names("") {
		if want := strings.HasSuffix(name, ".headers") || strings.Contains(name, "checkpoints"); leader.bucket.locked[name] != want {
			t.Errorf("%s is locked: %t", name, !want)
		}
	}
	if n := len(leader.bucket.names(".txt")); n != 1 {
		t.Errorf("the archive has %d checkpoints", n)
	}
	for _, m := range both {
		m.redact(10)
		m.redact(301)
		m.expire("agent.*", 1100)
	}
	// The follower waits for the leader's work, also after a restart. It does that work once it leads.
	follower.expect("", 1500, true)
	ok(t, follower.Close())
	follower = follower.reopened(follower.disk, leader.bucket.options(nil)).join(leader.bucket)
	follower.SetExpiry(leader.erasures.Expiry())
	leader.leads = false
	for _, m := range []*member{follower, leader} {
		m.expect("", 1500, false)
		m.readsAll()
		m.hasRightObjects()
	}
}

// TestArchiveIsNotTrusted replaces evicted objects. Each fault is named, and none yields a wrong entry.
func TestArchiveIsNotTrusted(t *testing.T) {
	m := newMember(t, nil, nil)
	m.expect("", 1500, false)
	before := m.bucket.clone()
	m.redact(20)
	m.expect("", 1500, false)
	// Well-formed objects that lack a payload, or have other entries.
	thinner := newMember(t, nil, nil)
	thinner.redact(21)
	thinner.sync()
	forged := &victim{t: t, disk: vfs.NewCrashableMem(), b: ledgertest.NewBuilder(1)}
	var err error
	forged.Store, err = Create("ledger", small(forged.disk))
	ok(t, err)
	forged.commit(forged.b.NextN(607, 41))
	forged.closeSegment()
	ok(t, forged.compress(), forged.Close())

	headers, payloads := m.bucket.names(".headers")[0], m.bucket.names(".payloads")[0]
	flipped := []byte(m.bucket.objects[payloads][0])
	flipped[30] ^= 1
	for _, test := range []struct {
		name     string
		versions []string
		want     error
	}{
		{headers, nil, fs.ErrNotExist},
		{payloads, nil, fs.ErrNotExist},
		{payloads, []string{string(flipped)}, segments.ErrChanged},
		{payloads, []string{""}, segments.ErrChanged},
		{payloads, thinner.bucket.objects[payloads], segments.ErrLacks},
		{headers, []string{forged.entryFiles()["0000000000000000-0000000000000606.headers"]}, segments.ErrChanged},
		{payloads, []string{forged.entryFiles()["0000000000000000-0000000000000606.payloads"]}, segments.ErrChanged},
	} {
		right := m.bucket.objects[test.name]
		m.bucket.objects[test.name] = test.versions
		if test.versions == nil {
			delete(m.bucket.objects, test.name)
		}
		if r, err := m.read(21); !errors.Is(err, test.want) || !IsEntryDamage(err) || m.Err() != nil {
			t.Errorf("with a wrong %s, read %v, %v; want %v", test.name, r, err, test.want)
		}
		m.expect("object: "+test.name, 1500, false)
		m.bucket.objects[test.name] = right
		m.expect("", 1500, false)
	}
	// An old version doesn't bring a redacted payload back, and is replaced.
	m.bucket.objects[payloads] = before.objects[payloads]
	if r, err := m.read(20); err != nil || r.Envelope != nil {
		t.Errorf("read %v, %v", r, err)
	}
	m.expect("", 1500, false)
	m.hasRightObjects()
}

// TestEvictionNeedsRightCopy changes an object after it was checked. The follower keeps its segment, and the leader
// replaces the object.
func TestEvictionNeedsRightCopy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMember(t, nil, nil)
		m.archiver.Window = archive.Window{}
		m.expect("", 0, false)
		name := m.bucket.names(".payloads")[0]
		m.bucket.objects[name] = []string{"changed"}
		m.archiver.Window, m.leads = archive.Window{Bytes: 1}, false
		m.expect("object: "+name, 0, false)
		m.readsAll()
		m.leads = true
		m.expect("", 1500, false)
		m.readsAll()
	})
}

func TestArchiveDown(t *testing.T) {
	m := newMember(t, nil, nil)
	m.expect("", 1500, false)
	m.bucket.hook = func(string) error { return errors.New("connection refused") }
	if _, err := m.read(30); !IsEntryDamage(err) || !strings.Contains(err.Error(), "connection refused") {
		t.Errorf("read: %v", err)
	}
	// Lookups, commits, redactions, the scrub and a start don't need the archive.
	m.redact(30)
	m.expect("unavailable: connection refused", 1500, true)
	ok(t, m.scrub(), m.Close())
	m = m.reopened(m.disk, m.bucket.options(nil)).join(m.bucket)
	h, _ := chain.DecodeHeader(m.want[40].Header)
	if slot, _, err := m.Find(h.Key()); err != nil || slot.Sequence != 40 {
		t.Errorf("found %v, %v", slot, err)
	}
	m.bucket.hook = nil
	m.bucket.locked[m.bucket.names(".payloads")[0]] = true
	m.expect("erasure: old versions", 1500, true)
	clear(m.bucket.locked)
	m.expect("", 1500, false)
	m.hasRightObjects()
}

func TestRedactionDuringUpload(t *testing.T) {
	m := newMember(t, nil, nil)
	puts := 0
	m.bucket.hook = func(op string) error {
		if op == "put" {
			if puts++; puts == 4 { // after the claim, the checkpoint and the headers
				m.redact(50)
			}
		}
		return nil
	}
	m.expect("", 1500, false)
	m.hasRightObjects()
}

func TestArchiveOfAnotherEpoch(t *testing.T) {
	old := newMember(t, nil, nil)
	old.closeSegment()
	old.expect("", 1500, false)
	// The restored cluster has fewer entries, and continues differently.
	restored := newMember(t, old.bucket, nil, 900)
	old.commit(old.b.NextN(10, 40))
	old.closeSegment()
	old.sync()
	before := old.bucket.clone()
	restored.epoch = 7
	restored.redact(60)
	restored.commit(restored.b.NextN(20, 41))
	restored.closeSegment()
	restored.expect("owner: memory belongs to epoch 0", 0, true)
	if !maps.EqualFunc(before.objects, old.bucket.objects, slices.Equal) {
		t.Fatal("the archive has changed")
	}
	ok(t, restored.archiver.Bucket.Claim(t.Context(), restored.archiver.Status().Listing, 7))
	restored.expect("a history that this cluster has left", 1500, true)
	if problems := old.sync(); !strings.Contains(problems, "belongs to epoch 7") {
		t.Errorf("the old cluster has problems %q", problems)
	}
	for _, name := range before.names("") {
		if strings.Contains(name, "0000000000005596-") {
			delete(old.bucket.objects, name)
		}
	}
	restored.expect("", 1500, false)
	restored.readsAll()
	restored.hasRightObjects()
}

// TestArchiveCrash crashes at every write to the disk or the bucket, while segments are uploaded, erased and evicted.
func TestArchiveCrash(t *testing.T) {
	level.RaceNightly(t)
	crashes := &crasher{rng: rand.New(rand.NewPCG(2, 2))}
	m := newMember(t, nil, crashes.inject)
	crashes.bucket = m.bucket
	m.bucket.hook = func(op string) error {
		if op == "put" || op == "drop" {
			crashes.crash()
		}
		return nil
	}
	disks := crashes.during(m.disk, func() {
		m.sync()
		m.redact(70)
		m.sync()
	})
	if len(disks) < 20 {
		t.Fatalf("only %d crashes", len(disks))
	}
	for i, disk := range disks {
		if !inSample(i, 17) {
			continue
		}
		q := m.reopened(disk, crashes.buckets[i].options(nil)).join(crashes.buckets[i])
		if len(q.want) < len(m.want) {
			q.want[70] = q.unredacted[70]
		}
		q.expect("", 1500, false)
		q.want = q.want[:1500]
		for r, err := range q.Scan(chain.Filter{}, 0, 1500, false) {
			ok(t, err)
			if string(r.Envelope) != string(q.want[r.Sequence].Envelope) {
				t.Fatalf("crash %d: entry %d is wrong", i, r.Sequence)
			}
		}
		q.unredacted = q.unredacted[:1500]
		q.hasRightObjects()
		ok(t, q.Close())
	}
}

// TestLostStub loses the stub of evicted entries, on a node without peers. The archive supplies them.
func TestLostStub(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMember(t, nil, nil)
		m.expect("", 1500, false)
		ok(t, replaceFile(m.disk, "ledger/entries", "0000000000000000-0000000000000606.archived", []byte("damaged")))
		m.heal(true)
		ok(t, m.scrub())
		synctest.Wait()
		m.readsAll()
		m.expect("", 1500, false)
		m.readsAll()
	})
}

// TestCatchUpFromArchive stages the archive's entries, and evicts them before they are promoted.
func TestCatchUpFromArchive(t *testing.T) {
	leader := newMember(t, nil, nil)
	leader.closeSegment()
	leader.sync()
	p := &victim{t: t, disk: vfs.NewCrashableMem(), b: leader.b, want: leader.want, unredacted: leader.unredacted}
	var err error
	p.Store, err = Create("ledger", leader.bucket.options(p.disk))
	ok(t, err)
	defer p.Close()
	m := p.join(leader.bucket)
	m.leads, m.epoch = false, 99 // it doesn't know the epoch yet
	m.sync()
	for r, err := range m.FromArchive(t.Context(), 0, 1<<20) {
		ok(t, err)
		h, _ := chain.DecodeHeader(r.Header)
		e := chain.Sealing{Record: r, Hash: chain.HeaderHash(r.Header), Time: h.Time, Key: h.Key(), Kind: h.Kind, Principal: h.Principal}
		ok(t, m.Stage(&chain.Update{Entries: []chain.Sealing{e}}))
		if r.Sequence%500 == 499 {
			m.closeSegment()
		}
	}
	m.expect("", 1000, false)
	ok(t, m.files.Reopen())
	m.bucket.hook = func(string) error { m.Staged(); return nil } // it needs the writer's lock
	if header, err := m.StagedHeader(30); err != nil || string(header) != string(m.want[30].Header) {
		t.Errorf("an evicted staged header is %x, %v", header, err)
	}
	m.files.AwaitPlans()
	m.bucket.hook = nil
	// A start needs no archive, although staged entries are only there.
	down := m.bucket.clone()
	down.hook = func(string) error { return errors.New("connection refused") }
	s, err := Open("ledger", down.options(p.disk.CrashClone(vfs.CrashCloneCfg{})))
	ok(t, err)
	ok(t, s.Close(), m.Promote([]byte("state"), 1, 1, 0))
	m.epoch = 0
	m.expect("", 1500, false)
	m.readsAll()
	if err := errors.Join(m.Close(), LeaveArchive("ledger", small(p.disk))); err == nil || !strings.Contains(err.Error(), "only in the archive") {
		t.Errorf("leave the archive: %v", err)
	}
}

// TestRedactionDuringDownload erases the local copy of an envelope while its pack is being examined.
func TestRedactionDuringDownload(t *testing.T) {
	m := newMember(t, nil, nil)
	var redacted atomic.Bool
	m.bucket.hook = func(op string) error {
		if op == "get" && !redacted.Swap(true) {
			m.redact(50)
			return m.compress()
		}
		return nil
	}
	m.expect("", 1500, false)
	m.readsAll()
	m.hasRightObjects()
}

// TestWrongPackWithExpiredPayloads loses the headers of a pack. Its payloads then can't be rewritten.
func TestWrongPackWithExpiredPayloads(t *testing.T) {
	m := newMember(t, nil, nil)
	m.expect("", 1500, false)
	name := m.bucket.names(".headers")[0]
	delete(m.bucket.objects, name)
	m.expire("agent.*", 500)
	m.expect("object: "+name, 1500, true)
}

// TestRefusedObject has one object in cold storage, and one with a locked version. The other work continues, and
// the attempts become rare.
func TestRefusedObject(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMember(t, nil, nil, 1000)
		m.expect("", 1500, false)
		names := m.bucket.names(".payloads")
		var refused, drops atomic.Int32
		m.bucket.locked[names[1]] = true
		m.bucket.refuse = func(op, name string) error {
			if op == "drop" {
				drops.Add(1)
			} else if op == "get" && name == names[0] {
				refused.Add(1)
				return errors.New("it is in cold storage")
			}
			return nil
		}
		for _, seq := range []uint64{10, 700, 1200} {
			m.redact(seq)
		}
		m.closeSegment()
		m.expect("cold storage", 1500, true)
		if m.Unerased() != 1 || len(m.bucket.names(".payloads")) == len(names) {
			t.Fatalf("%d redactions wait, and the archive has %v", m.Unerased(), m.bucket.names(".payloads"))
		}
		for range 200 {
			<-time.After(archive.LongestPause)
			m.archiver.Round(t.Context())
		}
		m.expect("a version is locked", 1500, true)
		if refused.Load() > 50 || drops.Load() > 50 {
			t.Errorf("%d downloads and %d deletions were tried", refused.Load(), drops.Load())
		}
		m.bucket.refuse = nil
		clear(m.bucket.locked)
		<-time.After(time.Hour)
		m.expect("", 1500, false)
		m.hasRightObjects()
	})
}

// TestFullBucketGetsHeadersOnce matters since a locked version cannot be deleted.
func TestFullBucketGetsHeadersOnce(t *testing.T) {
	m := newMember(t, nil, nil)
	m.bucket.refuse = func(op, name string) error {
		if op == "put" && strings.HasSuffix(name, ".payloads") {
			return errors.New("the bucket is full")
		}
		return nil
	}
	m.expect("the bucket is full", 0, false)
	m.bucket.refuse = nil
	m.expect("", 1500, false)
	if n := len(m.bucket.objects[m.bucket.names(".headers")[0]]); n != 1 {
		t.Errorf("the headers have %d versions", n)
	}
}

func TestBrokenConnectionIsNoChange(t *testing.T) {
	m := newMember(t, nil, nil)
	m.expect("", 1500, false)
	for _, cause := range []error{io.EOF, syscall.EIO} {
		m.bucket.refuse = func(op, _ string) error {
			if op == "get" {
				return fmt.Errorf("download: %w", cause)
			}
			return nil
		}
		if _, err := m.read(30); !IsArchiveFailure(err) || !strings.Contains(err.Error(), "download") {
			t.Errorf("after %v, the error is: %v", cause, err)
		}
	}
}

func TestSearchByTimeWithoutArchive(t *testing.T) {
	m := newMember(t, nil, nil)
	m.expect("", 1500, false)
	m.bucket.hook = func(string) error { return errors.New("connection refused") }
	ok(t, m.files.Reopen())
	h, _ := chain.DecodeHeader(m.want[1510].Header)
	for r, err := range m.Scan(chain.Filter{TimeFrom: h.Time}, 0, 1600, false) {
		if err != nil || r.Sequence != 1510 {
			t.Errorf("the first result is entry %d, %v", r.Sequence, err)
		}
		return
	}
	t.Error("nothing was found")
}

// TestArchivePastDamage has a damaged segment, and no peer. The later segments must still leave the disk.
func TestArchivePastDamage(t *testing.T) {
	m := newMember(t, nil, nil)
	ok(t, replaceFile(m.disk, "ledger/entries", "0000000000000000-0000000000000606.payloads", nil), m.files.Reopen())
	m.sync() // finds the damage
	m.expect("unavailable: entries 0 to 606", 893, false)
}

// TestRepairAfterEviction evicts a segment after the repair has found damage in it.
func TestRepairAfterEviction(t *testing.T) {
	m := newMember(t, nil, nil)
	m.expect("", 1500, false)
	r := repairer{store: m.Store, left: span{5, 6}}
	ok(t, r.step(t.Context()))
	m.readsAll()
}
