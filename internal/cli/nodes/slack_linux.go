package nodes

import (
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// relaxTimers lets the kernel delay this process's timers by up to a millisecond, unless an operator
// has chosen a value. After each system call, Go's scheduler polls with sleeps of a few microseconds.
// In virtual machines, these wake-ups took a quarter of a node's processor time. In return, the
// scheduler notices later that a goroutine is blocked in a system call.
//
// Builds with cgo can't reach all threads, and keep the default.
func relaxTimers() {
	const kernelDefault = 50 * time.Microsecond
	if slack, err := unix.PrctlRetInt(unix.PR_GET_TIMERSLACK, 0, 0, 0, 0); err != nil || time.Duration(slack) != kernelDefault {
		return
	}
	// Go queues a signal for each thread, and would wait for ever if the kernel refused one.
	var signals unix.Rlimit
	if unix.Getrlimit(unix.RLIMIT_SIGPENDING, &signals) != nil || signals.Cur < 256 {
		return
	}
	_, _, _ = syscall.AllThreadsSyscall(unix.SYS_PRCTL, unix.PR_SET_TIMERSLACK, uintptr(time.Millisecond), 0)
}
