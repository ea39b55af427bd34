package ledger

import (
	"context"
	"errors"
	"io/fs"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/node/ledger/archive"
)

// TestEvictionReadsBack loses an object long after it was checked, while the listing still shows it.
func TestEvictionReadsBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMember(t, nil, nil)
		m.archiver.Window = archive.Window{}
		m.expect("", 0, false)
		<-time.After(archive.FreshFor + time.Second)
		lost := m.bucket.names(".payloads")[0]
		m.bucket.refuse = func(op, name string) error {
			if op == "get" && name == lost {
				return fs.ErrNotExist
			}
			return nil
		}
		m.archiver.Window, m.leads = archive.Window{Bytes: 1}, false
		m.expect("object: "+lost, 0, false)
		m.readsAll()
	})
}

// TestEvictionNeedsSavedState matters since a start must not need the archive.
func TestEvictionNeedsSavedState(t *testing.T) {
	m := newMember(t, nil, nil)
	m.archiver.Release = func() error { return errors.New("the state is not saved") }
	m.expect("the state is not saved", 0, false)
}

// TestFormerLeaderChangesNothing ends a node's term during a round. An old version, a redaction and a checkpoint are
// left for the next leader.
func TestFormerLeaderChangesNothing(t *testing.T) {
	m := newMember(t, nil, nil)
	m.expect("", 1500, false)
	m.bucket.locked[m.bucket.names(".payloads")[1]] = true
	m.redact(700)
	m.expect("a version is locked", 1500, true)
	clear(m.bucket.locked)
	delete(m.bucket.objects, m.bucket.names(".txt")[0])
	m.redact(10)
	var deposed atomic.Bool
	m.archiver.Leads = func(context.Context) bool { return !deposed.Load() }
	m.bucket.hook = func(op string) error {
		deposed.Store(true)
		if op == "put" || op == "drop" {
			t.Errorf("a follower sent the request %q", op)
		}
		return nil
	}
	m.expect("", 1500, true)
}

// TestOldVersionMayBeTheOnlyCopy overwrites an object after it was checked, just before its old versions are deleted.
func TestOldVersionMayBeTheOnlyCopy(t *testing.T) {
	m := newMember(t, nil, nil)
	m.expect("", 1500, false)
	name := m.bucket.names(".payloads")[0]
	var overwritten atomic.Bool
	m.bucket.refuse = func(op, _ string) error {
		if op == "versions" && !overwritten.Swap(true) {
			m.bucket.plant(name, "overwritten")
		}
		return nil
	}
	m.redact(10)
	m.expect("object: "+name, 1500, true)
	versions := m.bucket.objects[name]
	if len(versions) < 2 {
		t.Fatal("the right version was deleted")
	}
	m.bucket.objects[name] = versions[:len(versions)-1]
	m.expect("", 1500, false)
	m.readsAll()
	m.hasRightObjects()
}

// TestRewriteOfEvictedSegmentNeedsRoom leaves room for the segment's stub, but not for a whole segment.
func TestRewriteOfEvictedSegmentNeedsRoom(t *testing.T) {
	m := newMember(t, nil, nil)
	m.expect("", 1500, false)
	m.disk.TestingSetDiskUsage(vfs.DiskUsage{AvailBytes: spareBytes + 1<<20})
	m.redact(10)
	m.expect("too little to rewrite a segment", 1500, true)
	m.disk.TestingSetDiskUsage(vfs.DiskUsage{AvailBytes: 1 << 30})
	m.expect("", 1500, false)
	m.hasRightObjects()
}

// TestFollowerWaitsForOldVersions: a follower doesn't call a payload erased while an old version has it.
func TestFollowerWaitsForOldVersions(t *testing.T) {
	leader := newMember(t, nil, nil)
	leader.expect("", 1500, false)
	follower := newMember(t, leader.bucket, nil)
	follower.leads = false
	follower.expect("", 1500, false)
	leader.bucket.locked[leader.bucket.names(".payloads")[1]] = true
	leader.redact(700)
	follower.redact(700)
	leader.expect("a version is locked", 1500, true)
	follower.expect("", 1500, true)
	clear(leader.bucket.locked)
	leader.expect("", 1500, false)
	follower.expect("", 1500, false)
}

// TestArchiveBeyondTheChain restores a cluster that lacks the archive's newest entries. Only a leader can tell that
// from being behind. Neither can rule out that the newest object has payloads that were erased before the start.
func TestArchiveBeyondTheChain(t *testing.T) {
	old := newMember(t, nil, nil)
	old.commit(old.b.NextN(10, 40))
	old.closeSegment()
	old.sync()
	restored := newMember(t, old.bucket, nil)
	restored.epoch, restored.leads = 7, false
	ok(t, restored.archiver.Bucket.Claim(t.Context(), old.archiver.Status().Listing, 7))
	restored.expect("", 1500, true)
	restored.leads = true
	restored.expect("a history that this cluster has left", 1500, true)
}

// TestRedactionWaitsForLeftovers restores a cluster to the middle of an archived segment. The old object keeps a
// redacted payload, so no node may report the redaction as done: leadership can change.
func TestRedactionWaitsForLeftovers(t *testing.T) {
	old := newMember(t, nil, nil)
	old.commit(old.b.NextN(10, 40))
	old.closeSegment()
	old.sync()
	restored := newMember(t, old.bucket, nil)
	restored.epoch = 7
	ok(t, restored.archiver.Bucket.Claim(t.Context(), old.archiver.Status().Listing, 7))
	restored.redact(2000)
	for _, restored.leads = range []bool{false, true, false} {
		restored.sync()
		if pending, _ := restored.Erasing(); !pending {
			t.Errorf("the redaction is done on a node that leads: %t", restored.leads)
		}
	}
	for _, name := range old.bucket.names("") {
		if strings.Contains(name, "0000000000001500-") {
			delete(old.bucket.objects, name)
		}
	}
	restored.expect("", 1500, false)
}

// TestLeftoverDoesNotSplitUploads has more packs before another history's than one round verifies. The leftover must not
// count as this chain's meanwhile.
func TestLeftoverDoesNotSplitUploads(t *testing.T) {
	old := newMember(t, nil, nil, 700, 800, 900, 1000)
	old.commit(old.b.NextN(10, 40))
	old.closeSegment()
	old.sync()
	restored := newMember(t, old.bucket, nil, 700, 800, 900, 1000)
	restored.epoch = 7
	restored.commit(restored.b.NextN(50, 41))
	restored.closeSegment()
	ok(t, restored.archiver.Bucket.Claim(t.Context(), old.archiver.Status().Listing, 7))
	before := len(old.bucket.names(".headers"))
	restored.expect("a history that this cluster has left", 1500, true)
	if names := old.bucket.names(".headers"); len(names) != before+1 {
		t.Errorf("one segment was uploaded, and %d packs became %q", before, names)
	}
}

// TestWindowByAge moves the clock past the end of one segment after another.
func TestWindowByAge(t *testing.T) {
	m := newMember(t, nil, nil, 700, 800, 1000)
	m.archiver.Window = archive.Window{Age: time.Hour}
	evicted := uint64(0)
	for _, end := range []uint64{607, 700, 800, 1000, 1500} {
		h, err := chain.DecodeHeader(m.want[end-1].Header)
		ok(t, err)
		for _, beyond := range []time.Duration{0, 1} {
			m.archiver.Now = func() time.Time { return time.Unix(0, h.Time).Add(time.Hour + beyond) }
			if beyond > 0 {
				evicted = end
			}
			m.expect("", evicted, false)
		}
	}
}

// TestEvictionPastDamage damages a segment after its upload, on a node without peers. After a restart, its pack can't be
// compared with it. The later segments must still leave the disk.
func TestEvictionPastDamage(t *testing.T) {
	m := newMember(t, nil, nil)
	m.archiver.Window = archive.Window{}
	m.expect("", 0, false)
	m = m.join(m.bucket)
	ok(t, replaceFile(m.disk, "ledger/entries", "0000000000000000-0000000000000606.headers", nil), m.files.Reopen())
	m.expect("", 893, false)
}
