package pipeline

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/internal/timing/stall"
	"github.com/exonode/exonode/node/nodeapi"
)

// ErrNotLeading is the error of a forwarded call if this node is not the leader. The call had no
// effect.
var ErrNotLeading = errors.New("this node is not the leader")

// forwarding is a forwarder's current run of groups to one leader. See turnstile.
type forwarding struct {
	way way
	at  place // of the next group
	// ctx is the context of the run's calls. The first group that fails ends it for the others.
	// They would otherwise wait for that group at the leader, or overtake it.
	ctx context.Context
	end context.CancelFunc
}

func (f *forwarding) init(w way) {
	f.way = w
	f.at = place{forwarder: rand.Uint64(), run: readsReasons}
	f.ctx, f.end = context.WithCancel(context.Background())
	f.end() // the first group begins a run
}

// next returns the place of the next group. It begins a new run if the last one has ended, after
// a failure or a change of leader.
func (f *forwarding) next(role *roleState) place {
	if f.ctx.Err() != nil {
		f.at.run++
		f.at.group = 0
		f.ctx, f.end = context.WithCancel(role.calls)
	}
	at := f.at
	f.at.group++
	return at
}

// forwardNext sends the leader a group by each forwarder that has room, and reports whether it took any from the queue.
func (p *Pipeline) forwardNext(role *roleState) bool {
	slots := p.slots
	if len(slots) == cap(slots) && p.queue.hasUrgent() {
		// The groups in flight may be waiting in the leader's queue, where this one overtakes them.
		slots = p.urgentSlots
	}
	tookExpress := p.forwardBy(role, &p.express, p.expressSlots)
	tookMain := p.forwardBy(role, &p.main, slots)
	return tookExpress || tookMain
}

// forwardBy is forwardNext for one forwarder. Urgent events are sent separately, since the leader accepts a group as a
// whole or not at all.
func (p *Pipeline) forwardBy(role *roleState, f *forwarding, slots chan struct{}) bool {
	if len(slots) == cap(slots) {
		return false
	}
	limit := amount{math.MaxInt, p.cfg.Limits.CommandBytes}
	g := p.queue.take(demand{f.way, limit, func(a, b *item) bool { return a.urgent == b.urgent }})
	if len(g.items) == 0 {
		return false
	}
	slots <- struct{}{} // only the dispatcher takes slots
	done := func() { p.release(g, slots) }
	if !p.forward(role, f, g.items, done) {
		done()
	}
	return true
}

// forward sends items to the leader. It returns false if there was nothing to send. Otherwise it calls done after the
// response.
func (p *Pipeline) forward(role *roleState, f *forwarding, items []*item, done func()) bool {
	items = markSent(items)
	items = failBound(items)
	if len(items) == 0 {
		return false
	}
	// The command has no verdicts and no timestamp: the leader decides.
	batch := fsm.Batch{Rules: p.cfg.View().Rules(), Node: p.cfg.NodeID, Events: make([]fsm.Proposal, len(items))}
	salt(items)
	for i, it := range items {
		it.admitted = false // the leader checks it, and so does this node if it leads next
		it.proposal.Verdict = nil
		batch.Events[i] = it.proposal
	}
	method := MethodAppend
	request := appendTokens(make([]byte, placeSize), items)
	if len(request) > placeSize {
		method = MethodAppendAs
	}
	request, err := (&fsm.Command{Batch: &batch}).AppendBinary(request)
	if err != nil {
		p.cfg.Logger.Error("failed to encode a group of events", "events", len(items), "error", err)
		for _, it := range items {
			it.fail(&api.Error{Code: api.Internal, Message: fmt.Sprintf("encode the event: %v", err)})
		}
		return false
	}
	f.next(role).put(request)
	run := f.ctx
	end := f.end
	p.stats.Forwards.Add(1)
	p.wg.Go(func() {
		defer done()
		p.sendGroup(run, end, role.Leader, method, request, items)
	})
	return true
}

// failBound fails the items that are bound to this node, and returns the rest. A bound item gets
// here only if it was requeued after the dispatcher's check.
func failBound(items []*item) []*item {
	live := items[:0]
	for _, it := range items {
		if it.bound {
			it.fail(errNotLeading)
			continue
		}
		live = append(live, it)
	}
	return live
}

// placeSize is the length of an encoded place: its three numbers as u64.
const placeSize = 24

func (at place) put(b []byte) {
	for i, n := range []uint64{at.forwarder, at.run, at.group} {
		binary.BigEndian.PutUint64(b[8*i:], n)
	}
}

func placeOf(b []byte) place {
	return place{binary.BigEndian.Uint64(b), binary.BigEndian.Uint64(b[8:]), binary.BigEndian.Uint64(b[16:])}
}

// sendGroup sends one group of a run, and passes on the results.
func (p *Pipeline) sendGroup(run context.Context, end context.CancelFunc, leader, method string, request []byte, items []*item) {
	ctx, cancel := stall.WithLimit(run, p.cfg.Limits.Forward)
	defer cancel()
	reply, err := p.cfg.Peer.Call(ctx, leader, method, request)
	var acks []nodeapi.Ack
	if err == nil {
		acks, err = decodeAcks(reply, len(items))
	}
	if err != nil {
		end()
		p.cfg.Logger.Debug("failed to forward a group of events", "leader", leader, "events", len(items), "error", err)
		p.retry(items, !errors.Is(err, ErrNotSent))
		return
	}
	var failed []*item
	for i, it := range items {
		if e, ok := acks[i].Err.(*api.Error); ok && Retriable(e) {
			it.uncertain = it.uncertain || e.Code == api.UnknownOutcome
			failed = append(failed, it)
			continue
		}
		it.finish(acks[i])
	}
	if len(failed) > 0 {
		p.retry(failed, false)
	}
}

// longRetry is the delay from which a follower returns the error to its caller instead of retrying.
const longRetry = time.Second

// Retriable reports whether to retry the event within its caller's deadline. If the leader asks
// for a longer wait, the caller gets the error instead.
func Retriable(e *api.Error) bool {
	return e.Code.Retryable() && e.RetryAfterMillis < longRetry.Milliseconds()
}

// ServeAppend handles MethodAppend from a peer that the transport has identified as a member.
func (p *Pipeline) ServeAppend(ctx context.Context, peer string, request []byte) ([]byte, error) {
	if len(request) < placeSize {
		return nil, fmt.Errorf("forwarded group has %d bytes", len(request))
	}
	return p.serveAppend(ctx, peer, placeOf(request), request[placeSize:], nil)
}

// serveAppend accepts a group. tokens are its callers' tokens, as appendTokens wrote them, or nil
// if there are none.
func (p *Pipeline) serveAppend(ctx context.Context, peer string, at place, encoded, tokens []byte) ([]byte, error) {
	var command fsm.Command
	if err := command.UnmarshalBinary(encoded); err != nil {
		return nil, err
	}
	if command.Batch == nil {
		return nil, errors.New("forwarded group is not a batch")
	}
	batch := command.Batch
	callerTokens := make([]nodeapi.Secret, len(batch.Events))
	if tokens != nil {
		var err error
		if callerTokens, err = readTokens(tokens, len(batch.Events)); err != nil {
			return nil, err
		}
	}
	if !p.role.Load().Leading {
		return nil, ErrNotLeading
	}
	var pending *Pending
	var pushErr error
	if err := p.turns.pass(ctx, peer, at, func() { pending, pushErr = p.accept(peer, at, batch.Events, callerTokens) }); err != nil {
		return nil, err
	}
	if pushErr != nil {
		if full, ok := errors.AsType[*api.Error](pushErr); ok {
			acks := make([]nodeapi.Ack, len(batch.Events))
			for i := range acks {
				acks[i].Err = full
			}
			return encodeAcks(acks)
		}
		return nil, pushErr
	}
	acks, err := pending.Wait(ctx)
	if err != nil {
		return nil, err
	}
	return encodeAcks(acks)
}

// accept queues the events that a peer forwards. An event counts as written by a node only if it
// is in workspace system, names the peer as its principal, and is of a kind that any node may
// write. If this node stops leading, the peer forwards the events again: the next leader would
// not take this node's word for them.
func (p *Pipeline) accept(peer string, at place, events []fsm.Proposal, callerTokens []nodeapi.Secret) (*Pending, error) {
	return p.enqueue(context.Background(), itemsOf(events), origin{
		sender:    nodeapi.Line{Number: at.forwarder},
		forwarded: true,
		internal: func(e *fsm.Proposal) bool {
			return e.Workspace == SystemWorkspace && e.Principal == fsm.NodePrincipal(peer) && gates.ActOf(e.Workspace, e.Kind).By&gates.AnyNode != 0
		},
		bound: func(*fsm.Proposal) bool { return true },
		vouch: p.vouch(peer, callerTokens),
	})
}
