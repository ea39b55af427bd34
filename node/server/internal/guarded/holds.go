package guarded

import (
	"context"
	"iter"
	"time"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/gates/holds"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/node/server/internal/limit"
)

// HoldTarget is what legal holds select an entry by. If the caller may not see the entry, only Sequence is set.
type HoldTarget struct {
	Sequence uint64
	// Time, Workspace and Source are those of the entry's header.
	Time              int64
	Workspace, Source string
	Names             []gates.Scope
	// Err says why the entry can't be judged. The scan can go on.
	Err error
}

// HoldTargets yields the matching entries below to, newest first. It treats entries of workspace system as hidden, unless
// withSystem is set. It is for counts, which show no entry, so it records no read.
func (g *Reader) HoldTargets(ctx context.Context, f chain.Filter, to uint64, withSystem bool) iter.Seq2[HoldTarget, error] {
	v := g.Visibility(ctx)
	rules := g.View().Rules()
	targetOf := func(r *chain.Record) HoldTarget {
		e, err := r.Decode()
		if err != nil {
			return HoldTarget{Sequence: r.Sequence, Err: err}
		}
		h := &e.Header
		if !withSystem && h.Workspace == catalog.SystemWorkspace {
			return HoldTarget{Sequence: r.Sequence}
		}
		if !v.Open() {
			if seen, err := g.SeesRecord(ctx, v, r); !seen {
				return HoldTarget{Sequence: r.Sequence, Err: err}
			}
		}
		names := holds.Names(rules, h, payloadOf(&e))
		return HoldTarget{Sequence: r.Sequence, Time: h.Time, Workspace: h.Workspace, Source: h.Source, Names: names}
	}
	return func(yield func(HoldTarget, error) bool) {
		for r, err := range g.node.Scan(ctx, f, 0, to, true) {
			if err != nil {
				yield(HoldTarget{}, err)
				return
			}
			if !yield(targetOf(&r), nil) {
				return
			}
		}
	}
}

// holdsOf returns the legal holds that cover an entry.
func holdsOf(state gates.State, e *chain.Entry) []gates.Hold {
	return holds.Covering(state, &e.Header, payloadOf(e))
}

// payloadOf returns nil if the payload is gone.
func payloadOf(e *chain.Entry) []byte {
	if e.Envelope == nil {
		return nil
	}
	return e.Envelope.Payload
}

// laterWithin limits the search for the later matches of holds, if an answer can do without the rest.
const laterWithin = 2 * time.Second

// ListedHolds is what a node knows of the holds that list entries, whatever the caller may see.
type ListedHolds struct {
	// State lists their later matches too. Complete is set if it has all of those.
	State    gates.State
	Complete bool
	Gaps     map[string]nodeapi.HoldGap
}

// ListedHolds returns what a short search finds. Show a hold only to the callers who see it.
func (g *Reader) ListedHolds(ctx context.Context) ListedHolds {
	ctx, cancel := context.WithTimeout(ctx, min(laterWithin, limit.AnswerWithin(ctx, 2*laterWithin)/2))
	defer cancel()
	view := g.View()
	size := view.Head().Size
	gaps, _ := g.node.HoldGaps(ctx) // LaterHeld then fails too
	later, err := g.node.LaterHeld(ctx, view.Gates(), size)
	return ListedHolds{State: later.State, Complete: err == nil && later.Through == size, Gaps: gaps}
}
