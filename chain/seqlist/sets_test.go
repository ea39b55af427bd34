package seqlist_test

import (
	"slices"
	"testing"

	"github.com/exonode/exonode/chain/seqlist"
)

// TestSets compares the operations with those on bits, for all sets of four sequences.
func TestSets(t *testing.T) {
	set := func(bits int) (seqs []uint64) {
		for seq := range uint64(4) {
			if bits&(1<<seq) != 0 {
				seqs = append(seqs, seq)
			}
		}
		return seqs
	}
	for a := range 16 {
		for b := range 16 {
			if got := seqlist.Union(set(a), set(b)); !slices.Equal(got, set(a|b)) {
				t.Errorf("%v with %v is %v", set(a), set(b), got)
			}
			if got := seqlist.Without(set(a), set(b)); !slices.Equal(got, set(a&^b)) {
				t.Errorf("%v without %v is %v", set(a), set(b), got)
			}
		}
	}
}
