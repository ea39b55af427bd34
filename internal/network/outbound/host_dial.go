package outbound

import (
	"cmp"
	"context"
	"net"
	"time"
)

// headStart is how long an address has to accept a connection before the next one is tried too, as in RFC 8305.
const headStart = 300 * time.Millisecond

// Dial looks the name up, and connects to the first address that accepts. That address is then preferred. dial must have a
// time limit, unless ctx has one.
func (h *Host) Dial(ctx context.Context, dial DialFunc) (net.Conn, error) {
	ips, err := h.LookUp(ctx)
	if err != nil {
		return nil, &net.OpError{Op: "dial", Net: "tcp", Err: err}
	}
	connect := func(ctx context.Context, ip string) (net.Conn, error) {
		return dial(ctx, "tcp", net.JoinHostPort(ip, h.port))
	}
	if len(ips) == 1 {
		return connect(ctx, ips[0])
	}
	won := race(ctx, ips, connect)
	if won.err != nil {
		return nil, won.err
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, ip := range ips[:won.index] {
		h.demote(ip)
	}
	return won.conn, nil
}

// dialled is the result of connecting to one of several addresses.
type dialled struct {
	index int
	conn  net.Conn
	err   error
}

// race returns the first connection. It starts a dial when the previous one has failed, or has had its head start. If
// all fail, it returns the first error.
func race(ctx context.Context, ips []string, connect func(context.Context, string) (net.Conn, error)) dialled {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	results := make(chan dialled)
	over := make(chan struct{})
	defer close(over)
	run := func(i int) {
		conn, err := connect(ctx, ips[i])
		select {
		case results <- dialled{i, conn, err}:
		case <-over:
			if err == nil {
				_ = conn.Close() // nothing was written
			}
		}
	}
	var first error
	started := 0
	for failed := 0; failed < len(ips); {
		var next <-chan time.Time
		if started < len(ips) {
			go run(started)
			started++
			next = time.After(headStart)
		}
		select {
		case <-next:
		case r := <-results:
			if r.err == nil {
				return r
			}
			first = cmp.Or(first, r.err)
			failed++
		}
	}
	return dialled{err: first}
}
