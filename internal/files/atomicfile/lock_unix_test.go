//go:build unix

package atomicfile_test

import (
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/exonode/exonode/internal/files/atomicfile"
)

// A child process has copies of all descriptors until it executes its program.
func TestUnlockDespiteCopy(t *testing.T) {
	path := filepath.Join(t.TempDir(), "lock")
	for range 2 {
		unlock, err := atomicfile.Lock(path)
		if err != nil {
			t.Fatal(err)
		}
		for fd := range 64 {
			if copied, err := unix.FcntlInt(uintptr(fd), unix.F_DUPFD_CLOEXEC, 64); err == nil {
				defer unix.Close(copied)
			}
		}
		if err := unlock(); err != nil {
			t.Fatal(err)
		}
	}
}
