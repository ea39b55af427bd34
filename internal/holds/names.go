// Package holds says by which names a legal hold selects an entry. The state machine enforces holds with it, and the
// server counts what they cover. It reads nothing but its arguments.
package holds

import (
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/gates/fields"
)

// IsRequest reports whether an entry is a request, which keeps its event beside it.
func IsRequest(h *chain.Header) bool {
	return h.Workspace == catalog.SystemWorkspace && h.Kind == catalog.KindGovernanceEscalate
}

// Names returns the workspaces, sources and kinds by which a hold selects an entry under a rules version. The entry's
// own come first. It returns nil for the permanent entries of workspace system, which need no hold.
//
// payload is a request's own payload, or nil if that isn't at hand. If the request's event is unknown, the last name is
// Any. chain.Sweep.HoldOf must spare at least the entries that these names select.
func Names(rules uint64, h *chain.Header, payload []byte) []gates.Scope {
	own := gates.Scope{Workspace: h.Workspace, Source: h.Source, Kind: h.Kind}
	if h.Workspace != catalog.SystemWorkspace {
		return withOperation(own, h.Subject)
	}
	if !IsRequest(h) {
		return nil
	}
	m := fields.Read(payload)
	event := gates.Scope{Workspace: m.Text("workspace"), Source: m.Text("source"), Kind: m.Text("kind")}
	if rules < gates.HoldRules || m.Err != nil {
		event = Any
	}
	return append([]gates.Scope{own}, withOperation(event, h.Subject)...)
}

// Any is the name that every hold selects.
var Any gates.Scope

// withOperation returns an event's name, and that of its operation if it is a permit or has the arguments of a call.
func withOperation(event gates.Scope, subject string) []gates.Scope {
	operation := event
	switch {
	case gates.IsCall(event.Workspace, event.Kind):
		operation.Kind, _ = gates.ParseCallSubject(subject)
	case gates.IsPermit(event.Workspace, event.Kind):
		operation.Workspace, operation.Kind, operation.Source, _ = gates.ParsePermitSubject(subject)
	default:
		return []gates.Scope{event}
	}
	return []gates.Scope{event, operation}
}
