package node

import (
	"context"
	"fmt"

	"github.com/exonode/exonode/chain/sweeproot"
	"github.com/exonode/exonode/chain/tally"
	"github.com/exonode/exonode/node/checkpoints/tallies"
)

// PlantFalseCount makes the node overlook one entry of the workspace default. Call it before the first tally.
func (n *Node) PlantFalseCount() {
	honest := n.counter.Index
	n.counter.Index = func(ctx context.Context) tallies.Index { return lyingIndex{honest(ctx)} }
}

type lyingIndex struct{ tallies.Index }

func (l lyingIndex) CountWorkspaces(from, to uint64) (map[string]uint64, error) {
	counts, err := l.Index.CountWorkspaces(from, to)
	if err == nil && from == 0 {
		counts["default"]--
	}
	return counts, err
}

// TallyNow records a tally on the leader, however recent the last one is.
func (n *Node) TallyNow(ctx context.Context) error {
	if err := commitTally(ctx, n.pipeline, n.id, tally.BeginKind, fmt.Sprint("now-", n.store.head().Size), ""); err != nil {
		return err
	}
	n.leadership.tallies.Want(tallies.Request{})
	for view := n.View(); !view.Gates().Tallied().Recorded; view = n.View() {
		if err := n.AwaitSize(ctx, view.Head().Size+1); err != nil {
			return err
		}
	}
	return nil
}

// CosigningProblem says why the node doesn't cosign, or returns "".
func (n *Node) CosigningProblem() string { return n.notary.checkpoints.Status().Problem }

// NewestSweepRoot returns what the root of the newest sweep says.
func (n *Node) NewestSweepRoot(ctx context.Context) (sweeproot.Statement, error) {
	newest, err := n.notary.sweepRoots.Newest(ctx, n.View())
	return newest.Statement, err
}

// RecordSweepRoot records a further root on the leader.
func (n *Node) RecordSweepRoot(ctx context.Context, s sweeproot.Statement) error {
	return commitSweepRoot(ctx, n.pipeline, n.id, "again", s)
}
