package faults

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"net"
	"strings"
)

// This file finds out which node is at the other end of a connection. A dialler knows that from the
// address. It then introduces itself with one line, before any other byte:
//
//	0x00 NAME 0x0a
//
// So the acceptor knows the name before its first write, whatever protocol follows. Neither TLS nor
// gossip begins with a zero. Names, unlike node IDs, are known before a node starts, and differ between clones.

// stranger is the name of a peer that isn't one of the lab's nodes.
const stranger = "?"

// ErrStranger ends a connection whose other end isn't known, while links between nodes have faults. Nothing
// says which of those faults it should have. Add nodes with the lab's own commands, or heal the links.
var ErrStranger = errors.New("the chaos lab can't give this connection its faults, since the other end is not one of its nodes")

// check returns ErrStranger if the plan's faults can't be applied to a peer.
func (p *Plan) check(peer string) error {
	if peer != stranger {
		return nil
	}
	for name := range p.Links {
		if name != App {
			return ErrStranger
		}
	}
	return nil
}

func (s *Set) locate(addr string) string {
	if s.cfg.Locate == nil {
		return stranger
	}
	return cmp.Or(s.cfg.Locate(addr), stranger)
}

// Dial returns a dialler whose connections are subject to the faults of the link to the node at
// their address.
func (s *Set) Dial(dial func(ctx context.Context, addr string) (net.Conn, error)) func(ctx context.Context, addr string) (net.Conn, error) {
	return func(ctx context.Context, addr string) (net.Conn, error) {
		peer := s.locate(addr)
		plan, _ := s.now()
		if err := plan.check(peer); err != nil {
			return nil, err
		}
		out := path{set: s, direction: func() direction { return direction{peer: peer} }, done: ctx.Done()}
		if !out.connect() {
			return nil, ctx.Err()
		}
		socket, err := dial(ctx, addr)
		if err != nil {
			return nil, err
		}
		if peer != stranger {
			if _, err := socket.Write([]byte("\x00" + s.cfg.Name + "\n")); err != nil {
				return nil, errors.Join(err, socket.Close())
			}
		}
		c := s.newConn(socket, peer)
		go c.receive(socket) // ends with the connection
		return c, nil
	}
}

// Accepted subjects a connection that another node has opened to the faults of their link.
func (s *Set) Accepted(socket net.Conn) net.Conn {
	c := s.newConn(socket, "")
	go func() { // ends with the connection
		r := bufio.NewReaderSize(socket, 64)
		peer := introduction(r)
		c.mu.Lock()
		c.peer = peer
		c.mu.Unlock()
		c.receive(r)
	}()
	return c
}

// introduction reads the name with which a dialler begins.
func introduction(r *bufio.Reader) string {
	if first, err := r.Peek(1); err != nil || first[0] != 0 {
		return stranger
	}
	line, err := r.ReadSlice('\n')
	if err != nil {
		return stranger
	}
	return cmp.Or(strings.Trim(string(line), "\x00\n"), stranger)
}

// Listen returns a listener that passes each connection to Accepted.
func (s *Set) Listen(l net.Listener) net.Listener { return listener{l, s} }

type listener struct {
	net.Listener
	set *Set
}

func (l listener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return l.set.Accepted(c), nil
}
