package checkpoints

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"sync"
	"time"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/internal/timing/wait"
	"github.com/exonode/exonode/node/nodeapi"
)

// maxAhead is how far an entry's timestamp may be ahead of this node's clock for the node to
// cosign it.
const maxAhead = 30 * time.Second

// notifyEvery is the number of entries after which waiting callers are notified while more
// entries follow.
const notifyEvery = 1024

// gatherTime is how long the replayer waits for more entries, unless a caller needs them. Waking up costs more than
// replaying an entry.
const gatherTime = 20 * time.Millisecond

// Errors of the replayer, in addition to those of package signing.
var (
	// ErrAhead: entries have timestamps ahead of this node's clock. Either this clock or the
	// leader's is wrong.
	ErrAhead = errors.New("entries have timestamps ahead of this node's clock")
	// ErrVerdict: an entry is invalid, given the chain before it. The leader that committed it
	// was at fault. `exonode verify` names the entry too.
	ErrVerdict = errors.New("an entry failed verification, so this node does not cosign it")
)

// replayer verifies the chain's entries and verdicts in the background, and reports its progress.
type replayer struct {
	cfg *Config
	// Only run uses the next three fields. progressFile covers the first kept entries, and every is
	// the number of new entries after which it is rewritten.
	kept, every uint64
	replay      *fsm.Replay
	stopped     <-chan struct{} // closed when run must end
	// tally and sweepRoot are checkTally and checkSweepRoot with the context of run. counting has the counts that tally has started.
	tally     func(*chain.Header) error
	sweepRoot func(*chain.Header, *chain.Expiry) error
	counting  sync.WaitGroup
	// asked has requests to save the progress. run closes each when that is done.
	asked chan chan struct{}
	// hurry holds a token if a caller has begun to wait.
	hurry chan struct{}

	mu    sync.Mutex // guards the fields below
	size  uint64     // this many entries are valid
	bad   error      // why entry size is invalid: trees that include it aren't cosigned
	moved chan struct{}
}

func newReplayer(cfg *Config) *replayer {
	p := &replayer{cfg: cfg, every: keepEvery, asked: make(chan chan struct{}), hurry: make(chan struct{}, 1), moved: make(chan struct{})}
	p.begin(fsm.NewReplay())
	return p
}

// begin makes the replayer continue with a replay.
func (p *replayer) begin(replay *fsm.Replay) {
	replay.RootAt = func(size uint64) (chain.Hash, error) {
		root, err := p.cfg.Tree.RootAt(size)
		for p.awaitRepair(err) {
			root, err = p.cfg.Tree.RootAt(size)
		}
		return root, err
	}
	replay.Target = func(seq uint64) (*chain.Header, error) {
		e, err := p.target(seq)
		return &e.Header, err
	}
	replay.Request = func(seq uint64) ([]byte, error) {
		e, err := p.target(seq)
		if e.Envelope == nil {
			return nil, err
		}
		return e.Envelope.Payload, err
	}
	replay.Tally = func(h *chain.Header) error { return p.tally(h) }
	replay.SweepRoot = func(h *chain.Header, x *chain.Expiry) error { return p.sweepRoot(h, x) }
	p.replay = replay
}

// target returns the entry that a redaction names. It has only its header if the archive has lost the rest.
func (p *replayer) target(seq uint64) (chain.Entry, error) {
	for r, err := range p.entries(nodeapi.WithHeaderFallback(context.Background()), seq, seq+1) {
		if err != nil {
			return chain.Entry{}, err
		}
		own := chain.Record{Sequence: seq, Header: r.Header, Envelope: slices.Clone(r.Envelope)}
		return own.Decode()
	}
	return chain.Entry{}, fmt.Errorf("entry %d: %w", seq, chain.ErrNotFound)
}

// awaitRepair reports whether a read should be repeated, after a pause, because it met a damaged entry. That
// says nothing about the chain: a peer may still supply the entry.
func (p *replayer) awaitRepair(err error) bool {
	if err == nil || p.cfg.Damaged == nil || !p.cfg.Damaged(err) {
		return false
	}
	select {
	case <-p.stopped:
		return false
	case <-time.After(time.Second):
		return true
	}
}

// run verifies existing and new entries. It continues from the saved progress once the ledger
// has that many entries: a crash may have cut the ledger's end, which raft's log restores.
func (p *replayer) run(ctx context.Context) {
	p.stopped = ctx.Done()
	p.tally = func(h *chain.Header) error { return p.checkTally(ctx, h) }
	p.sweepRoot = func(h *chain.Header, x *chain.Expiry) error { return p.checkSweepRoot(ctx, h, x) }
	defer p.counting.Wait()
	next := uint64(0)
	earlier, at := p.earlier()
	for {
		if earlier != nil && p.cfg.Tree.Size() >= at.Size {
			next = p.resume(earlier, at, next)
			earlier = nil
		}
		var bad error
		// The first entries may be in an archive that is down. Don't wait for them if the saved progress can be used.
		resumable := func() bool { return earlier != nil && p.cfg.Tree.Size() >= at.Size }
		for r, err := range p.entriesUnless(ctx, next, p.cfg.Tree.Size(), resumable) {
			if ctx.Err() != nil {
				break
			}
			if err == nil {
				err = p.replay.CheckSealed(&r.Record, &r.Layout)
			}
			next++
			if err != nil {
				bad = err
				break
			}
			if next%notifyEvery != 0 {
				continue
			}
			p.report(next, nil)
			if next >= p.kept+p.every {
				p.keep(next)
			}
			if resumable() {
				break
			}
		}
		p.report(next, bad)
		if bad != nil {
			<-ctx.Done()
			return
		}
		select {
		case <-ctx.Done():
			p.keep(next)
			return
		case saved := <-p.asked:
			p.keep(next)
			close(saved)
		case <-p.cfg.Grown(next):
			p.gather(next)
		}
	}
}

// fewEntries is the number below which new entries are left to gather. A busy node would otherwise drop them from memory first.
const fewEntries = 16

// gather waits for more entries if only a few follow the first size ones.
func (p *replayer) gather(size uint64) {
	if p.cfg.Tree.Size() >= size+fewEntries {
		return
	}
	select {
	case <-time.After(gatherTime):
	case <-p.hurry:
	case <-p.stopped:
	}
}

// entries yields the entries of [from, to): from memory if they are still there, and otherwise from
// the ledger. Each one is valid until the next.
func (p *replayer) entries(ctx context.Context, from, to uint64) iter.Seq2[*Recent, error] {
	return p.entriesUnless(ctx, from, to, func() bool { return false })
}

// entriesUnless is like entries, but ends early if a read has failed and giveUp returns true.
func (p *replayer) entriesUnless(ctx context.Context, from, to uint64, giveUp func() bool) iter.Seq2[*Recent, error] {
	return func(yield func(*Recent, error) bool) {
		for from < to && p.cfg.Recent != nil {
			recent := p.cfg.Recent(from)
			if len(recent) == 0 {
				break
			}
			for i := range min(to-from, uint64(len(recent))) {
				from++
				if !yield(&recent[i], nil) {
					return
				}
			}
		}
		var stored Recent
		for again := from < to; again; {
			again = false
			for r, err := range p.cfg.Records(ctx, from, to) {
				if err != nil && giveUp() {
					return
				}
				again = p.awaitRepair(err)
				if again {
					break
				}
				stored.Record = r
				from++
				if !yield(&stored, err) {
					return
				}
			}
		}
	}
}

// report records that the entries below size are valid, or that the last of them is not.
func (p *replayer) report(size uint64, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if err != nil {
		size--
		p.bad = fmt.Errorf("%w: entry %d: %w", ErrVerdict, size, err)
	}
	p.size = size
	close(p.moved)
	p.moved = make(chan struct{})
}

// problem returns the error of the invalid entry, or nil.
func (p *replayer) problem() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.bad
}

// await returns once size entries have been verified, an invalid one was found, or ctx ends.
func (p *replayer) await(ctx context.Context, size uint64) {
	for {
		p.mu.Lock()
		done := p.size >= size || p.bad != nil
		moved := p.moved
		p.mu.Unlock()
		if done {
			return
		}
		select {
		case p.hurry <- struct{}{}:
		default:
		}
		if !wait.On(ctx, moved) {
			return
		}
	}
}

// follows reports whether the replayer has verified size entries, or found an invalid one, within
// patience.
func (p *replayer) follows(ctx context.Context, size uint64) bool {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	p.await(ctx, size)
	return ctx.Err() == nil
}

// errUnverified: the replayer has not verified enough entries yet.
var errUnverified = errors.New("verdicts are still being evaluated")

// upto returns an error unless the first size entries may be cosigned now.
func (p *replayer) upto(size uint64) error {
	if size == 0 {
		return nil
	}
	p.mu.Lock()
	have := p.size
	bad := p.bad
	p.mu.Unlock()
	switch {
	case have >= size:
	case bad != nil:
		return bad
	default:
		return fmt.Errorf("%w: %d of %d entries", errUnverified, have, size)
	}
	// Timestamps only increase, so the last one is enough. The exception is a recovery that
	// corrects them: earlier timestamps that were ahead no longer matter then.
	head, err := p.head(size)
	if err != nil {
		return err
	}
	if ahead := time.Unix(0, head.Time).Sub(p.cfg.Now()); ahead > maxAhead {
		return fmt.Errorf("%w: entry %d by %v, limit %v; compare the clocks of the leader and of this node; if both are correct, reset the chain's time with `exonode cluster recover`",
			ErrAhead, size-1, ahead.Round(time.Second), maxAhead)
	}
	return nil
}

// head returns the chain's head at a size.
func (p *replayer) head(size uint64) (head chain.Head, err error) {
	for r, err := range p.entries(context.Background(), size-1, size) {
		if err != nil {
			return head, err
		}
		h, err := chain.DecodeHeader(r.Header)
		if err != nil {
			return head, err
		}
		head = chain.Head{Size: size, Hash: chain.HeaderHash(r.Header), Time: h.Time}
	}
	return head, nil
}
