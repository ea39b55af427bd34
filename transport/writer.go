package transport

import (
	"context"
	"sync"
)

// maxQueued is the number of unwritten bytes per connection at which add blocks.
const maxQueued = 4 << 20

// frameWriter writes the frames of many goroutines to one connection. Frames that arrive during a
// write are batched into the next, so that many small frames cost one write.
type frameWriter struct {
	c    *conn
	wake chan struct{} // holds a token while buf may be non-empty

	mu   sync.Mutex // guards the fields below
	buf  []byte
	room chan struct{} // closed when flush takes buf; nil while no goroutine waits
}

func newFrameWriter(c *conn) *frameWriter {
	return &frameWriter{c: c, wake: make(chan struct{}, 1)}
}

// add queues a frame. encode appends the frame, without its length, to the given buffer. An error
// means that nothing was queued. If the queue is full, add waits for flush, so the goroutine that
// calls flush must use offer instead.
func (w *frameWriter) add(ctx context.Context, encode func([]byte) []byte) error {
	w.mu.Lock()
	for len(w.buf) >= maxQueued {
		if w.room == nil {
			w.room = make(chan struct{})
		}
		room := w.room
		w.mu.Unlock()
		select {
		case <-room:
		case <-ctx.Done():
			return ctx.Err()
		case <-w.c.done:
			return w.c.err
		}
		w.mu.Lock()
	}
	if err := w.c.failed(); err != nil {
		w.mu.Unlock()
		return err
	}
	start := len(w.buf)
	w.buf = endFrame(encode(beginFrame(w.buf)), start)
	w.mu.Unlock()
	select {
	case w.wake <- struct{}{}:
	default:
	}
	return nil
}

// offer queues a frame if there is room, and drops it otherwise.
func (w *frameWriter) offer(encode func([]byte) []byte) {
	cancelled, cancel := context.WithCancel(context.Background())
	cancel()
	_ = w.add(cancelled, encode) // the frame is optional
}

// flush writes frames until the queue is empty. It uses spare as the buffer for new frames, and
// returns a buffer for the next call.
func (w *frameWriter) flush(spare []byte) ([]byte, error) {
	for {
		w.mu.Lock()
		b := w.buf
		w.buf = spare[:0]
		if w.room != nil {
			close(w.room)
			w.room = nil
		}
		w.mu.Unlock()
		if len(b) == 0 {
			return b, nil
		}
		if err := w.c.write(b); err != nil {
			return nil, err
		}
		spare = b
		if cap(spare) > keepBuffer {
			spare = nil
		}
	}
}
