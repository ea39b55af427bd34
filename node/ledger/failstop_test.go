package ledger_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/exonode/exonode/node/ledger"
	"github.com/exonode/exonode/node/ledger/ledgertest"
)

// TestFullDiskIsToldOnce checks that Options.Fatal learns of a failed write before Pebble, which
// would panic on its own goroutines.
func TestFullDiskIsToldOnce(t *testing.T) {
	for file, kinds := range map[string][]errorfs.OpKind{
		".log":     {errorfs.OpCreate, errorfs.OpFileWrite, errorfs.OpFileSyncData},
		".sst":     {errorfs.OpCreate, errorfs.OpFileWrite, errorfs.OpFileSyncData},
		".data":    {errorfs.OpFileWriteAt, errorfs.OpFileSyncData},
		"MANIFEST": {errorfs.OpFileWrite, errorfs.OpFileSync},
	} {
		for _, kind := range kinds {
			t.Run(fmt.Sprint(file, kind), func(t *testing.T) {
				var full, met atomic.Bool
				disk := errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
					if op.Kind == kind && strings.Contains(op.Path, file) && full.Load() {
						met.Store(true)
						return syscall.ENOSPC
					}
					return nil
				}))
				told := make(chan error, 64)
				o := options(disk)
				o.Fatal = func(err error) {
					told <- err
					select {} // simulates the end of the process
				}
				s, err := ledger.Create("ledger", o)
				must(t, err)
				full.Store(true)
				done := make(chan struct{})
				go func() {
					defer close(done)
					b := ledgertest.NewBuilder(1)
					for i := 0; i < 1000 && !met.Load(); i++ {
						if s.Commit(b.NextN(10, 500)) != nil || i%3 == 0 && s.Flush() != nil {
							return
						}
					}
				}()
				select {
				case err := <-told:
					if !errors.Is(err, syscall.ENOSPC) || !errors.Is(s.Err(), syscall.ENOSPC) {
						t.Errorf("told %v, and the store says %v", err, s.Err())
					}
				case <-done:
					if !met.Load() {
						t.Fatal("Pebble does not do that any more")
					}
					if err := <-told; !errors.Is(err, syscall.ENOSPC) {
						t.Errorf("told %v", err)
					}
				}
			})
		}
	}
}

// TestHarmlessReadErrors: a read that can't open a file for the moment, or that is cancelled, fails alone.
func TestHarmlessReadErrors(t *testing.T) {
	var full atomic.Bool
	disk := errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
		if full.Load() && op.Kind == errorfs.OpOpen && strings.Contains(op.Path, "entries") {
			return syscall.EMFILE
		}
		return nil
	}))
	s, err := ledger.Create("ledger", options(disk))
	must(t, err)
	defer closeStore(t, s)
	must(t, s.Commit(ledgertest.NewBuilder(1).NextN(10, 10)), s.Flush())
	full.Store(true)
	_, recordErr := s.Record(3)
	_, _, findErr := s.Find(keyOf(3))
	if !errors.Is(recordErr, syscall.EMFILE) || !errors.Is(findErr, syscall.EMFILE) {
		t.Errorf("got %v and %v, want EMFILE", recordErr, findErr)
	}
	full.Store(false)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	for _, err := range s.Source().Records(ctx, 0, 10) {
		if !errors.Is(err, context.Canceled) {
			t.Errorf("got %v from a cancelled read", err)
		}
	}
	must(t, s.Err())
	found(t, s, 3)
}
