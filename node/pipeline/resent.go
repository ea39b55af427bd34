package pipeline

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/gates/fields"
	"github.com/exonode/exonode/node/nodeapi"
)

// This file keeps a resent event from bringing an erased payload back. Package resent judges the event. The pipeline
// makes sure that neither the event nor an erasure overtakes the other unseen.

// A Screen reports whether a resent event must be recorded without its payload and names. An error refuses the event.
type Screen func(context.Context, *fsm.Proposal, chain.ResentMark) (strip bool, _ error)

// screenFor limits the reads for the resent events of one submission.
const screenFor = 5 * time.Second

// resends orders resent events and erasures on the leader.
type resends struct {
	// round rises with each term, and after each act that travels alone, as holds and erasures with a selector do.
	// A screening counts only in its own round.
	round atomic.Uint64
	// size is a chain size from which on no entry is a resent event.
	size atomic.Uint64
}

// lead notes that this node has begun to lead. Any earlier entry may be a resent event.
func (r *resends) lead(size uint64) {
	r.round.Add(1)
	r.size.Store(size)
}

var errScreenAgain = &api.Error{
	Code: api.NoLeader, Message: "the leader or the governance state has changed while the resent event waited", Hint: "retry", RetryAfterMillis: 50,
}

var errSendersRestoring = &api.Error{
	Code: api.Precondition, Reason: api.SendersRestoring,
	Message: "nothing was erased: senders have restored lost events since the search",
	Hint:    "repeat the erasure once they have caught up",
}

var errResentTooFast = &api.Error{
	Code: api.Precondition, Reason: api.ResendLater,
	Message: "the resent event must wait: a rule of the policy limits the rate of such events",
	Hint:    "its sender keeps it, and tries again",
}

// onlyTooFast reports whether only a rule on rates stops an evaluated event that is resent after a recovery. Its
// sender repeats in seconds what the rule had permitted over a longer time, and a denial would be final.
func (p *Pipeline) onlyTooFast(view *fsm.View, it *item, now int64) bool {
	if !postponed(it) || len(it.proposal.Verdict.Counts) == 0 {
		return false
	}
	key, _ := view.RecoveryKey()
	if _, recovered, _ := p.cfg.Find(key); !recovered || it.markedEpoch >= view.Epoch() { // a false mark must not hide a denial
		return false
	}
	rested := view.Rested().Evaluate(&it.proposal, now).Decision
	return rested != chain.Deny && rested != chain.Escalate
}

// check returns an error if an item has missed a resent event, or is a resent event that has missed an erasure or a hold.
func (r *resends) check(it *item) *api.Error {
	if it.resent && it.screened != r.round.Load() {
		return errScreenAgain
	}
	if it.searched != 0 && it.searched < r.size.Load() {
		return errSendersRestoring
	}
	return nil
}

// searchedBy returns how many entries an erasure with a selector has searched, or 0 for other acts.
func searchedBy(e *fsm.Proposal) uint64 {
	if gates.ActOf(e.Workspace, e.Kind).JudgedAs == "" { // an erasure is judged as a redaction
		return 0
	}
	return fields.Read(e.Payload).Number("searched")
}

// screening examines the resent events of one submission.
type screening struct {
	pipeline *Pipeline
	// round was read before the view that screen uses.
	round  uint64
	screen Screen
	until  time.Time
}

// examine removes the mark of a resent event, and strips the event if it must be. Only the leader calls it.
func (s *screening) examine(ctx context.Context, it *item) *api.Error {
	p := s.pipeline
	if s.screen == nil {
		s.round = p.resends.round.Load()
		s.screen = p.cfg.NewScreen()
		s.until = time.Now().Add(screenFor)
	}
	it.screened = s.round
	it.bound = true // the next leader would see no mark
	mark, err := it.proposal.TakeResent()
	if err != nil {
		return &api.Error{Code: api.BadField, Field: "extensions." + chain.ResentExtension, Message: err.Error()}
	}
	it.markedEpoch = mark.Epoch
	view := p.cfg.View()
	if chain.IsStripped(it.proposal.Extensions) {
		return strip(view, it)
	}
	if err := authorized(view.Gates(), it); err != nil { // or any token could test guesses against the selectors
		return err
	}
	if _, taken, err := p.cfg.Find(it.proposal.Key()); taken || err != nil {
		return api.AsError(err)
	}
	ctx, cancel := context.WithDeadline(ctx, s.until)
	defer cancel()
	erased, err := s.screen(ctx, &it.proposal, mark)
	if err != nil && api.ReasonOf(err) != api.ResendLater && api.ReasonOf(err) != api.SelectorGone {
		return &api.Error{Code: api.Internal, Message: fmt.Sprintf("compare the event with erasures and holds: %v", err)}
	}
	if erased {
		return strip(view, it)
	}
	return api.AsError(err)
}

// strip leaves what may stay of an erased event. If its kind doesn't allow that, an outbox.skip takes its ID.
func strip(view *fsm.View, it *item) *api.Error {
	e := &it.proposal.Event
	e.Strip()
	it.stripped = true
	if slices.Contains(e.Causes, impossibleCause) { // its sender only probes, since the real causes are lost
		e.Causes = nil
	}
	refusal := admit(view, it)
	if refusal == nil && view.GateOf(&it.proposal) == "" {
		return nil
	}
	if refusal != nil && (refusal.Code == api.UnknownKind || refusal.Code == api.Unauthorized) { // the sender waits for those
		return refusal
	}
	payload, err := json.Marshal(catalog.OutboxSkip{Outcome: "erased", Workspace: e.Workspace, Source: e.Source, ID: e.ID, Kind: e.Kind})
	e.Kind = catalog.KindOutboxSkip
	e.Payload = payload
	e.DataSchema = ""
	e.SetDefaults()
	it.admitted = false
	return api.AsError(err)
}

// strippedAck returns the answer to an event whose entry has no payload, so that its sender strips its own copy.
func strippedAck(e *fsm.Proposal, sequence uint64) nodeapi.Ack {
	return nodeapi.Ack{Sequence: sequence, Err: &api.Error{
		Code: api.NotComparable, Reason: api.EventErased, Sequence: sequence, HasSequence: true,
		Message: fmt.Sprintf("the event with id %q was erased or has expired, so entry %d has it without its payload and names", e.ID, sequence),
		Hint:    "the event was delivered, so don't send it again",
	}}
}

// isStripped reports whether an entry stands for an event that was erased before its sender restored it.
func isStripped(r *chain.Record) bool {
	h, err := chain.DecodeHeader(r.Header)
	return err == nil && chain.IsStripped(h.Extensions)
}
