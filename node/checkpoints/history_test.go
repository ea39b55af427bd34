package checkpoints

import (
	"encoding/json"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/checkpoint"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/fsm/verifier"
)

// history returns the history of n1's chain, and the number of passes that it has started.
func (c *cluster) history(beside ...*checkpoint.Note) (h *History, passes *int) {
	passes = new(int)
	n1 := c.members["n1"]
	size := n1.Size()
	return NewHistory(func() (chain.Source, func(), error) {
		*passes++
		return source{n1, size}, func() {}, nil
	}, beside...), passes
}

// recordAgain records a note in n1's chain, with the current voters.
func (c *cluster) recordAgain(note *checkpoint.Note) {
	var cosigners []string
	for _, v := range Voters(c.members["n1"].fsm.View()) {
		cosigners = append(cosigners, v.cosigner())
	}
	cp := &note.Checkpoint
	b, err := json.Marshal(catalog.ChainCheckpoint{TreeSize: int64(cp.Size), RootHash: cp.Root.String(), Cosigners: cosigners, Note: string(note.Bytes())})
	c.must(err)
	p := c.event(catalog.KindChainCheckpoint, "again", string(b))
	p.Workspace, p.Source, p.Principal = "system", "exonode:node", "node:n1"
	c.seal(p)
}

// TestHistoryNeedsOnePass checks that several policies share a pass, and that a verification replaces it.
func TestHistoryNeedsOnePass(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 1, nil)
		time.Sleep(time.Minute)
		first := c.policy()
		c.rotate()
		time.Sleep(time.Minute)
		last := c.policy()
		n1 := c.members["n1"]
		newest := c.await("n1", n1.Size()).Note

		alone, ownPasses := c.history(newest)
		fed, furtherPasses := c.history(newest)
		for size := range n1.Size() {
			fed.Want(size + 1)
		}
		feed := func(e *chain.Entry, s verifier.State) error {
			fed.Add(e, s)
			return nil
		}
		result, _ := verifier.Verify(t.Context(), verifier.Chain{Source: source{n1, n1.Size()}}, verifier.Observer{After: feed})
		c.must(result.Err())
		for _, h := range []*History{alone, fed} {
			for _, trust := range []*checkpoint.Policy{first, last} {
				if f, err := h.Follow(t.Context(), trust, nil); err != nil || !same(f.Policy, last) || f.Signed != n1.Size() {
					t.Errorf("the policy of %d entries leads to %+v, %v", trust.Size, f, err)
				}
			}
		}
		if *ownPasses != 1 || *furtherPasses != 0 {
			t.Errorf("%d passes alone, and %d after a verification", *ownPasses, *furtherPasses)
		}
		for size := uint64(1); size <= n1.Size(); size++ {
			if want, err := n1.RootAt(size); err != nil || fed.Root(size) != want {
				t.Errorf("the root of %d entries is %v, want %v: %v", size, fed.Root(size), want, err)
			}
		}
	})
}

// TestHistoryReadsAgainForLateCheckpoint checks that a checkpoint counts however late it is recorded.
func TestHistoryReadsAgainForLateCheckpoint(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 1, nil)
		time.Sleep(time.Minute)
		trust := c.policy()
		c.grow(3)
		late := c.await("n1", c.members["n1"].Size()).Note
		c.grow(40)
		c.recordAgain(late)
		for window, want := range map[int]int{treeWindow: 1, 30: 1, 8: 2} {
			h, passes := c.history()
			h.window = window
			if f, err := h.Follow(t.Context(), trust, nil); err != nil || f.Signed != late.Checkpoint.Size || *passes != want {
				t.Errorf("with a window of %d: %+v, %v, after %d passes", window, f, err, *passes)
			}
		}
	})
}

// TestHistoryRefusesCheckpointOfAnotherTree has a signed checkpoint with another root. chain.Verify compares only recent ones,
// so a forger could push it out of sight with entries of their own.
func TestHistoryRefusesCheckpointOfAnotherTree(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 1, nil)
		time.Sleep(time.Minute)
		trust := c.policy()
		c.grow(3)
		n1 := c.members["n1"]
		h, _ := c.history()
		replay := fsm.NewReplay()
		for r, err := range n1.records(t.Context(), 0, n1.Size()) {
			c.must(err)
			e, err := r.Check()
			c.must(err)
			c.must(replay.Check(&e))
			if r.Sequence != 1 {
				e.Leaf = chain.LeafHash(r.Header)
			}
			h.Add(&e, replay)
		}
		if f, err := h.Follow(t.Context(), trust, nil); !errors.Is(err, ErrBroken) {
			t.Errorf("%+v, %v", f, err)
		}
	})
}
