package pipeline

import (
	"context"
	"fmt"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/gates/about"
	"github.com/exonode/exonode/gates/fields"
	"github.com/exonode/exonode/node/nodeapi"
)

// redacted is what a command carries of the entry that a redaction names: see fsm.Proposal's Target and Request.
type redacted struct{ header, request []byte }

func (r redacted) size() int { return len(r.header) + len(r.request) }

// readAhead reads the earlier entries that an act needs, before it is queued. They may be in a slow archive, so the
// dispatcher must not read them: every other event would wait.
func (p *Pipeline) readAhead(ctx context.Context, it *item) *api.Error {
	e := &it.proposal
	if gates.ActOf(e.Workspace, e.Kind).Redacts {
		return p.readTarget(ctx, it)
	}
	if e.Workspace == SystemWorkspace && e.Kind == catalog.KindGovernanceApprove {
		p.readApproved(ctx, it)
	}
	return nil
}

// readTarget sets the target of a redaction.
func (p *Pipeline) readTarget(ctx context.Context, it *item) *api.Error {
	if !p.role.Load().Leading {
		return errNotLeading // this node may lack the target
	}
	e := &it.proposal
	seq, err := gates.ActOf(e.Workspace, e.Kind).Target(e.Payload)
	if err != nil || seq >= p.cfg.Head().Size {
		return nil // the state machine refuses it, and says why
	}
	record, err := p.cfg.RecordContext(nodeapi.WithBrief(ctx), seq)
	if err != nil {
		return &api.Error{
			Code:             api.NotReady,
			Message:          fmt.Sprintf("read entry %d, which is to be redacted: %v", seq, err),
			Hint:             "retry; if it persists, run `exonode status`",
			RetryAfterMillis: longRetry.Milliseconds(),
		}
	}
	if p.cfg.CheckUnheld != nil && !gates.IsNode(e.Principal) { // the steps of an erasure have just been checked
		if err := p.cfg.CheckUnheld(ctx, &record); err != nil {
			return api.AsError(err)
		}
	}
	it.target = redacted{header: record.Header}
	if h, err := chain.DecodeHeader(record.Header); err == nil && about.IsRequest(&h) {
		it.target.request = record.Envelope
	}
	return nil
}

// readApproved sets the event that an approval may release.
func (p *Pipeline) readApproved(ctx context.Context, it *item) {
	request := fields.Read(it.proposal.Payload).Number("request_seq")
	if _, pending := p.cfg.View().Gates().Request(request); !pending {
		return
	}
	var err error
	it.approves, err = p.requestItem(ctx, request)
	if err != nil { // the approval counts, and Release is tried later
		p.cfg.Logger.Warn("failed to read the event of a request; will retry if it is approved", "request", request, "error", err)
	}
}

// recordInGoroutine stands in for RecordContext.
func (c Config) recordInGoroutine(ctx context.Context, seq uint64) (chain.Record, error) {
	var record chain.Record
	done := make(chan error, 1)
	go func() { // may outlive the pipeline
		var err error
		record, err = c.Record(seq)
		done <- err
	}()
	select {
	case err := <-done:
		return c.View().Expiry().Hide(record), err
	case <-ctx.Done():
		return chain.Record{}, ctx.Err()
	}
}
