package faults

import (
	"context"
	"math"
	"net"
)

// This file implements Plan.HangConnects. The kernel opens connections without asking the node, but
// ignores attempts while the listener's backlog is full. So the node shrinks the backlog, fills it,
// and stops accepting.

// fillers is enough connections to fill a backlog of one.
const fillers = 6

// awaitHanging waits until Plan.HangConnects has a value. It returns false if the listener is closed first.
func (l *clients) awaitHanging(want bool) bool {
	for {
		plan, changed := l.set.now()
		if plan.HangConnects == want {
			return true
		}
		select {
		case <-changed:
		case <-l.ctx.Done():
			return false
		}
	}
}

// watchBacklog keeps the backlog full while the plan says so. If that fails, the lab's probes show it.
func (l *clients) watchBacklog() {
	for l.awaitHanging(true) {
		setBacklog(l.TCPListener, 1)
		filled, release := context.WithCancel(l.ctx)
		for range fillers {
			go func() { // ends with the fault
				if c, err := new(net.Dialer).DialContext(filled, "tcp", l.Addr().String()); err == nil {
					<-filled.Done()
					_ = c.Close() // it was never used
				}
			}()
		}
		l.awaitHanging(false)
		release()
		setBacklog(l.TCPListener, math.MaxUint16) // the kernel lowers it to its limit
	}
}
