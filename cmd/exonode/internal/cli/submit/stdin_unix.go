//go:build unix

package submit

import (
	"errors"
	"os"
	"time"

	"golang.org/x/sys/unix"
)

// hasData reports whether data arrives in a pipe or socket within a time. It doesn't consume any.
func hasData(f *os.File, wait time.Duration) bool {
	fd := int(f.Fd())
	poll := []unix.PollFd{{Fd: int32(fd), Events: unix.POLLIN}}
	for until := time.Now().Add(wait); ; {
		_, err := unix.Poll(poll, int(max(time.Until(until), 0).Milliseconds()))
		if !errors.Is(err, unix.EINTR) {
			break
		}
	}
	if poll[0].Revents&unix.POLLIN == 0 {
		return false
	}
	// A socket is also readable at its end.
	n, _, err := unix.Recvfrom(fd, make([]byte, 1), unix.MSG_PEEK|unix.MSG_DONTWAIT)
	return n > 0 || errors.Is(err, unix.ENOTSOCK)
}
