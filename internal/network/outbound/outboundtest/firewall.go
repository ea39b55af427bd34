// Package outboundtest has a web server in memory, behind a firewall that can drop its connections without a word.
// It runs in a testing/synctest bubble. Only tests may import it.
package outboundtest

import (
	"context"
	"net"
	"sync"
	"sync/atomic"
)

// firewall relays connections to a listener, which it implements.
type firewall struct {
	accepted chan net.Conn
	closed   chan struct{}

	mu    sync.Mutex // guards links
	links []*link
}

// link is a connection through the firewall. It has the firewall's ends of two pipes.
type link struct {
	client, server net.Conn
	dropped        atomic.Bool
	left           atomic.Bool // the client has closed it
}

// Dial connects to the server, whatever the address.
func (f *firewall) Dial(context.Context, string, string) (net.Conn, error) {
	l := new(link)
	var near, far net.Conn
	near, l.client = net.Pipe()
	far, l.server = net.Pipe()
	f.mu.Lock()
	f.links = append(f.links, l)
	f.mu.Unlock()
	go l.relay(l.client, l.server)
	go l.relay(l.server, l.client)
	select {
	case f.accepted <- far:
		return near, nil
	case <-f.closed:
		l.close()
		return nil, net.ErrClosed
	}
}

// relay copies one direction. It buffers as a socket does: both sides of TLS may write at once.
func (l *link) relay(from, to net.Conn) {
	chunks := make(chan []byte, 256)
	defer close(chunks)
	go func() {
		for chunk := range chunks {
			_, _ = to.Write(chunk) // the other direction notices a closed pipe
		}
		if !l.dropped.Load() {
			_ = to.Close()
		}
	}()
	buffer := make([]byte, 16<<10)
	for {
		n, err := from.Read(buffer)
		if err != nil {
			break
		}
		if !l.dropped.Load() {
			chunks <- append([]byte(nil), buffer[:n]...)
		}
	}
	if from == l.client {
		l.left.Store(true)
	}
}

func (l *link) close() {
	_ = l.client.Close()
	_ = l.server.Close()
}

// Drop makes the open connections lose all further bytes, and their ends. New connections work.
func (f *firewall) Drop() {
	for _, l := range f.all() {
		l.dropped.Store(true)
	}
}

// Dialled returns the number of connections so far.
func (f *firewall) Dialled() int { return len(f.all()) }

// Open returns the number of connections that the client still has.
func (f *firewall) Open() (n int) {
	for _, l := range f.all() {
		if !l.left.Load() {
			n++
		}
	}
	return n
}

func (f *firewall) all() []*link {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.links
}

// Accept implements net.Listener.
func (f *firewall) Accept() (net.Conn, error) {
	select {
	case conn := <-f.accepted:
		return conn, nil
	case <-f.closed:
		return nil, net.ErrClosed
	}
}

// Close implements net.Listener.
func (f *firewall) Close() error {
	close(f.closed)
	for _, l := range f.all() {
		l.close()
	}
	return nil
}

// Addr implements net.Listener.
func (f *firewall) Addr() net.Addr { return &net.TCPAddr{} }
