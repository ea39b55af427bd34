package node

import (
	"context"
	"encoding/json"
	"fmt"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/sweeproot"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/node/journal"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/node/pipeline"
	"github.com/exonode/exonode/node/reads"
)

// mayHaveRoot reports whether a view's newest sweep can get a root. Like a tally, that needs the workspace of every entry.
func mayHaveRoot(view *fsm.View) bool { return view.Expiry() != nil && view.Gates().MayTally() == nil }

// recordRoot commits the root of the newest sweep, unless that has one.
func (s *sweeper) recordRoot(ctx context.Context) error {
	view := s.store.view()
	if view.Expiry() == s.rooted || !mayHaveRoot(view) {
		return nil
	}
	newest, err := s.sweepRoots.Newest(ctx, view)
	if err == nil && newest.Root == 0 {
		err = s.commitRoot(ctx, newest.Sweep, view.Expiry())
	}
	if err != nil {
		return fmt.Errorf("record the root of a sweep: %w", err)
	}
	s.rooted = view.Expiry()
	return nil
}

func (s *sweeper) commitRoot(ctx context.Context, sweep uint64, expiry *chain.Expiry) error {
	tree, err := s.sweepRoots.Tree(ctx, sweep, expiry)
	if err != nil {
		return err
	}
	statement := sweeproot.Statement{Sweep: sweep, Epoch: s.store.epoch(), Root: tree.Root()}
	return commitSweepRoot(ctx, s.pipeline, s.id, statement.ID(), statement)
}

// commitSweepRoot commits a root. Its subject says everything, and its payload only fits the kind.
func commitSweepRoot(ctx context.Context, pipe *pipeline.Pipeline, nodeID, id string, s sweeproot.Statement) error {
	checked := catalog.ChainVerify{FromSeq: int64(s.Sweep), ToSeq: int64(s.Sweep), HeadHash: s.Root.String(), Ok: true}
	payload, _ := json.Marshal(checked) // numbers and strings always encode
	n := journal.Note{Kind: sweeproot.Kind, ID: id, Subject: s.Subject(), Payload: payload}
	proposal := n.Proposal(nodeID)
	proposal.Source = sweeproot.Source
	return commitOne(ctx, pipe, proposal)
}

// ProveExpiry implements nodeapi.Tallies.
func (n *Node) ProveExpiry(ctx context.Context, workspace string, patience time.Duration) (nodeapi.ExpiryProof, error) {
	waiting, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	roots := n.notary.sweepRoots
	for view := n.store.view(); mayHaveRoot(view); view = n.store.view() {
		newest, err := roots.Newest(ctx, view)
		if err != nil {
			return nodeapi.ExpiryProof{}, reads.Error(err)
		}
		if newest.Root == 0 {
			if n.store.growth.Await(waiting, view.Head().Size+1) != nil {
				return nodeapi.ExpiryProof{}, ctx.Err()
			}
			continue
		}
		tree, err := roots.Tree(ctx, newest.Sweep, view.Expiry())
		if err != nil {
			return nodeapi.ExpiryProof{}, reads.Error(err)
		}
		if err := newest.Statement.Compare(tree); err != nil {
			message := fmt.Sprintf("entry %d: %v", newest.Root, err)
			return nodeapi.ExpiryProof{}, &api.Error{Code: api.Precondition, Message: message, Hint: "run `exonode verify`"}
		}
		return nodeapi.ExpiryProof{Root: newest.Root, Shares: tree.Prove(workspace)}, nil
	}
	return nodeapi.ExpiryProof{}, nil
}
