package chaos

import (
	"context"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chaos/history"
	"github.com/exonode/exonode/client"
)

// This file simulates the operators of the lab's own cluster. Besides the workload's clients, they
// redact events, place legal holds, rotate the log's signing key, and declare emergencies, which a
// judge reviews.

const (
	// operators is the number of concurrent operators.
	operators = 2
	// dutyEvery is the average time between two tasks of an operator. heldFor is how long a legal
	// hold lasts.
	dutyEvery = time.Second
	heldFor   = 200 * time.Millisecond
)

// operate carries out the tasks in turn. It starts with a redaction, so that even the shortest run
// has one.
func (l *load) operate(cl *connection) {
	rng := l.rng(cl.worker)
	duties := []func(cl *connection, k int, rng *rand.Rand){l.forget, l.hold, l.rotate, l.hurry}
	for k := 0; l.pause(rng, dutyEvery); k++ {
		l.renew(cl, 0)
		if k > 0 && k%len(duties) == 0 {
			rng.Shuffle(len(duties), func(i, j int) { duties[i], duties[j] = duties[j], duties[i] })
		}
		duties[k%len(duties)](cl, k, rng)
	}
}

// within calls do with the time limit of a client.
func (l *load) within(do func(ctx context.Context) error) error {
	return within(context.WithoutCancel(l.writing), l.Patience, do)
}

// change performs an operation that leaves an entry in workspace system, and records it. do sets
// the entry's sequence.
func (l *load) change(cl *connection, op history.Op, do func(ctx context.Context, op *history.Op) error) history.Op {
	op.Client = cl.worker
	op.Node = cl.home
	op.Call = l.rec.Now()
	err := l.within(func(ctx context.Context) error { return do(ctx, &op) })
	op.Return = l.rec.Now()
	op.Outcome, _ = outcome(err)
	if err != nil {
		op.Code = codeOf(err)
	}
	l.rec.Op(op)
	return op
}

// sealed returns a recent event that is already in the chain.
func (l *load) sealed(cl *connection, rng *rand.Rand) (*client.Entry, bool) {
	for l.wait(rng) {
		key, ok := l.some(rng)
		if !ok {
			continue
		}
		var found client.Lookup
		if err := l.within(func(ctx context.Context) (err error) {
			found, err = cl.Lookup(ctx, key)
			return err
		}); err == nil && found.State == client.Sealed {
			return found.Entry, true
		}
	}
	return nil, false
}

// forget redacts an event.
func (l *load) forget(cl *connection, _ int, rng *rand.Rand) {
	if e, ok := l.sealed(cl, rng); ok {
		l.redact(cl, e.Sequence)
	}
}

// redactTries limits the retries of a redaction with an unknown outcome.
const redactTries = 8

// redact deletes the payload of an entry, and reads the entry again from another node. It retries
// until the outcome is known: a redaction that happens after the final check would look like a lost
// payload.
func (l *load) redact(cl *connection, target uint64) {
	op := history.Op{Outcome: history.Unknown}
	for try := 0; op.Outcome == history.Unknown && try < redactTries; try++ {
		op = l.change(cl, history.Op{Kind: history.Redact, Target: target}, func(ctx context.Context, op *history.Op) error {
			done, err := cl.Redact(ctx, reason, target)
			for range 3 { // an approval can fail during a fault
				request, waits := waitsFor(err)
				if !waits || !l.decide(ctx, cl, request, true, nil) {
					break
				}
				done, err = cl.Redact(ctx, reason, target)
			}
			for _, r := range done {
				if r.Target == target {
					op.Sequence = r.Sequence
				}
			}
			return err
		})
	}
	if op.Outcome != history.OK {
		return
	}
	i := int(target) % len(cl.addrs)
	read := history.Op{Client: cl.worker, Node: cl.names[i], Kind: history.Get, Consistency: history.Linearizable, Sequence: target, Call: l.rec.Now()}
	err := l.within(func(ctx context.Context) error {
		node, err := cl.On(cl.addrs[i])
		if err != nil {
			return err
		}
		e, err := node.Get(ctx, target)
		read.Hash = e.Hash
		read.Names = history.NamesIn(&e.Header)
		read.Redacted = history.Redacted(&e.Record, &e.Header)
		return err
	})
	l.readDone(&read, err)
}

// hold places a legal hold on the events of a source and tries to redact one of them. Then a judge
// releases the hold.
func (l *load) hold(cl *connection, k int, rng *rand.Rand) {
	judge, err := cl.as(judgeName)
	if err != nil {
		return
	}
	e, ok := l.sealed(cl, rng)
	if !ok {
		return
	}
	h := client.Hold{ID: fmt.Sprintf("%s/%d/%d", l.source, cl.worker, k), Workspace: e.Header.Workspace, Source: e.Header.Source, Reason: reason}
	held := l.change(cl, history.Op{Kind: history.Hold}, func(ctx context.Context, op *history.Op) (err error) {
		_, op.Sequence, err = cl.AddHold(ctx, h)
		return err
	})
	if held.Outcome == history.Failed {
		return
	}
	l.redact(cl, e.Sequence)
	for l.pause(rng, heldFor) {
		released := l.change(cl, history.Op{Kind: history.Release}, func(ctx context.Context, op *history.Op) (err error) {
			op.Sequence, err = judge.ReleaseHold(ctx, h.ID, reason)
			return err
		})
		if released.Outcome == history.OK || released.Code == string(api.NotFound) { // it may never have existed
			return
		}
	}
}

// rotate rotates the log's signing key, which only the leader can do.
func (l *load) rotate(cl *connection, _ int, _ *rand.Rand) {
	l.change(cl, history.Op{Kind: history.Rotate}, func(ctx context.Context, op *history.Op) error {
		leader, err := cl.leader(ctx)
		if err != nil {
			return err
		}
		defer func() { _ = leader.Close() }() // nothing is in flight
		key, err := leader.RotateLogKey(ctx)
		if err != nil {
			return err
		}
		op.Sequence, err = rotation(ctx, cl, hex.EncodeToString(key))
		return err
	})
}

// rotation returns the entry with the rotation to a key. It searches from the newest entry.
func rotation(ctx context.Context, cl *connection, key string) (uint64, error) {
	for e, err := range cl.List(ctx, client.ListQuery{Filter: chain.Filter{Workspace: catalog.SystemWorkspace, Kind: catalog.KindChainRotate}, Reverse: true}) {
		if err != nil {
			return 0, err
		}
		var p catalog.ChainRotate
		if err := json.Unmarshal(e.Envelope.Payload, &p); err != nil {
			return 0, err
		}
		if p.NewKey == key {
			return e.Sequence, nil
		}
	}
	return 0, nil // the checkers will find that
}

// hurry declares an emergency for an event that would otherwise wait for approval, and submits the
// event. Then a judge closes all open reviews, since no emergency can be declared while two are
// open.
func (l *load) hurry(cl *connection, k int, rng *rand.Rand) {
	responder, err := cl.responder()
	if err != nil {
		return
	}
	e := l.event(cl.worker, k, rng)
	e.Kind, e.Payload = spawn(cl.worker, k)
	e.DeclaredEffect = &l.most
	op := l.change(cl, history.Op{Kind: history.Emergency}, func(ctx context.Context, op *history.Op) (err error) {
		op.Sequence, _, err = responder.DeclareEmergency(ctx, &e, client.Emergency{Reason: reason})
		if err == nil && op.Sequence == 0 {
			err = &api.Error{Code: api.Precondition, Message: "the event does not need approval, so no emergency was declared"}
		}
		return err
	})
	if op.Outcome == history.OK {
		l.seal(responder, e, rng)
	}
	judge, err := cl.as(judgeName)
	if err != nil {
		return
	}
	var open []client.Review
	_ = l.within(func(ctx context.Context) (err error) { // the next call will retry
		open, err = judge.Reviews(ctx)
		return err
	})
	for _, r := range open {
		l.change(cl, history.Op{Kind: history.Review}, func(ctx context.Context, op *history.Op) (err error) {
			op.Sequence, err = judge.CloseReview(ctx, r.ID, "justified", reason)
			return err
		})
	}
}

// leader connects to the leader.
func (c *connection) leader(ctx context.Context) (*client.Client, error) {
	s, err := c.Status(ctx)
	if err != nil {
		return nil, err
	}
	for _, m := range s.Members {
		if m.NodeID == s.Leader && m.APIAddr != "" {
			cfg := c.cfg
			cfg.Addresses = []string{m.APIAddr}
			return client.New(cfg)
		}
	}
	return nil, &api.Error{Code: api.NoLeader, Message: "no leader"}
}
