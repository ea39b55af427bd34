package membership

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/internal/timing/backoff"
)

// FormConfig configures Form.
type FormConfig struct {
	// Handler must already be answering the calls of peers. Form uses its Promises and its
	// Expect, which must be at least 1.
	Handler *Handler
	// Candidates returns addresses where peers may be.
	Candidates func() []string
	Call       Call
	// Nonce returns fresh random bits for a proposal.
	Nonce func() chain.ID
	// Rand returns jitter in [0,1).
	Rand func() float64
	// Waiting, if not nil, is told each decision that has a new reason.
	Waiting func(FormationDecision)
	Log     *slog.Logger
}

// Timing of formation.
const (
	formEvery  = 250 * time.Millisecond
	callLimit  = 2 * time.Second
	helloFresh = 3 * time.Second
	dialMax    = 2 * time.Second // between attempts to reach a silent address
	maxAsked   = 256             // addresses
	parallel   = 16              // concurrent calls
)

// Form contacts the candidates until it knows how this node should start. Its decision is one of:
//   - StepBootstrap: bootstrap raft with Members.
//   - StepStart: pin Members, and start raft without bootstrapping.
//   - StepJoin: call Join, and try Addrs first.
//
// After the first two, the node still holds its promise, which means nothing once raft state exists.
// Form returns ErrHasState if raft state exists, an error of the promise store, or ctx's error.
func Form(ctx context.Context, cfg FormConfig) (FormationDecision, error) {
	f := &former{cfg: cfg, h: cfg.Handler, heard: make(map[string]HeardHello), dials: dials{cfg.Rand, make(map[string]*dial)}}
	delays := backoff.Delays{First: formEvery, Max: formEvery, Rand: cfg.Rand}
	for {
		if f.h.cfg.Cluster.HasState() {
			return FormationDecision{}, fmt.Errorf("%w: a node with existing state cannot form a cluster", ErrHasState)
		}
		f.askAround(ctx)
		if err := ctx.Err(); err != nil {
			return FormationDecision{}, fmt.Errorf("membership: form: %w", err)
		}
		held := f.h.cfg.Promises.Held()
		d := f.decide(held)
		done, again, err := f.act(ctx, d, held)
		if err != nil {
			return FormationDecision{}, err
		}
		if done {
			return d, nil
		}
		if again {
			continue
		}
		if err := delays.Wait(ctx); err != nil {
			return FormationDecision{}, fmt.Errorf("membership: form: %s: %w", d.Reason, err)
		}
	}
}

// former is one call of Form. Its goroutine owns it.
type former struct {
	cfg    FormConfig
	h      *Handler
	heard  map[string]HeardHello // by node ID
	peers  []string              // addresses that peers reported
	dials  dials
	reason string // the reason that was logged last
}

func (f *former) decide(held *Proposal) FormationDecision {
	d := DecideFormation(FormationInput{
		Now:     time.Now(),
		Self:    f.h.Self(),
		Genesis: f.h.cfg.Genesis,
		Expect:  f.h.cfg.Expect,
		Doubt:   f.h.doubt(),
		Promise: held,
		Hellos:  slices.Collect(maps.Values(f.heard)),
		Fresh:   helloFresh,
	})
	if text := string(d.Step) + d.Reason; text != f.reason {
		f.cfg.Log.Info("forming the cluster", "step", d.Step, "reason", d.Reason)
		f.reason = text
		if f.cfg.Waiting != nil {
			f.cfg.Waiting(d)
		}
	}
	return d
}

// askAround says hello to all addresses that are due, in parallel, and waits for the answers.
func (f *former) askAround(ctx context.Context) {
	var (
		mu    sync.Mutex // guards what the calls below write
		wg    sync.WaitGroup
		slots = make(chan struct{}, parallel)
	)
	request := f.h.introduction()
	for _, addr := range f.dials.due(time.Now(), f.h.Candidates(append(f.cfg.Candidates(), f.peers...))) {
		wg.Go(func() {
			slots <- struct{}{}
			defer func() { <-slots }()
			reply, peer, err := ask[Hello](ctx, f.cfg.Call, addr, MethodHello, request)
			mu.Lock()
			defer mu.Unlock()
			if peer == f.h.cfg.Self.NodeID {
				f.dials.ignore(addr) // one of this node's own addresses
				return
			}
			f.dials.done(addr, err, time.Now(), f.cfg.Log)
			if err != nil || reply.Self.NodeID != peer {
				return
			}
			f.heard[peer] = HeardHello{Hello: reply, Addr: addr, At: time.Now()}
			for _, p := range reply.Peers {
				f.peers = AddAddr(f.peers, p, maxAsked)
			}
		})
	}
	wg.Wait()
}

// act carries out a decision. held is the promise that the decision was based on: the handler
// may have given or released one since. done means that Form returns the decision, and again that
// the next round starts at once.
func (f *former) act(ctx context.Context, d FormationDecision, held *Proposal) (done, again bool, err error) {
	for _, o := range d.Release {
		f.withdraw(ctx, o.Addr, o.Digest)
	}
	switch d.Step {
	case StepStart, StepBootstrap:
		return true, false, nil
	case StepJoin:
		err := f.h.cfg.Promises.Close()
		if errors.Is(err, ErrPromised) {
			return false, true, nil // promised just now
		}
		return true, false, err
	case StepPropose:
		again, err := f.propose(ctx, d, held)
		return false, again, err
	case StepVoid:
		return false, true, f.h.cfg.Promises.Release(held.Digest())
	case StepWithdraw:
		return false, false, f.giveUp(ctx, *held)
	case StepWait, StepConfirm:
	}
	return false, false, nil
}

// propose stores this node's own promise durably before it asks others for theirs. It reports
// whether there is progress, so that the next round should start at once.
func (f *former) propose(ctx context.Context, d FormationDecision, held *Proposal) (progress bool, err error) {
	if held == nil {
		p, err := f.h.cfg.Promises.Promise(Proposal{Genesis: f.h.cfg.Genesis, Nonce: f.cfg.Nonce(), Members: d.Members})
		if errors.Is(err, ErrPromised) {
			return true, nil // promised to another node just now: decide again
		}
		if err != nil {
			return false, err
		}
		held = &p
		progress = len(p.Members) == 1
	}
	for _, addr := range d.Ask {
		reply, peer, err := ask[PromiseReply](ctx, f.cfg.Call, addr, MethodPromise, PromiseRequest{Proposal: *held})
		if err != nil {
			f.cfg.Log.Debug("peer did not promise to form the cluster", "address", addr, "error", err)
			continue
		}
		// Only the next round of hellos counts. This makes it start sooner.
		if _, ok := f.heard[peer]; ok && reply.Held.Digest == held.Digest() {
			progress = true
		}
	}
	return progress, nil
}

// giveUp withdraws this node's proposal. It releases the node's own promise first, so the node
// can't bootstrap from this proposal even if the calls to peers fail. Peers that miss the
// withdrawal are told again when they say hello.
func (f *former) giveUp(ctx context.Context, held Proposal) error {
	digest := held.Digest()
	if err := f.h.cfg.Promises.Release(digest); err != nil {
		return err
	}
	for _, m := range held.Members {
		if h, ok := f.heard[m.NodeID]; ok && m.ServerID != f.h.cfg.Self.ServerID {
			f.withdraw(ctx, h.Addr, digest)
		}
	}
	return nil
}

func (f *former) withdraw(ctx context.Context, addr string, digest chain.Hash) {
	_, _, err := ask[Done](ctx, f.cfg.Call, addr, MethodWithdraw, WithdrawRequest{
		Genesis:  f.h.cfg.Genesis,
		Digest:   digest,
		ServerID: f.h.cfg.Self.ServerID,
	})
	if err != nil {
		f.cfg.Log.Debug("failed to withdraw a formation proposal", "address", addr, "error", err)
	}
}
