package transport

import (
	"context"
	"encoding/binary"
	"math"
	"sync/atomic"
	"time"

	"github.com/exonode/exonode/internal/timing/stall"
)

// This file has the rule for all transfers: a time limit counts from the last progress. A failed transfer is repeated
// from its start, so a limit on the whole would never let it cross a slow link.
//
//   - An acceptor waits for a request while its bytes arrive, or while a long answer leaves.
//   - An append goes on while the acceptor sends signs of life, or answers earlier appends. The acceptor ends the
//     connection if raft takes too long, so a hanging disk doesn't pass for progress.
//   - A call goes on while its request is in transit and the acceptor is heard, or while its answer or that of an earlier
//     call arrives. Nothing else counts, since a handler may hang.
//
// Heartbeats, votes and snapshots are small, and keep their deadlines. So does a call whose context has one.

// readRequest reads the dialer's next frame. It fails if no byte arrives for some time.
func (c *conn) readRequest(limit int, patience time.Duration) ([]byte, error) {
	c.readPatience.Store(int64(patience))
	defer c.readPatience.Store(0)
	if c.br.Buffered() == 0 {
		c.renewReadDeadline()
	}
	return readFrame(c.br, limit)
}

// renewReadDeadline has no effect outside readRequest.
func (c *conn) renewReadDeadline() {
	if patience := time.Duration(c.readPatience.Load()); patience > 0 {
		_ = c.SetReadDeadline(time.Now().Add(patience)) // the read reports a closed connection
	}
}

// heardAcceptor gives the oldest append its whole time again. That includes a write in progress, since the kernel may
// wake a writer only after megabytes have left.
func (c *raftConn) heardAcceptor() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.pending) > 0 && c.pending[0].patience > 0 {
		_ = c.SetDeadline(time.Now().Add(c.pending[0].patience)) // the read reports a closed connection
	}
}

// openCall is a call that waits for its answer.
type openCall struct {
	done chan result
	// timer is nil if only the deadline of the call's context counts.
	timer *stall.Timer
	// pong is the number of the pong until which the request counts as in transit.
	pong atomic.Uint64
}

func newOpenCall(ctx context.Context) *openCall {
	call := &openCall{done: make(chan result, 1), timer: stall.TimerOf(ctx)}
	call.pong.Store(math.MaxUint64) // it waits for room in the queue
	return call
}

// handlerTime returns how long the peer may work on the call. That is never zero, which would mean no limit.
func (c *openCall) handlerTime(ctx context.Context) time.Duration {
	left := time.Duration(math.MaxInt64)
	if deadline, ok := ctx.Deadline(); ok {
		left = time.Until(deadline)
	}
	if c.timer != nil {
		left = min(left, c.timer.Limit())
	}
	return max(left, time.Microsecond)
}

// pingEvery is the number of bytes of requests after which a dialer sends a ping.
const pingEvery = 64 << 10

// transit tracks which requests are still on their way. A finished write doesn't show that, since kernels and proxies
// buffer megabytes. But the acceptor answers pings in order, so a pong confirms all that preceded its ping.
type transit struct {
	// The frameWriter's lock guards these. unconfirmed is the size of the requests since the last ping.
	pings       uint64
	unconfirmed int
	// awaited is the number of the pong that confirms all but the last pingEvery bytes.
	awaited atomic.Uint64
	// pongs belongs to the reader.
	pongs uint64
}

// queue notes a call's request, and reports whether a ping must follow it.
func (t *transit) queue(call *openCall, size int) (needsPing bool) {
	t.unconfirmed += size
	needsPing = t.unconfirmed >= pingEvery
	if needsPing {
		t.awaited.Store(t.pings + 1)
	}
	call.pong.Store(t.awaited.Load())
	return needsPing
}

// appendPing encodes a ping for the frameWriter.
func (t *transit) appendPing(b []byte) []byte {
	t.pings++
	t.unconfirmed = 0
	ping := callFrame{typ: framePing}
	return ping.append(b)
}

// longAnswer is the size above which an answer may arrive in several reads.
const longAnswer = 4 << 10

// readFrame returns the acceptor's next frame, and sets k.arriving meanwhile.
func (k *caller) readFrame(limit int) ([]byte, error) {
	size, err := k.c.awaitAnswer()
	if err != nil {
		return nil, err
	}
	if size > longAnswer {
		head, err := k.c.br.Peek(frameHeader + 1 + binary.MaxVarintLen64)
		if err != nil {
			return nil, err
		}
		k.arriving, _ = binary.Uvarint(head[frameHeader+1:]) // decodeCallFrame checks it
		defer func() { k.arriving = 0 }()
	}
	return k.c.readAnswer(limit)
}

// heardAcceptor restarts the timers of the calls that are in transit, or wait behind an arriving answer.
func (k *caller) heardAcceptor() {
	sending := k.transit.pongs < k.transit.awaited.Load()
	if sending {
		_ = k.c.SetWriteDeadline(time.Now().Add(k.c.limits.RPC)) // the write reports a closed connection
	}
	if !sending && k.arriving == 0 {
		return
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	for number, call := range k.calls {
		inTransit := k.transit.pongs < call.pong.Load()
		behindAnswer := k.arriving != 0 && number >= k.arriving
		if call.timer != nil && (inTransit || behindAnswer) {
			call.timer.Progress()
		}
	}
}
