package node_test

import (
	"context"
	"fmt"
	"path/filepath"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/node"
	"github.com/exonode/exonode/node/datadir"
	"github.com/exonode/exonode/node/ledger"
	"github.com/exonode/exonode/node/raftstore"
	"github.com/exonode/exonode/test/sim"
)

// TestRecoverUncommitted recovers a former leader that crashed before a quorum had its last
// command. The others continued without the command, and published final checkpoints. The old
// epoch must not get a second history. The command must be in the new epoch, since the survivor
// can't tell whether it was committed.
func TestRecoverUncommitted(t *testing.T) {
	t.Parallel()
	sim.Test(t, func(t *sim.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		nodes := startCluster(t, gates.Development, 3, nil)
		for i := range 5 {
			if _, err := nodes[0].append(ctx, event("test:both", i)); err != nil {
				t.Fatal(err)
			}
		}
		if _, err := nodes[0].FinalCheckpoint(ctx, 1, false); err != nil {
			t.Fatal(err)
		}
		sameChains(t, ctx, nodes) // a quorum may not include the survivor
		nodes[2].stop()
		for i := range 5 {
			if _, err := nodes[0].append(ctx, event("test:others", i)); err != nil {
				t.Fatal(err)
			}
		}
		final, err := nodes[0].FinalCheckpoint(ctx, size(t, ctx, nodes[0]), false)
		if err != nil {
			t.Fatal(err)
		}
		published := headers(t, ctx, nodes[0])[:final.Size]
		nodes[0].stop()
		nodes[1].stop()
		tail := event("test:tail", 1)
		appendTail(t, nodes[2].cfg.DataDir, tail)

		plan, err := node.Recover(node.RecoverConfig{DataDir: nodes[2].cfg.DataDir})
		if err != nil {
			t.Fatal(err)
		}
		n := nodes[2].again()
		replay := fsm.NewReplay()
		if _, err := chain.Verify(ctx, n.Source(), chain.VerifyOptions{Check: replay.Check}); err != nil {
			t.Error(err)
		}
		kept := uint64(0)
		for i, header := range headers(t, ctx, n) {
			h, err := chain.DecodeHeader([]byte(header))
			if err != nil {
				t.Fatal(err)
			}
			if h.Epoch == 0 {
				kept++
				if header != published[i] {
					t.Errorf("entry %d of epoch 0 is %s %s, and was another", i, h.Kind, h.ID)
				}
			}
		}
		if kept != plan.Entries {
			t.Errorf("%d entries are of epoch 0, %d were to be", kept, plan.Entries)
		}
		if found, err := n.Lookup(ctx, tail.Key()); err != nil || found.State != chain.SlotSealed.String() || found.Sequence < kept+2 {
			t.Errorf("the last command: %+v, %v", found, err)
		}
	})
}

// TestRecoverCommitted checks that entries stay in their epoch if raft's log shows that they
// are committed. If there is only one voter, that is true of its whole log: it is a quorum.
func TestRecoverCommitted(t *testing.T) {
	t.Parallel()
	for _, voters := range []int{1, 3} {
		t.Run(fmt.Sprint(voters), func(t *testing.T) {
			t.Parallel()
			sim.Test(t, func(t *sim.T) {
				ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
				defer cancel()
				nodes := startCluster(t, gates.Development, voters, nil)
				for _, n := range nodes {
					if _, err := n.append(ctx, event("test:all", 1)); err != nil {
						t.Fatal(err)
					}
				}
				sameChains(t, ctx, nodes) // a quorum may not include the survivor
				for _, n := range nodes {
					n.stop()
				}
				cfg := node.RecoverConfig{DataDir: nodes[0].cfg.DataDir}
				before, err := node.PlanRecovery(cfg)
				if err != nil {
					t.Fatal(err)
				}
				// The second event's cause is an entry after those that are known to be committed.
				// Its submitter must have seen that entry, so it is committed too.
				first, second := event("test:tail", 1), event("test:tail", 2)
				second.Causes = []uint64{before.Entries}
				appendTail(t, cfg.DataDir, first)
				appendTail(t, cfg.DataDir, second)
				plan, err := node.Recover(cfg)
				if err != nil || plan.Entries <= before.Entries || (plan.Commands == 0) != (voters == 1) {
					t.Fatalf("planned %+v, then %+v, %v", before, plan, err)
				}
				n := nodes[0].again()
				for i, e := range []chain.Event{first, second} {
					found, err := n.Lookup(ctx, e.Key())
					if err != nil || found.State != chain.SlotSealed.String() || i == 1 && (found.Sequence > plan.Entries) != (voters > 1) {
						t.Errorf("event %d, where %d are kept: %+v, %v", i, plan.Entries, found, err)
					}
				}
			})
		})
	}
}

func headers(t *sim.T, ctx context.Context, n *testNode) (all []string) {
	t.Helper()
	src := n.Source()
	for r, err := range src.Records(ctx, 0, src.Size()) {
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, string(r.Header))
	}
	return all
}

// appendTail adds a command with the given events to the end of a stopped node's log.
func appendTail(t *sim.T, dir string, events ...chain.Event) {
	t.Helper()
	s, err := raftstore.Open(raftstore.Config{Dir: filepath.Join(dir, "raft"), Backend: raftstore.WAL, WriteTimeout: time.Minute, Fatal: func(error) {}})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	st, err := s.State()
	if err != nil {
		t.Fatal(err)
	}
	// Copy the newest command, which was evaluated against the policy revision in force.
	var last, like raft.Log
	if err := s.Log.GetLog(st.LastLog, &last); err != nil {
		t.Fatal(err)
	}
	var c fsm.Command
	for i := st.LastLog; c.Batch == nil; i-- {
		if err := s.Log.GetLog(i, &like); err != nil {
			t.Fatal(err)
		}
		if like.Type == raft.LogCommand {
			if err := c.UnmarshalBinary(like.Data); err != nil {
				t.Fatal(err)
			}
		}
	}
	principal := c.Batch.Events[0].Principal
	c.Batch.Events = nil
	for _, e := range events {
		e.SetDefaults()
		e.Salt = new([chain.SaltSize]byte)
		c.Batch.Events = append(c.Batch.Events, fsm.Proposal{Event: e, Principal: principal})
	}
	b, err := c.AppendBinary(nil)
	if err != nil {
		t.Fatal(err)
	}
	if err := s.Log.StoreLog(&raft.Log{Index: last.Index + 1, Term: last.Term, Type: raft.LogCommand, Data: b}); err != nil {
		t.Fatal(err)
	}
}

// TestRecoverNamesStaged recovers a node that was catching up. The plan must report how many of
// the fetched entries are dropped.
func TestRecoverNamesStaged(t *testing.T) {
	t.Parallel()
	sim.Test(t, func(t *sim.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		n := startCluster(t, gates.Development, 1, nil)[0]
		if _, err := n.append(ctx, event("test:both", 1)); err != nil {
			t.Fatal(err)
		}
		n.stop()
		behind := filepath.Join(t.TempDir(), "behind")
		copyTree(t, behind, n.cfg.DataDir)
		n = n.again()
		for i := range 20 {
			if _, err := n.append(ctx, event("test:fetched", i)); err != nil {
				t.Fatal(err)
			}
		}
		n.stop()
		staged := stageFrom(t, filepath.Join(behind, "ledger"), filepath.Join(n.cfg.DataDir, "ledger"))
		cfg := node.RecoverConfig{DataDir: behind}
		for _, do := range []func(node.RecoverConfig) (datadir.RecoveryPlan, error){node.PlanRecovery, node.Recover} {
			if plan, err := do(cfg); err != nil || plan.Staged != staged || staged < 20 {
				t.Errorf("%d of %d staged entries are named: %v", plan.Staged, staged, err)
			}
		}
		if plan, err := node.PlanRecovery(cfg); err != nil || plan.Staged != 0 || len(plan.Lost) != 0 {
			t.Errorf("afterwards: %+v, %v", plan, err)
		}
	})
}

// stageFrom stages the entries that a stopped node's ledger lacks compared to another one. It
// returns their number.
func stageFrom(t *sim.T, behind, ahead string) uint64 {
	t.Helper()
	from, err := ledger.Open(ahead, ledger.Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer from.Close()
	to, err := ledger.Open(behind, ledger.Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer to.Close()
	u := new(chain.Update)
	for seq := to.Meta().Head.Size; seq < from.Meta().Head.Size; seq++ {
		rec, err := from.Record(seq)
		if err != nil {
			t.Fatal(err)
		}
		h, err := chain.DecodeHeader(rec.Header)
		if err != nil {
			t.Fatal(err)
		}
		u.Entries = append(u.Entries, chain.Sealing{
			Record: rec, Hash: chain.HeaderHash(rec.Header), Time: h.Time, Key: h.Key(), Kind: h.Kind, Principal: h.Principal,
		})
	}
	if err := to.Stage(u); err != nil {
		t.Fatal(err)
	}
	if err := to.FlushStaging(); err != nil {
		t.Fatal(err)
	}
	return uint64(len(u.Entries))
}
