// Package about answers one question: which event is an entry about?
//
// Four sorts of entry wrap another event:
//
//	a request   governance.escalate    names the event that waits for approval, in its payload
//	a denial    governance.deny        names the event that was denied, in its payload
//	a permit    governance.permit      names the operation that it allows, in its subject (also governance.warn)
//	a call      governance.call        names the operation whose arguments it holds, in its subject
//
// They nest, since a caller can be denied a permit, or wait for one. So the answer has two steps. [Submitted] returns the
// event that a caller sent, and [Event.Operation] what that event stands for:
//
//	event, err := about.Submitted(header, payload) // the permit, for the denial of a permit
//	operation := event.Operation()                 // the refund that the permit would have allowed
//
// Only the first step can fail, with [ErrUnknown]. Each caller decides what is safe then: for example, every legal hold covers
// a request whose event is unknown.
//
// The package is pure. Holds are replayed and the search index stores topics, so its answers must never change. Package chain and
// the console have decoders of their own, which are tested against the same cases, in testdata/cases.json.
package about

import (
	"strconv"
	"strings"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
)

// Event names an event, or an operation.
type Event struct{ Workspace, Source, Kind, Subject string }

// Scope has the fields of gates.Scope, and converts to it.
type Scope = struct{ Workspace, Kind, Source string }

// Own returns the names in an entry's header.
func Own(h *chain.Header) Event {
	return Event{Workspace: h.Workspace, Source: h.Source, Kind: h.Kind, Subject: h.Subject}
}

// Scope returns the event's names without its subject.
func (e Event) Scope() Scope {
	return Scope{Workspace: e.Workspace, Kind: e.Kind, Source: e.Source}
}

// IsPermit reports whether the event is a permit. If the verdict is a warning, a permit is recorded as governance.warn.
func (e Event) IsPermit() bool {
	return e.Workspace == catalog.SystemWorkspace && (e.Kind == catalog.KindGovernancePermit || e.Kind == catalog.KindGovernanceWarn)
}

// IsCall reports whether the event holds the arguments of a call.
func (e Event) IsCall() bool {
	return e.Kind == catalog.KindGovernanceCall && e.Workspace != catalog.SystemWorkspace
}

// Operation returns the operation of a permit or a call. Any other event stands for itself.
func (e Event) Operation() Event {
	switch {
	case e.IsPermit():
		return Permitted(e.Subject)
	case e.IsCall():
		e.Kind, e.Subject = Called(e.Subject)
	}
	return e
}

// Permitted reads the subject of a permit, which is `WORKSPACE KIND "SOURCE" SUBJECT`.
func Permitted(subject string) (operation Event) {
	var rest string
	operation.Workspace, rest, _ = strings.Cut(subject, " ")
	operation.Kind, rest, _ = strings.Cut(rest, " ")
	quoted, err := strconv.QuotedPrefix(rest)
	if err != nil {
		return operation
	}
	operation.Source, _ = strconv.Unquote(quoted) // can't fail: QuotedPrefix has checked it
	operation.Subject = strings.TrimPrefix(rest[len(quoted):], " ")
	return operation
}

// Called reads the subject of a call, which is `KIND SUBJECT`. The operation has the call's workspace and source.
func Called(text string) (kind, subject string) {
	kind, subject, _ = strings.Cut(text, " ")
	return kind, subject
}
