package auditreport

import (
	"encoding/binary"
	"testing"

	"github.com/exonode/exonode/chain"
)

func TestTilesFromLeaves(t *testing.T) {
	var tree chain.Tree
	leaves, roots := make(tiles), map[uint64]chain.Hash{}
	for e := new(chain.Entry); e.Header.Sequence < 2<<16+300; e.Header.Sequence++ {
		binary.BigEndian.PutUint64(e.Leaf[:], e.Header.Sequence)
		leaves.add(e)
		tree.AppendLeaf(e.Leaf, nil)
		if tree.Size()%10_007 == 0 {
			roots[tree.Size()] = tree.Root()
		}
	}
	for size, want := range roots {
		if got, err := chain.RootAt(size, tree.Reader(leaves)); got != want {
			t.Errorf("%d entries have root %v (%v), want %v", size, got, err, want)
		}
	}
}
