package pipeline_test

import (
	"crypto/ed25519"
	"encoding/hex"
	"encoding/json"
	"errors"
	"testing"
	"testing/synctest"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/node/pipeline"
)

// TestClientSignatures: who names a registered key of its own has signed with it.
func TestClientSignatures(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ann := nodeapi.Caller{Principal: "ann"}
		key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
		public := [32]byte(key.Public().(ed25519.PublicKey))
		raw := func(v any) []json.RawMessage {
			b, err := json.Marshal(v)
			if err != nil {
				t.Fatal(err)
			}
			return []json.RawMessage{b}
		}
		policy, err := gates.BuiltIn(gates.Development)
		if err != nil {
			t.Fatal(err)
		}
		g := newGroupUnder(t, &policy, func(g *fsm.Genesis) {
			g.Grants = append(raw(gates.FirstGrant{Principal: ann.Principal, Role: gates.Submitter}),
				raw(gates.FirstGrant{Principal: ann.Principal, Role: gates.Operator})...)
			g.Keys = raw(gates.FirstKey{Principal: ann.Principal, PublicKey: hex.EncodeToString(public[:])})
		})
		p, stop := start(g, new(mesh), "n1", pipeline.Limits{})
		defer stop()
		p.SetRole(pipeline.Role{Leading: true})
		for i, test := range []struct {
			change func(*chain.Event)
			good   bool
		}{
			{func(*chain.Event) {}, true},
			{func(e *chain.Event) { e.Subject = "another" }, false},
			{func(e *chain.Event) { e.ClientSignature = nil }, false},
			{func(e *chain.Event) { e.ClientKeyID = "nobody's" }, false},
			{func(e *chain.Event) { e.ClientKeyID = "nobody's"; e.ClientSignature = nil }, false},
			{func(e *chain.Event) { e.ClientKeyID = ""; e.ClientSignature = nil }, true},
		} {
			e := event(i)
			e.Salt, e.ClientKeyID = new([chain.SaltSize]byte), gates.KeyID(public)
			digest, err := chain.EventDigest(g.fsm.View().Genesis().ChainID, 0, &e)
			if err != nil {
				t.Fatal(err)
			}
			e.ClientSignature = ed25519.Sign(key, digest[:])
			test.change(&e)
			pending, err := p.Submit(t.Context(), ann, []chain.Event{e})
			if err != nil {
				t.Fatal(err)
			}
			acks, err := pending.Wait(t.Context())
			var refused *api.Error
			if err != nil || test.good != (acks[0].Err == nil) || !test.good && (!errors.As(acks[0].Err, &refused) || refused.Field != "client_signature") {
				t.Errorf("event %d: %+v, %v", i, acks, err)
			}
		}
	})
}
