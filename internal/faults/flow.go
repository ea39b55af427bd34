package faults

import (
	"bytes"
	"math/rand/v2"
	"net"
	"os"
	"sync"
	"time"
)

// flow carries one direction of a connection to dst. While the direction has faults, written data
// waits in a queue, and a goroutine moves it on. That goroutine ends when the queue is empty.
type flow struct {
	path
	dst  net.Conn
	stop chan struct{} // closed with the first error; path.done

	writing sync.Mutex // held during Write

	mu     sync.Mutex // guards the fields below
	data   bytes.Buffer
	writes []write
	moving bool
	// closing is set by Close. The last of writes is then the end of the stream.
	closing bool
	err     error
	// deadline limits how long Write waits, but not the delivery of queued data.
	deadline time.Time
	// marks belong to the next write.
	marks []mark
	// moved is closed and replaced when data has left the queue, or a writer has another reason to wake.
	moved chan struct{}
}

// write describes the next bytes of a flow's data. A size of 0 is the end of the stream.
type write struct {
	size  int
	at    time.Time
	luck  float64
	marks []mark
}

// mark is called just before a write is delivered, with the time for which faults have held it. An error ends the flow.
type mark func(held time.Duration) error

func newFlow(p path, dst net.Conn) *flow {
	f := &flow{path: p, dst: dst, stop: make(chan struct{}), moved: make(chan struct{})}
	f.done = f.stop
	return f
}

// Write implements io.Writer.
func (f *flow) Write(b []byte) (int, error) {
	f.writing.Lock()
	defer f.writing.Unlock()
	for len(b) > 0 {
		l, _ := f.faults()
		f.mu.Lock()
		switch err := f.err; {
		case f.closing:
			f.mu.Unlock()
			return 0, net.ErrClosed
		case err != nil:
			f.mu.Unlock()
			return 0, err
		case !f.moving && !l.holdsData():
			marks := f.takeMarks()
			f.mu.Unlock()
			return f.deliver(b, marks, 0)
		case f.data.Len() < l.window():
			f.enqueue(b)
			f.mu.Unlock()
			return len(b), nil
		}
		moved := f.moved
		deadline := f.deadline
		f.mu.Unlock()
		if !await(moved, deadline) {
			return 0, os.ErrDeadlineExceeded
		}
	}
	return 0, nil
}

// await waits until a channel is closed. It returns false if the deadline passes first.
func await(closed <-chan struct{}, deadline time.Time) bool {
	var over <-chan time.Time
	if !deadline.IsZero() {
		timer := time.NewTimer(time.Until(deadline))
		defer timer.Stop()
		over = timer.C
	}
	select {
	case <-closed:
		return true
	case <-over:
		return false
	}
}

// markNext attaches a mark to the next write.
func (f *flow) markNext(m mark) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.marks = append(f.marks, m)
}

// takeMarks returns the marks of the write that begins. The caller holds f.mu.
func (f *flow) takeMarks() []mark {
	marks := f.marks
	f.marks = nil
	return marks
}

func (f *flow) deliver(b []byte, marks []mark, held time.Duration) (int, error) {
	for _, m := range marks {
		if err := m(held); err != nil {
			f.abort(err)
			return 0, err
		}
	}
	return f.dst.Write(b)
}

// enqueue adds a write to the queue. The caller holds f.mu.
func (f *flow) enqueue(b []byte) {
	f.data.Write(b)
	f.writes = append(f.writes, write{size: len(b), at: time.Now(), luck: rand.Float64(), marks: f.takeMarks()})
	if f.moving {
		return
	}
	f.moving = true
	deadline := time.Time{}
	if f.closing {
		deadline = time.Unix(1, 0) // ends a write that began before the fault
	}
	_ = f.dst.SetWriteDeadline(deadline) // a write reports a closed connection
	go f.move()
}

// move delivers the queue.
func (f *flow) move() {
	var restored time.Time // data that has waited for a cut starts its journey then
	for {
		first, ok := f.first()
		if !ok {
			return
		}
		started, ok := f.travel(later(first.at, restored), first.luck)
		if !ok {
			return
		}
		if started.After(first.at) {
			restored = started
		}
		if first.size == 0 {
			f.abort(net.ErrClosed)
			return
		}
		packet, marks, followed := f.nextPacket()
		if !f.transmit(len(packet), followed) {
			return
		}
		if _, err := f.deliver(packet, marks, time.Since(first.at)); err != nil {
			f.abort(err)
			return
		}
	}
}

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

// first returns the oldest write. If there is none, later writes bypass the queue again.
func (f *flow) first() (write, bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.wake()
	if len(f.writes) > 0 {
		return f.writes[0], true
	}
	f.moving = false
	f.data = bytes.Buffer{}
	_ = f.dst.SetWriteDeadline(f.deadline) // a write reports a closed connection
	return write{}, false
}

// nextPacket takes a packet from the queue. Like TCP, it fills the packet with later writes, if they have had their delay.
func (f *flow) nextPacket() (packet []byte, marks []mark, followed bool) {
	l, _ := f.faults()
	f.mu.Lock()
	defer f.mu.Unlock()
	size := 0
	for len(f.writes) > 0 && size < l.packetSize() {
		w := &f.writes[0]
		early := time.Since(w.at) < l.latency(w.luck)
		if w.size == 0 || size > 0 && early {
			break
		}
		n := min(w.size, l.packetSize()-size)
		size += n
		w.size -= n
		if w.size == 0 {
			marks = append(marks, w.marks...)
			f.writes = f.writes[1:]
		}
	}
	packet = bytes.Clone(f.data.Next(size))
	return packet, marks, f.data.Len() > 0
}

// wake lets a waiting writer look again. The caller holds f.mu.
func (f *flow) wake() {
	close(f.moved)
	f.moved = make(chan struct{})
}

// setDeadline limits how long writers wait.
func (f *flow) setDeadline(t time.Time) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.deadline = t
	if f.moving {
		f.wake()
	} else {
		_ = f.dst.SetWriteDeadline(t) // a write reports a closed connection
	}
}

// Close closes dst once the queued data and the end of the stream have crossed the link.
func (f *flow) Close() {
	l, _ := f.faults()
	f.mu.Lock()
	open := !f.closing && f.err == nil
	waits := f.moving || l.holdsData()
	f.closing = true
	if open && waits {
		f.marks = nil
		f.enqueue(nil)
		f.wake()
	}
	f.mu.Unlock()
	if !waits {
		f.abort(net.ErrClosed)
	}
}

// abort closes dst at once, and discards the queue. Later writes return err.
func (f *flow) abort(err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.err != nil {
		return
	}
	f.err = err
	close(f.stop)
	f.wake()
	_ = f.dst.Close() // no caller is left to report an error to
}
