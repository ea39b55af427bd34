package guarded

import (
	"bytes"
	"context"
	"fmt"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/sweeproot"
	"github.com/exonode/exonode/chain/tally"
	"github.com/exonode/exonode/node/nodeapi"
)

// Prefetch loads up to nodeapi.PrefetchEntries entries into the node's cache.
func (g *Reader) Prefetch(ctx context.Context, seqs []uint64) error {
	_, err := g.node.Prefetch(ctx, seqs)
	return err
}

// PublicRoot returns the entry of a tally or of a sweep's root, and refuses any other entry. Every caller may have those, since
// they tell nothing about other workspaces.
func (g *Reader) PublicRoot(ctx context.Context, seq uint64) (chain.Record, error) {
	r, err := g.node.Record(ctx, seq)
	if err != nil {
		return chain.Record{}, err
	}
	h, err := chain.DecodeHeader(r.Header)
	if err != nil {
		return chain.Record{}, nodeapi.StoreError(err)
	}
	if !tally.Is(&h) && !sweeproot.Is(&h) {
		return chain.Record{}, &api.Error{Code: api.Internal, Message: fmt.Sprintf("entry %d is neither a tally nor a root", seq)}
	}
	return r, nil
}

// RecordUnless is like Record, but returns nil if the caller may not see the entry, or if omit returns true for it. An omitted
// entry doesn't count as read.
func (g *Reader) RecordUnless(ctx context.Context, seq uint64, omit func(*chain.Record) (bool, error)) (*chain.Record, error) {
	r, err := g.node.Record(ctx, seq)
	if err != nil {
		return nil, err
	}
	if seen, err := g.SeesRecord(ctx, g.Visibility(ctx), &r); err != nil || !seen {
		return nil, err
	}
	if omitted, err := omit(&r); err != nil || omitted {
		return nil, err
	}
	if err := g.Tell(ctx, r.Header); err != nil {
		return nil, err
	}
	return &r, nil
}

// FindSweep returns the sequence of a sweep's entry, which comes soon after the entries that the sweep covers.
func (g *Reader) FindSweep(ctx context.Context, sweep *chain.Sweep) (seq uint64, found bool, _ error) {
	size, err := g.Await(ctx, nodeapi.Consistency{Level: nodeapi.Session, Sequence: g.View().Head().Size - 1})
	if err != nil {
		return 0, false, err
	}
	payload := sweep.Encode()
	sweeps := chain.Filter{Workspace: catalog.SystemWorkspace, Kind: chain.ExpireKind}
	for r, err := range g.node.Scan(ctx, sweeps, sweep.Size, size, false) {
		if err != nil {
			return 0, false, err
		}
		if bytes.Contains(r.Envelope, payload) {
			return r.Sequence, true, nil
		}
	}
	return 0, false, nil
}
