package fsm

import (
	"encoding/json"
	"fmt"
	"slices"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
)

// permitFor returns the permit that an event names among its causes and may use, or nil.
func (s *state) permitFor(e *gates.Event, event *chain.Event) *gates.OpenPermit {
	for _, seq := range event.Causes {
		if p := s.gates.PermitOf(seq, e); p != nil && s.binds(p, event) {
			return p
		}
	}
	return nil
}

// Urgent reports whether an emergency was declared for an event, which names it among its causes.
func (v *View) Urgent(p *Proposal) bool {
	if len(p.Causes) == 0 {
		return false
	}
	e := gateEvent(p, 0)
	permit := v.state.permitFor(&e, &p.Event)
	return permit != nil && permit.Emergency
}

// binds reports whether a permit covers an event's content. The caller has compared their headers.
func (s *state) binds(p *gates.OpenPermit, e *chain.Event) bool {
	if !p.Emergency {
		_, call := gates.CallOf(p.Args) // its arguments have no hash, which would let people guess them
		return call && s.gates.Rules() >= gates.CallRules || p.Args == gates.ArgsOf(e.Payload)
	}
	declared := *e
	declared.Causes = slices.DeleteFunc(slices.Clone(e.Causes), func(seq uint64) bool { return seq == p.Sequence })
	for n := uint64(0); n <= min(s.epoch, SignedEpochs); n++ { // a recovery may have come in between
		if digest, err := s.emergencyDigest(s.epoch-n, &declared); err == nil && digest.String() == p.Args {
			return true
		}
	}
	return false
}

// EmergencyDigest returns the digest that binds an emergency to its event. The event doesn't name
// the emergency yet, and may be signed later. The error is chain.ErrNoSalt.
func (v *View) EmergencyDigest(e *chain.Event) (chain.Hash, error) {
	return v.state.emergencyDigest(v.state.epoch, e)
}

func (s *state) emergencyDigest(epoch uint64, e *chain.Event) (chain.Hash, error) {
	unsigned := *e
	unsigned.ClientKeyID = ""
	return chain.EventDigest(s.genesisID(), epoch, &unsigned)
}

// permitKind returns the kind of a permit's entry, which shows a warning. An approved permit keeps
// the kind that its approvers signed.
func permitKind(v *chain.Verdict) string {
	if v.Decision == chain.Warn && v.Request == 0 {
		return catalog.KindGovernanceWarn
	}
	return catalog.KindGovernancePermit
}

// Permit prepares a permit that needs no approval for sealing. It removes command and data, which
// only approvers need and which could never be redacted. args_hash still covers both. A warning
// turns the permit into a governance.warn. Pass a copy, since the original may be evaluated again.
func (v *View) Permit(p *Proposal) error {
	atOnce := p.Verdict != nil && p.Verdict.Request == 0 && (p.Verdict.Decision == chain.Permit || p.Verdict.Decision == chain.Warn)
	if !atOnce || !gates.IsPermit(p.Workspace, p.Kind) {
		return nil
	}
	var asked catalog.GovernancePermit
	if err := json.Unmarshal(p.Payload, &asked); err != nil {
		return fmt.Errorf("fsm: payload of %s: %w", p.Kind, err)
	}
	asked.Command = nil
	asked.Data = ""
	var sealed any = asked
	if permitKind(p.Verdict) == catalog.KindGovernanceWarn {
		warn := catalog.GovernanceWarn{
			Gate: asked.Gate, Action: asked.Action, Actor: asked.Actor, Effect: asked.Effect, PolicyRevision: asked.PolicyRevision,
			Warnings: p.Verdict.Reasons, Kind: asked.Kind, Subject: asked.Subject, Workspace: asked.Workspace,
			ArgsHash: asked.ArgsHash, ExpiresAt: asked.ExpiresAt, Source: asked.Source, Call: asked.Call,
		}
		for _, r := range p.Verdict.Rules {
			warn.Rules = append(warn.Rules, r.ID)
		}
		sealed = warn
	}
	payload, err := json.Marshal(sealed)
	if err != nil {
		return fmt.Errorf("fsm: payload of %s: %w", permitKind(p.Verdict), err)
	}
	kind, _ := v.state.gates.Kind(permitKind(p.Verdict))
	p.Kind = kind.Name
	p.SchemaVersion = kind.SchemaVersion
	p.Payload = payload
	return nil
}
