package gates

import (
	"cmp"

	"github.com/exonode/exonode/catalog"
)

func init() {
	define(Act{
		Kind: catalog.KindChainRedact, Gate: catalog.GateWorkspaceDelete, By: Caller | Leader, Roles: []Role{Operator},
		Guarded: true, Outcome: "was redacted", Redacts: true, subject: field("target_seq"), target: "target_seq", fold: foldRedact,
	})
}

// redactions returns the pending requests for redactions, by the entry that each would redact.
// While a request's own entry is among these, its event must not commit: the event would have a
// second copy of the payload, which the redaction misses. Chains of version 0.1 have such events,
// so Grant, which replay uses, doesn't check this.
func (d docket) redactions() map[string]uint64 { return d.pendingOf(catalog.KindChainRedact) }

// foldRedact ends the request whose event is redacted: approvers could no longer see the event,
// nor could it commit. Package fsm refuses to redact events of workspace system.
func foldRedact(s *State, f *Fact) error {
	target := f.Number("target_seq")
	if err := cmp.Or(f.Err, checkErased(s, f, target)); err != nil {
		return err
	}
	if i, ok := position(s.docket.requests, target, requestSequence); ok {
		s.closeRequest(i, f.Time)
	}
	return nil
}
