package chain_test

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/exonode/exonode/chain"
)

// TestAddsMissesNothing checks that Adds is true for every range with a payload that has newly expired.
func TestAddsMissesNothing(t *testing.T) {
	random := rand.New(rand.NewPCG(3, 4))
	for range 5000 {
		var older, x *chain.Expiry
		for range 3 {
			s := &chain.Sweep{Size: 2 + random.Uint64N(4), Rules: []chain.Cutoff{{What: "*", Before: random.Int64N(8)}}}
			if from := random.Int64N(6); from < 3 {
				s.Holds = []chain.SweepHold{{ID: fmt.Sprint(from % 2), From: from, To: from + 2}}
			}
			if seq := random.Uint64N(4); seq < 2 {
				s.Open = []uint64{seq}
			}
			older, x = x, x.With(s)
		}
		end, first := 1+random.Uint64N(5), random.Int64N(6)
		last := first + random.Int64N(3)
		adds := x.Adds(older, "w", "k", end, first, last)
		for seq := range end {
			for at := first; at <= last; at++ {
				if e := (chain.Erasable{Sequence: seq, Time: at, Workspace: "w", Kind: "k"}); !adds && x.Covers(e) && !older.Covers(e) {
					t.Fatalf("%+v has expired since", e)
				}
			}
		}
	}
}
