package ledger_test

import (
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/node/ledger"
	"github.com/exonode/exonode/node/ledger/ledgertest"
)

// TestPrepareChangesNoResult prepares the right entries and wrong ones. The store must be unchanged until the commit,
// also after a crash, and complete afterwards.
func TestPrepareChangesNoResult(t *testing.T) {
	const before, after = 250, 270 // the commit completes a tile
	b := ledgertest.NewBuilder(1)
	earlier := []*chain.Update{b.NextN(240, 10), b.NextN(10, 10)}
	branch := *b
	other := branch.NextN(after-before, 11).Entries
	u := b.NextN(after-before, 10)
	own := u.Entries
	later := b.NextN(200, 10).Entries // enough to write all rows that wait
	for name, groups := range map[string][][]chain.Sealing{
		"all":            {own[:3], own[3:]},
		"the first":      {own[:10]},
		"twice":          {own[:10], own[:12]},
		"too many":       {own, later},
		"not the first":  {own[3:]},
		"with a gap":     {own[:3], own[4:]},
		"another branch": {other[:10]},
		"two branches":   {other[:3], own[3:]},
	} {
		t.Run(name, func(t *testing.T) {
			disk := vfs.NewCrashableMem()
			s, err := ledger.Create("ledger", options(disk))
			must(t, err)
			defer closeStore(t, s)
			s.TinyGenerations()
			check := func(size uint64) {
				t.Helper()
				must(t, s.Flush())
				crashed, err := ledger.Open("ledger", options(disk.CrashClone(vfs.CrashCloneCfg{})))
				must(t, err)
				defer closeStore(t, crashed)
				wantPrefix(t, s, size, earlier[0], earlier[1], u)
				wantPrefix(t, crashed, size, earlier[0], earlier[1], u)
			}
			must(t, s.Commit(earlier[0]), s.Commit(earlier[1]))
			for _, group := range groups {
				s.Prepare(group)
			}
			check(before)
			used := s.UsesPrepared(func() { must(t, s.Commit(u)) })
			if want := name == "all" || name == "the first" || name == "twice"; used != want {
				t.Errorf("the commit has used the work: %t, want %t", used, want)
			}
			check(after)
		})
	}
}

// wantPrefix checks that a store has the keys and the tree of exactly the first size entries.
func wantPrefix(t *testing.T, s *ledger.Store, size uint64, updates ...*chain.Update) {
	t.Helper()
	var tree chain.Tree
	for _, u := range updates {
		for _, e := range u.Entries {
			slot, found, err := s.Find(e.Key)
			must(t, err)
			if found != (e.Sequence < size) || found && slot.Sequence != e.Sequence {
				t.Fatalf("with %d entries, entry %d has slot %v (%t)", size, e.Sequence, slot, found)
			}
			if !found {
				continue
			}
			tree.Append(e.Header, nil)
			if root, err := s.RootAt(tree.Size()); err != nil || root != tree.Root() {
				t.Fatalf("the tiles give a wrong root for %d entries (%v)", tree.Size(), err)
			}
		}
	}
	if meta := s.Meta(); meta.Head.Size != size || meta.Root != tree.Root() {
		t.Fatalf("%d entries with root %v, want %d with %v", meta.Head.Size, meta.Root, size, tree.Root())
	}
}
