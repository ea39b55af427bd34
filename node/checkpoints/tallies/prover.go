package tallies

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/tally"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/internal/timing/wait"
	"github.com/exonode/exonode/node/nodeapi"
)

const (
	// skew is how far a period may reach into the future, and still be waited for. The caller's clock may be ahead.
	skew = 5 * time.Second
	// pollEvery is how often a waiting extract looks for a new tally.
	pollEvery = 20 * time.Millisecond
	// optionalWait is how long an extract that can do without tallies waits for one that the leader may record at once.
	// staleWait replaces it for a stale read, which may come because there is no leader.
	optionalWait = 10 * time.Second
	staleWait    = 2 * time.Second
)

// Chain is what a Prover reads. It must be safe for concurrent use.
type Chain interface {
	View() *fsm.View
	Scan(ctx context.Context, f chain.Filter, from, to uint64, reverse bool) iter.Seq2[chain.Record, error]
}

// Prover chooses the tallies of extracts. It is safe for concurrent use.
type Prover struct {
	Chain   Chain
	Counter *Counter
	Now     func() time.Time
	// Ask passes a request to the leader's Recorder, if it can.
	Ask func(context.Context, Request)
	// Eager is as in RecorderConfig.
	Eager bool
}

// entry is a chain.tally.
type entry struct {
	tally.Statement
	sequence, epoch uint64
}

// Around returns the tallies around a period, as nodeapi.Tallies describes. It waits for a new one until ctx ends.
func (p *Prover) Around(ctx context.Context, q nodeapi.TallyQuery) (nodeapi.Bounds, error) {
	if !q.Optional {
		return p.around(ctx, q)
	}
	limited := ctx
	if !p.awaitsLimit(q) {
		patience := optionalWait
		if q.Size == 0 {
			patience = staleWait
		}
		var cancel context.CancelFunc
		limited, cancel = context.WithTimeout(ctx, patience)
		defer cancel()
	}
	b, err := p.around(limited, q)
	if err != nil { // the extract's own reads meet a lasting error again
		return nodeapi.Bounds{}, ctx.Err()
	}
	return b, nil
}

// awaitsLimit reports whether a query names a time after the newest tally, and that tally is too young for another.
func (p *Prover) awaitsLimit(q nodeapi.TallyQuery) bool {
	progress := p.Chain.View().Gates().Tallied()
	isLater := func(t int64) bool { return progress.Time < t && t <= p.Now().Add(skew).UnixNano() }
	return p.pause(progress) > 0 && (isLater(q.From) || isLater(q.To))
}

// pause returns for how long the leader will record no further tally.
func (p *Prover) pause(progress tally.Progress) time.Duration {
	if p.Eager || !progress.Recorded {
		return 0
	}
	return max(time.Unix(0, progress.Time).Add(shortestGap).Sub(p.Now()), 0)
}

func (p *Prover) around(ctx context.Context, q nodeapi.TallyQuery) (b nodeapi.Bounds, _ error) {
	now := p.Now()
	soon := now.Add(skew).UnixNano()
	if q.From > soon {
		return b, &api.Error{Code: api.BadField, Field: "time_from", Message: "the period hasn't begun, so it can't be proven complete"}
	}
	if q.To > soon {
		q.To = 0
	}
	reach := q.To
	if q.To == 0 {
		reach = max(q.From, now.Add(-shortestGap).UnixNano())
	}
	newest, err := p.await(ctx, q, reach)
	if err != nil {
		return b, err
	}
	end := newest
	if q.To != 0 {
		if end, err = p.closing(ctx, q.Workspace, q.To, newest); err != nil {
			return b, err
		}
	}
	if b.Stale, err = p.isStale(ctx, q, end); err != nil {
		return b, err
	}
	b.Current = end.sequence
	if end.epoch != newest.epoch {
		b.Current = newest.sequence
	}
	b.End, err = p.bound(ctx, q.Workspace, end)
	if err == nil && q.From != 0 {
		b.Start, err = p.opening(ctx, q.Workspace, q.From, end)
	}
	return b, err
}

// await returns the newest tally, once that is of this epoch, reaches a time, and is the best that a query can get
// without waiting for the leader's limit.
func (p *Prover) await(ctx context.Context, q nodeapi.TallyQuery, reach int64) (*entry, error) {
	for ctx.Err() == nil {
		view := p.Chain.View()
		size := view.Head().Size
		progress := view.Gates().Tallied()
		pause := p.pause(progress)
		reaches := progress.Recorded && progress.Time >= reach
		if reaches {
			newest, err := p.find(ctx, chain.Filter{}, progress.Size, size, false)
			if err != nil {
				return nil, err
			}
			if ok, err := p.suffices(ctx, q, newest, pause > 0); ok || err != nil {
				return newest, err
			}
		}
		if err := view.Gates().MayTally(); err != nil {
			return nil, impossible(err)
		}
		if p.Now().UnixNano() >= reach {
			if err := p.request(ctx, q.Workspace, progress, size); err != nil {
				return nil, err
			}
		}
		if reaches && pause > 0 {
			return nil, notCounted(q.Workspace, pause)
		}
		p.awaitChange(ctx, progress)
	}
	return nil, ctx.Err()
}

// suffices reports whether a tally has a leaf for a query's workspace, and counts the entries that the caller would like.
// If it is the last for now, it may lack some.
func (p *Prover) suffices(ctx context.Context, q nodeapi.TallyQuery, e *entry, lastForNow bool) (bool, error) {
	b, err := p.bound(ctx, q.Workspace, e)
	if b == nil || lastForNow {
		return b != nil, err
	}
	stale, err := p.isStale(ctx, q, e)
	return !stale, err
}

// isStale reports whether a tally lacks entries that a query would like.
func (p *Prover) isStale(ctx context.Context, q nodeapi.TallyQuery, e *entry) (bool, error) {
	if q.To != 0 || q.Size <= e.Size {
		return false, nil
	}
	newer, err := p.first(ctx, chain.Filter{Workspace: q.Workspace}, e.Size, q.Size, false)
	return newer != nil, err
}

// notCounted is the error for a workspace that the newest tally lacks, while the next one is a pause away.
func notCounted(workspace string, pause time.Duration) error {
	return &api.Error{
		Code: api.NotFinal, Field: "complete", RetryAfterMillis: 1000,
		Message: fmt.Sprintf("no tally has counted the workspace %s yet: the leader records at most one per minute", workspace),
		Hint:    fmt.Sprintf("retry in %v", pause.Truncate(time.Second)+time.Second),
	}
}

func impossible(why error) error {
	e := &api.Error{
		Code: api.Precondition, Field: "complete", Message: "this extract can't be proven complete: " + why.Error(),
		Hint: "ask for an ordinary extract",
	}
	if errors.Is(why, gates.ErrOlderRules) {
		e.Hint = "upgrade all nodes, or " + e.Hint
	}
	return e
}

// request asks the leader for the next tally.
func (p *Prover) request(ctx context.Context, workspace string, progress tally.Progress, size uint64) error {
	if progress.Open { // this one may do, but a new leader must be woken to finish it
		p.Ask(ctx, Request{})
		return nil
	}
	q := Request{After: progress.Size}
	h, err := p.first(ctx, chain.Filter{Workspace: workspace}, 0, size, true)
	if err != nil {
		return err
	}
	if h == nil {
		q.Empty = workspace
	}
	p.Ask(ctx, q)
	return nil
}

// awaitChange waits until the chain's tallies have advanced, but at most for retryAfter.
func (p *Prover) awaitChange(ctx context.Context, progress tally.Progress) {
	for range retryAfter / pollEvery {
		if p.Chain.View().Gates().Tallied() != progress || !wait.For(ctx, pollEvery) {
			return
		}
	}
}

// closing returns the first tally of the newest one's series that reaches a time, and has a leaf for a workspace.
func (p *Prover) closing(ctx context.Context, workspace string, to int64, newest *entry) (*entry, error) {
	for from := newest.Series; ; {
		e, err := p.find(ctx, chain.Filter{TimeFrom: to}, from, newest.sequence, false)
		if e == nil {
			return newest, err
		}
		from = e.sequence + 1
		if e.Time < to {
			continue
		}
		if b, err := p.bound(ctx, workspace, e); b != nil || err != nil {
			return e, err
		}
		// The workspace's first entry comes later.
		h, err := p.first(ctx, chain.Filter{Workspace: workspace}, e.Size, newest.Size, false)
		if h == nil {
			return newest, err
		}
		from = max(from, h.Sequence)
	}
}

// opening returns a workspace's count in the last tally before a time, or nil if the extract must start at entry 0.
func (p *Prover) opening(ctx context.Context, workspace string, from int64, end *entry) (*nodeapi.Bound, error) {
	// An entry that was stamped ahead can precede a tally with an earlier time.
	h, err := p.first(ctx, chain.Filter{Workspace: workspace, TimeFrom: from}, 0, end.Size, false)
	if err != nil {
		return nil, err
	}
	before := end.Size
	if h != nil {
		before = h.Sequence
	}
	e, err := p.find(ctx, chain.Filter{TimeTo: from}, 0, before, true)
	if err != nil {
		return nil, err
	}
	return p.bound(ctx, workspace, e)
}

// bound returns a workspace's count in a tally. It returns nil if e is nil, or has no leaf for the workspace.
func (p *Prover) bound(ctx context.Context, workspace string, e *entry) (*nodeapi.Bound, error) {
	if e == nil {
		return nil, nil
	}
	tree, err := p.Counter.tree(ctx, &p.Counter.extracts, e.Size)
	if err != nil {
		return nil, err
	}
	if err := e.Compare(tree.Root()); err != nil {
		return nil, &api.Error{Code: api.Precondition, Message: fmt.Sprintf("entry %d: %v", e.sequence, err), Hint: "run `exonode verify`"}
	}
	proof, ok := tree.Prove(workspace)
	if !ok {
		return nil, nil
	}
	return &nodeapi.Bound{Sequence: e.sequence, Size: e.Size, Time: e.Time, Proof: proof}, nil
}

// find is like first, among the tallies.
func (p *Prover) find(ctx context.Context, f chain.Filter, from, to uint64, reverse bool) (*entry, error) {
	f.Workspace = catalog.SystemWorkspace
	f.Kind = tally.Kind
	h, err := p.first(ctx, f, from, to, reverse)
	if h == nil {
		return nil, err
	}
	s, err := tally.Parse(h.Subject)
	if err != nil {
		return nil, err
	}
	return &entry{Statement: s, sequence: h.Sequence, epoch: h.Epoch}, nil
}

// first returns the header of a scan's first entry, or nil.
func (p *Prover) first(ctx context.Context, f chain.Filter, from, to uint64, reverse bool) (*chain.Header, error) {
	for r, err := range p.Chain.Scan(nodeapi.WithBrief(ctx), f, from, to, reverse) {
		if err != nil {
			return nil, err
		}
		h, err := chain.DecodeHeader(r.Header)
		if err != nil {
			return nil, err
		}
		return &h, nil
	}
	return nil, nil
}
