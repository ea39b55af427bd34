package client

import (
	"context"

	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
)

// Kind is a registered event kind.
type Kind struct {
	Name string `json:"name"`
	// Gate is the gate for its events, or "" if there is none.
	Gate string `json:"gate,omitempty"`
	// Schema is the payload's JSON Schema, as JSON text.
	Schema        string `json:"schema,omitempty"`
	Subsystem     string `json:"subsystem,omitempty"`
	Item          string `json:"item,omitempty"`
	SchemaVersion uint64 `json:"schema_version"`
	// BuiltIn reports that the kind comes with the program. Other kinds are registered in the
	// chain.
	BuiltIn bool `json:"built_in"`
}

// Kinds returns the kinds whose names begin with prefix, sorted.
func (r Reader) Kinds(ctx context.Context, prefix string) ([]Kind, error) {
	res, err := invoke(ctx, r, repeatable, (*services).ListKinds, &exonodev1.ListKindsRequest{Prefix: prefix})
	return listOf(res.GetKinds(), err, func(p *exonodev1.Kind) Kind {
		return Kind{
			Name: p.GetName(), Gate: p.GetGate(), Schema: p.GetSchema(), Subsystem: p.GetSubsystem(), Item: p.GetItem(),
			SchemaVersion: p.GetSchemaVersion(), BuiltIn: p.GetBuiltIn(),
		}
	})
}

// RegisterKind registers an event kind, or a new version of one. It returns the sequence of the
// catalog.register entry.
//
// gate is the gate for its events: "none" for no gate, or "" to keep the kind's current gate.
// schema is the payload's JSON Schema; "" accepts any payload. If policy separates the branches,
// removing a kind's gate requires a legislator's approval. Registering the same kind again has no
// effect, so the call is retried if its outcome is unknown.
func (c *Client) RegisterKind(ctx context.Context, name, gate, schema string) (uint64, error) {
	return sequenceOf(invoke(ctx, c.Reader, idempotent, (*services).RegisterKind, &exonodev1.RegisterKindRequest{
		Kind: &exonodev1.Kind{Name: name, Gate: gate, Schema: schema},
	}))
}

// RetireKind retires a registered kind: the cluster refuses new events of it. The chain records the
// reason.
func (c *Client) RetireKind(ctx context.Context, name, reason string) (uint64, error) {
	return sequenceOf(invoke(ctx, c.Reader, once, (*services).RetireKind, &exonodev1.RetireKindRequest{Name: name, Reason: reason}))
}
