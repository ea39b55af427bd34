package fsm

import (
	"fmt"
	"slices"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
)

// suspend seals the suspension that follows if a critical rule fired for the event just sealed.
// Every replica derives it from the verdict, so a leader can neither leave it out nor make one up.
func (a *applier) suspend(b *Batch, p *Proposal) error {
	if p.Verdict == nil || !hasCriticalRule(p.Verdict) {
		return nil
	}
	x, due := a.state.gates.Suspends(gateEvent(p, a.head.Time), p.Verdict, a.head.Time)
	if !due {
		return nil
	}
	seq := a.head.Size - 1
	e := a.systemEvent(gates.SourceGovernance, fmt.Sprintf("suspend-%d", seq), catalog.KindAuthSuspend, suspensionPayload(&x), []uint64{seq}, a.head.Size)
	if err := a.seal(&chain.SealInput{Stamp: b.Stamp, Event: e, Principal: gates.ClusterPrincipal, SealingNode: b.Node}, nil); err != nil {
		return fmt.Errorf("suspend %s: %w", x.Principal, err)
	}
	return nil
}

// hasCriticalRule reports whether a critical rule has fired or failed.
func hasCriticalRule(v *chain.Verdict) bool {
	return slices.ContainsFunc(v.Rules, func(o chain.RuleOutcome) bool { return o.Severity == string(gates.Critical) })
}

func suspensionPayload(x *gates.Suspension) []byte {
	j := new(frozenJSON)
	j.open('{')
	j.text("principal", x.Principal)
	j.text("scope", x.Scope())
	j.text("rule", x.Rule)
	j.int("until", x.Until)
	j.close('}')
	return j.b
}

// checkSuspension checks that a verdict with a critical rule is followed by its suspension, and
// that no other entry claims to be a suspension by the state machine.
func (r *Replay) checkSuspension(h *chain.Header, payload []byte) error {
	due := r.suspension
	r.suspension = nil
	suspends := isAct(h, catalog.KindAuthSuspend)
	own := suspends && h.Source == gates.SourceGovernance && h.Principal == gates.ClusterPrincipal
	switch {
	case due == nil && (!suspends || h.Source != gates.SourceGovernance && h.Principal != gates.ClusterPrincipal):
		return nil
	case due == nil:
		return replayError("entry %d suspends a principal, but no critical rule fired", h.Sequence)
	case !own || string(payload) != string(due):
		return replayError("entry %d is %s, but a critical rule fired before it: want %s", h.Sequence, h.Kind, due)
	}
	return nil
}

// follow records the suspension that must come next. The entry is already folded.
func (r *Replay) follow(h *chain.Header, about subject) {
	if h.Verdict == nil || len(h.Verdict.Rules) == 0 {
		return
	}
	e := gates.Event{Workspace: about.key.Workspace, Kind: about.kind, Subject: h.Subject, Principal: h.Principal}
	if x, due := r.state.gates.Suspends(e, h.Verdict, h.Time); due {
		r.suspension = suspensionPayload(&x)
	}
}
