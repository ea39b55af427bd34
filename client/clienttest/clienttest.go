// Package clienttest runs a real Exonode node inside a test, and checks that changes are recorded.
//
//	func TestDelete(t *testing.T) {
//		node := clienttest.Start(t)
//		store := NewStore(node.Client())
//		if err := store.Delete("a"); err != nil {
//			t.Fatal(err)
//		}
//		if got := node.Entries("artifact.delete"); len(got) != 1 {
//			t.Errorf("%d entries, want 1", len(got))
//		}
//	}
//
// The node listens on loopback, accepts any kind, and is ready in a fraction of a second. Each test
// can have its own, also in parallel. Nothing remains after the test.
//
// [Recorded] checks that an operation doesn't change state without an entry, however it does that, and
// [Refused] that it changes nothing if policy refuses it. To see what else happens if the ledger refuses
// events or is down, use [Node.Refuse] and [Node.Stop].
//
// The node needs real time and a real network, so it doesn't work in a bubble of testing/synctest.
package clienttest

import (
	"context"
	"errors"
	"path/filepath"
	"testing"
	"time"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/internal/auditrun"
	"github.com/exonode/exonode/node/embedded"
)

// Node is a node that runs in the test's process. Its methods fail the test if they can't do their
// work, so call them on the test's goroutine.
type Node struct {
	t      testing.TB
	node   *embedded.Node
	client *client.Client
	mode   auditrun.Mode // of `exonode audit run`, or ""
	policy func(context.Context) error
}

// patience limits how long the node may take for anything.
const patience = time.Minute

// Start starts a node with an empty ledger. It stops when the test ends.
func Start(t testing.TB) *Node {
	t.Helper()
	s, err := embedded.New(filepath.Join(t.TempDir(), "node"), nil)
	if err != nil {
		t.Fatal(err)
	}
	n := &Node{t: t, node: s}
	n.mode, _, _ = auditrun.Running()
	auditrun.Count(n.Addr())
	t.Cleanup(n.close)
	n.Restart()
	if n.mode == auditrun.Refuse {
		n.apply(s.RefuseGated)
	} else {
		n.Accept()
	}
	if n.client, err = client.New(client.Config{Addresses: []string{n.Addr()}, Source: "test:" + t.Name()}); err != nil {
		t.Fatal(err)
	}
	return n
}

// do calls f, and fails the test if it returns an error.
func (n *Node) do(f func(context.Context) error) {
	n.t.Helper()
	if n.mode == auditrun.Away {
		return
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(n.t.Context()), patience)
	defer cancel()
	if err := f(ctx); err != nil {
		n.t.Fatal(err)
	}
}

func (n *Node) close() {
	if n.client != nil {
		if err := n.client.Close(); err != nil {
			n.t.Error(err)
		}
	}
	if err := errors.Join(n.report(), n.node.Close()); err != nil {
		n.t.Error(err)
	}
}

// report tells `exonode audit run` what the ledger has.
func (n *Node) report() error {
	if n.mode == "" || n.mode == auditrun.Away {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	if err := n.node.Start(ctx); err != nil { // the test may have stopped it
		return err
	}
	kinds, err := n.node.Kinds(ctx)
	if err != nil {
		return err
	}
	var notes []auditrun.Note
	for kind, entries := range kinds {
		notes = append(notes, auditrun.Note{Kind: kind, Entries: entries})
	}
	return auditrun.Add(notes...)
}

// Client returns a client of the node. It is closed when the test ends.
func (n *Node) Client() *client.Client { return n.client }

// Addr returns the node's address for [client.Config], as host:port. It stays the same after Stop and
// Restart.
func (n *Node) Addr() string { return n.node.Addr() }

// Entries returns the entries of a kind in order, or all entries if kind is "". It leaves out the
// cluster's own.
func (n *Node) Entries(kind string) []client.Entry {
	n.t.Helper()
	var all []client.Entry
	n.do(func(ctx context.Context) error {
		for e, err := range n.client.List(ctx, client.ListQuery{Filter: chain.Filter{Kind: kind}}) {
			if err != nil {
				return err
			}
			if e.Header.Workspace != system {
				all = append(all, e)
			}
		}
		return nil
	})
	return all
}

// system is the workspace of the cluster's own entries.
const system = "system"

// Register adds kinds with a gate to the catalog, unless they are in it. [client.Client.Do] works only for
// such kinds. All other events are accepted without it.
func (n *Node) Register(kinds ...string) {
	n.t.Helper()
	n.do(func(ctx context.Context) error { return n.node.Register(ctx, kinds...) })
	n.do(n.policy) // for these kinds, too
}

// apply changes the policy.
func (n *Node) apply(policy func(context.Context) error) {
	n.t.Helper()
	n.policy = policy
	n.do(policy)
}

// Refuse makes policy deny events of some kinds and permits for them. Without kinds, it denies
// everything; a kind that isn't in the catalog is then refused as unknown.
func (n *Node) Refuse(kinds ...string) {
	n.t.Helper()
	if len(kinds) == 0 {
		n.apply(n.node.RefuseAll)
		return
	}
	n.apply(func(ctx context.Context) error { return n.node.Refuse(ctx, kinds...) })
}

// Accept makes policy accept everything again.
func (n *Node) Accept() {
	n.t.Helper()
	n.apply(n.node.Allow)
}

// Stop stops the node: clients can't reach it until Restart. Events that were acknowledged stay.
func (n *Node) Stop() {
	n.t.Helper()
	if err := n.node.Stop(); err != nil {
		n.t.Fatal(err)
	}
}

// Restart starts the node again after Stop.
func (n *Node) Restart() {
	n.t.Helper()
	n.do(n.node.Start)
}
