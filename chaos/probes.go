package chaos

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/internal/timing/wait"
)

const (
	probeWorkspace = "lab-probes"
	// probeEvery is the interval between two writes through a node, and probeLimit the time for an answer.
	probeEvery, probeLimit = 200 * time.Millisecond, time.Second
	// outage is the shortest time without an acknowledgement that the timeline mentions.
	outage = 3 * probeEvery
	// checkEvery is the interval for reading acknowledged writes back, and checkLimit the time for one round.
	checkEvery, checkLimit = 500 * time.Millisecond, 2 * time.Second
	// maxAcks is the number of acknowledged writes that are remembered for checks.
	maxAcks = 10_000
)

// target is the cluster that probes write to. Its methods are safe for concurrent use.
type target interface {
	// nodes returns the names of the members.
	nodes() []string
	// write makes one attempt to append an event through a node. The error is an *api.Error if the
	// node gave one, and wraps errNotSent if the node got nothing.
	write(ctx context.Context, node string) (ack, error)
	// read returns the size of the chain, which includes every acknowledged write, and a function
	// that returns the hash of an entry below that size.
	read(ctx context.Context) (size uint64, hash func(sequence uint64) (chain.Hash, error), err error)
}

var errNotSent = errors.New("the write was not sent")

// ack is an acknowledged write.
type ack struct {
	Sequence uint64     `json:"sequence"`
	Hash     chain.Hash `json:"hash"`
	found    bool
}

// probes writes through every node while it is switched on, and checks that acknowledged writes stay in the chain.
type probes struct {
	tell func(at time.Time, text string) // adds to the timeline; never called under mu

	mu    sync.Mutex // guards the fields below
	state Probes
	acks  []*ack // not known to be lost
	// lastAck is the time of the last acknowledgement since the probes were switched on.
	lastAck time.Time
	// unreadable is why the last check was refused.
	unreadable string
}

func newProbes(tell func(time.Time, string)) *probes {
	return &probes{tell: tell, state: Probes{Workspace: probeWorkspace, Nodes: make(map[string]Counts), Seconds: []Second{}}}
}

// turn switches the probes on or off.
func (p *probes) turn(on bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if on && !p.state.On {
		p.state.Problem = ""
		p.state.Since = time.Now()
		p.lastAck = time.Time{}
		clear(p.state.Nodes)
	}
	p.state.On = on
	p.state.Unwatched = false
}

// rest switches the probes off because no client is watching.
func (p *probes) rest() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.state.On {
		p.state.On = false
		p.state.Unwatched = true
	}
}

// recount restarts the counts per node.
func (p *probes) recount(now time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.state.Since = now
	clear(p.state.Nodes)
}

func (p *probes) report(now time.Time) Probes {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.forget(now)
	out := p.state
	out.Nodes = maps.Clone(out.Nodes)
	out.Seconds = slices.Clone(out.Seconds)
	if out.Problem == "" {
		out.Problem = p.unreadable
	}
	return out
}

// forget drops the seconds that are too old. The caller holds p.mu.
func (p *probes) forget(now time.Time) {
	p.state.Seconds = slices.DeleteFunc(p.state.Seconds, func(s Second) bool { return now.Sub(s.At) > shown })
}

// run writes and checks until ctx ends. Each node has at most one write in flight.
func (p *probes) run(ctx context.Context, t target) {
	var running sync.WaitGroup
	defer running.Wait()
	running.Go(func() {
		for wait.For(ctx, checkEvery) {
			p.check(ctx, t)
		}
	})
	var busy sync.Map // by node
	for wait.For(ctx, probeEvery) {
		p.mu.Lock()
		on := p.state.On
		p.mu.Unlock()
		if !on {
			continue
		}
		for _, node := range t.nodes() {
			if _, writing := busy.LoadOrStore(node, true); !writing {
				running.Go(func() {
					defer busy.Delete(node)
					p.write(ctx, t, node)
				})
			}
		}
	}
}

func (p *probes) write(ctx context.Context, t target, node string) {
	ctx, cancel := context.WithTimeout(ctx, probeLimit)
	defer cancel()
	began := time.Now()
	a, err := t.write(ctx, node)
	if now, silence := p.count(node, began, a, err); silence >= outage {
		p.tell(now, fmt.Sprintf("writes resume after %.1f s", silence.Seconds()))
	}
}

// count records the outcome of a write. For an acknowledgement, it returns the time since the previous one.
func (p *probes) count(node string, began time.Time, a ack, err error) (now time.Time, silence time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	now = time.Now()
	var add Counts
	switch refusal, answered := errors.AsType[*api.Error](err); {
	case err == nil:
		add.Acknowledged = 1
		if !p.lastAck.IsZero() {
			silence = now.Sub(p.lastAck)
		}
		p.lastAck = now
		p.acks = newest(append(p.acks, &a), maxAcks)
		p.state.Acknowledged++
	case errors.Is(err, errNotSent), answered && slices.Contains([]api.Code{api.NoLeader, api.NotReady, api.QueueFull}, refusal.Code):
		add.Refused = 1
	case !answered, slices.Contains([]api.Code{api.UnknownOutcome, api.DeadlineExceeded, api.Canceled, api.Internal}, refusal.Code):
		add.Unconfirmed = 1
	default: // no fault explains it, and each attempt may add a denial or a request to the chain
		add.Refused = 1
		p.state.On = false
		p.state.Problem = "the cluster doesn't accept probe writes: " + refusal.Message
	}
	if !began.Before(p.state.Since) {
		p.state.Nodes[node] = p.state.Nodes[node].plus(add)
	}
	p.forget(now)
	at := now.Truncate(time.Second)
	n := len(p.state.Seconds)
	if n == 0 || !p.state.Seconds[n-1].At.Equal(at) {
		p.state.Seconds = append(p.state.Seconds, Second{At: at})
	}
	second := &p.state.Seconds[len(p.state.Seconds)-1]
	second.Counts = second.plus(add)
	return now, silence
}

func (c Counts) plus(d Counts) Counts {
	return Counts{c.Acknowledged + d.Acknowledged, c.Refused + d.Refused, c.Unconfirmed + d.Unconfirmed}
}

// check reads acknowledged writes back. An entry's hash covers all entries before it. So of the writes
// that were found earlier, it only reads the newest one again, unless that one is now lost.
func (p *probes) check(ctx context.Context, t target) {
	p.mu.Lock()
	acks := slices.Clone(p.acks)
	on := p.state.On
	p.mu.Unlock()
	if len(acks) == 0 || !on && !slices.ContainsFunc(acks, func(a *ack) bool { return !a.found }) {
		return
	}
	slices.SortFunc(acks, func(a, b *ack) int { return cmp.Compare(b.Sequence, a.Sequence) }) // newest first
	ctx, cancel := context.WithTimeout(ctx, checkLimit)
	defer cancel()
	size, hashOf, err := t.read(ctx)
	for covered := false; err == nil && len(acks) > 0; acks = acks[1:] {
		a := acks[0]
		if a.found && covered {
			continue
		}
		var hash chain.Hash
		if a.Sequence < size {
			if hash, err = hashOf(a.Sequence); err != nil {
				break
			}
		}
		covered = covered || a.found && hash == a.Hash
		p.settle(a, hash == a.Hash)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.unreadable = ""
	if refusal, ok := errors.AsType[*api.Error](err); ok && refusal.Code == api.Unauthorized {
		p.unreadable = "probe writes can't be read back: " + refusal.Message
	}
}

// settle records whether an acknowledged write is in the chain. Only check uses ack.found.
func (p *probes) settle(a *ack, found bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if a.found {
		p.state.Found--
	}
	a.found = found
	if found {
		p.state.Found++
		return
	}
	p.state.Lost++
	p.acks = slices.DeleteFunc(p.acks, func(other *ack) bool { return other == a })
}
