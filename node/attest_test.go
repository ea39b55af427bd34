package node_test

import (
	"context"
	"crypto/ed25519"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"math/big"
	"testing"
	"time"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/node"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/test/sim"
)

// TestAttestation: an entry says which node saw the certificate of its principal, where that is
// not the one which sealed it.
func TestAttestation(t *testing.T) {
	t.Parallel()
	sim.Test(t, func(t *sim.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
		template := &x509.Certificate{SerialNumber: big.NewInt(1), NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(time.Hour)}
		certificate, err := x509.CreateCertificate(nil, template, template, key.Public(), key)
		if err != nil {
			t.Fatal(err)
		}
		public, err := x509.MarshalPKIXPublicKey(key.Public())
		if err != nil {
			t.Fatal(err)
		}
		id, hash := gates.CertificateToken(public)
		token, err := json.Marshal(gates.FirstToken{ID: id, Principal: "olga", Hash: fmt.Sprintf("%x", hash)})
		if err != nil {
			t.Fatal(err)
		}
		open := newCluster(t, gates.Development)
		g := open.Genesis
		g.Grants = []json.RawMessage{json.RawMessage(`{"principal":"olga","role":"operator"}`), json.RawMessage(`{"principal":"olga","role":"submitter"}`)}
		g.Tokens = []json.RawMessage{token}
		cluster := clusterOf(t, open.Secret, g)
		nodes := startCluster(t, gates.Development, severalNodes(), func(c *node.Config) { c.Cluster = cluster })
		lead := leader(t, ctx, nodes)
		for i, n := range nodes {
			if _, err := n.Await(ctx, nodeapi.Consistency{}); err != nil {
				t.Fatal(err)
			}
			caller, err := n.Identify(nodeapi.Secret(certificate))
			if err != nil {
				t.Fatal(err)
			}
			hold, err := n.AddHold(ctx, caller, catalog.ChainHold{HoldID: fmt.Sprint(i), Reason: "r"})
			if err != nil {
				t.Fatal(err)
			}
			pending, err := n.Submit(ctx, caller, []chain.Event{event("test", i)})
			if err != nil {
				t.Fatal(err)
			}
			acks, err := pending.Wait(ctx)
			if err != nil || acks[0].Err != nil {
				t.Fatalf("%+v, %v", acks, err)
			}
			for _, seq := range []uint64{hold, acks[0].Sequence} {
				rec, err := lead.Record(ctx, seq)
				if err != nil {
					t.Fatal(err)
				}
				h, err := chain.DecodeHeader(rec.Header)
				if err != nil {
					t.Fatal(err)
				}
				want := n.NodeID()
				if want == h.SealingNode {
					want = ""
				}
				if string(h.Attestation) != want || h.Credential != "mtls:"+id {
					t.Errorf("entry %d by node %d: %+v, want attestation %q", seq, i, h, want)
				}
			}
		}
	})
}
