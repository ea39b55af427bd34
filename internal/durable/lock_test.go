package durable_test

import (
	"errors"
	"path/filepath"
	"testing"

	"github.com/exonode/exonode/internal/durable"
)

func TestLock(t *testing.T) {
	path := filepath.Join(t.TempDir(), "lock")
	for range 2 { // the second round locks it after an unlock
		unlock, err := durable.Lock(path)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := durable.Lock(path); !errors.Is(err, durable.ErrLocked) {
			t.Errorf("a second lock: %v, want ErrLocked", err)
		}
		if err := unlock(); err != nil {
			t.Fatal(err)
		}
	}
}
