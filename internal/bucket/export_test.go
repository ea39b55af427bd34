package bucket

import (
	"testing"
	"time"
)

// SetStall shortens the time for which a server may be silent.
func SetStall(t *testing.T, d time.Duration) {
	old := stall
	stall = d
	t.Cleanup(func() { stall = old })
}
