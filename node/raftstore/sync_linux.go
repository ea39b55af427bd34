package raftstore

import (
	"os"

	"golang.org/x/sys/unix"
)

// syncData syncs a file's content, and the metadata that is needed to read it, but not its times.
func syncData(f osFile) error {
	for {
		if err := unix.Fdatasync(int(f.Fd())); err != unix.EINTR {
			return os.NewSyscallError("fdatasync", err)
		}
	}
}
