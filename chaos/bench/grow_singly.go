package bench

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"

	"github.com/exonode/exonode/internal/text/plural"
	"github.com/exonode/exonode/internal/timing/wait"
)

// maxSingly is the number of events that fill a segment, and so complete its part of the indexes.
const maxSingly = 1 << 16

// Singly is the disk space per event if events arrive one by one, each in its own command.
type Singly struct {
	Events uint64 `json:"events"`
	// Ledger is for a node that keeps all entries. ArchivedLedger is what remains of that outside a node's window.
	Ledger         float64 `json:"ledger_bytes_per_event"`
	ArchivedLedger float64 `json:"archived_ledger_bytes_per_event"`
	Archive        float64 `json:"archive_bytes_per_event"`
}

// singly submits n events one by one to a new cluster, and measures its files. The cluster has one node, since
// followers would apply commands in groups at this rate.
func (g *grower) singly(ctx context.Context, n uint64) (_ *Singly, err error) {
	g.next(plural.Long(n, "event") + ", one by one")
	dir := filepath.Join(g.dir, "singly")
	g = &grower{bench: &bench{cfg: g.cfg, report: g.report, ports: g.ports}}
	g.cfg.Nodes = 1
	if err := g.startArchiving(ctx, dir); err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, g.lab.Close()) }()
	if g.admin, err = g.begin(); err != nil {
		return nil, err
	}
	defer g.admin.Close()
	events := newGrowEvents(0)
	for i := range n {
		if _, err := g.admin.Append(ctx, events.next(i, g.cfg.Payload)); err != nil {
			return nil, fmt.Errorf("submit event %d: %w", i, err)
		}
	}
	head, err := g.admin.Head(ctx)
	if err != nil {
		return nil, fmt.Errorf("head: %w", err)
	}
	if _, err := g.restartAll(ctx, g.stopper(ctx), "--segment-age", "1s"); err != nil {
		return nil, err
	}
	if err := g.awaitArchived(ctx, head.Size); err != nil {
		return nil, err
	}
	// A node that stops moves its rows from memory to tables. The database's logs then have only copies.
	name := g.nodes()[0].name
	if err := cmp.Or(g.awaitIdle(ctx, "the node", g.nodes()), g.stopper(ctx)(name)); err != nil {
		return nil, err
	}
	kept := fileBytes(filepath.Join(g.lab.DataDir(name), "ledger")) - g.ledgerBytes(name, "db/*.log")
	evictable := g.ledgerBytes(name, "entries/*.headers") + g.ledgerBytes(name, "entries/*.payloads")
	each := func(bytes uint64) float64 { return float64(bytes) / float64(n) }
	return &Singly{Events: n, Ledger: each(kept), ArchivedLedger: each(kept - evictable), Archive: each(fileBytes(g.archiveDir()))}, nil
}

// awaitArchived waits until the node has checked the archive's copies of a number of entries, and has their stubs.
func (g *grower) awaitArchived(ctx context.Context, entries uint64) error {
	ctx, cancel := context.WithTimeout(ctx, stuckAfter)
	defer cancel()
	for {
		m, err := g.metrics(ctx, g.addrs[0])
		have := uint64(m["exonode_archive_entries"])
		if have >= entries {
			return nil
		}
		if !wait.For(ctx, idleEvery) {
			return fmt.Errorf("the archive has %d of %d entries: %w", have, entries, cmp.Or(err, ctx.Err()))
		}
	}
}
