package fsm_test

import (
	"fmt"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/node/ledger/ledgertest"
)

// TestReaches asks a follower for each tree of its leader's, from an empty chain and from a started one.
func TestReaches(t *testing.T) {
	s := &installTest{t: t, leader: newReplica(t, ledgertest.NewMemory())}
	h := newHistory(t)
	logs := []*raft.Log{h.servers("n1"), h.genesis(gates.Development)}
	s.leader.apply(logs...)
	var trees []chain.Meta
	for i := range 4 {
		l := h.batch(s.leader.View().Revision(), h.event(fmt.Sprint(i), "{}"))
		s.leader.apply(l)
		logs = append(logs, l)
		trees = append(trees, s.leader.store.Meta())
	}
	last := trees[len(trees)-1]
	logs = append(logs, h.batch(s.leader.View().Revision(), h.event("0", "{}"))) // a duplicate adds no entry

	store := s.open(vfs.NewMem())
	defer store.Close()
	follower, _, _ := s.machine(store)
	for _, applied := range []int{0, 2} {
		follower.ApplyBatch(logs[:applied])
		before := store.Meta()
		reaches := func(size uint64, root chain.Hash) uint64 {
			rest := func(yield func(*raft.Log, error) bool) {
				for _, l := range logs[applied:] {
					if !yield(l, nil) {
						return
					}
				}
			}
			index, err := follower.Reaches(rest, size, root)
			if err != nil {
				t.Fatal(err)
			}
			return index
		}
		for _, tree := range trees {
			if got := reaches(tree.Head.Size, tree.Root); got != tree.Applied {
				t.Errorf("%d entries: got index %d, want %d", tree.Head.Size, got, tree.Applied)
			}
			if got := reaches(tree.Head.Size, chain.Hash{1}); got != 0 {
				t.Errorf("%d entries with another root: got index %d", tree.Head.Size, got)
			}
		}
		if got := reaches(last.Head.Size+1, last.Root); got != 0 {
			t.Errorf("more entries than the log has: got index %d", got)
		}
		if store.Meta() != before || follower.View().Meta() != before {
			t.Errorf("the chain has changed from %+v to %+v", before, store.Meta())
		}
	}
	follower.ApplyBatch(logs)
	if got := store.Meta(); got.Head != last.Head || got.Root != last.Root {
		t.Errorf("afterwards, the log leads to %+v, want %+v", got, last)
	}
}
