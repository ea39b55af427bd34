// Package holds says which legal holds cover an entry. The state machine enforces holds with it, and the
// server counts what they cover. It reads nothing but its arguments.
package holds

import (
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/gates/about"
)

// Any is the name that every hold selects.
var Any gates.Scope

// Names returns the workspaces, sources and kinds by which a hold selects an entry under a rules version. The entry's
// own come first. It returns nil for the permanent entries of workspace system, which need no hold.
//
// payload is a request's own payload, or nil if that isn't at hand. If the request's event is unknown, the last name is
// Any. chain.Sweep.HoldOf must spare at least the entries that these names select.
func Names(rules uint64, h *chain.Header, payload []byte) []gates.Scope {
	own := about.Own(h)
	if h.Workspace != catalog.SystemWorkspace {
		return appendNames(nil, own)
	}
	if !about.IsRequest(h) {
		return nil
	}
	names := []gates.Scope{own.Scope()}
	event, err := about.Submitted(h, payload)
	if err != nil || rules < gates.HoldRules {
		return append(names, Any)
	}
	return appendNames(names, event)
}

// appendNames appends an event's name, and that of its operation if it is a permit or a call.
func appendNames(names []gates.Scope, event about.Event) []gates.Scope {
	names = append(names, event.Scope())
	if event.IsPermit() || event.IsCall() {
		names = append(names, event.Operation().Scope())
	}
	return names
}
