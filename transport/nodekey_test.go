package transport_test

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"errors"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/exonode/exonode/transport"
)

func successor(t *testing.T, id *transport.Identity) *transport.Identity {
	t.Helper()
	next, err := id.Next()
	if err != nil {
		t.Fatal(err)
	}
	return next
}

// TestRecordedKey checks, in both directions, which of a node's keys a peer accepts.
func TestRecordedKey(t *testing.T) {
	first := identity("a")
	second := successor(t, first)
	third := successor(t, second)
	for name, c := range map[string]struct {
		recorded, used *transport.Identity
		retired        bool
	}{
		"an empty ledger":           {nil, third, false},
		"two missed rotations":      {first, third, false},
		"the recorded key":          {second, second, false},
		"the first key":             {second, first, true},
		"the previous key":          {third, second, true},
		"a rotation of an old copy": {second, successor(t, successor(t, first)), true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				a, b := newWorld(t).pair(t, func(cfg *transport.Config) {
					cfg.Key = func(nodeID string) ed25519.PublicKey {
						if c.recorded == nil || nodeID != first.NodeID() {
							return nil
						}
						return c.recorded.PublicKey()
					}
				})
				if err := a.SetIdentity(c.used); err != nil {
					t.Fatal(err)
				}
				var calling, called error
				if c.retired {
					calling, called = transport.ErrRetiredKey, transport.ErrWrongIdentity
				}
				for _, class := range []transport.Class{transport.ClassCall, transport.ClassFetch, transport.ClassJoin} {
					a.echo(class)
					b.echo(class)
					if _, err := a.call(b, class, "echo", ""); !errors.Is(err, calling) {
						t.Errorf("%s from the node: got %v, want %v", class, err, calling)
					}
					// ErrRetiredKey would make the peer shut down.
					if _, err := b.call(a, class, "echo", ""); !errors.Is(err, called) || errors.Is(err, transport.ErrRetiredKey) {
						t.Errorf("%s to the node: got %v, want %v", class, err, called)
					}
				}
			})
		})
	}
}

func TestRotationClosesConnections(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var recorded atomic.Pointer[transport.Identity]
		recorded.Store(identity("a"))
		a, b := newWorld(t).pair(t, func(cfg *transport.Config) {
			cfg.Key = func(nodeID string) ed25519.PublicKey {
				if id := recorded.Load(); id.NodeID() == nodeID {
					return id.PublicKey()
				}
				return nil
			}
		})
		ended := make(chan error, 2)
		for from, to := range map[*node]*node{a: b, b: a} {
			to.echo(transport.ClassCall)
			to.Handle(transport.ClassCall, "wait", func(ctx context.Context, _ transport.Peer, _ []byte) ([]byte, error) {
				<-ctx.Done()
				return nil, ctx.Err()
			})
			go func() {
				_, err := from.call(to, transport.ClassCall, "wait", "")
				ended <- err
			}()
		}
		synctest.Wait()
		next := successor(t, identity("a"))
		if err := a.SetIdentity(next); err != nil {
			t.Fatal(err)
		}
		recorded.Store(next)
		b.Recheck()
		for range 2 {
			if err := <-ended; !errors.Is(err, transport.ErrInterrupted) {
				t.Errorf("a call with the old key: %v", err)
			}
		}
		before := time.Now()
		for from, to := range map[*node]*node{a: b, b: a} {
			if _, err := from.call(to, transport.ClassCall, "echo", ""); err != nil || !time.Now().Equal(before) {
				t.Errorf("the next call from %s, after %v: %v", from.host, time.Since(before), err)
			}
		}
	})
}

func TestSaveIdentity(t *testing.T) {
	dir := t.TempDir()
	first, err := transport.CreateIdentity(dir)
	if err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(dir, transport.KeyFile)
	old, _ := os.ReadFile(path)
	next := successor(t, successor(t, first))
	if err := next.Save(dir); err != nil {
		t.Fatal(err)
	}
	loaded, err := transport.LoadIdentity(dir)
	if err != nil || loaded.NodeID() != first.NodeID() || !bytes.Equal(loaded.Keys().Bytes(), next.Keys().Bytes()) {
		t.Fatalf("loaded %v, %v", loaded, err)
	}
	text, _ := os.ReadFile(path)
	if files, _ := os.ReadDir(dir); len(files) != 1 || bytes.Contains(text, old) {
		t.Errorf("the old key may still be in %v", files)
	}
	// A damaged file must not give the node another ID.
	for name, damaged := range map[string][]byte{"truncated": text[:len(text)-40], "another key": append(old, text[len(old):]...)} {
		if err := os.WriteFile(path, damaged, 0o600); err != nil {
			t.Fatal(err)
		}
		if id, err := transport.LoadIdentity(dir); err == nil {
			t.Errorf("%s: loaded %v", name, id)
		}
	}
}
