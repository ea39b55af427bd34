//go:build unix

package conns

import "golang.org/x/sys/unix"

// FileLimit returns the number of files that this process may have open. Go's runtime has already
// raised the soft limit to the hard limit, for this process but not for its child processes.
func FileLimit() int {
	var l unix.Rlimit
	if err := unix.Getrlimit(unix.RLIMIT_NOFILE, &l); err != nil {
		return Unlimited
	}
	return int(min(uint64(l.Cur), Unlimited)) //nolint:unconvert // signed on some systems
}
