package clienttest

import (
	"context"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/internal/auditrun"
)

// deliverFor is how long Recorded waits for an entry that a queue may still deliver.
var deliverFor = 3 * time.Second

// Recorded runs op, and fails the test if op changed the state without leaving an entry in the
// ledger. State returns anything that differs if the state does, such as a hash of a table, or a map's
// text from fmt.Sprint.
//
// If kinds are given, an entry of one of them must exist. Entries of other tests in the same ledger
// count, too, so give parallel tests their own: see [Start].
func Recorded[S comparable](t testing.TB, c *client.Client, state func() S, op func(), kinds ...string) {
	t.Helper()
	before := state()
	ctx, cancel := context.WithTimeout(context.WithoutCancel(t.Context()), deliverFor)
	defer cancel()
	from := uint64(0)
	known := false
	if head, err := c.Head(ctx); err == nil {
		from = head.Size
		known = true
	}
	op()
	if state() == before {
		return
	}
	change := changeIn(t, kinds)
	wait := deliverFor
	if _, again := reported.Load(change); again {
		wait /= 10 // in a loop, only the first failure takes long
	}
	ctx, cancel = context.WithTimeout(context.WithoutCancel(t.Context()), wait)
	defer cancel()
	if known && left(ctx, c, from, kinds) {
		return
	}
	report(t, change)
	switch {
	case !known:
		t.Error("the state changed although no ledger answered: change it only after the entry is in the ledger")
	case len(kinds) > 0:
		t.Errorf("the state changed without an entry of kind %q: record the change", kinds)
	default:
		t.Error("the state changed without an entry in the ledger: record the change")
	}
}

// Refused runs op while policy refuses events of some kinds, and fails the test if op changed the state
// all the same. Without kinds, policy refuses everything. Afterwards, it accepts everything again.
func Refused[S comparable](t testing.TB, n *Node, state func() S, op func(), kinds ...string) {
	t.Helper()
	before := state()
	n.Refuse(kinds...)
	op()
	n.Accept()
	if state() == before {
		return
	}
	change := changeIn(t, kinds)
	change.Refused = true
	report(t, change)
	t.Errorf("the state changed although policy refused the event (%q): ask first, with Do, or record first", kinds)
}

// changeIn describes a change found by a function that a test called.
func changeIn(t testing.TB, kinds []string) auditrun.Change {
	_, file, line, _ := runtime.Caller(2)
	return auditrun.Change{Test: t.Name(), File: filepath.ToSlash(file), Line: line, Kinds: strings.Join(kinds, " or ")}
}

var reported sync.Map // of auditrun.Change

// report tells `exonode audit run` about a change.
func report(t testing.TB, change auditrun.Change) {
	t.Helper()
	if _, again := reported.LoadOrStore(change, true); again {
		return
	}
	if err := auditrun.Add(auditrun.Note{Change: &change}); err != nil {
		t.Error(err)
	}
}

// left reports whether the ledger gets an entry from a sequence on before ctx ends.
func left(ctx context.Context, c *client.Client, from uint64, kinds []string) bool {
	for e, err := range c.Watch(ctx, client.WatchQuery{From: from, AllWorkspaces: true}) {
		if err != nil {
			return false
		}
		if e.Header.Workspace != system && (len(kinds) == 0 || slices.Contains(kinds, e.Header.Kind)) {
			return true
		}
	}
	return false
}
