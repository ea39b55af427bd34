package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"runtime"
	"time"

	"github.com/exonode/exonode/api/framed"
)

// session sends the queued calls to one node and handles the answers until the stream ends. It
// returns the reason, after the receiver has ended. If the credential used is replaced, that is errRenewed.
// If stays is set, the prober doesn't end the session before its first answer.
func (l *lane) session(ctx context.Context, ep *endpoint, used *Credential, stays bool) (opened bool, _ error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	l.wait = l.c.prober.watch(ep, stays, cancel)
	defer l.wait.end()
	// The first message is in flight while the stream opens, so a silent node counts as stalled.
	var first rawRequest
	l.pack(&first, ep)
	l.c.wg.Go(func() { l.watchStall(ctx, cancel) })
	stream, err := l.c.openStream(ctx, ep)
	if err != nil {
		if cause := context.Cause(ctx); errors.Is(cause, errStalled) {
			return false, cause
		}
		return false, fromConnect(err)
	}
	l.wait.answered(0, 0)
	if batches, ok := stream.(*batchStream); ok {
		batches.aboveRate = l.noteRate
	}
	received := make(chan error, 1)
	go func() {
		received <- l.receive(ctx, stream, ep)
		cancel(errReceiver)
	}()

	err = l.send(ctx, stream, ep, &first, used)
	if errors.Is(err, io.EOF) {
		// The stream accepts no more data. The receiver gets the reason.
		<-ctx.Done()
	}
	cancel(err)
	_ = stream.CloseRequest()
	reason := <-received
	_ = stream.CloseResponse()
	switch cause := context.Cause(ctx); {
	case errors.Is(cause, errReceiver):
		return true, fromConnect(reason)
	case errors.Is(cause, errStalled):
		return true, cause
	}
	return true, fromConnect(err)
}

// errReceiver reports that the receiver ended first, and has the reason.
var errReceiver = errors.New("the receiver ended")

// pack fills msg with queued calls, which are then in flight. It leaves msg empty if there are none.
func (l *lane) pack(msg *rawRequest, ep *endpoint) {
	// Let other callers push first. This packs the events of many concurrent callers into one
	// message without a timer. For a lone caller, it would only wake another thread.
	if l.packed != 1 || l.load.Load() > 1 {
		runtime.Gosched()
	}
	var n int
	msg.bytes, n = l.take(msg.bytes[:0])
	if n == 0 {
		return
	}
	l.packed = n
	if f := l.c.cfg.Observer.Sent; f != nil {
		f(ep.address, n, len(msg.bytes))
	}
}

// send is the sending half of session. It begins with msg.
func (l *lane) send(ctx context.Context, stream appendStream, ep *endpoint, msg *rawRequest, used *Credential) error {
	pace := pacer{rand: l.c.cfg.Rand}
	guard := streamGuard{ep: ep, stream: stream}
	replaced := false
	next := func() {
		replaced = l.c.credential() != used
		if replaced {
			l.drain()
		}
		l.pack(msg, ep)
	}
	for ; ; next() {
		if len(msg.bytes) > 0 {
			if err := guard.check(ctx, l.guards); err != nil {
				return err
			}
			if err := stream.Send(msg); err != nil {
				return err
			}
			continue
		}
		if pause, held := l.held(); held {
			if replaced {
				return errRenewed
			}
			// All answers are in. After a pause, send the events again that the node had no room
			// for.
			if sleep(ctx, max(pause, pace.next())) != nil {
				return context.Cause(ctx)
			}
			l.release(ep)
			continue
		}
		select {
		case <-l.wake:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// receive is the receiving half of session.
func (l *lane) receive(ctx context.Context, stream appendStream, ep *endpoint) error {
	history := streamHistory{c: l.c, ep: ep}
	var settled []*call
	var acks []framed.Ack
	for {
		var err error
		acks, err = stream.Receive(acks[:0])
		if errors.Is(err, io.EOF) {
			return fmt.Errorf("the node ended the stream: %w", io.ErrUnexpectedEOF)
		}
		if err != nil {
			return err
		}
		settled, err = l.answer(settled[:0], acks, ep)
		history.count(ctx, settled, stream.History())
		for _, k := range settled {
			k.history = cmp.Or(stream.History(), history.waiting.History)
			k.done <- struct{}{}
		}
		if err != nil {
			return err
		}
		if f := l.c.cfg.Observer.Acked; f != nil {
			f(ep.address, len(acks))
		}
	}
}

// watchStall ends a session whose node leaves events unanswered. It checks twice per Config.Stall,
// and acts after three checks in a row without progress. If Config.RetryFor is short, each address
// gets a part of it.
func (l *lane) watchStall(ctx context.Context, cancel context.CancelCauseFunc) {
	var last uint64
	strikes := 0
	period := min(l.c.cfg.Stall/2, l.c.cfg.RetryFor/time.Duration(3*countNodes(l.c.endpoints)))
	for sleep(ctx, period) == nil {
		l.mu.Lock()
		flying := l.inflight.len()
		progress := l.progress
		l.mu.Unlock()
		if flying == 0 || progress != last {
			strikes = 0
			last = progress
			continue
		}
		strikes++
		if strikes == 3 {
			cancel(errStalled)
		}
	}
}
