package auditreport

import (
	"testing"
	"time"

	"github.com/exonode/exonode/chain"
)

// TestTimeSetBack ends a period from 10 to 20 with an entry that was stamped ahead. A recovery follows.
func TestTimeSetBack(t *testing.T) {
	for recovery, want := range map[int64]int64{5: 0, 15: 15, 20: 20} {
		c := collector{Input: new(Input), period: period{first: 1, end: 2, to: 20}}
		for seq, at := range []int64{1, 11, 99, recovery, recovery + 1} {
			c.noteBounds(&chain.Header{Sequence: uint64(seq), Time: at})
		}
		r := Report{Parameters: Parameters{From: time.Unix(0, 10), To: time.Unix(0, 20)}, First: 1, Last: 1, bounds: c.bounds}
		got := r.proven(5, 0)
		var until int64
		if got.Until != nil {
			until = got.Until.UnixNano()
		}
		if until != want || got.Complete != (want == 20) {
			t.Errorf("after a recovery at %d: %+v, want up to %d", recovery, got, want)
		}
	}
}
