package chain_test

import (
	"fmt"
	"testing"

	"github.com/exonode/exonode/chain"
)

// TestRecordedCheckpoints: what a chain.checkpoint says of an earlier tree is held against the
// chain, wherever the two stand.
func TestRecordedCheckpoints(t *testing.T) {
	sizes, backs := []int{1, 5, 255, 256, 257, 511, 513, 1000}, []int{0, 1, 3, 200, 256, 300, 999, 1000}
	if testing.Short() {
		sizes, backs = []int{1, 513}, []int{0, 1, 300}
	}
	for _, n := range sizes {
		before := newTestChain(t, n)
		for _, back := range backs {
			if back > n {
				continue
			}
			size, right := n-back, chain.EmptyRoot()
			if size > 0 {
				right = newTestChain(t, size).tree.Root()
			}
			for _, after := range []int{0, 600} { // the batch is full, or the last one
				for _, forged := range []bool{false, true} {
					c, root := before.fork(), right
					if forged {
						root[3]++
					}
					c.add(t, chain.SealInput{Event: systemEvent("chain.checkpoint", "c", fmt.Sprintf(`{"tree_size":%d,"root_hash":"%v"}`, size, root))})
					c.addEvents(t, after)
					r, err := verify(t, c, chain.VerifyOptions{})
					if forged {
						wantBad(t, err, uint64(n), chain.PartRoot)
					} else if err != nil || r.Checkpoints != 1 {
						t.Fatalf("%d of %d entries, %d after: %d checkpoints, %v", size, n, after, r.Checkpoints, err)
					}
				}
			}
		}
	}
	c := newTestChain(t, 5)
	c.add(t, chain.SealInput{Event: systemEvent("chain.checkpoint", "c", fmt.Sprintf(`{"tree_size":6,"root_hash":"%v"}`, chain.Hash{}))})
	_, err := verify(t, c, chain.VerifyOptions{})
	wantBad(t, err, 5, chain.PartRoot)
}

// TestCheckpointFromAnywhere: verification that starts in the middle has the roots from there on,
// and passes over what it can't know.
func TestCheckpointFromAnywhere(t *testing.T) {
	c := newTestChain(t, 700)
	for _, size := range []int{100, 400, 650} {
		c.add(t, chain.SealInput{Event: systemEvent("chain.checkpoint", fmt.Sprint(size),
			fmt.Sprintf(`{"tree_size":%d,"root_hash":"%v"}`, size, newTestChain(t, size).tree.Root()))})
	}
	prefix := *c
	prefix.records = c.records[:300]
	first, err := chain.Verify(t.Context(), &prefix, chain.VerifyOptions{})
	if err != nil {
		t.Fatal(err)
	}
	if r, err := verify(t, c, chain.VerifyOptions{Start: first.Start()}); err != nil || r.Checkpoints != 2 {
		t.Errorf("%d checkpoints, %v", r.Checkpoints, err)
	}
}
