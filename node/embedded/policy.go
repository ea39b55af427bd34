package embedded

import (
	"context"
	"fmt"
	"slices"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/node/nodeapi"
)

// caller is whom the node takes local callers for.
var caller = nodeapi.Caller{Principal: "local"}

// Refuse makes policy deny events of some kinds, and permits for them, until the next change.
func (n *Node) Refuse(ctx context.Context, kinds ...string) error { return n.amend(ctx, kinds, false) }

// RefuseAll makes policy deny all events and permits. Kinds that aren't in the catalog are refused as
// unknown.
func (n *Node) RefuseAll(ctx context.Context) error {
	kinds, err := n.kinds(func(catalog.Kind) bool { return true })
	if err != nil {
		return err
	}
	return n.amend(ctx, kinds, true)
}

// RefuseGated makes policy deny what needs permission: events and permits of all kinds that have a gate.
func (n *Node) RefuseGated(ctx context.Context) error {
	kinds, err := n.Gated(ctx)
	if err != nil {
		return err
	}
	return n.amend(ctx, kinds, false)
}

// Gated returns the kinds that have a gate.
func (n *Node) Gated(context.Context) ([]string, error) {
	return n.kinds(func(k catalog.Kind) bool { return k.Gate != "" })
}

// kinds returns the names of some kinds in the catalog.
func (n *Node) kinds(which func(catalog.Kind) bool) ([]string, error) {
	running, err := n.running()
	if err != nil {
		return nil, err
	}
	var names []string
	for _, k := range running.View().Gates().Catalog().Kinds() {
		if which(k) {
			names = append(names, k.Name)
		}
	}
	return names, nil
}

// Register adds kinds with a gate to the catalog, unless they are in it. Actions need a gate to get a
// permit.
func (n *Node) Register(ctx context.Context, kinds ...string) error {
	known, err := n.kinds(func(catalog.Kind) bool { return true })
	if err != nil {
		return err
	}
	running, err := n.running()
	if err != nil {
		return err
	}
	for _, kind := range kinds {
		if slices.Contains(known, kind) {
			continue
		}
		if _, err := running.RegisterKind(ctx, caller, kind, catalog.GateToolExecute, []byte(`{"type":"object"}`)); err != nil {
			return fmt.Errorf("register kind %s: %w", kind, err)
		}
	}
	return nil
}

// Allow ends all refusals.
func (n *Node) Allow(ctx context.Context) error { return n.amend(ctx, nil, false) }

// amend puts a policy in force that denies some kinds.
func (n *Node) amend(ctx context.Context, kinds []string, unknown bool) error {
	running, err := n.running()
	if err != nil {
		return err
	}
	policy, err := refusing(kinds, unknown)
	if err != nil {
		return err
	}
	size, err := running.Await(ctx, nodeapi.Consistency{})
	if err != nil {
		return err
	}
	old, err := running.PolicyAt(ctx, size)
	if err != nil {
		return err
	}
	document := policy.Encode()
	if string(old.Document) == string(document) {
		return nil
	}
	_, err = running.Amend(ctx, caller, nodeapi.Amendment{
		ID: fmt.Sprintf("single-%d", old.Revision), Document: document, From: old.Revision, Reason: "a test needs it",
	})
	return err
}

// refusing returns the policy for development, but with some kinds denied.
func refusing(kinds []string, unknown bool) (gates.Policy, error) {
	p, err := gates.BuiltIn(gates.Development)
	if err != nil {
		return p, err
	}
	if unknown {
		p.UnknownKinds = gates.RefuseUnknown
	}
	kinds = slices.Clone(kinds)
	slices.Sort(kinds)
	for _, kind := range slices.Compact(kinds) {
		if catalog.Reserved(kind) { // clients can't submit them
			continue
		}
		workspace := ""
		if gates.ActOf(catalog.SystemWorkspace, kind).Proposed() { // the cluster's own events must pass
			workspace = api.DefaultWorkspace
		}
		p.Overrides = append(p.Overrides, gates.Override{Workspace: workspace, Kind: kind, AtLeast: chain.Deny})
		// A kind without a gate is evaluated only if an approval names it.
		p.Approvals = append(p.Approvals, gates.Approval{Workspace: workspace, Kind: kind, Needs: p.NeedsOf("", "", "")})
	}
	slices.SortFunc(p.Overrides, gates.CompareOverrides)
	p.SortGovernment()
	return p, p.Check()
}
