package fsm_test

import (
	"bytes"
	"crypto/ed25519"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"testing"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/checkpoint"
	"github.com/exonode/exonode/chain/succession"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/gates"
)

func seeded(seed byte) ed25519.PrivateKey {
	return ed25519.NewKeyFromSeed(bytes.Repeat([]byte{seed}, ed25519.SeedSize))
}

// named is what a node names a cosigning key by, signed with own.
func named(t *testing.T, id chain.ID, node string, cosign byte, own ed25519.PrivateKey) catalog.ClusterPeerKeys {
	t.Helper()
	s, err := checkpoint.NewCosigner(fsm.CosignerName(node), seeded(cosign))
	if err != nil {
		t.Fatal(err)
	}
	k := s.Key()
	proof, err := s.ProvePossession(id, node, k)
	if err != nil {
		t.Fatal(err)
	}
	return catalog.ClusterPeerKeys{
		NodeID: node, CosignKey: k.String(), CosignProof: hex.EncodeToString(proof),
		TLSKey:   hex.EncodeToString(own.Public().(ed25519.PublicKey)),
		TLSProof: hex.EncodeToString(ed25519.Sign(own, checkpoint.Possession(id, node, k))),
	}
}

// TestKeysOfNodes checks that only a node itself can register its cosigning keys, even if the
// leader writes in its name.
func TestKeysOfNodes(t *testing.T) {
	r, h := begun(t, gates.Development)
	id, own := r.View().Genesis().ChainID, seeded(1)
	node := chain.NodeID(own.Public().(ed25519.PublicKey))
	seal := func(keys catalog.ClusterPeerKeys) fsm.Result {
		t.Helper()
		b, err := json.Marshal(keys)
		if err != nil {
			t.Fatal(err)
		}
		p := h.system(r.View(), fmt.Sprint("keys/", r.store.Meta().Applied), catalog.KindClusterPeerKeys, string(b))
		p.Principal = fsm.NodePrincipal(node)
		return r.results(h.batch(r.View().Revision(), p))[0]
	}
	drawn := named(t, id, node, 7, seeded(2)) // by the leader, whose own key is another
	unsigned, borrowed, old := drawn, drawn, named(t, id, node, 8, own)
	unsigned.TLSKey, unsigned.TLSProof = "", ""
	borrowed.TLSKey, borrowed.TLSProof = old.TLSKey, old.TLSProof
	refuse := func() {
		t.Helper()
		for what, keys := range map[string]catalog.ClusterPeerKeys{"another node's": drawn, "no": unsigned, "an older": borrowed} {
			if got := seal(keys); got.Status != fsm.Refused || !errors.Is(got.Err, fsm.ErrFold) {
				t.Errorf("with %s signature: %+v", what, got)
			}
		}
	}
	refuse()
	first := r.store.Meta().Head.Size
	for _, cosign := range []byte{8, 9} {
		keys := named(t, id, node, cosign, own)
		if got := seal(keys); got.Status != fsm.Appended {
			t.Fatalf("%+v", got)
		}
		if n, _ := r.View().Node(node); n.CosignKey != keys.CosignKey || n.TLSKey != keys.TLSKey {
			t.Errorf("%+v, want %+v", n, keys)
		}
	}
	refuse()
	// Nor does who adds it say so.
	before, _ := r.View().Node(node)
	add := h.system(r.View(), "add", catalog.KindClusterPeerAdd, fmt.Sprintf(`{"node_id":%q,"name":"x","platform":"linux","cosign_key":%q}`, node, drawn.CosignKey))
	if got := r.results(h.batch(r.View().Revision(), add))[0]; got.Status != fsm.Appended {
		t.Fatalf("%+v", got)
	}
	if n, _ := r.View().Node(node); n.CosignKey != before.CosignKey {
		t.Errorf("%s cosigns with %s, since who added it says so", node, n.CosignKey)
	}
	r.verify()

	b, err := json.Marshal(unsigned)
	if err != nil {
		t.Fatal(err)
	}
	for at := range 2 { // in the place of the first, and after it
		replay := fsm.NewReplay()
		for _, e := range entries(r)[:first+uint64(at)+1] {
			if e.Header.Sequence == first+uint64(at) {
				envelope := *e.Envelope
				envelope.Payload = b
				e.Envelope = &envelope
			}
			err = replay.Check(&e)
		}
		if !errors.Is(err, fsm.ErrFold) {
			t.Errorf("unsigned keys as number %d: %v", at+1, err)
		}
	}
}

// TestRotatedNodeKey checks that the recorded key of a node only moves forward along its succession.
func TestRotatedNodeKey(t *testing.T) {
	r, h := begun(t, gates.Development)
	id, node := r.View().Genesis().ChainID, chain.NodeID(seeded(1).Public().(ed25519.PublicKey))
	for i, c := range []struct {
		what   string
		seeds  []byte // of the succession
		signer byte
		ok     bool
	}{
		{"the first key", []byte{1}, 1, true},
		{"another node's succession", []byte{2, 3}, 3, false},
		{"a succession that ends with another key", []byte{1, 2}, 3, false},
		{"two rotations", []byte{1, 2, 3}, 3, true},
		{"the same key", []byte{1, 2, 3}, 3, true},
		{"the first key again", []byte{1}, 1, false},
		{"the previous key", []byte{1, 2}, 2, false},
		{"a successor of a retired key", []byte{1, 2, 4, 5}, 5, false},
		{"the next key", []byte{1, 2, 3, 4}, 4, true},
	} {
		keys := named(t, id, node, byte(100+i), seeded(c.signer))
		earlier := succession.First(seeded(c.seeds[0]).Public().(ed25519.PublicKey))
		for j, seed := range c.seeds[1:] {
			var err error
			if earlier, err = earlier.Extend(seeded(c.seeds[j]), seeded(seed).Public().(ed25519.PublicKey)); err != nil {
				t.Fatal(err)
			}
			keys.TLSSuccession = hex.EncodeToString(earlier.Bytes())
		}
		b, _ := json.Marshal(keys)
		p := h.system(r.View(), c.what, catalog.KindClusterPeerKeys, string(b))
		p.Principal = fsm.NodePrincipal(node)
		got := r.results(h.batch(r.View().Revision(), p))[0]
		if n, _ := r.View().Node(node); (got.Status == fsm.Appended) != c.ok || (n.CosignKey == keys.CosignKey && n.TLSKey == keys.TLSKey) != c.ok {
			t.Errorf("%s: %+v", c.what, got)
		}
	}
	r.verify()
}
