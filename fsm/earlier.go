package fsm

import (
	"errors"
	"fmt"
	"strings"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/gates/about"
)

// Applying a command depends on an earlier entry in three cases. That entry may be in an archive that is down, and
// its payload may be erased on some nodes only. So from gates.ArchiveRules on, Apply reads no entry:
//
//	case               earlier rules read         later rules use
//	a retry            the entry with its key     nothing: the result is Taken, and the leader compares
//	an approved event  its request                the request's digest and actor in the folded state
//	a redaction        the target's header        Proposal.Target, checked against the index of keys
//	                                              Proposal.Request, checked against that header

// ErrTarget means that a redaction doesn't carry the header of the entry that it names. The leader is at fault.
var ErrTarget = errors.New("the redaction does not carry the header of its target")

// readsEntries reports whether the rules in force let Apply read entries.
func (a *applier) readsEntries() bool { return a.state.gates.Rules() < gates.ArchiveRules }

// record returns an entry of this update or of the store, without the envelopes that this update
// redacts. Answers must not depend on how raft splits batches. Apply has no other way to read an entry.
func (a *applier) record(seq uint64) (r chain.Record, err error) {
	if !a.readsEntries() {
		return r, fmt.Errorf("rules version %d does not allow a command to read entry %d", a.state.gates.Rules(), seq)
	}
	if first := a.head.Size - uint64(len(a.update.Entries)); seq >= first && seq < a.head.Size {
		r = a.update.Entries[seq-first].Record
	} else if r, err = a.f.cfg.Store.Record(seq); err != nil {
		return chain.Record{}, fmt.Errorf("read entry %d: %w", seq, err)
	}
	for _, gone := range a.update.Redact {
		switch gone {
		case Redaction{Sequence: seq}:
			r.Envelope = nil
		case Redaction{Sequence: seq, Beside: true}:
			r.Beside = nil
		}
	}
	return r, nil
}

// answerKnown answers a proposal whose key is taken. It doesn't change the state. granted means that the proposal's
// verdict names the request that reserves the key. The status is then StillPending if it is that request's event.
func (a *applier) answerKnown(p *Proposal, slot Slot, granted bool, r *Result) error {
	switch {
	case p.withheld():
		// Another event with the same ID was in flight. The leader still has the payload, and
		// answers with Known.
		*r = Result{Status: Stale}
	case a.readsEntries():
		record, err := a.record(slot.Sequence)
		if err != nil {
			return err
		}
		*r, err = Known(p, slot, &record)
		return err
	case granted && a.state.asked(slot.Sequence, p):
		*r = Result{Status: StillPending}
	default:
		*r = Result{Status: Taken, Sequence: slot.Sequence, Slot: slot.State}
	}
	return nil
}

// asked reports whether a proposal is the event of a pending request.
func (s *state) asked(request uint64, p *Proposal) bool {
	q, pending := s.gates.Request(request)
	_, same := s.askedIn(request, &p.Event)
	return pending && same && q.Actor == p.Principal
}

// earlier returns the entry that the current proposal redacts.
func (a *applier) earlier(seq uint64) (redactionTarget, error) {
	if !a.readsEntries() {
		h, err := a.carried(seq)
		if err != nil || a.request == nil {
			return redactionTarget{header: h}, err
		}
		own, err := checkEnvelope(a.request, h.Envelope.Hash, h.Envelope.Size)
		if err != nil {
			return redactionTarget{}, fmt.Errorf("target_seq %d: %w: %w", seq, ErrTarget, err)
		}
		return redactionTarget{header: h, payload: own.Payload}, nil
	}
	record, err := a.record(seq)
	if err != nil {
		return redactionTarget{}, &fatalError{err}
	}
	h, err := chain.DecodeHeader(record.Header)
	if err != nil {
		return redactionTarget{}, &fatalError{fmt.Errorf("entry %d: %w", seq, err)}
	}
	return redactionTarget{header: &h}, nil
}

// carried returns the header that the current proposal carries for an entry. The index of keys proves its sequence,
// workspace, source and ID, and so whether the entry can ever be redacted. Its kind, subject, time, verdict and envelope,
// on which holds and reviews depend, rest on the leader until Replay.checkRedaction has seen the entry.
func (a *applier) carried(seq uint64) (*chain.Header, error) {
	h, err := chain.DecodeHeader(a.target)
	if err != nil || h.Sequence != seq || h.ChainID != a.f.cfg.ChainID {
		return nil, fmt.Errorf("target_seq %d: %w", seq, ErrTarget)
	}
	slot, changed := a.overlay[h.Key()]
	if !changed {
		var stored [1]Slot
		if err := a.f.cfg.Store.FindAll([]chain.Key{h.Key()}, stored[:]); err != nil {
			return nil, &fatalError{fmt.Errorf("find the key of entry %d: %w", seq, err)}
		}
		slot = stored[0]
	}
	request := h.Workspace == catalog.SystemWorkspace && h.Source == gates.SourceGovernance && strings.HasPrefix(h.ID, requestPrefix)
	if slot != (Slot{State: Sealed, Sequence: seq}) || request != isAct(&h, catalog.KindGovernanceEscalate) {
		return nil, fmt.Errorf("target_seq %d: %w", seq, ErrTarget)
	}
	return &h, nil
}

// checkRedaction checks that no hold or review covered the entry that a redaction names. Before
// gates.ArchiveRules, every node checked that with its own copy of the header when it applied the redaction.
func (r *Replay) checkRedaction(h *chain.Header, payload []byte) error {
	s := &r.state
	if r.Target == nil || !gates.ActOf(h.Workspace, h.Kind).Redacts || s.gates.Rules() < gates.ArchiveRules ||
		len(s.gates.LegalHolds())+len(s.gates.Reviews()) == 0 {
		return nil
	}
	seq, err := redactTarget(h, payload)
	if err != nil {
		return nil // the fold reports it
	}
	target, err := r.Target(seq)
	if err != nil || target == nil {
		return err
	}
	t := redactionTarget{header: target, committed: true}
	if r.Request != nil && about.IsRequest(target) {
		if t.payload, err = r.Request(seq); err != nil {
			return err
		}
	}
	if err := s.redactable(t); err != nil {
		return replayError("entry %d is a redaction that was not allowed: %w", h.Sequence, err)
	}
	return nil
}
