package gates

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates/celexpr"
)

// This file finds the items of a policy that can never apply. Someone who writes such an item
// believes that it controls something, so new policies must not contain any. The fold does not
// check this: policies in force may have some, and which kinds and gates exist depends on the
// version of the program.

// CheckReach returns an error if an override or approval of a policy can never apply.
// CheckRules does the same for rules.
func (p *Policy) CheckReach() error {
	for i := range p.Overrides {
		if err := p.CheckOverride(&p.Overrides[i]); err != nil {
			return fmt.Errorf("override %d: %w", i, err)
		}
	}
	for i := range p.Approvals {
		if err := p.CheckApproval(&p.Approvals[i]); err != nil {
			return fmt.Errorf("approval %d: %w", i, err)
		}
	}
	return nil
}

// CheckOverride returns an error if one of the policy's overrides, or one of its values,
// can never apply.
func (p *Policy) CheckOverride(o *Override) error {
	if o.Signed && (catalog.Reserved(o.Kind) || o.Workspace == catalog.SystemWorkspace) {
		return fmt.Errorf("signed is for events that clients submit, but only the cluster submits %s", o.Kind)
	}
	if !o.Signed || o.Elevate != nil || o.Norm != nil || o.Reject != nil || o.AtLeast != 0 {
		if err := cmp.Or(CheckGate(o.Gate), p.checkSelector(o.Workspace, o.Kind)); err != nil {
			return err
		}
	}
	if err := neverWaits(o.Gate, o.Workspace, o.Kind); err != nil && o.AtLeast == chain.Escalate {
		return fmt.Errorf("at_least: escalate has no effect: %w", err)
	}
	return nil
}

// CheckApproval returns an error if no event could ever need one of the policy's approvals.
func (p *Policy) CheckApproval(a *Approval) error {
	act := ActOf(catalog.SystemWorkspace, a.Kind).By&Caller != 0
	if k, _ := catalog.Lookup(a.Kind); act && k.Gate == "" && a.Workspace == "" {
		return errUngated(a.Kind)
	}
	if a.Gate == GateEventSubmit {
		return fmt.Errorf("events pass gate %s because an approval names their kind, and that approval applies: change that one instead", a.Gate)
	}
	return cmp.Or(CheckGate(a.Gate), p.checkSelector(a.Workspace, a.Kind), neverWaits(a.Gate, a.Workspace, a.Kind))
}

// checkRule returns an error if a rule's condition names only kinds or workspaces for which
// it can never hold.
func (p *Policy) checkRule(r *Rule) error {
	workspaces := celexpr.NamesOf(r.When, "workspace")
	kinds := celexpr.NamesOf(r.When, "kind")
	if workspaces == nil {
		workspaces = []string{""}
	}
	var first error
	for _, kind := range kinds {
		for _, workspace := range workspaces {
			err := p.checkSelector(workspace, kind)
			if err == nil {
				return nil
			}
			first = cmp.Or(first, err)
		}
	}
	return first
}

// checkSelector returns an error if no event of a kind passes a gate in a workspace. "" means any.
func (p *Policy) checkSelector(workspace, kind string) error {
	k, known := catalog.Lookup(kind)
	reserved := catalog.Reserved(kind)
	system := workspace == catalog.SystemWorkspace
	switch {
	case kind == "":
		return nil
	case strings.HasSuffix(kind, "*"):
		return fmt.Errorf("no event has the kind %.140q: write kind.startsWith(%.140q)", kind, strings.TrimSuffix(kind, "*"))
	case ActOf(catalog.SystemWorkspace, kind).JudgedAs != "":
		return fmt.Errorf("the policy treats %s as %s: name that kind instead", kind, acts[kind].JudgedAs)
	case (reserved || system) && known && k.Gate == "":
		return errUngated(kind)
	case reserved && !ActOf(catalog.SystemWorkspace, kind).Proposed():
		return fmt.Errorf("the cluster submits no events of kind %s", kind)
	case reserved && workspace != "" && !system:
		return fmt.Errorf("events of kind %s are always in workspace %s, whatever they are about: leave workspace out", kind, catalog.SystemWorkspace)
	case system && !ActOf(catalog.SystemWorkspace, kind).Proposed():
		return fmt.Errorf("only the cluster submits events to workspace %s, and none of kind %s: leave workspace out", catalog.SystemWorkspace, kind)
	case known && k.Gate == "" && !p.Approves(workspace, kind) && !p.covers(workspace, kind):
		return fmt.Errorf("events of kind %s pass no gate: add an approval for the kind to have them wait", kind)
	}
	return nil
}

func errUngated(kind string) error {
	return fmt.Errorf("the cluster's own events of kind %s pass no gate and never wait for approval", kind)
}

// Approves reports whether an approval names a kind in a workspace, of which "" stands for any.
// Events of the kind then pass GateEventSubmit.
func (p *Policy) Approves(workspace, kind string) bool {
	return p.KindsWait && slices.ContainsFunc(p.Approvals, func(a Approval) bool {
		return a.Kind == kind && (a.Workspace == "" || workspace == "" || a.Workspace == workspace)
	})
}

// neverWaits returns an error if the cluster permits an event even though its gate requires
// approval. See State.Verdict.
func neverWaits(gate, workspace, kind string) error {
	act := ActOf(catalog.SystemWorkspace, kind).By&Caller != 0
	switch {
	case kind == catalog.KindChainEmergency || gate == catalog.GateChainEmergency:
		return errors.New("an emergency never waits for approval: to forbid emergencies, write an override with at_least: deny")
	case kind == catalog.KindClusterPromote && (workspace == "" || workspace == catalog.SystemWorkspace):
		return fmt.Errorf("nodes submit %s by themselves, and it never waits for approval: to approve the promotions of standbys, name it under protect", kind)
	case ChangesVoters(kind) && !act && (workspace == "" || workspace == catalog.SystemWorkspace):
		return fmt.Errorf("nodes submit %s by themselves, and it never waits for approval", kind)
	}
	return nil
}

// OnlyClients reports whether a selector includes only events that clients submit. The
// cluster's own events of the kind are in workspace system, which the selector leaves out.
func OnlyClients(workspace, kind string) bool {
	act := ActOf(catalog.SystemWorkspace, kind).By&Caller != 0
	return act && !catalog.Reserved(kind) && workspace != "" && workspace != catalog.SystemWorkspace
}
