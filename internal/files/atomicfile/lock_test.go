package atomicfile_test

import (
	"errors"
	"path/filepath"
	"testing"

	"github.com/exonode/exonode/internal/files/atomicfile"
)

func TestLock(t *testing.T) {
	path := filepath.Join(t.TempDir(), "lock")
	for range 2 { // the second round locks it after an unlock
		unlock, err := atomicfile.Lock(path)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := atomicfile.Lock(path); !errors.Is(err, atomicfile.ErrLocked) {
			t.Errorf("a second lock: %v, want ErrLocked", err)
		}
		if err := unlock(); err != nil {
			t.Fatal(err)
		}
	}
}
