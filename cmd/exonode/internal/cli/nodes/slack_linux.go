package nodes

import (
	"os"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// RelaxTimers lets the kernel delay this process's timers by up to a millisecond, unless an operator
// has chosen a value. After each system call, Go's scheduler polls with sleeps of a few microseconds.
// In virtual machines, these wake-ups took a quarter of a node's processor time. In return, the
// scheduler notices later that a goroutine is blocked in a system call.
//
// The slack belongs to a thread, and new threads inherit it. So RelaxTimers sets it, and starts the program
// again in the same process. Call it on the first thread, before any input is read.
//
// syscall.AllThreadsSyscall can't be used instead. It queues a signal for each thread, and waits for ever if
// other processes of the user have filled the queue.
func RelaxTimers() {
	const (
		kernelDefault = 50 * time.Microsecond
		again         = "EXONODE_TIMERS_RELAXED" // prevents a loop if a sandbox forgets the slack
	)
	slack, err := unix.PrctlRetInt(unix.PR_GET_TIMERSLACK, 0, 0, 0, 0)
	if err != nil || time.Duration(slack) != kernelDefault || os.Getenv(again) != "" {
		return
	}
	program, err := os.Executable()
	if err == nil && unix.Prctl(unix.PR_SET_TIMERSLACK, uintptr(time.Millisecond), 0, 0, 0) == nil {
		//exonode:exempt it starts the same program again, before that has done anything
		_ = syscall.Exec(program, os.Args, append(os.Environ(), again+"=1")) // a node also works with the default
	}
}
