package faults_test

import (
	"errors"
	"os"
	"syscall"
	"testing"

	"github.com/exonode/exonode/internal/faults"
)

// TestExhaustedFiles checks that the fault stops a node from opening files, but not from writing to
// open ones.
func TestExhaustedFiles(t *testing.T) {
	s := faults.New(faults.Config{})
	open := func() error {
		f, err := os.Open(os.DevNull)
		if err == nil {
			err = f.Close()
		}
		return err
	}
	for range 2 {
		apply(t, s, faults.Plan{Disk: faults.Disk{Error: "EMFILE"}})
		if err := open(); !errors.Is(err, syscall.EMFILE) {
			t.Errorf("opened a file: %v", err)
		}
		if err := s.Write(faults.Ledger); err != nil {
			t.Errorf("a write fails with %v", err)
		}
		apply(t, s, faults.Plan{})
		if err := open(); err != nil {
			t.Errorf("after the fault: %v", err)
		}
	}
}
