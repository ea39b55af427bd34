package gates

import (
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates/about"
	"github.com/exonode/exonode/gates/facts"
)

// Event is the part of an event that a gate evaluates.
type Event struct {
	Workspace, Source, ID string
	Kind, Subject         string
	// Principal submits the event, and has authenticated with Credential.
	Principal, Credential string
	// Declared is the effect that the submitter declared, or nil. Its elements are at most Scale.
	Declared *chain.Effect
	// SignedBy is the ID of the key that signed the event, or "". It counts if the key is
	// registered for the principal. The caller has then checked the signature.
	SignedBy string
	// Time is the time of the event's entry, in Unix nanoseconds.
	Time int64
	// Facts are what the policy has read from the payload: see State.FactsOf.
	Facts facts.Set
	// ErasableSubject is set if the subject lives and dies with the payload. Conditions on it then count by their
	// results in Facts.
	ErasableSubject bool
	// WithoutSubject is the event's recorded verdict, if that is evaluated again although the chain lacks the subject.
	WithoutSubject *chain.Verdict

	// standsFor is the number of acts for which an act with JudgedAs stands, in the result of About. Their subjects and payloads
	// are unknown, so a condition or rule that depends on them asks for approval.
	standsFor uint64
}

// About returns what a gate decides about: the event itself, or the operation for which it
// requests a permit. For an act with JudgedAs, it has that kind.
func (e *Event) About() Event {
	a := e.asked()
	if as := ActOf(e.Workspace, e.Kind).JudgedAs; as != "" {
		a.Kind = as
		a.standsFor = max(1, erasedCount(e))
	}
	return a
}

// asked returns the event itself, or the operation for which it requests a permit.
func (e *Event) asked() Event {
	if IsPermit(e.Workspace, e.Kind) {
		return e.Operation()
	}
	return *e
}

// Action returns the kind of the operation that a gate decides about.
func (e *Event) Action() string { return e.asked().Kind }

// Operation returns what the event's principal must be allowed to submit. That is the event itself, or the operation
// of a permit or call.
func (e *Event) Operation() Event {
	names := about.Event{Workspace: e.Workspace, Source: e.Source, Kind: e.Kind, Subject: e.Subject}.Operation()
	o := *e
	o.Workspace = names.Workspace
	o.Source = names.Source
	o.Kind = names.Kind
	o.Subject = names.Subject
	return o
}
