package checkpoints

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/exonode/exonode/chain/checkpoint"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/node/checkpoints/signing"
)

// TestForgotten checks that a voter without its signing history never signs with its old keys
// again. It cosigns with new keys once voters with a history have confirmed them. If no voter has
// one, as on copies of all disks, nothing becomes final.
func TestForgotten(t *testing.T) {
	settle := time.Minute
	if testing.Short() {
		settle = 15 * time.Second // until a round succeeds, the leader tries every second
	}
	for _, n := range []int{1, 3} {
		synctest.Test(t, func(t *testing.T) {
			c := newCluster(t, 3, func(_ string, cfg *Config) { cfg.MLDSA = true })
			time.Sleep(time.Minute)
			before := c.policy()
			var old []string
			for _, id := range c.order[:n] {
				m := c.members[id]
				old = append(old, m.vkey(0), m.vkey(1))
				m.stop()
				m.forget()
				m.start(nil) // without its ML-DSA key, which it must give up all the same
				m.stop()
				m.start(func(_ string, cfg *Config) { cfg.MLDSA = true })
				if slices.Contains(old, m.vkey(0)) || slices.Contains(old, m.vkey(1)) {
					t.Errorf("%s signs on with a key of which it forgot what it signed", id)
				}
				if why := m.Status().Problem; !strings.Contains(why, ErrNamed.Error()) {
					t.Errorf("%s says %q", id, why)
				}
			}
			time.Sleep(settle)
			c.grow(1)
			if n == 3 {
				if why := c.never().Problem; !strings.Contains(why, ErrUnconfirmed.Error()) {
					t.Errorf("nothing is final since %q", why)
				}
				return
			}
			n1 := c.members["n1"]
			if f := c.await("n1", n1.Size()); !f.Signed[nodeID("n1")] || n1.Status().Problem != "" {
				t.Errorf("it does not cosign any more: %+v", n1.Status())
			}
			if f, err := c.follow(n1.Size(), before); err != nil || !same(f.Policy, c.policy()) {
				t.Errorf("who trusted its old keys comes to %+v, %v", f, err)
			}
		})
	}
}

// TestDamagedMemory checks that the error for a damaged signing history tells the operator to
// remove only that file, not the data. The node signs again without the file.
func TestDamagedMemory(t *testing.T) {
	for name, want := range map[string]string{cosignMemory: "cluster recover", logMemory: ""} {
		synctest.Test(t, func(t *testing.T) {
			c := newCluster(t, 3, nil)
			time.Sleep(time.Minute)
			n1 := c.members["n1"]
			n1.stop()
			n1.disk.m[name] = append(n1.disk.m[name], '}')
			_, err := Signed("signed", n1.disk, n1.fsm.View().Origin())
			_, opens := Open(Config{Identity: n1.cfg.Identity, Keys: "keys", Signed: "signed", FS: n1.disk, Ledger: n1.cfg.Ledger, Log: n1.cfg.Log, Now: time.Now})
			for _, err := range []error{err, opens} {
				if !errors.Is(err, signing.ErrDamaged) || !strings.Contains(err.Error(), "signed/"+name) ||
					!strings.Contains(err.Error(), "move only that file away") || !strings.Contains(err.Error(), want) {
					t.Errorf("%s: %v", name, err)
				}
			}
			delete(n1.disk.m, name)
			n1.start(nil)
			time.Sleep(time.Minute)
			c.grow(1)
			if f := c.await("n1", n1.Size()); !f.Signed[nodeID("n1")] {
				t.Errorf("without %s it does not sign: %+v", name, n1.Status())
			}
		})
	}
}

// TestForgottenSlow checks that the leader waits for a slow voter if that voter's old keys are
// needed to confirm another voter's new ones.
func TestForgottenSlow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, func(id string, cfg *Config) {
			call := cfg.Call
			cfg.Call = func(ctx context.Context, to, method string, request []byte) ([]byte, error) {
				if to == nodeID("n2") && method == MethodCosign {
					select {
					case <-time.After(2 * grace):
					case <-ctx.Done():
					}
				}
				return call(ctx, to, method, request)
			}
		})
		time.Sleep(time.Minute)
		n3 := c.members["n3"]
		n3.stop()
		n3.forget()
		n3.start(nil)
		time.Sleep(time.Minute)
		c.grow(1)
		if f := c.await("n1", n3.Size()); !f.Signed[nodeID("n3")] {
			t.Errorf("signed by %v", f.Signed)
		}
	})
}

// TestForgottenUnrecorded checks that a voter without its signing history gives up its keys even
// if the chain has none of its signatures.
func TestForgottenUnrecorded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		n3 := c.members["n3"]
		n3.down.Store(true)
		time.Sleep(time.Minute)
		n3.down.Store(false)
		c.grow(1)
		if f := c.await("n1", n3.Size()); !f.Signed[nodeID("n3")] {
			t.Fatalf("signed by %v", f.Signed)
		}
		old := n3.vkey(0)
		n3.stop()
		n3.start(nil)
		if n3.vkey(0) != old {
			t.Error("it has another key, though it remembers")
		}
		n3.stop()
		n3.forget()
		n3.start(nil)
		if n3.vkey(0) == old {
			t.Error("it signs on with a key of which it forgot what it signed")
		}
	})
}

// TestForgottenBeforeGenesis checks that a voter without its signing history gives up its keys
// even if it has lost its chain too.
func TestForgottenBeforeGenesis(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		time.Sleep(time.Minute)
		n3 := c.members["n3"]
		old := n3.vkey(0)
		n3.stop()
		n3.forget()
		n3.start(func(_ string, cfg *Config) { cfg.View = func() *fsm.View { return new(fsm.View) } })
		if n3.vkey(0) == old {
			t.Error("it signs on with a key of which it forgot what it signed")
		}
	})
}

// TestNothingForgotten checks that a voter keeps its keys if it was confirmed but never signed.
func TestNothingForgotten(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		n3 := c.members["n3"]
		n3.down.Store(true)
		time.Sleep(time.Minute)
		if !slices.ContainsFunc(n3.fsm.View().Trusted(), func(c fsm.Cosigner) bool { return slices.Contains(c.Keys, n3.vkey(0)) }) {
			t.Fatal("nobody confirmed it")
		}
		old := n3.vkey(0)
		n3.stop()
		n3.start(nil)
		if n3.vkey(0) != old {
			t.Error("it gave up a key that signed nothing")
		}
	})
}

// TestForgottenFork checks that a voter can't create a fork by losing its signing history. It
// made a checkpoint final with one other voter, and forgot it. It must not make a contradictory
// one final with the third voter, which only knows an older final checkpoint.
func TestForgottenFork(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		time.Sleep(time.Minute)
		n1, n2, n3 := c.members["n1"], c.members["n2"], c.members["n3"]
		c.leading.Store("n3")
		n1.down.Store(true)
		c.grow(1)
		older := c.await("n2", n2.Size())
		time.Sleep(5 * time.Second)
		n2.down.Store(true)
		n1.down.Store(false)
		c.seal(c.event("agent.exit", "x", `{}`), "n1", "n3")
		final := c.await("n3", n3.Size()).Note.Checkpoint

		n3.stop()
		n3.down.Store(true)
		n1.stop()
		n1.restore()
		c.leading.Store("n2")
		n2.down.Store(false)
		n1.start(nil)
		c.must(n1.servePublish(t.Context(), older.Bytes))
		for id := range older.Signed { // removing a signature doesn't help either
			less := &checkpoint.Note{Checkpoint: older.Note.Checkpoint}
			for _, s := range older.Note.Signatures {
				if !strings.HasSuffix(s.Name, "/"+id) {
					less.Add(s)
				}
			}
			if err := n1.servePublish(t.Context(), less.Bytes()); !errors.Is(err, checkpoint.ErrQuorum) {
				t.Errorf("without %s's signature: %v", id, err)
			}
		}
		c.seal(c.event("agent.exit", "x", `{"another":true}`), "n1", "n2")
		time.Sleep(time.Minute)
		if f := n2.Final().Note.Checkpoint; f.Size >= final.Size {
			t.Errorf("%d entries are final with root %v, and %d with root %v", final.Size, final.Root, f.Size, f.Root)
		}
		if why := n2.Status().Problem; !strings.Contains(why, ErrUnconfirmed.Error()) {
			t.Errorf("nothing is final since %q", why)
		}
	})
}
