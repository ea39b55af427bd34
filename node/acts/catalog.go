package acts

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/node/nodeapi"
)

// RegisterKind implements nodeapi.Acts.
func (a *Acts) RegisterKind(ctx context.Context, caller nodeapi.Caller, name, gate string, schema []byte) (uint64, error) {
	schema, err := json.Marshal(json.RawMessage(schema)) // as the entry will have it
	if err != nil {
		return 0, &api.Error{Code: api.BadField, Field: "schema", Message: "the schema is not valid JSON", Hint: "use a JSON Schema, such as {\"type\":\"object\"}"}
	}
	set, last, err := a.registered(ctx, name)
	if err != nil {
		return 0, err
	}
	if !set.Replaceable(name) { // taking over a built-in kind drops its gate
		gate = cmp.Or(gate, set.GateOf(name))
	}
	if gate == catalog.NoGate {
		gate = ""
	}
	if !last.Retired && last.Gate == gate && bytes.Equal(last.Schema, schema) {
		_, slot, err := a.attempt(sourceCatalog, fmt.Sprintf("register/%s/%d", name, last.Version))
		if err != nil || slot.State == chain.SlotSealed {
			return slot.Sequence, err
		}
	}
	return a.changeKind(ctx, caller, name, nodeapi.Act{
		ID:      fmt.Sprintf("register/%s/%d", name, set.Version(name)+1),
		Payload: catalog.CatalogRegister{Kind: name, Gate: gate, Schema: catalog.Object(schema)},
	})
}

// RetireKind implements nodeapi.Acts.
func (a *Acts) RetireKind(ctx context.Context, caller nodeapi.Caller, name, reason string) (uint64, error) {
	_, last, err := a.registered(ctx, name)
	if err != nil {
		return 0, err
	}
	return a.changeKind(ctx, caller, name, nodeapi.Act{
		ID: fmt.Sprintf("retire/%s/%d", name, last.Version), Payload: catalog.CatalogRetire{Kind: name, Reason: reason},
	})
}

// registered returns the current catalog and a kind's last registration, which is zero if there is none.
func (a *Acts) registered(ctx context.Context, name string) (set catalog.Set, last catalog.Addition, err error) {
	view, err := a.current(ctx)
	set = view.Gates().Catalog()
	for _, added := range set.Additions() {
		if added.Kind == name {
			last = added
		}
	}
	return set, last, err
}

// changeKind seals a change whose ID contains the kind and its version. A change that is sent twice is
// therefore made once, and two different changes conflict.
func (a *Acts) changeKind(ctx context.Context, caller nodeapi.Caller, name string, act nodeapi.Act) (uint64, error) {
	id, slot, err := a.attempt(sourceCatalog, act.ID)
	if err != nil {
		return 0, err
	}
	act.ID = id
	ack, err := a.seal(ctx, caller, sourceCatalog, act)
	if api.CodeOf(err) == api.Conflict && slot.State == chain.SlotPending {
		err = errorAt(slot.Sequence, api.Conflict, fmt.Sprintf("another change to kind %s is waiting for approval", name),
			fmt.Sprintf("ask an approver to decide request %d, or withdraw it with `exonode request withdraw %[1]d`", slot.Sequence))
	}
	return ack.Sequence, err
}
