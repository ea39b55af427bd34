//go:build !cgo

package main

import (
	"runtime"
	"sync"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// TestRelaxTimers checks that all threads get the larger slack, unless an operator has chosen one.
func TestRelaxTimers(t *testing.T) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	slack := func() time.Duration {
		n, _ := unix.PrctlRetInt(unix.PR_GET_TIMERSLACK, 0, 0, 0, 0)
		return time.Duration(n)
	}
	before := slack()
	defer syscall.AllThreadsSyscall(unix.SYS_PRCTL, unix.PR_SET_TIMERSLACK, uintptr(before), 0) //nolint:errcheck // as in relaxTimers
	relaxFrom := func(d time.Duration) {
		if err := unix.Prctl(unix.PR_SET_TIMERSLACK, uintptr(d), 0, 0, 0); err != nil {
			t.Skip("this kernel has no timer slack:", err)
		}
		relaxTimers()
	}
	if relaxFrom(time.Microsecond); slack() != time.Microsecond {
		t.Errorf("an operator's slack became %v", slack())
	}
	relaxFrom(50 * time.Microsecond)
	var other sync.WaitGroup
	other.Go(func() { // can't run on the locked thread
		if slack() != time.Millisecond {
			t.Errorf("another thread has a slack of %v", slack())
		}
	})
	other.Wait()
}
