// Package livechain reads the whole chain of one running node, for commands that verify or copy it.
package livechain

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/tlogtiles"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/fsm/verifier"
	"github.com/exonode/exonode/gates"
)

// Local returns the chain that a node has now. That works without a leader, but a follower's chain may lack
// acknowledged events. r must read from only this node.
func Local(ctx context.Context, r client.Reader) (verifier.Chain, error) {
	return upToHead(ctx, r, client.Stale)
}

// catchUpTimeout is how long a node may take to get the newest entries. It is short, since operators also
// check nodes of a cluster that is down.
const catchUpTimeout = 3 * time.Second

// Current is like Local, but first lets the node get every event that was acknowledged to anyone.
func Current(ctx context.Context, r client.Reader) (verifier.Chain, error) {
	ctx, cancel := context.WithTimeout(ctx, catchUpTimeout)
	defer cancel()
	return upToHead(ctx, r, client.Linearizable)
}

func upToHead(ctx context.Context, r client.Reader, level client.Consistency) (verifier.Chain, error) {
	h, err := r.At(level).Head(ctx)
	if err != nil {
		return verifier.Chain{}, err
	}
	readTile := func(ctx context.Context, level int, index uint64, width int) ([]byte, error) {
		return r.Tile(ctx, tlogtiles.Tile{Level: level, Index: index, Width: width})
	}
	return verifier.Chain{Source: Source{r.At(client.Stale), h.Size}, Head: new(headOf(h)), Root: &h.Root, ReadTile: readTile}, nil
}

func headOf(h client.Head) chain.Head { return chain.Head{Size: h.Size, Hash: h.Hash, Time: h.Time} }

// ReadsAll returns an error if the caller may not read every entry. A chain with gaps can't be
// verified, and must not look damaged.
func ReadsAll(ctx context.Context, c *client.Client) error {
	me, err := c.WhoAmI(ctx)
	if err != nil {
		return err
	}
	return mayReadAll(me)
}

func mayReadAll(me client.Identity) error {
	if len(me.Suspensions) > 0 {
		s := me.Suspensions[0]
		from := "everything"
		until := ""
		if s.Scope != "" {
			from = s.Scope
		}
		if !s.Until.IsZero() {
			until = " until " + s.Until.Format(time.RFC3339)
		}
		return &api.Error{
			Code: api.Unauthorized, Message: fmt.Sprintf("%s is suspended from %s%s, and verification needs every entry", me.Name, from, until),
			Hint: "ask a judge to lift the suspension: `exonode principal restore`",
		}
	}
	if me.Open || slices.ContainsFunc(me.Grants, func(g client.Grant) bool { return g.Role == string(gates.Auditor) && g.Scope == "" }) {
		return nil
	}
	return &api.Error{
		Code: api.Unauthorized, Message: me.Name + " may not read all entries, which verification requires",
		Hint: "use a principal with the role auditor, without a scope",
	}
}

// Source is a chain.Source for verifying one node's chain, up to a given size. It streams the
// entries' exact bytes.
type Source struct {
	Reader client.Reader
	End    uint64 // the number of entries to read
}

var _ chain.Growing = Source{}

// Size implements chain.Source.
func (s Source) Size() uint64 { return s.End }

// Grow implements chain.Growing.
func (s Source) Grow(ctx context.Context) (chain.Head, chain.Hash, error) {
	h, err := s.Reader.At(client.Session).Head(ctx) // behind a load balancer, a node that lags may answer
	return headOf(h), h.Root, err
}

// maxListed is the longest range that is read as a listing. A watch is faster, but has no end: the node sends some
// megabytes beyond the range.
const maxListed = 10_000

// Records implements chain.Source. It ends if the node omits an entry: the caller may have lost the
// right to read it.
func (s Source) Records(ctx context.Context, from, to uint64) iter.Seq2[chain.Record, error] {
	return func(yield func(chain.Record, error) bool) {
		if from >= to {
			return
		}
		ctx, cancel := context.WithCancelCause(ctx)
		defer cancel(nil)
		next := from
		query := client.WatchQuery{From: from, Progress: func(reached uint64) {
			if reached > next {
				cancel(hidden(next))
			}
		}}
		// Behind a load balancer, a stale node may answer. It sends what it has, and then ends a watch of this level.
		r := s.Reader.At(client.Session)
		entries := r.Watch(ctx, query)
		if to < s.End && to-from <= maxListed {
			entries = r.List(ctx, client.ListQuery{From: from, To: to, PageSize: maxListed})
		}
		for e, err := range entries {
			// The client verifies entries, too. If it refuses one, that is
			// the chain's fault, not the connection's.
			if bad, ok := errors.AsType[*client.VerifyError](err); ok {
				err = &chain.BadEntryError{Sequence: bad.Sequence, Part: chain.PartRecord, Err: errors.New(bad.Problem)}
			} else if err == nil && e.Sequence != next {
				err = hidden(next)
			}
			next = e.Sequence + 1
			if !yield(e.Record, err) || err != nil || next >= to {
				return
			}
		}
		yield(chain.Record{}, hidden(next)) // a listing has omitted its last entries
	}
}

func hidden(sequence uint64) error {
	return &api.Error{
		Code: api.Unauthorized, Message: fmt.Sprintf("you may not read entry %d, so verification cannot continue", sequence),
		Hint: "verification requires the auditor role, without a scope or suspension: check yours with `exonode principal show`",
	}
}
