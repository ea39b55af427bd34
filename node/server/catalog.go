package server

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/api/cloudevents"
	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/gates/operations"
	"github.com/exonode/exonode/node/ledger/seek"
	"github.com/exonode/exonode/node/server/internal/query"
	"github.com/exonode/exonode/node/server/internal/unguarded"
	"github.com/exonode/exonode/node/server/internal/visibility"
)

// ListKinds implements exonodev1connect.CatalogServiceHandler.
func (s *service) ListKinds(ctx context.Context, req *exonodev1.ListKindsRequest) (*exonodev1.ListKindsResponse, error) {
	resp := &exonodev1.ListKindsResponse{Partial: s.node.Limited(ctx)}
	state := s.node.View().Gates()
	kinds := slices.DeleteFunc(state.Kinds(), func(k catalog.Kind) bool { return k.Name == operations.MarkKind })
	// If the prefix is a kind that only a pattern covers, list it too.
	if k, ok := state.Kind(req.GetPrefix()); ok {
		if i, listed := slices.BinarySearchFunc(kinds, k, func(a, b catalog.Kind) int { return strings.Compare(a.Name, b.Name) }); !listed {
			kinds = slices.Insert(kinds, i, k)
		}
	}
	uses := s.node.usesKinds(ctx)
	for _, k := range kinds {
		if strings.HasPrefix(k.Name, req.GetPrefix()) && (!resp.GetPartial() || k.Name == req.GetPrefix() || uses(&k)) {
			resp.Kinds = append(resp.Kinds, &exonodev1.Kind{
				Name: k.Name, Gate: k.Gate, Schema: string(k.JSONSchema()), Subsystem: k.Subsystem, Item: k.Item,
				SchemaVersion: k.SchemaVersion, BuiltIn: k.Schema == nil,
			})
		}
	}
	return resp, ctx.Err()
}

// RegisterKind implements exonodev1connect.CatalogServiceHandler.
func (s *service) RegisterKind(ctx context.Context, req *exonodev1.RegisterKindRequest) (*exonodev1.RegisterKindResponse, error) {
	k := req.GetKind()
	if k.GetName() == "" {
		return nil, &api.Error{Code: api.BadField, Field: "kind.name", Message: "kind.name is required"}
	}
	if !catalog.ValidName(k.GetName()) && !catalog.ValidPattern(k.GetName()) {
		hint := "register " + cloudevents.Kind(k.GetName()) + ", which is also the kind of CloudEvents of this type"
		if strings.Contains(k.GetName(), "*") {
			hint = `a pattern is one or more lower-case words followed by ".*", such as order.*`
		}
		return nil, &api.Error{
			Code: api.PayloadInvalid, Field: "data.kind", Hint: hint,
			Message: fmt.Sprintf("%.200q is not a valid kind: want at least two lower-case words joined by dots, and at most %d bytes", k.GetName(), catalog.MaxKindName),
		}
	}
	seq, err := s.node.RegisterKind(ctx, callerOf(ctx), k.GetName(), k.GetGate(), []byte(cmp.Or(k.GetSchema(), "{}")))
	return &exonodev1.RegisterKindResponse{Sequence: seq}, err
}

// RetireKind implements exonodev1connect.CatalogServiceHandler.
func (s *service) RetireKind(ctx context.Context, req *exonodev1.RetireKindRequest) (*exonodev1.RetireKindResponse, error) {
	if err := cmp.Or(query.Required("name", req.GetName(), ""), query.RequiredReason(req.GetReason())); err != nil {
		return nil, err
	}
	seq, err := s.node.RetireKind(ctx, callerOf(ctx), req.GetName(), req.GetReason())
	return &exonodev1.RetireKindResponse{Sequence: seq}, err
}

// usesKinds returns a function that reports whether a limited caller has a use for a kind: it is built in, it is
// meant for the caller to submit, or an event within one of the caller's scopes has it.
func (g *guardedNode) usesKinds(ctx context.Context) func(*catalog.Kind) bool {
	view := g.View()
	who := callerOf(ctx).Principal
	var grants []gates.Grant
	for _, x := range view.Gates().Grants() {
		if x.Principal == who && x.Scope != visibility.None {
			grants = append(grants, x)
		}
	}
	usesWith := func(x gates.Grant, k *catalog.Kind) bool {
		s := x.Scope
		if !s.Covers(gates.Scope{Workspace: s.Workspace, Kind: k.Name, Source: s.Source}) {
			return false
		}
		if x.Role == gates.Submitter && isMeantFor(view.Gates().Policy(), s, k.Name) {
			return true
		}
		f := chain.Filter{Workspace: s.Workspace, Kind: k.Name, Source: s.Source}
		_, found, _ := unguarded.FirstMatch(ctx, g.Node, seek.Query{Filter: f, To: view.Head().Size, Reverse: true})
		return found
	}
	return func(k *catalog.Kind) bool {
		builtIn := k.Schema == nil
		return builtIn || slices.ContainsFunc(grants, func(x gates.Grant) bool { return usesWith(x, k) })
	}
}

// isMeantFor reports whether a kind that a submitter's scope covers can be shown before it occurs there. All workspaces
// share the catalog, so a scope with only a workspace also covers the kinds that were registered for other customers.
func isMeantFor(p *gates.Policy, s gates.Scope, kind string) bool {
	if s.Workspace == "" || s.Kind != "" {
		return true
	}
	if _, replacesBuiltIn := catalog.Lookup(kind); replacesBuiltIn {
		return true
	}
	return slices.ContainsFunc(p.Protect, func(x gates.Protection) bool { return x.What == kind || x.What == s.Workspace+"/"+kind })
}
