//level:full

package seqlist

import (
	"math/rand/v2"
	"slices"
	"testing"
)

func TestRoundTrip(t *testing.T) {
	if got := Format([]uint64{40, 41, 42, 52}); got != "40,1*2,10" {
		t.Errorf("the example of the format is %q", got)
	}
	random := rand.New(rand.NewPCG(1, 2))
	for range 500 {
		var seqs []uint64
		share := random.Float64()
		for seq := range uint64(60) {
			if random.Float64() < share {
				seqs = append(seqs, seq)
			}
		}
		text := Format(seqs)
		l, err := Parse(text, 60)
		if err != nil || l.Len() != len(seqs) || !slices.Equal(slices.Collect(l.All()), seqs) {
			t.Fatalf("%v as %q: read %v, %v", seqs, text, slices.Collect(l.All()), err)
		}
		for seq := range uint64(70) {
			if l.Has(seq) != slices.Contains(seqs, seq) {
				t.Fatalf("%q: Has(%d) is %v", text, seq, l.Has(seq))
			}
		}
	}
}

func TestBadLists(t *testing.T) {
	for _, text := range []string{
		",", "1,", "1,0", "0*2", "1*0", "1*", "*1", "-1", "+1", "1 ", "1_0", "1*2*3", "1*2000001", "1*2000000,1",
		"10000000", "9999999,1", "5000000*2", "9223372036854775807*2", "18446744073709551616",
	} {
		if l, err := Parse(text, 10_000_000); err == nil {
			t.Errorf("%q is read as %d sequences", text, l.Len())
		}
	}
}
