package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/exonode/exonode/api"
)

// mode says whether a call may be repeated.
type mode uint8

const (
	once       mode = iota // a write that must not be repeated
	repeatable             // a read
	brief                  // a read that a node answers at once, so that it leaves a silent node as events do
	idempotent             // a write that takes effect once, however often it is repeated
	lengthy                // like idempotent, but an attempt gets all the time
)

// classify returns how to continue after a failed attempt. A call that may not be repeated is only
// retried if the attempt certainly had no effect.
func (m mode) classify(err error) class {
	switch m {
	case repeatable, brief:
		return classifyCall(err)
	case idempotent, lengthy:
		return classifyWrite(err)
	}
	if e, ok := errors.AsType[*api.Error](err); ok && didNothing(e) {
		return classify(e)
	}
	if neverSent(err) {
		return elsewhere
	}
	return determinate
}

// errOpen is the error of a call that may not be repeated and got no answer.
var errOpen = &api.Error{
	Code: api.DeadlineExceeded, Message: "the request timed out; the operation may or may not have taken effect",
	Hint: "run `exonode status` to check the cluster before you retry",
}

// invoke is try for a method whose response needs no verification. The response is nil after an error.
func invoke[Req, Res any](ctx context.Context, r Reader, m mode, method func(*services, context.Context, *Req) (*Res, error), req *Req) (*Res, error) {
	return try(ctx, r, m, func(ctx context.Context, ep *endpoint) (*Res, error) {
		res, err := method(ep.rpc(), ctx, req)
		r.note(res)
		return res, err
	})
}

// fetch is invoke for a repeatable method whose response needs verification. check gets the address of
// the node that sent it. If check returns a *VerifyError, no other node is asked.
func fetch[Req, Res, T any](ctx context.Context, r Reader, method func(*services, context.Context, *Req) (*Res, error), req *Req, check func(res *Res, address string) (T, error)) (T, error) {
	return fetchAs(ctx, r, repeatable, method, req, check)
}

// fetchAs is fetch with a choice between repeatable and brief.
func fetchAs[Req, Res, T any](ctx context.Context, r Reader, m mode, method func(*services, context.Context, *Req) (*Res, error), req *Req, check func(res *Res, address string) (T, error)) (T, error) {
	return try(ctx, r, m, func(ctx context.Context, ep *endpoint) (zero T, _ error) {
		res, err := method(ep.rpc(), ctx, req)
		if err != nil {
			return zero, err
		}
		r.note(res)
		return check(res, ep.address)
	})
}

// route returns the endpoints that the reader may use, and the index of the one to try first.
func (r Reader) route() ([]*endpoint, int) {
	if r.only != nil {
		return []*endpoint{r.only}, 0
	}
	return r.c.endpoints, int(r.c.current.Load())
}

// try makes a unary call at the reader's address, or at one address after another.
func try[T any](ctx context.Context, r Reader, m mode, call func(context.Context, *endpoint) (T, error)) (T, error) {
	c := r.c
	endpoints, at := r.route()
	n := len(endpoints)
	ctx, cancel := c.bound(ctx)
	defer cancel()
	pace := pacer{rand: c.cfg.Rand}
	tried := make([]Attempt, 0, n)
	limits := attemptLimits{}
	var unknown error // of an attempt that may have taken effect; it is the result if all later attempts fail too
	open := false     // a write may have taken effect without an answer
	if m == brief && n > 1 {
		call = leaving(c.prober, call)
	}
	for failures := 0; ; {
		ep := endpoints[at%n]
		used := c.credential()
		c.discover(ctx, endpoints)
		several := countNodes(endpoints) > 1
		next := call
		if several && (m == once || m == lengthy) {
			next = afterProbe(c, call)
		}
		// A proxy may have other nodes than one that hangs. If it hasn't, the third attempt gets all the time.
		othersBehindProxy := failures < 2 && c.detector.relayed.Load()
		others := several || othersBehindProxy
		mayCutShort := others && m != once && m != lengthy
		began := time.Now()
		turn := ep.host.Turn()
		out, err := attempt(ctx, mayCutShort, limits.of(ep), ep, next)
		if err != nil && several {
			limits.noteFailure(ep, time.Since(began))
		}
		if ctx.Err() == nil {
			r.outage.note(ep, n, err)
		}
		if r.only == nil && failures > 0 && nodeAnswered(err) {
			c.current.Store(uint32(at % n))
		}
		if err == nil {
			return out, nil
		}
		var zero T
		if api.CodeOf(err) == api.UnknownOutcome {
			unknown = err
		}
		open = open || m != repeatable && m != brief && mayHaveWritten(err)
		place := ep.place(turn)
		c.failOver(ctx, ep, turn, err)
		tried = appendAttempt(tried, place, err)
		lost := misdirected(tried, countNodes(endpoints))
		if c.renewed(ctx, used, err, lost, false) {
			tried = tried[:0]
			continue
		}
		cl := m.classify(err)
		if cl == determinate {
			if m == once && errors.Is(err, context.DeadlineExceeded) {
				err = errOpen
			} else if proxyError(err) != nil || errors.Is(err, errStalled) {
				err = fmt.Errorf("%w; the operation may or may not have taken effect", err)
			}
			return zero, err
		}
		if lost {
			return zero, &UnreachableError{Tried: tried}
		}
		if ctx.Err() != nil {
			return zero, cmp.Or(unknown, gaveUp(ctx, tried, open))
		}
		c.log.Debug("call failed; will retry", "address", place, "error", err)
		failures++
		if d, departed := errors.AsType[*departure](err); departed {
			at = d.to
		} else if cl == elsewhere {
			at++
		}
		if cl == later || failures%n == 0 {
			pause := max(pace.next(), retryAfter(err))
			if deadline, ok := ctx.Deadline(); ok && m == once && time.Until(deadline) < 2*pause {
				pause *= 2 // leave time for a full attempt: without an answer, the caller couldn't know that nothing was done
			}
			if sleep(ctx, pause) != nil {
				return zero, cmp.Or(unknown, gaveUp(ctx, tried, open))
			}
			c.redial()
		}
	}
}

// bound returns a context that also ends with the client. If it has no deadline, it ends after
// Config.RetryFor.
func (c *Client) bound(ctx context.Context) (context.Context, context.CancelFunc) {
	stopTimer := context.CancelFunc(func() {})
	if _, ok := ctx.Deadline(); !ok || c.away {
		ctx, stopTimer = context.WithTimeoutCause(ctx, c.cfg.RetryFor, errRetryFor)
	}
	ctx, cancel := c.attach(ctx)
	return ctx, func() { cancel(); stopTimer() }
}

// nodeAnswered reports whether an attempt ended with a node's answer. A refusal is an answer, too.
func nodeAnswered(err error) bool {
	if err == nil {
		return true
	}
	return wraps[*api.Error](err) && classifyCall(err) == determinate
}

// attach returns a context that also ends with the client.
func (c *Client) attach(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancelCause(ctx)
	if c.ctx.Err() != nil {
		cancel(ErrClosed) // AfterFunc would do this in a goroutine, which a quick call can outrun
	}
	stop := context.AfterFunc(c.ctx, func() { cancel(ErrClosed) })
	return ctx, func() { stop(); cancel(nil) }
}

// attemptLimits has the time limits that one call has raised. Without them, a call that takes longer than
// attemptTimeout at every address would never succeed.
type attemptLimits map[*endpoint]time.Duration

// of returns the limit of the next attempt at an address.
func (l attemptLimits) of(ep *endpoint) time.Duration { return cmp.Or(l[ep], attemptTimeout) }

// noteFailure doubles an address's limit if an attempt has run into it. The node knows the limit too, and may give up
// a tenth earlier. Quick refusals, as during an election, change nothing.
func (l attemptLimits) noteFailure(ep *endpoint, took time.Duration) {
	if limit := l.of(ep); took > limit*4/5 {
		l[ep] = 2 * limit
	}
}

// attempt makes one attempt. If there are other addresses, it gets half of the remaining time, and
// at most limit.
func attempt[T any](ctx context.Context, others bool, limit time.Duration, ep *endpoint, call func(context.Context, *endpoint) (T, error)) (T, error) {
	if others {
		if deadline, ok := ctx.Deadline(); ok {
			limit = min(limit, time.Until(deadline)/2)
		}
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, limit)
		defer cancel()
	}
	out, err := call(ctx, ep)
	return out, fromConnect(err)
}

// mayHaveWritten reports whether a failed attempt may have had an effect.
func mayHaveWritten(err error) bool {
	if e, ok := errors.AsType[*api.Error](err); ok {
		return !didNothing(e) && e.Code != api.Unauthorized
	}
	return !neverSent(err)
}

// gaveUp returns the error for a call whose time is over: the last useful answer of a node, or an
// UnreachableError. If an attempt is open, the error doesn't repeat a node's claim that nothing was written.
func gaveUp(ctx context.Context, tried []Attempt, open bool) error {
	cause := context.Cause(ctx)
	if errors.Is(cause, ErrClosed) {
		return ErrClosed
	}
	var said *api.Error
	for _, t := range slices.Backward(tried) {
		// Prefer an error that says more than that the deadline passed.
		if e, ok := errors.AsType[*api.Error](t.Err); ok && (said == nil || said.Code == api.DeadlineExceeded) {
			said = e
		}
	}
	if said != nil && open && didNothing(said) {
		said = &api.Error{
			Code: api.UnknownOutcome, Message: fmt.Sprintf("the last attempt got %s, but an earlier one may have taken effect", said.Code), Hint: said.Hint,
		}
	}
	if said != nil {
		return fmt.Errorf("%w; last failure: %w", cause, said)
	}
	return &UnreachableError{Tried: tried, Cause: cause}
}
