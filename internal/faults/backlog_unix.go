//go:build unix

package faults

import (
	"net"
	"syscall"
)

// setBacklog changes the length of a listener's backlog. It has no effect once the listener is closed.
func setBacklog(l *net.TCPListener, n int) {
	if raw, err := l.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) { _ = syscall.Listen(int(fd), n) })
	}
}
