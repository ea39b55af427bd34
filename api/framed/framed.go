// Package framed carries a stream of appends between the Go client and a node, on a connection that
// was upgraded from HTTP/1.1. It saves the goroutines and system calls of HTTP/2. A frame is:
//
//	| kind: 1 byte | length: 4 bytes, big-endian | payload |
//
// Both ends send heartbeats, so each notices if the other has stopped or is cut off.
package framed

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"sync"
	"time"
)

const (
	// Path is the path of the POST request that asks for the upgrade.
	Path = "/v1/append"
	// Protocol is the value of the Upgrade header.
	Protocol = "exonode-append/2"
	// Patience is how long a client waits for the next byte, before it tries another node.
	Patience = 6 * time.Second
	// NodePatience is how long a node waits, as with HTTP/2. A client may be paused for a while.
	NodePatience = 45 * time.Second

	heartbeatEvery = 2 * time.Second
	// linger is how long Finish waits for the other end to close.
	linger     = time.Second
	headerSize = 5
	// chunk is the most memory that Receive allocates for bytes that haven't arrived yet.
	chunk = 64 << 10
)

// Kind is the type of a frame.
type Kind byte

// The kinds.
const (
	heartbeat Kind = 0
	// Message is an AppendStreamRequest from the client, or a list of Acks from the node.
	Message Kind = 1
	// End is the node's last frame, an ErrorDetail.
	End Kind = 2
)

var (
	// ErrTooLarge means that a payload exceeds the reader's limit. Close the connection.
	ErrTooLarge = errors.New("the frame is too large")
	// ErrMalformed means that the other end doesn't speak this protocol. Close the connection.
	ErrMalformed = errors.New("malformed frame")
)

// Conn is one end of a stream. It is safe for concurrent use.
type Conn struct {
	conn net.Conn
	in   *bufio.Reader
	// reading and writing each hold a token while that direction is in use.
	reading, writing chan struct{}
	once             sync.Once
	closed           chan struct{}
}

// New takes over a connection. buffered holds the bytes that were read beyond the HTTP message, and
// patience limits the wait for each further byte. The caller must run KeepAlive, and call Close.
func New(conn net.Conn, buffered *bufio.Reader, patience time.Duration) *Conn {
	c := &Conn{conn: conn, reading: make(chan struct{}, 1), writing: make(chan struct{}, 1), closed: make(chan struct{})}
	early, _ := buffered.Peek(buffered.Buffered()) // can't fail
	c.in = bufio.NewReaderSize(io.MultiReader(bytes.NewReader(early), timeoutReader{c, patience}), 16<<10)
	return c
}

// timeoutReader reads from the connection, with a time limit per read.
type timeoutReader struct {
	c     *Conn
	limit time.Duration
}

// Read implements io.Reader.
func (p timeoutReader) Read(b []byte) (int, error) {
	_ = p.c.conn.SetReadDeadline(time.Now().Add(p.limit)) // the read reports a closed connection
	select {
	case <-p.c.closed: // some connections close by setting a deadline, which was just replaced
		return 0, net.ErrClosed
	default:
		return p.c.conn.Read(b)
	}
}

// KeepAlive sends heartbeats. It returns when the connection is closed or broken.
func (c *Conn) KeepAlive() {
	ticker := time.NewTicker(heartbeatEvery)
	defer ticker.Stop()
	for {
		select {
		case <-ticker.C:
			if c.Send(heartbeat, nil) != nil {
				return
			}
		case <-c.closed:
			return
		}
	}
}

// Send writes one frame.
func (c *Conn) Send(kind Kind, payload []byte) error {
	frame := append(make([]byte, 0, headerSize+len(payload)), byte(kind))
	frame = append(binary.BigEndian.AppendUint32(frame, uint32(len(payload))), payload...)
	c.writing <- struct{}{}
	defer func() { <-c.writing }()
	_, err := c.conn.Write(frame)
	return err
}

// Receive returns the next frame that isn't a heartbeat. Its payload has at most limit bytes. If reserve
// isn't nil, Receive calls it before it takes memory for more bytes, and returns its error. The end of
// the connection is io.ErrUnexpectedEOF, since a stream ends with a frame.
func (c *Conn) Receive(limit int, reserve func(bytes int) error) (Kind, []byte, error) {
	c.reading <- struct{}{}
	defer func() { <-c.reading }()
	kind, size, err := c.header()
	if err != nil {
		return 0, nil, err
	}
	if int64(size) > int64(limit) {
		return 0, nil, ErrTooLarge
	}
	var payload []byte
	for have := 0; have < int(size); have = len(payload) {
		n := min(int(size)-have, chunk)
		if reserve != nil {
			if err := reserve(n); err != nil {
				return 0, nil, err
			}
		}
		payload = slices.Grow(payload, n)[:have+n]
		if err := c.fill(payload[have:]); err != nil {
			return 0, nil, err
		}
	}
	return kind, payload, nil
}

// header skips heartbeats, and reads the header of the next frame.
func (c *Conn) header() (Kind, uint32, error) {
	var h [headerSize]byte
	for h == [headerSize]byte{} {
		if err := c.fill(h[:]); err != nil {
			return 0, 0, err
		}
	}
	kind := Kind(h[0])
	if kind != Message && kind != End {
		return 0, 0, fmt.Errorf("%w: it begins with %x", ErrMalformed, h)
	}
	return kind, binary.BigEndian.Uint32(h[1:]), nil
}

func (c *Conn) fill(b []byte) error {
	_, err := io.ReadFull(c.in, b)
	if errors.Is(err, io.EOF) {
		return io.ErrUnexpectedEOF
	}
	return err
}

// Finish sends the End frame, and closes the connection once the other end has done so, or after a
// second. Closing it with unread data would reset it, and the other end could lose the last frames.
func (c *Conn) Finish(payload []byte) {
	defer c.Close()
	if c.Send(End, payload) != nil {
		return
	}
	defer time.AfterFunc(linger, c.Close).Stop()
	c.reading <- struct{}{}
	defer func() { <-c.reading }()
	_, _ = io.Copy(io.Discard, c.in) // any error ends the wait
}

// Close closes the connection, which ends reads and writes. It never blocks, and can be called more
// than once.
func (c *Conn) Close() {
	c.once.Do(func() {
		close(c.closed)
		conn := c.conn
		if t, ok := conn.(interface{ NetConn() net.Conn }); ok { // TLS would wait to send an alert
			conn = t.NetConn()
		}
		_ = conn.Close() // nothing is left to send
	})
}
