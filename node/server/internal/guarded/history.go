package guarded

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/entryjson"
	"github.com/exonode/exonode/chain/extract"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/gates/fields"
	"github.com/exonode/exonode/internal/standby"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/node/server/internal/unguarded"
)

// Every caller may know when the log began, and when and how it began each epoch. The entries that show this stay hidden.
// Even the header of a chain.recover would let a caller test guesses about the operator's reason.

// GenesisHeader returns the header of entry 0. It returns nil if that is lost, or if the caller could use it to test guesses
// about the first policy. The random hashes of the first tokens prevent that. With forCustomer, the caller will pass
// the header on, so its own rights don't count.
func (g *Reader) GenesisHeader(ctx context.Context, forCustomer bool) ([]byte, error) {
	e, err := unguarded.Entries{Node: g.node}.EntryAt(ctx, 0)
	if isLost(err) {
		return nil, nil
	}
	if err != nil {
		return nil, nodeapi.StoreError(err)
	}
	if !forCustomer && g.Visibility(ctx).Covers(chain.Filter{}) {
		return e.Record.Header, nil
	}
	if e.Envelope == nil {
		return nil, nil
	}
	document := fields.Read(e.Envelope.Payload).Text("document")
	genesis, err := fsm.ParseGenesis([]byte(document))
	if err != nil || len(genesis.Tokens) == 0 {
		return nil, nodeapi.StoreError(err)
	}
	return e.Record.Header, nil
}

// Breaks describes the restores and recoveries among the first size entries, oldest first. It leaves out a break if the
// entries that describe it are lost.
func (g *Reader) Breaks(ctx context.Context, size uint64) (claims []extract.BreakClaim, _ error) {
	starts, err := g.recoveries(ctx, size)
	if err != nil {
		return nil, nodeapi.StoreError(err)
	}
	for i, start := range starts {
		end := size
		if i+1 < len(starts) {
			end = starts[i+1]
		}
		claim, err := g.describeBreak(ctx, start, end)
		if isLost(err) {
			continue
		}
		if err != nil {
			return nil, nodeapi.StoreError(fmt.Errorf("describe the break at entry %d: %w", start, err))
		}
		claims = append(claims, claim)
	}
	return claims, nil
}

// recoveries returns the sequences of the chain.recover entries below size, apart from lost ones.
func (g *Reader) recoveries(ctx context.Context, size uint64) (seqs []uint64, _ error) {
	filter := chain.Filter{Workspace: catalog.SystemWorkspace, Kind: catalog.KindChainRecover}
	for from := uint64(0); from < size; {
		r, found, err := g.firstRecord(ctx, filter, from, size, false)
		if isLost(err) {
			from = max(api.AsError(err).Sequence, from+1)
			continue
		}
		if !found {
			return seqs, err
		}
		seqs = append(seqs, r.Sequence)
		from = r.Sequence + 1
	}
	return seqs, nil
}

// describeBreak describes the epoch from a chain.recover up to end.
func (g *Reader) describeBreak(ctx context.Context, start, end uint64) (c extract.BreakClaim, _ error) {
	last, lastErr := unguarded.HeaderAt(ctx, g.node, start-1)
	first, firstErr := unguarded.HeaderAt(ctx, g.node, start)
	if err := cmp.Or(lastErr, firstErr); err != nil {
		return c, err
	}
	c = extract.BreakClaim{From: last.Epoch, Epoch: first.Epoch, Kind: extract.KindOf(first.Epoch)}
	if last.Time < first.Time {
		c.KeptTo = entryjson.Time(last.Time)
	}
	if c.Kind == extract.Recovery {
		tookOver, err := g.standbySurvived(ctx, start)
		if err != nil {
			return c, err
		}
		if tookOver {
			c.Kind = extract.Takeover
		}
	}
	var err error
	continued, err := nodeapi.ContinuedAt(ctx, g.node.Scan, first.Epoch, start, end)
	if continued != 0 {
		c.Time = entryjson.Time(continued)
	}
	return c, err
}

// standbySurvived reports whether the survivor of a recovery was a standby before it.
func (g *Reader) standbySurvived(ctx context.Context, recovery uint64) (bool, error) {
	configs := chain.Filter{Workspace: catalog.SystemWorkspace, Kind: catalog.KindClusterConfig}
	old, _, oldErr := g.firstRecord(ctx, configs, 0, recovery, true)
	forced, forcedErr := g.node.Record(ctx, recovery+1)
	if err := cmp.Or(oldErr, forcedErr); err != nil {
		return false, err
	}
	type server struct{ ID, Address string }
	var before, after struct{ Voters, Nonvoters []server }
	if err := cmp.Or(decodePayload(&old, &before), decodePayload(&forced, &after)); err != nil {
		return false, err
	}
	return slices.ContainsFunc(before.Nonvoters, func(s server) bool {
		survived := slices.ContainsFunc(after.Voters, func(voter server) bool { return voter.Address == s.Address })
		return survived && standby.Marked(s.ID)
	}), nil
}

// firstRecord returns the first result of a scan.
func (g *Reader) firstRecord(ctx context.Context, f chain.Filter, from, to uint64, reverse bool) (_ chain.Record, found bool, _ error) {
	for r, err := range g.node.Scan(ctx, f, from, to, reverse) {
		return r, err == nil, err
	}
	return chain.Record{}, false, nil
}

func decodePayload(r *chain.Record, v any) error {
	envelope, err := chain.DecodeEnvelope(r.Envelope)
	if err != nil {
		return err
	}
	return json.Unmarshal(envelope.Payload, v)
}

func isLost(err error) bool { return err != nil && api.AsError(err).Reason == api.EntryLost }
