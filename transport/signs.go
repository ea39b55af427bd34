package transport

import (
	"encoding/binary"
	"net"
	"strings"
	"time"
)

// Signs of life let a dialer tell a slow peer from a dead connection. A sign is an empty frame. The acceptor sends one
// at short intervals, while it works on one of raft's RPCs, or has sent nothing since bytes arrived. So a slow disk
// and a large request on a slow link both keep their connection audible. The dialer of a slow call sends pings instead.
//
// The TLS handshake offers them, since a node of 0.5.0 otherwise sends and expects none.

// signsSuffix turns a class into the TLS application protocol of that class with signs.
const signsSuffix = "+signs"

// protocols returns the application protocols of some classes, with the preferred ones first. The plain names let a build
// that is too old reach the hello, so that both ends can report it.
func protocols(classes ...Class) []string {
	var names []string
	for _, class := range classes {
		names = append(names, string(class)+signsSuffix, string(class))
	}
	return names
}

// classOf returns the class of an application protocol.
func classOf(protocol string) Class { return Class(strings.TrimSuffix(protocol, signsSuffix)) }

// signEvery returns the interval between two signs of life, and between two pings.
func (l *Limits) signEvery() time.Duration { return l.Ping / 10 }

// sendSigns sends signs of life on an accepted connection, until it ends.
func (c *conn) sendSigns() {
	sign := endFrame(beginFrame(nil), 0)
	tick := time.NewTicker(c.limits.signEvery())
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
		case <-c.done:
			return
		}
		if c.activity.owesSign() {
			_ = c.write(sign) // an error closes done
		}
	}
}

// awaitAnswer skips signs of life until another frame begins. It returns that frame's size, and leaves it unread.
func (c *conn) awaitAnswer() (size uint32, err error) {
	for {
		head, err := c.br.Peek(frameHeader)
		if err != nil {
			return 0, err
		}
		size := binary.BigEndian.Uint32(head)
		isSign := size == 0
		if !isSign {
			return size, nil
		}
		_, _ = c.br.Discard(frameHeader) // it was peeked
	}
}

// readAnswer returns the acceptor's next frame that isn't a sign of life.
func (c *conn) readAnswer(limit int) ([]byte, error) {
	if _, err := c.awaitAnswer(); err != nil {
		return nil, err
	}
	frame, err := readFrame(c.br, limit)
	if err != nil {
		return nil, err
	}
	c.activity.answered()
	return frame, nil
}

// audibleConn notes when bytes arrive. It lies below TLS, since a whole record may take seconds on a slow link.
type audibleConn struct {
	net.Conn
	activity *activity
}

func (c audibleConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if n > 0 {
		c.activity.received()
	}
	return n, err
}
