package client

import (
	"context"
	"slices"
	"time"

	"connectrpc.com/connect"

	"github.com/exonode/exonode/api"
	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
	"github.com/exonode/exonode/client/resend"
)

// This file keeps the calls of a durable sender from reaching a history with which it hasn't caught up.

// guardFresh is how long a node's answer about its history holds. Behind a proxy, one stream may reach another site later.
const guardFresh = time.Second

// streamGuard knows the history at the other end of a stream. The stream's sender owns it.
type streamGuard struct {
	ep     *endpoint
	stream appendStream

	history api.History // zero if the address names none
	asked   time.Time
}

// check returns a *resend.Changed unless the stream leads to the history that all calls expect.
func (g *streamGuard) check(ctx context.Context, expected []api.History) error {
	if len(expected) == 0 {
		return nil
	}
	if err := g.learn(ctx); err != nil {
		return err
	}
	other := slices.ContainsFunc(expected, func(h api.History) bool { return h != g.history })
	if other && g.history != (api.History{}) {
		return &resend.Changed{History: g.history, Address: g.ep.address}
	}
	return nil
}

// learn updates the history. An address that refuses the question, such as a relay's or a strict gateway's, still gets events.
func (g *streamGuard) learn(ctx context.Context) error {
	if direct, ok := g.stream.(*framedStream); ok && direct.history != (api.History{}) {
		g.history = direct.history
		return nil
	}
	if g.ep.isRelay() || time.Since(g.asked) < guardFresh {
		return nil
	}
	res, err := g.ep.rpc().Head(ctx, &exonodev1.HeadRequest{Epoch: new(uint64)}) // linearizable
	if err = fromConnect(err); err != nil && !refusesQuestion(err) {
		return err
	}
	g.asked = time.Now()
	g.history = api.History{}
	if head, err := fromHead(res.GetHead()); err == nil && head.Size > 0 {
		g.history = api.History{Chain: head.Chain, Epoch: head.Epoch}
	}
	return nil
}

// refusesQuestion reports whether a failed read would fail again.
func refusesQuestion(err error) bool {
	if proxy := proxyError(err); proxy != nil {
		return proxy.final()
	}
	return connect.CodeOf(err) == connect.CodeUnimplemented || classifyWrite(err) == determinate
}

// turnAway handles the end of a stream to another history. It fails the calls that expect a different one.
func (l *lane) turnAway(changed *resend.Changed) {
	l.mu.Lock()
	defer l.mu.Unlock()
	unanswered := l.inflight.takeAll()
	for _, k := range unanswered {
		k.sent = true // those of earlier messages were
		k.flying = false
	}
	l.requeueLocked(unanswered)
	for _, k := range l.queue.takeAll() {
		if k.guard != nil && *k.guard != changed.History {
			l.failLocked(nil, changed, k)
		} else {
			l.queue.push(k)
		}
	}
}
