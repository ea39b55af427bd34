package node

import (
	"context"
	"encoding/json"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/internal/nodeapi"
	"github.com/exonode/exonode/internal/tally"
	"github.com/exonode/exonode/node/internal/journal"
	"github.com/exonode/exonode/node/internal/reads"
	"github.com/exonode/exonode/node/tallies"
)

// methodTally asks the leader for a tally. Nodes call it from gates.TallyRules on.
const methodTally = "tally.want"

// openTallies connects package tallies to the node, and returns the leader's part.
func (n *Node) openTallies(counter *tallies.Counter) *tallies.Recorder {
	recorder := tallies.NewRecorder(tallies.RecorderConfig{
		Counter: counter, View: n.store.view, Outlines: n.Outlines, Now: n.clocks.Time, Commit: n.commitTally, Log: n.log,
		Eager: n.cfg.EagerTallies,
	})
	want := serve(n.net.trans, n.id, methodTally, func(_ context.Context, q tallies.Request) (struct{}, error) {
		recorder.Want(q)
		return struct{}{}, nil
	})
	ask := func(ctx context.Context, q tallies.Request) {
		leader := n.net.members.Leader()
		if leader == "" {
			return
		}
		ctx, cancel := context.WithTimeout(ctx, n.cfg.Timing.Election) // by then, another node may lead
		defer cancel()
		if _, err := want(ctx, leader, q); err != nil {
			n.log.Debug("failed to request a tally", "member", leader, "error", err)
		}
	}
	n.tallies = &tallies.Prover{Chain: n.reader, Counter: counter, Now: n.clocks.Time, Ask: ask}
	return recorder
}

// prepareTallies counts the entries that the node had at its start.
func (n *Node) prepareTallies(ctx context.Context) error {
	if err := n.notary.counter.Prepare(ctx, n.store.view().Head().Size); err != nil {
		n.log.Debug("failed to count ahead of the next tally, which will count again", "error", err)
	}
	return nil
}

// commitTally commits one of a tally's two entries. Monitors have only headers, so the subject says everything.
func (n *Node) commitTally(ctx context.Context, kind, id, subject string) error {
	payload, _ := json.Marshal(catalog.ChainTally{NodeID: n.id}) // a string always encodes
	e := journal.Note{Kind: kind, ID: id, Subject: subject, Payload: payload}
	proposal := e.Proposal(n.id)
	if kind == tally.Kind {
		proposal.Source = tally.Source
	}
	acks, err := journal.Submit(ctx, n.pipeline, []fsm.Proposal{proposal})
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
