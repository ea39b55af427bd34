package node

import (
	"context"
	"encoding/json"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain/tally"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/node/checkpoints/tallies"
	"github.com/exonode/exonode/node/journal"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/node/pipeline"
	"github.com/exonode/exonode/node/reads"
)

// methodTally asks the leader for a tally. Nodes call it from gates.TallyRules on.
const methodTally = "tally.want"

// openTallies connects package tallies to the node, and returns the leader's part and the readers' part.
func openTallies(p eventParts, counter *tallies.Counter) (*tallies.Recorder, *tallies.Prover) {
	commit := func(ctx context.Context, kind, id, subject string) error {
		return commitTally(ctx, p.pipeline, p.id, kind, id, subject)
	}
	recorder := tallies.NewRecorder(tallies.RecorderConfig{
		Counter: counter, View: p.store.view, Outlines: p.reader.Outlines, Now: p.clocks.Time, Commit: commit, Log: p.log,
		Eager: p.cfg.EagerTallies,
	})
	want := serve(p.net.trans, p.id, methodTally, func(_ context.Context, q tallies.Request) (struct{}, error) {
		recorder.Want(q)
		return struct{}{}, nil
	})
	ask := func(ctx context.Context, q tallies.Request) {
		leader := p.members.Leader()
		if leader == "" {
			return
		}
		ctx, cancel := context.WithTimeout(ctx, p.cfg.Timing.Election) // the caller asks again, perhaps another leader
		defer cancel()
		if _, err := want(ctx, leader, q); err != nil {
			p.log.Debug("failed to request a tally", "member", leader, "error", err)
		}
	}
	return recorder, &tallies.Prover{Chain: p.reader, Counter: counter, Now: p.clocks.Time, Ask: ask, Eager: p.cfg.EagerTallies}
}

// prepareTallies counts the entries that the node had at its start.
func (n *Node) prepareTallies(ctx context.Context) error {
	if err := n.notary.counter.Prepare(ctx, n.store.view().Head().Size); err != nil {
		n.log.Debug("failed to count ahead of the next tally, which will count again", "error", err)
	}
	return nil
}

// commitTally commits one of a tally's two entries. Monitors have only headers, so the subject says everything.
func commitTally(ctx context.Context, pipe *pipeline.Pipeline, nodeID, kind, id, subject string) error {
	payload, _ := json.Marshal(catalog.ChainTally{NodeID: nodeID}) // a string always encodes
	e := journal.Note{Kind: kind, ID: id, Subject: subject, Payload: payload}
	proposal := e.Proposal(nodeID)
	if kind == tally.Kind {
		proposal.Source = tally.Source
	}
	return commitOne(ctx, pipe, proposal)
}

// commitOne commits an act of this node without the outbox, and waits for its result.
func commitOne(ctx context.Context, pipe *pipeline.Pipeline, proposal fsm.Proposal) error {
	acks, err := journal.Submit(ctx, pipe, []fsm.Proposal{proposal})
	if err != nil {
		return err
	}
	return acks[0].Err
}

// TalliesAround implements nodeapi.Tallies.
func (n *Node) TalliesAround(ctx context.Context, q nodeapi.TallyQuery) (nodeapi.Bounds, error) {
	bounds, err := n.tallies.Around(ctx, q)
	if err != nil && ctx.Err() != nil {
		return bounds, &api.Error{
			Code: api.NotFinal, Field: "complete", RetryAfterMillis: 1000,
			Message: "the tallies for this extract aren't ready yet: the leader records at most one per minute",
			Hint:    "retry; if it persists, run `exonode status` to check the leader and the archive",
		}
	}
	return bounds, reads.Error(err)
}
