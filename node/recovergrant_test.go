package node_test

import (
	"context"
	"crypto/ed25519"
	"encoding/json"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/node"
	"github.com/exonode/exonode/node/datadir"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/test/sim"
	"github.com/exonode/exonode/transport"
)

// regrant returns a grant with a new key, and its token.
func regrant(t *sim.T, tokenID string, role gates.Role) ([]gates.Regrant, nodeapi.Secret) {
	t.Helper()
	public, _, err := ed25519.GenerateKey(nil)
	if err != nil {
		t.Fatal(err)
	}
	secret := strings.Repeat("s", 52)
	return []gates.Regrant{{
		Principal: "nina", Roles: []gates.Role{role}, TokenID: tokenID,
		TokenHash: fmt.Sprintf("%x", gates.TokenHash(tokenID, secret)), PublicKey: fmt.Sprintf("%x", public),
	}}, nodeapi.Secret("exo_" + tokenID + "_" + secret)
}

// lockedOut returns a stopped node of a cluster whose only operator has no token. Its raft log ends
// with a command that may not be committed.
func lockedOut(t *sim.T, ctx context.Context) node.Config {
	t.Helper()
	secret, err := transport.NewSecret()
	if err != nil {
		t.Fatal(err)
	}
	policy, err := gates.BuiltIn(gates.Development)
	if err != nil {
		t.Fatal(err)
	}
	cluster := clusterOf(t, secret, &fsm.Genesis{
		Format: fsm.GenesisFormat, ChainID: chain.ID{1}, ClusterName: "test", Created: time.Now().Add(time.Hour), // so that epochs count from 0
		Environment: string(gates.Development), Policy: policy.Encode(),
		Grants: []json.RawMessage{[]byte(`{"principal":"olga","role":"operator"}`)},
	})
	nodes := startCluster(t, gates.Development, 3, func(cfg *node.Config) { cfg.Cluster = cluster })
	if _, err := nodes[2].FinalCheckpoint(ctx, 1, false); err != nil {
		t.Fatal(err)
	}
	for _, n := range nodes {
		n.stop()
	}
	cfg := nodes[2].cfg
	appendTail(t, cfg.DataDir, event("test:tail", 1))
	cfg.Discovery = node.Discovery{}
	return cfg
}

// TestRecoverGrantCrash interrupts a recovery with a grant after each step, including those of the
// second recovery that follows the commands in raft's log. The first attempt's token must work in
// the end, since only its secret was stored.
func TestRecoverGrantCrash(t *testing.T) {
	t.Parallel()
	sim.Test(t, func(t *sim.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
		defer cancel()
		stopped := lockedOut(t, ctx)
		for steps := 1; steps <= 12; steps++ {
			if testing.Short() && steps != 9 {
				continue
			}
			t.Logf("the power fails after %d steps", steps)
			cfg := stopped
			cfg.DataDir = filepath.Join(t.TempDir(), "data")
			copyTree(t, cfg.DataDir, stopped.DataDir)
			first, token := regrant(t, "firsttoken", gates.Operator)
			how, left := node.RecoverConfig{DataDir: cfg.DataDir, Recovery: datadir.Recovery{Epoch: 1, Grants: first}}, steps
			plan, err := node.Recover(how.RecoverOn(node.Platform{}, func(string) error {
				if left--; left == 0 {
					return errPower
				}
				return nil
			}))
			if !errors.Is(err, errPower) || plan.Epoch != 1 || plan.GrantEpoch != 2 {
				t.Fatalf("%+v, %v", plan, err)
			}
			if err := hostOf(t, cfg).TryStart(); !errors.Is(err, datadir.ErrRecovering) {
				t.Fatalf("a node starts: %v", err)
			}
			how.Grants, _ = regrant(t, "othertoken", gates.Judge)
			if _, err := node.Recover(how); !errors.Is(err, datadir.ErrGrant) {
				t.Errorf("with another role: %v", err)
			}
			how.Grants, _ = regrant(t, "othertoken", gates.Operator)
			if plan, err = node.Recover(how); err != nil || !plan.Resumed || plan.GrantEpoch != 2 {
				t.Fatalf("%+v, %v", plan, err)
			}

			n := start(t, cfg)
			head, err := n.Head(ctx)
			if err != nil || head.Epoch != 2 {
				t.Fatalf("epoch %d, %v", head.Epoch, err)
			}
			if _, err := n.FinalCheckpoint(ctx, head.Size, false); err != nil {
				t.Error(err)
			}
			if caller, err := n.Identify(token); err != nil || caller.Principal != "nina" {
				t.Errorf("the token belongs to %q: %v", caller.Principal, err)
			}
			if _, err := chain.Verify(ctx, n.Source(), chain.VerifyOptions{Check: fsm.NewAudit().Check}); err != nil {
				t.Error(err)
			}
			n.stop()
		}
	})
}
