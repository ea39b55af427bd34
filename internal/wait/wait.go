// Package wait pauses for as long as a context lasts. The chaos lab and the benchmark use it.
package wait

import (
	"context"
	"time"
)

// For pauses for a time. It returns false if ctx ends first.
func For(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(d):
		return true
	}
}
