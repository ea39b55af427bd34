//level:full

package pagecache

import (
	"slices"
	"testing"
)

func TestTrail(t *testing.T) {
	var got [][2]int64
	trail := Trail{}
	for _, before := range []int64{-step, 0, step - 1, step, step + 1, 4*step + 5, step} {
		if offset, length := trail.advance(before); length > 0 {
			got = append(got, [2]int64{offset, length})
		}
	}
	if want := [][2]int64{{0, step}, {step, 3 * step}}; !slices.Equal(got, want) {
		t.Errorf("released %v, want %v", got, want)
	}
}
