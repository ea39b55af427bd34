package about

import (
	"errors"
	"fmt"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
)

// ErrUnknown means that the payload which names an event is absent or unreadable. Nobody can redact such a payload. But
// it can be lost, withheld from a report, or in an archive that is down.
var ErrUnknown = errors.New("the entry's event is unknown")

// IsRequest reports whether an entry is a request for approval, which keeps its event's payload beside it.
func IsRequest(h *chain.Header) bool {
	return h.Workspace == catalog.SystemWorkspace && h.Kind == catalog.KindGovernanceEscalate
}

// IsDenial reports whether an entry records that an event was denied.
func IsDenial(h *chain.Header) bool {
	return h.Workspace == catalog.SystemWorkspace && h.Kind == catalog.KindGovernanceDeny
}

// StandsIn reports whether an entry was recorded in place of the event that a caller sent.
func StandsIn(h *chain.Header) bool { return IsRequest(h) || IsDenial(h) }

// Submitted returns the event that a caller sent: the one that a request or a denial names, and otherwise the entry's own.
// payload is the entry's own payload, or nil if that isn't at hand. With ErrUnknown, the event has only its subject.
func Submitted(h *chain.Header, payload []byte) (Event, error) {
	if !StandsIn(h) {
		return Own(h), nil
	}
	scope, err := Named(payload)
	return Event{Workspace: scope.Workspace, Source: scope.Source, Kind: scope.Kind, Subject: h.Subject}, err
}

// SubmittedIn is like Submitted, for a decoded entry.
func SubmittedIn(e *chain.Entry) (Event, error) {
	if e.Envelope == nil {
		return Submitted(&e.Header, nil)
	}
	return Submitted(&e.Header, e.Envelope.Payload)
}

// Named returns the members workspace, kind and source of an act's payload. Requests, denials, permits, emergencies and
// legal holds all use these names. An absent member is empty. With ErrUnknown, all are.
func Named(payload []byte) (Scope, error) {
	// Unlike encoding/json, this reader accepts the same bytes in every version of Go.
	members, err := catalog.ReadObject(payload)
	if err != nil {
		return Scope{}, fmt.Errorf("%w: %w", ErrUnknown, err)
	}
	var scope Scope
	for _, member := range [...]struct {
		name  string
		value *string
	}{{"workspace", &scope.Workspace}, {"source", &scope.Source}, {"kind", &scope.Kind}} {
		text, present := members[member.name]
		if !present {
			continue
		}
		if *member.value, err = catalog.ReadString(text); err != nil {
			return Scope{}, fmt.Errorf("%w: %s: %w", ErrUnknown, member.name, err)
		}
	}
	return scope, nil
}
