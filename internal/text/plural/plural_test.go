//level:full

package plural_test

import (
	"testing"

	"github.com/exonode/exonode/internal/text/plural"
)

func TestOf(t *testing.T) {
	for want, got := range map[string]string{
		"0 nodes":     plural.Of(0, "node"),
		"1 more node": plural.Of(1, "more node"),
		"1 entry":     plural.Of(uint64(1), "entry"),
		"2 entries":   plural.Of(uint64(2), "entry"),
		"2 keys":      plural.Of(2, "key"),
		"2 days":      plural.Of(2, "day"),
	} {
		if got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
