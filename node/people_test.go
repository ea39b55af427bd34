package node_test

import (
	"context"
	"encoding/hex"
	"encoding/json"
	"testing"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/internal/faults"
	"github.com/exonode/exonode/node"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/test/sim"
)

// TestTokensEndByTheChain: a node whose clock is wrong takes no token that is over, and refuses
// none that is good.
func TestTokensEndByTheChain(t *testing.T) {
	t.Parallel()
	sim.Test(t, func(t *sim.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		open := newCluster(t, gates.Development)
		g, secret := open.Genesis, "00112233445566778899aabbccddeeff"
		g.Grants = []json.RawMessage{json.RawMessage(`{"principal":"olga","role":"operator"}`)}
		for id, expires := range map[string]time.Time{"overtoken": time.Now().Add(-time.Minute), "goodtoken": time.Now().Add(time.Hour)} {
			hash := gates.TokenHash(id, secret)
			b, err := json.Marshal(gates.FirstToken{ID: id, Principal: "olga", Hash: hex.EncodeToString(hash[:]), Expires: expires.UnixNano()})
			if err != nil {
				t.Fatal(err)
			}
			g.Tokens = append(g.Tokens, b)
		}
		cluster := clusterOf(t, open.Secret, g)
		nodes := startCluster(t, gates.Development, 2, func(c *node.Config) { c.Cluster, c.Chaos = cluster, true })
		leader(t, ctx, nodes)
		for _, n := range nodes {
			if _, err := n.Await(ctx, nodeapi.Consistency{}); err != nil {
				t.Fatal(err)
			}
			if n.Leads() {
				continue
			}
			for _, offset := range []time.Duration{-2 * time.Hour, 2 * time.Hour} {
				if err := n.Faults().Apply(faults.Plan{Clock: faults.Clock{Offset: faults.Duration(offset)}}); err != nil {
					t.Fatal(err)
				}
				if _, err := n.Identify(nodeapi.Secret("exo_overtoken_" + secret)); api.CodeOf(err) != api.Unauthorized {
					t.Errorf("a token that is over, by a clock that is off by %v: %v", offset, err)
				}
				if _, err := n.Identify(nodeapi.Secret("exo_goodtoken_" + secret)); err != nil {
					t.Errorf("a good token, by a clock that is off by %v: %v", offset, err)
				}
			}
		}
	})
}
