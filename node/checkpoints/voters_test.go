package checkpoints

import (
	"crypto/ed25519"
	"encoding/hex"
	"encoding/json"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain/checkpoint"
	"github.com/exonode/exonode/fsm"
)

// name seals a cosigning key for a member that is not its, signed by the node's own key or by another's.
func (c *cluster) name(id, by string) fsm.Result {
	c.t.Helper()
	_, key, err := ed25519.GenerateKey(nil)
	c.must(err)
	s, err := checkpoint.NewCosigner(fsm.CosignerName(nodeID(id)), key)
	c.must(err)
	k := s.Key()
	proof, err := s.ProvePossession(testID, nodeID(id), k)
	c.must(err)
	b, err := json.Marshal(catalog.ClusterPeerKeys{
		NodeID: nodeID(id), CosignKey: k.String(), CosignProof: hex.EncodeToString(proof),
		TLSKey:   hex.EncodeToString(identity(by).PublicKey()),
		TLSProof: hex.EncodeToString(identity(by).Sign(checkpoint.Possession(testID, nodeID(id), k))),
	})
	c.must(err)
	p := c.event(catalog.KindClusterPeerKeys, id+"/keys/by-"+by, string(b))
	p.Workspace, p.Source, p.Subject, p.Principal = "system", "exonode:node", nodeID(id), fsm.NodePrincipal(nodeID(id))
	return c.try(p)
}

// TestNamed: whoever leads names no keys for others. Where somebody has a voter's own key, as on a copy of
// its directory, the voter does not vouch for a chain that has another key in the place of its own; it does
// again once the chain has that.
func TestNamed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var silenced atomic.Bool
		c := newCluster(t, 3, func(_ string, cfg *Config) {
			write := cfg.Write
			cfg.Write = func(kind, cause, subject string, payload any) error {
				if silenced.Load() {
					return nil // the leader seals nothing that the others say of themselves
				}
				return write(kind, cause, subject, payload)
			}
		})
		time.Sleep(time.Minute)
		silenced.Store(true)
		for _, id := range []string{"n2", "n3"} {
			if got := c.name(id, "n1"); !errors.Is(got.Err, fsm.ErrFold) {
				t.Errorf("n1 names a key for %s: %+v", id, got)
			}
			c.must(c.name(id, id).Err)
		}
		s := c.never()
		for _, id := range []string{"n2", "n3"} {
			if why := s.Refusals[nodeID(id)]; !strings.Contains(why, ErrNamed.Error()) {
				t.Errorf("%s refuses since %q", id, why)
			}
			if why := c.members[id].Status().Problem; !strings.Contains(why, "the chain has other cosigning keys for this node than its own") {
				t.Errorf("%s says %q", id, why)
			}
		}
		silenced.Store(false)
		time.Sleep(time.Minute)
		if f := c.await("n1", c.members["n1"].Size()); len(f.Signed) != 3 {
			t.Errorf("signed by %v once the chain names their own keys", f.Signed)
		}
	})
}
