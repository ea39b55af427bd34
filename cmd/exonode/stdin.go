package main

import (
	"golang.org/x/sys/unix"

	"errors"
	"io"
	"io/fs"
	"os"
	"time"
)

// stdinHasLines reports whether `submit --kind KIND` submits the lines on standard input: those of a file that
// was opened for it. Otherwise, the command submits an event without a payload, and reads nothing: standard
// input may be that of a loop or a script. Data in a pipe may be meant for either, so that is an error.
func stdinHasLines(stdin io.Reader) (bool, error) {
	f, ok := stdin.(*os.File)
	if !ok {
		return false, nil
	}
	info, err := f.Stat()
	if err != nil {
		return false, nil // closed
	}
	if info.Mode().IsRegular() {
		at, err := f.Seek(0, io.SeekCurrent)
		return err == nil && at == 0 && info.Size() > 0, nil
	}
	if info.Mode()&(fs.ModeNamedPipe|fs.ModeSocket) != 0 && hasData(f, time.Second) {
		return false, misuse(codeUsage, "add --file - to submit its lines, or < /dev/null if it isn't meant for this command",
			errors.New("standard input has data"))
	}
	return false, nil
}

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
