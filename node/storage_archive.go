package node

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/exonode/exonode/api/health/lastcopy"
	"github.com/exonode/exonode/node/ledger"
	"github.com/exonode/exonode/node/ledger/segments"
	"github.com/exonode/exonode/node/nodeapi"
)

// ErrArchiveAhead means that a cluster's only voter has found later entries of its own epoch in the archive. If it went
// on, it would sign a second history.
var ErrArchiveAhead = errors.New("the archive knows more than this node")

const (
	// finalizeFor is how long the archiver waits for a final checkpoint.
	finalizeFor = 2 * time.Second
	// futureFor is how long a sole voter waits for the archive before it starts without it.
	futureFor = 5 * time.Second
)

// runArchive keeps the archive, if there is one, for as long as the node runs.
func (n *Node) runArchive(ctx context.Context) error {
	if !n.awaitTierRules(ctx) {
		return nil
	}
	tiers := &n.cfg.Storage.Tiers
	c := ledger.Archiving{
		ChainID:    n.cfg.Cluster.Genesis.ChainID.String(),
		Window:     tiers.Window,
		Keep:       n.cfg.Platform.KeepEntries,
		Lock:       tiers.Lock,
		Now:        n.faults.Now,
		Epoch:      n.store.epoch,
		Leads:      n.stillLeads,
		Release:    n.release,
		Others:     n.operator.othersOnArchive,
		Checkpoint: n.checkpointToArchive,
	}
	if !n.cfg.Checkpoints.Off {
		c.Finalize = n.finalizeForArchive
	}
	_ = n.store.ledger.Archive(ctx, c) // as in runCompression
	return nil
}

// checkpointToArchive implements ledger.Archiving.Checkpoint. It ignores a checkpoint of an earlier epoch.
func (n *Node) checkpointToArchive() (size uint64, note []byte) {
	final := n.notary.checkpoints.Final()
	if final == nil || final.Note.Checkpoint.Origin != n.store.view().Origin() {
		return 0, nil
	}
	return final.Note.Checkpoint.Size, final.Bytes
}

// finalizeForArchive implements ledger.Archiving.Finalize.
func (n *Node) finalizeForArchive(ctx context.Context, size uint64) error {
	ctx, cancel := context.WithTimeout(ctx, finalizeFor)
	defer cancel()
	_, err := n.notary.checkpoints.Await(ctx, size, false)
	return err
}

// release implements ledger.Archiving.Release.
func (n *Node) release() error {
	if !n.cfg.Checkpoints.Off && n.phase.Load() == Ready { // until then, nothing is verified
		n.notary.checkpoints.SaveProgress()
	}
	return n.store.fsm.SaveState()
}

// stillLeads implements ledger.Archiving.Leads. It checks twice, since the node may lose its lead while it waits.
func (n *Node) stillLeads(ctx context.Context) bool {
	return n.operator.planner.leads() && n.operator.isCurrent(ctx) && n.operator.planner.leads()
}

// isCurrent reports whether this node has applied everything that was committed before the call.
func (o *operator) isCurrent(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, askFor)
	defer cancel()
	_, err := o.reader.Await(ctx, nodeapi.Consistency{Level: nodeapi.Linearizable})
	return err == nil
}

// othersOnArchive implements ledger.Archiving.Others. It ignores the members that don't answer.
func (o *operator) othersOnArchive(ctx context.Context) (disagree bool, faults []segments.Range) {
	for _, m := range o.net.storageOfMembers(ctx) {
		report := lastcopy.ArchiveOf(m.Storage)
		if m.ID == o.id || report.Disagreement() == nil {
			continue
		}
		disagree = true
		for _, f := range report.Faults {
			faults = append(faults, segments.Range{From: f.First, To: f.Last + 1})
		}
	}
	return disagree, faults
}

// checkFuture returns ErrArchiveAhead if this node is the only voter, and the archive has a later checkpoint of its
// epoch. The node must have applied its whole log, and added nothing to the chain since it started.
func (l *leadership) checkFuture(ctx context.Context) error {
	view := l.store.view()
	if others, _ := l.members.OtherVoters(); len(others) > 0 || view.Genesis() == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, futureFor)
	defer cancel()
	err := l.store.ledger.ArchivedFuture(ctx, view.Genesis().ChainID.String(), view.Epoch())
	if err == nil {
		return nil
	}
	return fmt.Errorf("%w: %w; this data directory is a copy, or has gone back to an earlier state, or a copy of it has used the archive. "+
		"Start the newer directory instead, if that is the real one. Otherwise begin a new epoch with `exonode cluster recover --data-dir %s`, "+
		`after which the node only reads the archive; see "Clones and snapshots" in docs/run/archive.md`, ErrArchiveAhead, err, l.cfg.DataDir)
}
