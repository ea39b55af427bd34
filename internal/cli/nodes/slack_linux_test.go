//go:build !cgo

package nodes

import (
	"runtime"
	"sync"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// TestRelaxTimers checks that all threads get the larger slack, unless an operator has chosen one, or
// few signals can be queued.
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
			t.Fatal(err)
		}
		relaxTimers()
	}
	if relaxFrom(time.Microsecond); slack() != time.Microsecond {
		t.Errorf("an operator's slack became %v", slack())
	}
	var signals unix.Rlimit
	if err := unix.Getrlimit(unix.RLIMIT_SIGPENDING, &signals); err != nil {
		t.Fatal(err)
	}
	limit := func(n uint64) {
		if err := unix.Setrlimit(unix.RLIMIT_SIGPENDING, &unix.Rlimit{Cur: n, Max: signals.Max}); err != nil {
			t.Fatal(err)
		}
	}
	limit(255)
	if relaxFrom(50 * time.Microsecond); slack() != 50*time.Microsecond {
		t.Errorf("with room for few signals, the slack became %v", slack())
	}
	limit(signals.Cur)
	relaxFrom(50 * time.Microsecond)
	var other sync.WaitGroup
	other.Go(func() { // can't run on the locked thread
		if slack() != time.Millisecond {
			t.Errorf("another thread has a slack of %v", slack())
		}
	})
	other.Wait()
}
