//go:build !unix

package conns

// FileLimit returns the number of files that this process may have open.
func FileLimit() int { return Unlimited }
