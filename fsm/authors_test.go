package fsm_test

import (
	"errors"
	"testing"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/gates"
)

// TestActsNeedRoles checks that the state machine rejects an act whose author lacks the required
// role. Nodes and callers can't write each other's acts.
func TestActsNeedRoles(t *testing.T) {
	const (
		hold, release = `{"hold_id":"case","reason":"r"}`, `{"hold_id":"case","reason":"over"}`
		redact        = `{"target_seq":3,"payload_hash":"","reason":"r","method":"delete"}`
		register      = `{"kind":"my.kind","schema":{},"gate":""}`
		seen          = `{"node_id":"n2","address":"","reason":""}`
	)
	r, h := governed(t, gates.Development)
	event := h.event("evidence", `{}`)
	event.Principal = "sven"
	if got := r.results(h.batch(r.View().Revision(), event))[0]; got.Status != fsm.Appended || got.Sequence != 3 {
		t.Fatalf("%+v", got)
	}
	act := func(by, kind, payload string) change { return change{by: by, kind: kind, payload: payload} }
	h.changes(r,
		act("jane", catalog.KindChainHold, hold),
		act("olga", catalog.KindChainRelease, release).but(gates.ErrNotAllowed), // who could redact then
		act("node:n1", catalog.KindChainRelease, release).but(gates.ErrNotAllowed),
		act("jane", catalog.KindChainRelease, release),
		act("sven", catalog.KindChainRedact, redact).but(gates.ErrNotAllowed),
		act("jane", catalog.KindChainRedact, redact).but(gates.ErrNotAllowed),
		act("node:n1", catalog.KindChainRedact, redact).but(gates.ErrNotAllowed),
		act("cluster", catalog.KindChainRedact, redact).but(gates.ErrNotAllowed),
		act("anna", catalog.KindCatalogRegister, register).but(gates.ErrNotAllowed),
		act("node:n1", catalog.KindCatalogRegister, register).but(gates.ErrNotAllowed),
		act("node:n1", catalog.KindChainRotate, `{}`).but(gates.ErrNotAllowed),
		act("sven", catalog.KindChainRotate, `{}`).but(gates.ErrNotAllowed),
		act("sven", catalog.KindClusterPeerRemove, peer("n2")).but(gates.ErrNotAllowed),
		act("olga", catalog.KindClusterPeerAdd, peer("n2")).but(gates.ErrNotAllowed),
		act("olga", catalog.KindMeshDisconnect, seen).but(gates.ErrNotAllowed),
		act("node:n1", catalog.KindMeshDisconnect, seen),
		granted("olga", "omar", "operator", "workspace=system"),
		act("omar", catalog.KindCatalogRegister, register).but(gates.ErrNotAllowed),
		granted("olga", "olgs", "operator", ""),
		act("jane", catalog.KindAuthSuspend, `{"principal":"olgs","scope":"workspace=system gate=workspace.delete","rule":"","until":0}`),
		act("olgs", catalog.KindChainRedact, redact).but(gates.ErrNotAllowed),
		act("olgs", catalog.KindCatalogRegister, register),
	)
	// What somebody has sealed all the same does not follow.
	replay := fsm.NewReplay()
	for _, e := range entries(r) {
		if e.Header.Kind == catalog.KindChainHold {
			forged := e
			forged.Header.Principal = "sven"
			if err := replay.Check(&forged); !errors.Is(err, gates.ErrNotAllowed) {
				t.Errorf("a hold by a submitter: %v", err)
			}
		}
		if e.Header.Kind == catalog.KindChainRelease {
			forged := e
			forged.Header.Principal = "olga"
			if err := replay.Check(&forged); !errors.Is(err, gates.ErrNotAllowed) {
				t.Errorf("a release by an operator: %v", err)
			}
		}
		if err := replay.Check(&e); err != nil {
			t.Fatal(err)
		}
	}
	h.changes(r, act("olga", catalog.KindChainRedact, redact))
}
