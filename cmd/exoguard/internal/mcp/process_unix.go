//go:build unix

package mcp

import (
	"os"
	"os/signal"
	"syscall"
	"time"
)

// notify catches the signals that pass forwards, and SIGPIPE, which would end the guard before it has recorded
// outcomes. A signal that is ignored, as under nohup, stays so for the server too.
func notify(c chan<- os.Signal) {
	for _, s := range []os.Signal{syscall.SIGHUP, syscall.SIGINT, syscall.SIGQUIT, syscall.SIGTERM, syscall.SIGUSR1, syscall.SIGUSR2} {
		if !signal.Ignored(s) {
			signal.Notify(c, s)
		}
	}
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE)
}

func pass(p *os.Process, s os.Signal) { _ = p.Signal(s) } // it may have exited

// exitAs returns a process's exit status, or dies of the same signal. Go handles most signals itself, and for
// those it returns the status that a shell would.
func exitAs(state *os.ProcessState) int {
	status, ok := state.Sys().(syscall.WaitStatus)
	if !ok || !status.Signaled() {
		return state.ExitCode()
	}
	switch s := status.Signal(); s {
	case syscall.SIGHUP, syscall.SIGINT, syscall.SIGTERM, syscall.SIGKILL:
		signal.Reset(s)
		if syscall.Kill(os.Getpid(), s) == nil {
			time.Sleep(time.Second) // another thread may get it
		}
	}
	return 128 + int(status.Signal())
}
