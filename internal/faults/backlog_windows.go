package faults

import "net"

// setBacklog does nothing, since Windows keeps a listener's first backlog.
func setBacklog(*net.TCPListener, int) {}
