package senders

import (
	"bytes"
	"errors"
	"io"
	"net"
	"sync"
	"testing"
)

// proxy passes TCP connections on to one address, until a case disturbs them.
type proxy struct {
	address string

	mu      sync.Mutex
	changed sync.Cond
	opened  int // counts the connections
	silent  int // connections up to this number pass nothing
	marker  []byte
	held    bool // a client has sent the marker
}

func startProxy(t *testing.T, target string) *proxy {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	p := &proxy{address: listener.Addr().String()}
	p.changed.L = &p.mu
	t.Cleanup(func() {
		listener.Close()
		p.release()
	})
	go func() {
		for {
			near, err := listener.Accept()
			if err != nil {
				return
			}
			go p.serve(near, target)
		}
	}()
	return p
}

// serve ends when the client closes its connection, or when the server does and the connection isn't silent.
func (p *proxy) serve(near net.Conn, target string) {
	defer near.Close()
	p.mu.Lock()
	p.opened++
	number := p.opened
	p.mu.Unlock()
	far, err := net.Dial("tcp", target)
	if err != nil {
		return
	}
	defer far.Close()
	go func() {
		p.pass(near, far, number)
		if p.admits(number, nil) {
			near.Close()
		}
	}()
	p.pass(far, near, number)
}

func (p *proxy) pass(to io.Writer, from io.Reader, number int) {
	buffer := make([]byte, 64<<10)
	for {
		n, err := from.Read(buffer)
		if err != nil {
			return
		}
		if !p.admits(number, buffer[:n]) {
			continue
		}
		if _, err := to.Write(buffer[:n]); err != nil {
			return
		}
	}
}

// admits reports whether a connection's bytes may pass. It waits while they are held.
func (p *proxy) admits(number int, data []byte) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	for p.marker != nil && bytes.Contains(data, p.marker) {
		p.held = true
		p.changed.Wait()
	}
	return number > p.silent
}

// silence drops the bytes of all open connections from now on, and leaves them open. New connections work.
func (p *proxy) silence() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.silent = p.opened
}

// holdAt pauses each connection that carries a text, until release.
func (p *proxy) holdAt(marker string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.marker = []byte(marker)
	p.held = false
}

// holds returns an error until a connection is paused.
func (p *proxy) holds() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.held {
		return errors.New("no connection has carried " + string(p.marker))
	}
	return nil
}

func (p *proxy) release() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.marker = nil
	p.changed.Broadcast()
}
