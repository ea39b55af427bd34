package node_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"hash/maphash"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/node"
	"github.com/exonode/exonode/node/datadir"
	"github.com/exonode/exonode/test/sim"
)

// stoppedAlone returns a stopped cluster of one node, with an event that is final.
func stoppedAlone(t *sim.T, ctx context.Context) *testNode {
	t.Helper()
	n := startCluster(t, gates.Development, 1, nil)[0]
	seq, err := n.append(ctx, event("s", 1))
	if err == nil {
		_, err = n.FinalCheckpoint(ctx, seq+1, false)
	}
	if err != nil {
		t.Fatal(err)
	}
	n.stop()
	return n
}

var contentSeed = maphash.MakeSeed()

// contentsOf returns a hash of the content of each file below a directory, by path.
func contentsOf(t *sim.T, dir string) map[string]uint64 {
	t.Helper()
	files := make(map[string]uint64)
	err := filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		f, err := os.Open(path)
		if err != nil {
			return err
		}
		defer f.Close()
		var sum maphash.Hash
		sum.SetSeed(contentSeed)
		_, err = io.Copy(&sum, f)
		files[path] = sum.Sum64()
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return files
}

func overwrite(t *sim.T, n *testNode, name string) {
	t.Helper()
	if err := os.WriteFile(filepath.Join(n.cfg.DataDir, name), []byte("damage"), 0o600); err != nil {
		t.Fatal(err)
	}
}

// mustRefuse checks that a node doesn't start, says why, and changes no file.
func mustRefuse(t *sim.T, cfg node.Config, sentinel error, texts ...string) {
	t.Helper()
	before := contentsOf(t, cfg.DataDir)
	err := hostOf(t, cfg).TryStart()
	if !errors.Is(err, sentinel) {
		t.Fatalf("got %v, want %v", err, sentinel)
	}
	for _, text := range texts {
		if !strings.Contains(err.Error(), text) {
			t.Errorf("the error lacks %q: %v", text, err)
		}
	}
	if !maps.Equal(before, contentsOf(t, cfg.DataDir)) {
		t.Error("the refused start has changed the directory")
	}
}

// awaitRepair waits until the chain records a repair of a file.
func awaitRepair(t *sim.T, ctx context.Context, n *testNode, file string) catalog.ClusterRepair {
	t.Helper()
	for {
		size := n.View().Head().Size
		for r, err := range n.Scan(ctx, chain.Filter{Kind: catalog.KindClusterRepair}, 0, size, false) {
			if err != nil {
				t.Fatal(err)
			}
			var repair catalog.ClusterRepair
			if e, err := r.Decode(); err != nil || json.Unmarshal(e.Envelope.Payload, &repair) != nil {
				t.Fatalf("entry %d can't be decoded: %v", r.Sequence, err)
			}
			if repair.File == file {
				return repair
			}
		}
		if err := n.AwaitSize(ctx, size+1); err != nil {
			t.Fatalf("no repair of %s was recorded: %v", file, err)
		}
	}
}

// TestRepairLimits checks when a node leaves a file that it could repair: if repair is off, and if the disk
// keeps failing.
func TestRepairLimits(t *testing.T) {
	t.Parallel()
	sim.Test(t, func(t *sim.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
		defer cancel()
		n := stoppedAlone(t, ctx)
		overwrite(t, n, "FORMAT")
		off := n.cfg
		off.Storage.Repair.Off = true
		mustRefuse(t, off, datadir.ErrDamaged, "FORMAT", "--no-repair")
		for _, file := range []string{"FORMAT", "signed/final.txt", "signed/log.json", "raft/applied", "ledger/LEDGER"} {
			overwrite(t, n, file)
			if file == "raft/applied" { // a missing file is damage too
				if err := os.Remove(filepath.Join(n.cfg.DataDir, file)); err != nil {
					t.Fatal(err)
				}
			}
			n = n.again()
			if r := awaitRepair(t, ctx, n, file); r.NodeID != n.NodeID() || r.Remedy == "rejoin" || r.Found == "" {
				t.Errorf("the repair is recorded as %+v", r)
			}
			n.stop()
		}
		overwrite(t, n, "FORMAT")
		mustRefuse(t, n.cfg, datadir.ErrDamaged, "keeps failing")
	})
}

// TestLastCopy checks that a single node keeps the files that only a peer could replace, and that the remedy
// which it names works.
func TestLastCopy(t *testing.T) {
	t.Parallel()
	patterns := []string{"keys/log-*.key", "signed/cosign.json", "raft/incarnation", "raft/raft.db", "SUMS"}
	if testing.Short() {
		patterns = []string{patterns[0], patterns[3]}
	}
	for _, pattern := range patterns {
		t.Run(pattern, func(t *testing.T) {
			t.Parallel()
			sim.Test(t, func(t *sim.T) {
				ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
				defer cancel()
				n := stoppedAlone(t, ctx)
				names, _ := fs.Glob(os.DirFS(n.cfg.DataDir), pattern)
				overwrite(t, n, names[0])
				mustRefuse(t, n.cfg, datadir.ErrDamaged, names[0], "exonode cluster recover")
				plan, err := node.Recover(node.RecoverConfig{DataDir: n.cfg.DataDir})
				if err != nil || len(plan.Damage) != 1 || !strings.HasPrefix(plan.Damage[0], names[0]) {
					t.Fatalf("the recovery names the damage %q: %v", plan.Damage, err)
				}
				n = n.again()
				awaitRepair(t, ctx, n, names[0])
				seq, err := n.append(ctx, event("s", 2))
				if err == nil {
					_, err = n.FinalCheckpoint(ctx, seq+1, false)
				}
				first := event("s", 1)
				if _, lost := n.Lookup(ctx, chain.Key{Workspace: first.Workspace, Source: first.Source, ID: first.ID}); err != nil || lost != nil {
					t.Errorf("after the recovery, a new event: %v; the old one: %v", err, lost)
				}
			})
		})
	}
}

// TestForkedDirectory checks that no node repairs the evidence of a fork.
func TestForkedDirectory(t *testing.T) {
	t.Parallel()
	sim.Test(t, func(t *sim.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		n := stoppedAlone(t, ctx)
		overwrite(t, n, "forked.txt")
		overwrite(t, n, "signed/final.txt")
		mustRefuse(t, n.cfg, datadir.ErrForked, "evidence")
	})
}

// TestTwoVoters checks that a node keeps its cosigning keys if no quorum of others could confirm new ones.
func TestTwoVoters(t *testing.T) {
	t.Parallel()
	sim.Test(t, func(t *sim.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		nodes := startCluster(t, gates.Development, 2, nil)
		seq, err := nodes[0].append(ctx, event("s", 1))
		if err == nil {
			_, err = nodes[0].FinalCheckpoint(ctx, seq+1, false)
		}
		if err != nil {
			t.Fatal(err)
		}
		nodes[0].stop()
		overwrite(t, nodes[0], "signed/cosign.json")
		mustRefuse(t, nodes[0].cfg, datadir.ErrDamaged, "too few other voters")
	})
}

// TestAsideIsKept checks that a node deletes the state that it has set aside only if its chain contains the
// tree that the cluster had then.
func TestAsideIsKept(t *testing.T) {
	t.Parallel()
	sim.Test(t, func(t *sim.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		for _, contained := range []bool{true, false} {
			n := stoppedAlone(t, ctx)
			head, _ := n.Head(ctx)
			if !contained {
				head.Root[0] ^= 1
			}
			root, _ := json.Marshal(head.Root)
			aside := filepath.Join(n.cfg.DataDir, "damaged", "1")
			err := errors.Join(os.MkdirAll(aside, 0o700),
				os.WriteFile(filepath.Join(n.cfg.DataDir, "repairs.json"), fmt.Appendf(nil, `{"aside":[{"size":%d,"root":%s}]}`, head.Size, root), 0o600))
			if err != nil {
				t.Fatal(err)
			}
			overwrite(t, n, "signed/final.txt")
			n = n.again()
			awaitRepair(t, ctx, n, "signed/final.txt") // the node decides before it records repairs
			if _, err := os.Stat(aside); errors.Is(err, fs.ErrNotExist) != contained {
				t.Errorf("the chain contains the tree: %t; the directory: %v", contained, err)
			}
		}
	})
}
