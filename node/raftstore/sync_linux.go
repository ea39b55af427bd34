package raftstore

import (
	"errors"
	"os"

	"golang.org/x/sys/unix"
)

// syncData syncs a file's content, and the metadata that is needed to read it, but not its times.
func syncData(f osFile) error {
	for {
		switch err := unix.Fdatasync(int(f.Fd())); {
		case err == nil:
			return nil
		case !errors.Is(err, unix.EINTR):
			return &os.PathError{Op: "sync", Path: f.Name(), Err: err}
		}
	}
}
