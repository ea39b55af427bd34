package checkpoints

import (
	"errors"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"encoding/json"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/fsm"
)

// rotate has the leader change the log's key, and seals the entry.
func (c *cluster) rotate() {
	c.t.Helper()
	entry, err := c.members[c.leader()].Rotate(c.t.Context())
	c.must(err)
	c.seal(c.rotation(entry, entry.NewKey))
}

func (c *cluster) rotation(entry catalog.ChainRotate, id string) fsm.Proposal {
	c.t.Helper()
	b, err := json.Marshal(entry)
	c.must(err)
	p := c.event(catalog.KindChainRotate, "rotate/"+id, string(b))
	p.Workspace, p.Source, p.Principal = "system", "exonode:node", fsm.NodePrincipal(nodeID(c.leader()))
	p.Verdict = c.members[c.leader()].fsm.View().Evaluate(&p, 0)
	return p
}

// TestRotate: after a rotation the new key signs, whoever leads, also after all started
// again; whoever trusts the old policy gets to the new one by the chain.
func TestRotate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		time.Sleep(time.Minute)
		old := c.policy()
		// One misses it, and asks for the key later.
		c.members["n3"].down.Store(true)
		c.rotate()
		rotation := c.members["n1"].Size() - 1
		c.members["n3"].down.Store(false)
		c.leading.Store("n2")
		c.grow(1)
		time.Sleep(time.Minute)
		now := c.policy()
		f := c.await("n1", c.members["n1"].Size())
		if _, err := now.Verify(f.Note); err != nil {
			t.Error(err)
		}
		if _, err := old.Verify(f.Note); err == nil {
			t.Error("the old key signs on")
		}
		for _, id := range c.order {
			m := c.members[id]
			m.start(nil)
			if k := m.key(m.fsm.View()); k == nil {
				t.Errorf("%s does not have the new key after its restart", id)
			}
		}
		followed, err := c.follow(c.members["n1"].Size(), old)
		if err != nil || !same(followed.Policy, now) || !slices.Equal(followed.Changes, []Change{{rotation, "log key"}}) {
			t.Errorf("the old policy leads to %+v, %v, want\n%s", followed, err, now)
		}
		if again, err := c.follow(c.members["n1"].Size(), now); err != nil || !same(again.Policy, now) || len(again.Changes) > 0 {
			t.Errorf("the new policy leads to %+v, %v", again, err)
		}
		// Twice in a row, without a checkpoint in between: whoever has an old key could write
		// as much, and it counts once the voters confirm it.
		c.rotate()
		c.rotate()
		if followed, err = c.follow(c.members["n1"].Size(), old); err != nil || !same(followed.Policy, now) || len(followed.Changes) != 1 || followed.Unconfirmed != c.members["n1"].Size()-1 {
			t.Errorf("after two more that nobody confirmed: %v, %v", followed, err)
		}
		c.grow(1)
		time.Sleep(time.Minute)
		if followed, err = c.follow(c.members["n1"].Size(), old); err != nil || !same(followed.Policy, c.policy()) || len(followed.Changes) != 3 || followed.Unconfirmed != 0 {
			t.Errorf("after two more: %v, %v", followed, err)
		}
	})
}

// A node that catches up may ask for a key that the others have already replaced. That is no fault of theirs.
func TestFetchKeyBehindARotation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		time.Sleep(time.Minute)
		n3 := c.members["n3"]
		behind := n3.fsm.View()
		n3.down.Store(true)
		c.rotate()
		n3.stop()
		n3.down.Store(false)

		var log strings.Builder
		n3.cfg.Log = slog.New(slog.NewTextHandler(&log, nil))
		n3.fetchKey(t.Context(), behind)
		if got := log.String(); !strings.Contains(got, "ignored a member's signing key") || strings.Contains(got, "level=WARN") {
			t.Errorf("the log must report the other key, without a warning:\n%s", got)
		}
	})
}

// TestRotateRefuses: no quorum that keeps the key, no rotation; and none without both
// signatures.
func TestRotateRefuses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		time.Sleep(time.Minute)
		n1 := c.members["n1"]
		if _, err := c.members["n2"].Rotate(t.Context()); !errors.Is(err, ErrRotate) {
			t.Errorf("by one that does not lead: %v", err)
		}
		if err := n1.serveOffer("n3", make([]byte, 32)); err == nil {
			t.Error("a key is taken from one that does not lead")
		}
		c.members["n2"].down.Store(true)
		c.members["n3"].down.Store(true)
		if _, err := n1.Rotate(t.Context()); !errors.Is(err, ErrRotate) {
			t.Errorf("with nobody to keep it: %v", err)
		}
		c.members["n2"].down.Store(false)
		good, err := n1.Rotate(t.Context())
		c.must(err)
		key := n1.fsm.View().Genesis().LogKey
		for name, change := range map[string]func(*catalog.ChainRotate){
			"no old signature": func(e *catalog.ChainRotate) { e.OldProof = e.NewProof },
			"no new signature": func(e *catalog.ChainRotate) { e.NewProof = e.OldProof },
			"another old key":  func(e *catalog.ChainRotate) { e.OldKey = e.NewKey },
			"the same key":     func(e *catalog.ChainRotate) { e.NewKey, e.NewProof = e.OldKey, e.OldProof },
			"not hexadecimal":  func(e *catalog.ChainRotate) { e.NewKey = "x" },
		} {
			e := good
			change(&e)
			if r := c.try(c.rotation(e, name)); r.Err == nil {
				t.Errorf("%s: sealed", name)
			}
		}
		if n1.fsm.View().Genesis().LogKey != key {
			t.Error("the key has changed")
		}
		c.seal(c.rotation(good, "good"))
		if n1.fsm.View().Genesis().LogKey == key {
			t.Error("the key has not changed")
		}
	})
}

// TestRotateTwice: two rotations are begun at once, and one of them is sealed: whichever
// it is, the log's key is not lost to the other.
func TestRotateTwice(t *testing.T) {
	for _, which := range []int{0, 1} {
		synctest.Test(t, func(t *testing.T) {
			c := newCluster(t, 3, nil)
			time.Sleep(time.Minute)
			var entries []catalog.ChainRotate
			for range 2 {
				entry, err := c.members["n1"].Rotate(t.Context())
				c.must(err)
				entries = append(entries, entry)
			}
			c.seal(c.rotation(entries[which], "one"))
			if r := c.try(c.rotation(entries[1-which], "other")); r.Err == nil {
				t.Error("the other one is sealed as well")
			}
			for _, id := range c.order {
				m := c.members[id]
				if m.key(m.fsm.View()) == nil {
					t.Errorf("%s does not have the log's key", id)
				}
			}
			c.grow(1)
			c.await("n2", c.members["n2"].Size())
		})
	}
}
