package ledger

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/node/ledger/archive"
)

// take hands the archive over to a member, as `exonode cluster take-archive` does.
func (m *member) take() {
	l, err := m.archiver.Bucket.Read(m.t.Context())
	ok(m.t, err)
	ok(m.t, m.archiver.Bucket.Take(m.t.Context(), l, m.epoch, m.Meta().Head.Size, m.Meta().Root))
}

// hold commits an entry of the kind that places a legal hold.
func (m *member) hold() {
	m.commit(m.b.Next(chain.Event{Workspace: systemWorkspace, Source: "s", ID: fmt.Sprint(len(m.want)), Kind: "chain.hold", Payload: []byte("{}")}))
}

// unchanged fails the test if work changes the bucket.
func (m *member) unchanged(work func()) {
	m.t.Helper()
	before := m.bucket.clone()
	work()
	if !maps.EqualFunc(before.objects, m.bucket.objects, slices.Equal) {
		m.t.Fatalf("the archive has changed from %q to %q", before.names(""), m.bucket.names(""))
	}
}

// TestClone lets the original publish something that its clone lacks. The clone may then be shorter or longer.
func TestClone(t *testing.T) {
	for name, act := range map[string]func(*member){
		"a hold":                         (*member).hold,
		"a redaction in an open segment": func(m *member) { m.redact(5000) },
		"a closed segment":               func(m *member) { m.commit(m.b.NextN(1, 40)); m.closeSegment() },
		"ten minutes":                    func(m *member) { m.commit(m.b.NextN(1, 40)); <-time.After(10 * time.Minute) },
		"a restart":                      func(m *member) { m.commit(m.b.NextN(1, 40)); *m = *m.join(m.bucket) },
	} {
		if testing.Short() && name != "a hold" {
			continue
		}
		for _, more := range []int{0, 20} {
			t.Run(fmt.Sprint(name, "/", more), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					original := newMember(t, nil, nil)
					original.expect("", 1500, false)
					original.commit(original.b.NextN(3, 40))
					act(original)
					original.sync()
					clone := newMember(t, original.bucket, nil)
					clone.commit(clone.b.NextN(more, 41))
					clone.redact(10)
					clone.closeSegment()
					clone.unchanged(func() { clone.expect("history: memory has a checkpoint of this epoch", 0, true) })
					clone.leads = false // a follower may only be behind, but it keeps its segments too
					clone.unchanged(func() { clone.expect("", 0, true) })
					original.readsAll()
				})
			})
		}
	}
}

// TestOtherHistoryDuringRound publishes a foreign checkpoint after the round has listed the bucket, before each of
// its changes in turn.
func TestOtherHistoryDuringRound(t *testing.T) {
	clone := newMember(t, nil, nil)
	clone.commit(clone.b.NextN(30, 41))
	clone.sync()
	name := clone.bucket.names(".txt")[0]
	for changes := 0; ; changes++ {
		m := newMember(t, nil, nil)
		m.archiver.Window = archive.Window{}
		m.expect("", 0, false)
		m.redact(10)
		m.closeSegment()
		done, lists, planted := 0, 0, false
		m.bucket.hook = func(op string) error {
			switch {
			case op == "put" || op == "drop":
				done++
			case op == "list" && done == changes:
				if lists++; !planted && (lists > 1 || changes > 0) { // the first listing is the survey
					m.bucket.plant(name, clone.bucket.objects[name]...)
					planted = true
				}
			}
			return nil
		}
		m.bucket.refuse = func(op, name string) error {
			if (op == "put" || op == "drop") && planted && !strings.HasSuffix(name, ".contested") {
				t.Errorf("after %d changes, the leader has missed the checkpoint before %s %s", changes, op, name)
			}
			return nil
		}
		m.sync()
		if !planted {
			if changes < 5 { // a checkpoint, payloads, their old versions, and the two objects of a new pack
				t.Errorf("only %d changes were tried", changes)
			}
			return
		}
	}
}

// TestErasureIsPublishedFirst matters if two histories erase at the same time.
func TestErasureIsPublishedFirst(t *testing.T) {
	m := newMember(t, nil, nil)
	m.expect("", 1500, false)
	stalled := errors.New("no quorum")
	m.archiver.Finalize = func(context.Context, uint64) error { return stalled }
	m.redact(10)
	m.unchanged(func() { m.expect("wait for a final checkpoint", 1500, true) })
	stalled = nil
	var puts []string
	m.bucket.refuse = func(op, name string) error {
		if op == "put" {
			puts = append(puts, name)
		}
		return nil
	}
	m.expect("", 1500, false)
	if len(puts) != 2 || !strings.Contains(puts[0], fmt.Sprintf("checkpoints/%016d", len(m.want))) {
		t.Errorf("the leader has written %q", puts)
	}
}

// TestErasureWithoutCheckpoints stands for a voter that can never verify its chain again.
func TestErasureWithoutCheckpoints(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMember(t, nil, nil)
		m.expect("", 1500, false)
		m.archiver.Finalize = func(context.Context, uint64) error { return errors.New("entries are lost") }
		m.redact(10)
		m.expect("wait for a final checkpoint", 1500, true)
		<-time.After(time.Minute)
		m.expect("", 1500, false)
		m.hasRightObjects()
	})
}

// TestCloneStartsFirst lets a clone publish before the original has published anything newer. The running original
// contests the archive, although the clone has its whole chain.
func TestCloneStartsFirst(t *testing.T) {
	original := newMember(t, nil, nil)
	original.expect("", 1500, false)
	clone := newMember(t, original.bucket, nil)
	clone.commit(clone.b.NextN(5, 41))
	clone.expect("", 1500, false)
	original.expect("history: ", 1500, false)
	clone.unchanged(func() {
		for seq := range uint64(20) {
			clone.redact(10 + seq)
			clone.expect("two histories of this epoch have used", 1500, true)
		}
	})
	ok(t, clone.ArchivedFuture(t.Context(), "chain", 0))
	original.readsAll()
	original.take()
	original.expect("", 1500, false)
	clone.unchanged(func() { clone.expect("was handed over", 1500, true) })
}

// TestTakeArchive lets a clone run far ahead of an original that had published nothing newer.
func TestTakeArchive(t *testing.T) {
	original := newMember(t, nil, nil)
	original.expect("", 1500, false)
	clone := newMember(t, original.bucket, nil)
	for range 40 {
		clone.hold()
		clone.sync()
	}
	original = original.join(original.bucket) // it was down meanwhile
	original.unchanged(func() { original.expect("history: ", 1500, false) })
	if err := original.ArchivedFuture(t.Context(), "chain", 0); err == nil {
		t.Error("the archive isn't ahead")
	}
	ok(t, original.ArchivedFuture(t.Context(), "chain", 1))
	original.take()
	ok(t, original.ArchivedFuture(t.Context(), "chain", 0))
	clone.redact(11) // its chain still begins with all of the original's
	clone.unchanged(func() { clone.expect("was handed over", 1500, true) })
	original.redact(10)
	original.expect("", 1500, false)
	original.hasRightObjects()
	clone.unchanged(func() { clone.expect("was handed over", 1500, true) })

	// The retired checkpoints don't hide a later one of a third history.
	third := newMember(t, nil, nil)
	third.commit(third.b.NextN(2, 42))
	third.sync()
	name := third.bucket.names(".txt")[0]
	original.bucket.objects[name] = third.bucket.objects[name]
	original.expect("history: ", 1500, false)
}

// TestRedactionInLeftover goes back to the middle of a segment, in which the lost history has redacted an entry.
func TestRedactionInLeftover(t *testing.T) {
	lost := newMember(t, nil, nil)
	lost.redact(2000)
	lost.closeSegment()
	lost.sync()
	m := newMember(t, lost.bucket, nil)
	m.epoch = 1
	m.take()
	m.expect("should stand, of these entries: 2000;", 1500, true)
	m.commit(m.b.NextN(5, 41))
	m.closeSegment()
	packs := len(m.bucket.names(".payloads"))
	m.expect("entries: 2000;", 1500, true)
	if len(m.bucket.names(".payloads")) != packs {
		t.Fatal("the redacted payload is back in the archive")
	}
	m.redact(2000)
	m.expect("don't reach it; each may", 1500, true)
	if len(m.bucket.names(".payloads")) == packs {
		t.Error("the segment is not uploaded")
	}
	m.hasRightObjects()
}

// TestIdleRequests compares the requests of an hour for an archive of five years with those for a new one.
func TestIdleRequests(t *testing.T) {
	idle := func(packs int) (pages int) {
		synctest.Test(t, func(t *testing.T) {
			m := newMember(t, nil, nil)
			m.expect("", 1500, false)
			for i := range packs { // to a follower, these are only ahead
				name := fmt.Sprintf("chain/segments/%016d-%016d-00", 1_000_000+i, 1_000_000+i)
				m.bucket.objects[name+".headers"], m.bucket.objects[name+".payloads"] = []string{""}, []string{""}
			}
			for i := range 2 * packs { // and these are retired
				m.bucket.objects[fmt.Sprintf("chain/checkpoints/%016d-%016x.txt", 1, i)] = []string{""}
			}
			m.take()
			m.leads = false
			ctx, cancel := context.WithTimeout(t.Context(), 70*time.Minute)
			defer cancel()
			time.AfterFunc(10*time.Minute, func() { m.bucket.requests.Store(0) })
			m.archiver.ForgetListing()
			m.archiver.Run(ctx)
			pages = int(m.bucket.requests.Load())
		})
		return pages
	}
	if young, old := idle(0), idle(fullOr(1800, 500)); young > 125 || old > young*3/2 {
		t.Errorf("an idle hour takes %d requests with a new archive, and %d with an old one", young, old)
	}
}
