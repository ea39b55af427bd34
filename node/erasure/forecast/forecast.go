// Package forecast counts the payloads that retention periods, the release of a hold or a recorded loss would delete,
// and puts the result into words. The server calls it, and decides who may see the result.
//
// It has no rule of its own about what expires: it asks the sweep that the leader would make. Each count is one pass
// over the node's index, and takes one bit of memory per entry.
package forecast

import (
	"context"
	"iter"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/node/ledger/seek"
)

// Index reads a node's chain, whatever the caller may see. Its methods end with their context.
type Index interface {
	// Outlines passes the outlines of the entries [from, to) to visit, newest first. It may leave out lost entries.
	Outlines(ctx context.Context, from, to uint64, visit func(*seek.Outline)) error
	// Scan yields the matching entries of [from, to).
	Scan(ctx context.Context, f chain.Filter, from, to uint64, reverse bool) iter.Seq2[chain.Record, error]
}

// Chain is a chain at one moment.
type Chain struct {
	Index Index
	// State is the state after Size entries. It must have a policy.
	State gates.State
	Size  uint64
	// Now is the chain's time.
	Now time.Time
}

// payload is the payload of an event, or its copy in a request or a call.
type payload struct {
	chain.Erasable
	eventTime int64
}

// eachPayload visits the payloads from an entry on that haven't been redacted, expired or lost, newest first.
func (c *Chain) eachPayload(ctx context.Context, from uint64, visit func(payload)) error {
	emergencies, err := c.emergencies(ctx)
	if err != nil {
		return err
	}
	gone := entriesOf(c.State.Losses(), c.Size)
	expired := c.State.Expiry()
	return c.Index.Outlines(ctx, from, c.Size, func(o *seek.Outline) {
		if o.Redacts() {
			gone.add(o.Target) // which is older, and so is visited later
		}
		e, ok := o.Erasable()
		if !ok || e.Workspace == catalog.SystemWorkspace || gone.has(e.Sequence) {
			return
		}
		e.Emergency = emergencies[e.Sequence]
		if !expired.Covers(e) {
			visit(payload{e, o.EventTime})
		}
	})
}

// emergencies returns the emergencies under review by the entries of their events, since the index lacks them.
func (c *Chain) emergencies(ctx context.Context) (map[uint64]uint64, error) {
	byEntry := make(map[uint64]uint64)
	for _, review := range c.State.Reviews() {
		caused := chain.Filter{Cause: review.Sequence, HasCause: true}
		for record, err := range c.Index.Scan(ctx, caused, review.Sequence, c.Size, false) {
			if err != nil {
				return nil, err
			}
			e, _, err := chain.ErasableOf(&record)
			if err != nil {
				return nil, err
			}
			byEntry[record.Sequence] = e.Emergency
		}
	}
	return byEntry, nil
}

// newDeletion returns a preview that has counted nothing.
func (c *Chain) newDeletion() api.Deletion {
	return api.Deletion{
		Size:     c.Size,
		Time:     c.Now.UTC(),
		Periods:  []api.RetentionPeriod{},
		Kinds:    []api.ErasureKind{},
		Notes:    []string{},
		Warnings: []string{},
		Offers:   []api.ErasureOffer{},
	}
}

// entrySet has one bit for each entry of a chain.
type entrySet []uint64

// entriesOf returns the entries of some ranges, which must all be below size.
func entriesOf(ranges chain.Losses, size uint64) entrySet {
	s := make(entrySet, size/64+1)
	for _, r := range ranges {
		for seq := r.First; seq <= r.Last; seq++ {
			s.add(seq)
		}
	}
	return s
}

func (s entrySet) add(seq uint64)      { s[seq/64] |= 1 << (seq % 64) }
func (s entrySet) has(seq uint64) bool { return s[seq/64]&(1<<(seq%64)) != 0 }
