package transport

import (
	"bufio"
	"errors"
	"net"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// writeChunk is the number of bytes that one write deadline covers.
	writeChunk = 64 << 10
	// readBuffer is the size of a connection's read buffer.
	readBuffer = 64 << 10
	// keepBuffer is the largest encode buffer that a connection keeps.
	keepBuffer = 1 << 20
)

// conn is a connection to an identified peer. It has one reader at a time. Any goroutine may call
// write and fail.
type conn struct {
	net.Conn          // TLS, inside Config.Conn's wrapper
	raw      net.Conn // the connection below TLS
	peer     Peer
	inbound  bool
	limits   *Limits
	stats    *classCounters

	br *bufio.Reader
	// onRead, if not nil, is called whenever bytes arrive. It belongs to the reader.
	onRead func()
	// readPatience is a time.Duration, which is set during readRequest.
	readPatience atomic.Int64
	// writing keeps a sign of life out of the middle of another frame. It holds a token during a write.
	writing  chan struct{}
	activity *activity
	// patient is set while silence is no reason to replace the connection.
	patient atomic.Bool
	// run identifies the peer's process. It is nil during the handshake, and unless Config.Runs applies.
	run atomic.Pointer[string]

	done chan struct{} // closed by the first fail
	once sync.Once
	err  error // the reason; written before done is closed
}

func newConn(c net.Conn, raw audibleConn, peer Peer, inbound bool, limits *Limits, stats *classCounters) *conn {
	nc := &conn{
		Conn: c, raw: raw.Conn, activity: raw.activity, peer: peer, inbound: inbound, limits: limits, stats: stats,
		writing: make(chan struct{}, 1), done: make(chan struct{}),
	}
	nc.br = bufio.NewReaderSize(countingReader{nc}, readBuffer)
	return nc
}

// fail closes the connection; the first error is kept.
func (c *conn) fail(err error) {
	c.once.Do(func() {
		c.err = err
		close(c.done)
		// Close the raw connection first. A goroutine that is blocked in a TLS write holds the lock
		// that TLS's Close needs to send its alert.
		_ = c.raw.Close()
		_ = c.Conn.Close() // lets a wrapper clean up
	})
}

// clearDeadlines removes the handshake's deadlines from both the raw connection and the wrapper.
func (c *conn) clearDeadlines() error {
	return errors.Join(c.raw.SetDeadline(time.Time{}), c.SetDeadline(time.Time{}))
}

// failed returns the reason why the connection was closed, or nil while it is open.
func (c *conn) failed() error {
	select {
	case <-c.done:
		return c.err
	default:
		return nil
	}
}

// write writes b in chunks, each with its own deadline. So a slow link has time for a large
// message, but a dead link fails early. After an error, the connection is closed.
func (c *conn) write(b []byte) error {
	c.writing <- struct{}{}
	defer func() { <-c.writing }()
	for len(b) > 0 {
		c.activity.writing()
		n := min(len(b), writeChunk)
		_ = c.SetWriteDeadline(time.Now().Add(c.limits.RPC))
		if _, err := c.Conn.Write(b[:n]); err != nil {
			c.fail(err)
			return err
		}
		c.stats.bytesOut.Add(uint64(n))
		b = b[n:]
		if len(b) > 0 {
			c.renewReadDeadline() // a dialer is silent while it reads a long answer
		}
	}
	return nil
}

// countingReader is the source of conn.br. It counts the bytes read, and reports the progress.
type countingReader struct{ c *conn }

func (r countingReader) Read(p []byte) (int, error) {
	n, err := r.c.Conn.Read(p)
	if n == 0 {
		return 0, err
	}
	r.c.stats.bytesIn.Add(uint64(n))
	r.c.renewReadDeadline()
	if r.c.onRead != nil {
		r.c.onRead()
	}
	return n, err
}
