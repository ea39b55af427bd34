package node

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"sync"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/node/erasure/confirmations"
	"github.com/exonode/exonode/node/journal"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/node/reads"
)

// This file asks the members about erasures, for package confirmations.

// methodConfirm is the call that asks the leader to record the members' confirmations, up to a redaction.
const methodConfirm = "confirm-erasure"

// readableChain skips the entries that are lost for good. They must not hold up later confirmations.
type readableChain struct {
	*reader
	storage *storage
}

func (c readableChain) Scan(ctx context.Context, f chain.Filter, from, to uint64, reverse bool) iter.Seq2[chain.Record, error] {
	return reads.ScanAround(c.storage.read(ctx), f, from, to, reverse, nil)
}

// openConfirmations connects package confirmations to the node.
func (o *operator) openConfirmations() {
	var record memberCall[uint64, uint64]
	o.confirmations = confirmations.New(confirmations.Config{
		Chain:    readableChain{o.reader, o.store},
		Ask:      o.askPurges,
		Describe: o.describeMembers,
		Commit:   o.commitAsNode,
		AskLeader: func(ctx context.Context, redaction uint64) (uint64, error) {
			r := o.host.Current()
			if r == nil || r.LeaderID() == "" {
				return 0, errors.New("there is no leader")
			}
			return record(ctx, r.LeaderID(), redaction)
		},
		Log: o.log,
	})
	record = serve(o.net.trans, o.id, methodConfirm, o.confirmations.Record)
}

// Purged implements nodeapi.Operator.
func (o *operator) Purged(ctx context.Context, sequence uint64) (answers []nodeapi.MemberPurge, _ error) {
	members, err := o.askPurges(ctx, sequence)
	for _, m := range members {
		answers = append(answers, m.Purge())
	}
	return answers, err
}

// ConfirmErasure implements nodeapi.ErasureConfirmer.
func (o *operator) ConfirmErasure(ctx context.Context, first, last uint64, workspaces []string) (nodeapi.Confirmation, error) {
	stated, err := o.confirmations.Of(ctx, last)
	if err != nil {
		return nodeapi.Confirmation{}, err
	}
	c := nodeapi.Confirmation{Deleted: stated.Deleted, Entry: stated.Entry, Copies: o.findCopies(ctx, first, last, workspaces, &stated)}
	for _, m := range stated.Members {
		if !m.Late || stated.Deleted.IsZero() {
			c.Members = append(c.Members, m.Purge())
		}
	}
	return c, nil
}

// seated returns the voters and nonvoters.
func (o *operator) seated() []nodeapi.Member {
	return slices.DeleteFunc(o.memberList(""), func(m nodeapi.Member) bool { return m.Suffrage == "none" })
}

// askPurges asks each member whether it has carried out a redaction.
func (o *operator) askPurges(ctx context.Context, redaction uint64) ([]confirmations.Member, error) {
	ctx, cancel := context.WithTimeout(ctx, askFor)
	defer cancel()
	members := o.seated()
	if len(members) == 0 {
		return nil, &api.Error{Code: api.NotReady, Message: "this node does not have the list of members yet", RetryAfterMillis: 200}
	}
	answers := make([]confirmations.Member, len(members))
	var wg sync.WaitGroup
	for i, m := range members {
		wg.Go(func() {
			s, err := o.purged(ctx, m.NodeID, redaction)
			answers[i] = confirmations.Member{
				NodeID: m.NodeID, ServerID: m.ServerID, Name: m.Name, Silent: err != nil, Gone: s.Gone, Vague: s.Vague, Problem: s.Problem,
			}
		})
	}
	wg.Wait()
	return answers, nil
}

// describeMembers adds to a statement what could still have the payloads. It fails if the members have changed meanwhile.
func (o *operator) describeMembers(ctx context.Context, s *confirmations.Statement) error {
	answers, failures := o.askForCopies(ctx, s.Members, 0)
	if err := errors.Join(failures...); err != nil {
		return fmt.Errorf("ask what the members keep: %w", err)
	}
	for i, kept := range answers {
		m := &s.Members[i]
		m.Archive = kept.Archive
		m.Aside = kept.Aside != ""
		m.Uploads = kept.Unfinished != ""
	}
	o.backups.Sync(ctx)
	s.Backups = o.backups.Get().Known()
	for _, m := range o.memberList("") {
		if m.Suffrage == "none" {
			s.Others = append(s.Others, m.NodeID)
		} else if s.Member(m.NodeID).ServerID != m.ServerID {
			return fmt.Errorf("node %s has just joined", m.NodeID)
		}
	}
	return nil
}

// commitAsNode commits an event of workspace system in this node's name.
func (o *operator) commitAsNode(ctx context.Context, e chain.Event) error {
	acks, err := journal.Submit(ctx, o.pipeline, []fsm.Proposal{{Event: e, Principal: fsm.NodePrincipal(o.id)}})
	if err != nil {
		return err
	}
	if err := acks[0].Err; err != nil {
		if api.CodeOf(err) == api.Conflict { // an earlier attempt has succeeded
			return nil
		}
		return err
	}
	return o.reader.AwaitSize(ctx, acks[0].Sequence+1)
}
