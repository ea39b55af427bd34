package forward

import (
	"context"
	"errors"
	"fmt"
)

// The limits of one request suit all services. docs/connect/siem.md lists theirs.
const (
	requestEntries = 1000
	requestBytes   = 1_000_000
)

// maxSkips is the most entries that are skipped in a row. A receiver that refuses more has a problem of its own.
const maxSkips = 100

// httpSink posts batches, one request at a time. If the receiver refuses a request for its content or size, httpSink
// halves the request until it finds the entry that causes it.
type httpSink struct {
	protocol *protocol
	dating   dating
	// post makes one request. An answer other than full success is a *refusal.
	post func(ctx context.Context, body []byte) error
	// most is the maximum number of entries in the next request.
	most int
	// skips counts the skipped entries since the last request that succeeded at once.
	skips int
}

func (h *httpSink) send(ctx context.Context, batch []message) error {
	for done := 0; done < len(batch); {
		n, err := h.sendFirst(ctx, batch[done:])
		if err != nil {
			return &partialError{done, err}
		}
		done += n
	}
	return nil
}

// sendFirst sends the messages that fit one request. It returns how many are delivered or skipped, which is 0 if the
// next request must be smaller.
func (h *httpSink) sendFirst(ctx context.Context, batch []message) (done int, _ error) {
	body, n := h.protocol.body(batch[:min(len(batch), h.most)], h.dating)
	err := h.post(ctx, body)
	refused, answered := errors.AsType[*refusal](err)
	switch {
	case err == nil:
		h.most = min(h.most+h.most/4+1, requestEntries)
		h.skips = 0
		return n, nil
	case !answered: // the link may be slow, or a proxy may close the connection of a large request
		h.most = max(n/2, 1)
		return 0, err
	case !refused.content:
		return 0, err
	case n > 1:
		h.most = n / 2
		return 0, nil
	case h.skips == maxSkips:
		return 0, fmt.Errorf("%w, as for the %d skipped entries before it; correct the receiver, or set max-size, payloads or filter", err, maxSkips)
	}
	return 1, h.settle(ctx, &batch[0])
}

// settle handles a message that was refused alone. Receivers give the same answer to a wrong format or stream, so that
// proves nothing yet. settle skips the message only if the receiver accepts a stand-in, and then refuses the message again.
func (h *httpSink) settle(ctx context.Context, m *message) error {
	if err := h.sendAlone(ctx, *m); !refusesContent(err) { // a passing fault should leave no stand-in
		return err
	}
	if err := h.sendStandIn(ctx, m); err != nil {
		return err
	}
	err := h.sendAlone(ctx, *m)
	if !refusesContent(err) {
		return err
	}
	m.refused = err
	h.skips++
	return nil
}

// sendStandIn sends the most complete of a message's stand-ins that the receiver accepts.
func (h *httpSink) sendStandIn(ctx context.Context, m *message) (err error) {
	for _, standIn := range m.standIns() {
		if err = h.sendAlone(ctx, standIn); !refusesContent(err) {
			return err
		}
	}
	return fmt.Errorf("%w, even without the entry's content; %s", err, h.adviceOnStandIn(m, err))
}

func (h *httpSink) sendAlone(ctx context.Context, m message) error {
	body, _ := h.protocol.body([]message{m}, h.dating)
	return h.post(ctx, body)
}
