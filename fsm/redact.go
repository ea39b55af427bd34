package fsm

import (
	"errors"
	"fmt"
	"slices"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/gates/about"
	"github.com/exonode/exonode/gates/holds"
)

// Errors that refuse a redaction before it is sealed.
var (
	// ErrNotRedactable means that a redaction names an entry of workspace system. The only
	// envelope that can be redacted there is the one beside an escalation. Name another entry.
	ErrNotRedactable = errors.New("this entry cannot be redacted")
	// ErrHeld means that a legal hold covers the entry that a redaction names. Release the hold
	// first.
	ErrHeld = errors.New("a legal hold covers the entry")
	// ErrRequestHeld is ErrHeld for a request whose event is unknown: its payload can't be read, or gates.HoldRules
	// isn't in force. Every hold for the time of its commit then covers it.
	ErrRequestHeld = fmt.Errorf("%w: it is a request, and a hold covers all requests of its time range", ErrHeld)
	// ErrUndecided means that a redaction names a pending request about an event of workspace
	// system. The redaction would end the request. Decide or withdraw it first.
	ErrUndecided = errors.New("the request is still undecided")
	// ErrUnderReview means that a redaction names an event that an emergency let in, and the
	// review of the emergency is still open. A judge must close it first.
	ErrUnderReview = errors.New("the event is needed for the review of its emergency")
)

// redactionTarget is the entry that a redaction names.
type redactionTarget struct {
	header *chain.Header
	// payload is a request's own payload, which names its event. It is nil if it isn't at hand.
	payload []byte
	// committed is set if the redaction is already in the chain. The leader may have had a payload that is unreadable
	// now, so its absence doesn't count against the redaction.
	committed bool
	// indexed replaces the other fields if the header is lost. Only catch-up sets it.
	indexed *Redaction
}

// aboutTarget names the entry in a refusal. errors.Unwrap returns the part that is the same for many entries.
func aboutTarget(h *chain.Header, err error) error {
	return fmt.Errorf("target_seq %d: %w", h.Sequence, err)
}

// held returns an error if a hold covers an entry, or if the entry is permanent.
func (s *state) held(t redactionTarget) error {
	h := t.header
	rules := s.gates.Rules()
	names := holds.Names(rules, h, t.payload)
	if names == nil {
		return aboutTarget(h, ErrNotRedactable)
	}
	unreadableRequest := about.IsRequest(h) && t.payload == nil
	if unreadableRequest && t.committed && rules >= gates.HoldRules {
		names = names[:1] // only the request's own name, without holds.Any
	}
	covering := holds.CoveringNames(s.gates, h, names)
	if len(covering) == 0 {
		return nil
	}
	hold := covering[0]
	held := ErrHeld
	if hold.Listed == 0 && slices.Contains(names, holds.Any) {
		held = ErrRequestHeld
	}
	if hold.Listed > 0 || hold.From == 0 && hold.To == 0 {
		return aboutTarget(h, fmt.Errorf("%w: hold %q", held, hold.ID))
	}
	return aboutTarget(h, fmt.Errorf("%w: hold %q, in whose period the entry was committed", held, hold.ID))
}

// decided returns ErrUndecided if a redaction would end a pending request about workspace system:
// an operator could use it to cancel a veto. It returns ErrUnderReview if a redaction would delete
// an event that a judge has to review.
func (s *state) decided(h *chain.Header) error {
	if r, waits := s.gates.Request(h.Sequence); waits && r.Workspace == catalog.SystemWorkspace {
		return aboutTarget(h, ErrUndecided)
	}
	for _, r := range s.gates.Reviews() {
		if gates.BasisOf(h.Verdict).Emergency == r.Sequence {
			return aboutTarget(h, fmt.Errorf("%w: %s", ErrUnderReview, r.ID))
		}
	}
	return nil
}

// Erasable returns nil if an entry can be redacted now. Otherwise it returns ErrNotRedactable, ErrHeld, ErrUndecided or
// ErrUnderReview. It reads only the header and, of a request, the entry's own envelope, which may be nil.
func (v *View) Erasable(e *chain.Entry) error {
	return v.state.redactable(redactionTarget{header: &e.Header, payload: payloadIn(e)})
}

func (s *state) redactable(t redactionTarget) error {
	if err := s.held(t); err != nil {
		return err
	}
	return s.decided(t.header)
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
	t, err := f.earlier(target)
	if err != nil {
		return effects{}, err
	}
	slots := s.close(target, f.header)
	if t.indexed != nil {
		return effects{slots: slots, redact: []Redaction{*t.indexed}}, nil
	}
	redaction := Redaction{Sequence: target, Beside: about.IsRequest(t.header)}
	return effects{slots: slots, redact: []Redaction{redaction}}, s.redactable(t)
}
