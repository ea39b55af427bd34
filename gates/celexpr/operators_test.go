package celexpr

import (
	"math"
	"math/big"
	"testing"

	"cel.dev/cel-go/common/operators"
)

func TestMultiplyDetectsOverflow(t *testing.T) {
	values := []int64{math.MinInt64, math.MinInt64 + 1, -1 << 32, -1 << 31, -2, -1, 0, 1, 2, 3, 1 << 31, 1 << 32, 1 << 62, math.MaxInt64}
	for _, a := range values {
		for _, b := range values {
			want := new(big.Int).Mul(big.NewInt(a), big.NewInt(b))
			got, err := calculate[operators.Multiply](a, b)
			if (err == nil) != want.IsInt64() || err == nil && got != want.Int64() {
				t.Errorf("%d * %d = %d (%v), want %v", a, b, got, err, want)
			}
		}
	}
}
