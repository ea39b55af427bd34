package server

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/api/cloudevents"
	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
	"github.com/exonode/exonode/catalog"
)

// ListKinds implements exonodev1connect.CatalogServiceHandler.
func (s *service) ListKinds(_ context.Context, req *exonodev1.ListKindsRequest) (*exonodev1.ListKindsResponse, error) {
	resp := new(exonodev1.ListKindsResponse)
	for _, k := range s.node.View().Gates().Kinds() {
		if strings.HasPrefix(k.Name, req.GetPrefix()) {
			resp.Kinds = append(resp.Kinds, &exonodev1.Kind{
				Name: k.Name, Gate: k.Gate, Schema: string(k.JSONSchema()), Subsystem: k.Subsystem, Item: k.Item,
				SchemaVersion: k.SchemaVersion, BuiltIn: k.Schema == nil,
			})
		}
	}
	return resp, nil
}

// RegisterKind implements exonodev1connect.CatalogServiceHandler.
func (s *service) RegisterKind(ctx context.Context, req *exonodev1.RegisterKindRequest) (*exonodev1.RegisterKindResponse, error) {
	k := req.GetKind()
	if k.GetName() == "" {
		return nil, &api.Error{Code: api.BadField, Field: "kind.name", Message: "kind.name is required"}
	}
	if !catalog.ValidName(k.GetName()) {
		return nil, &api.Error{
			Code: api.PayloadInvalid, Field: "data.kind",
			Message: fmt.Sprintf("%.200q is not a valid kind: want at least two lower-case words joined by dots, and at most %d bytes", k.GetName(), catalog.MaxKindName),
			Hint:    "register " + cloudevents.Kind(k.GetName()) + ", which is also the kind of CloudEvents of this type",
		}
	}
	seq, err := s.node.RegisterKind(ctx, callerOf(ctx), k.GetName(), k.GetGate(), []byte(cmp.Or(k.GetSchema(), "{}")))
	return &exonodev1.RegisterKindResponse{Sequence: seq}, err
}

// RetireKind implements exonodev1connect.CatalogServiceHandler.
func (s *service) RetireKind(ctx context.Context, req *exonodev1.RetireKindRequest) (*exonodev1.RetireKindResponse, error) {
	if err := cmp.Or(required("name", req.GetName(), ""), requiredReason(req.GetReason())); err != nil {
		return nil, err
	}
	seq, err := s.node.RetireKind(ctx, callerOf(ctx), req.GetName(), req.GetReason())
	return &exonodev1.RetireKindResponse{Sequence: seq}, err
}
