package fsm

import (
	"errors"
	"fmt"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
)

// Errors that refuse a redaction before it is sealed.
var (
	// ErrNotRedactable means that a redaction names an entry of workspace system. The only
	// envelope that can be redacted there is the one beside an escalation. Name another entry.
	ErrNotRedactable = errors.New("this entry cannot be redacted")
	// ErrHeld means that a legal hold covers the entry that a redaction names. Release the hold
	// first.
	ErrHeld = errors.New("a legal hold covers the entry")
	// ErrRequestHeld is ErrHeld for a request, which has a copy of the event. Replace the hold with
	// one whose time range doesn't include the request.
	ErrRequestHeld = fmt.Errorf("%w: it is a request, and a hold covers all requests of its time range", ErrHeld)
	// ErrUndecided means that a redaction names a pending request about an event of workspace
	// system. The redaction would end the request. Decide or withdraw it first.
	ErrUndecided = errors.New("the request is still undecided")
	// ErrUnderReview means that a redaction names an event that an emergency let in, and the
	// review of the emergency is still open. A judge must close it first.
	ErrUnderReview = errors.New("the event is needed for the review of its emergency")
)

// redaction returns which envelope to delete when an entry is redacted.
//
// The workspace, source and kind of an escalated event are in the escalation's payload, which isn't
// available everywhere this is folded. Any hold for that time therefore covers the event.
func (s *state) redaction(h *chain.Header) (Redaction, error) {
	workspace, source, kind := h.Workspace, h.Source, h.Kind
	beside := workspace == catalog.SystemWorkspace
	if beside {
		if kind != catalog.KindGovernanceEscalate {
			return Redaction{}, fmt.Errorf("target_seq %d: %w", h.Sequence, ErrNotRedactable)
		}
		workspace, source, kind = "", "", ""
	}
	if gates.IsCall(workspace, kind) && s.gates.Held(workspace, source, kind, h.Time) == nil {
		kind, _ = gates.ParseCallSubject(h.Subject) // a hold for a kind covers the arguments of its calls
	}
	if hold := s.gates.Held(workspace, source, kind, h.Time); hold != nil {
		held := ErrHeld
		if beside {
			held = ErrRequestHeld
		}
		return Redaction{}, fmt.Errorf("target_seq %d: %w: hold %q", h.Sequence, held, hold.ID)
	}
	return Redaction{Sequence: h.Sequence, Beside: beside}, nil
}

// decided returns ErrUndecided if a redaction would end a pending request about workspace system:
// an operator could use it to cancel a veto. It returns ErrUnderReview if a redaction would delete
// an event that a judge has to review.
func (s *state) decided(h *chain.Header) error {
	if r, waits := s.gates.Request(h.Sequence); waits && r.Workspace == catalog.SystemWorkspace {
		return fmt.Errorf("target_seq %d: %w", h.Sequence, ErrUndecided)
	}
	for _, r := range s.gates.Reviews() {
		if gates.BasisOf(h.Verdict).Emergency == r.Sequence {
			return fmt.Errorf("target_seq %d: %w: %s", h.Sequence, ErrUnderReview, r.ID)
		}
	}
	return nil
}

// Redactable returns nil if an entry can be redacted now. Otherwise it returns ErrNotRedactable,
// ErrHeld, ErrUndecided or ErrUnderReview.
func (v *View) Redactable(h *chain.Header) error { return v.state.redactable(h) }

func (s *state) redactable(h *chain.Header) error {
	if _, err := s.redaction(h); err != nil {
		return err
	}
	return s.decided(h)
}

// redactTarget returns the sequence of the entry that a redaction deletes, which must be an earlier one.
func redactTarget(h *chain.Header, payload []byte) (uint64, error) {
	target, err := gates.ActOf(h.Workspace, h.Kind).Target(payload)
	if err == nil && target >= h.Sequence {
		err = fmt.Errorf("target_seq %d is not below the entry's own sequence", target)
	}
	return target, err
}

func (s *state) foldRedact(f fact) (effects, error) {
	target, err := redactTarget(f.header, f.payload)
	if err != nil || f.earlier == nil {
		return effects{}, err
	}
	h, err := f.earlier(target)
	if err != nil {
		return effects{}, err
	}
	redaction, err := s.redaction(h)
	if err == nil {
		err = s.decided(h)
	}
	return effects{slots: s.close(target, f.header), redact: []Redaction{redaction}}, err
}
