package node_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/checkpoint"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/internal/timing/wait"
	"github.com/exonode/exonode/node"
	"github.com/exonode/exonode/node/datadir"
	"github.com/exonode/exonode/node/ledger"
	"github.com/exonode/exonode/node/raftstore"
	"github.com/exonode/exonode/test/sim"
)

// onDisk has the ledger of a node stand on a file system that can crash.
func onDisk(disk *vfs.MemFS) node.Platform {
	return node.Platform{Ledger: func(o *ledger.Options) { o.FS = disk }}
}

// makeDirs makes a directory that no crash takes away.
func makeDirs(t *sim.T, disk *vfs.MemFS, dir string) {
	t.Helper()
	if err := disk.MkdirAll(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	for ; ; dir = filepath.Dir(dir) {
		d, err := disk.OpenDir(dir)
		if err == nil {
			err = errors.Join(d.Sync(), d.Close())
		}
		if err != nil {
			t.Fatal(err)
		}
		if dir == filepath.Dir(dir) {
			return
		}
	}
}

// lostQuorum is what is left of a cluster of three: one stopped node, which has
// events in raft's log that its ledger lost.
type lostQuorum struct {
	t      *sim.T
	ctx    context.Context
	cfg    node.Config
	disk   *vfs.MemFS
	events []chain.Event
	size   uint64 // of a chain with all events
}

// lastEvents says whether the survivor has a checkpoint of the last events that its ledger lost. A checkpoint
// proves that they are committed, so a recovery keeps them in their epoch.
type lastEvents bool

const (
	signed   lastEvents = true
	unsigned lastEvents = false
)

func loseQuorum(t *sim.T, ctx context.Context, backend raftstore.Backend, last lastEvents) *lostQuorum {
	t.Helper()
	disk := vfs.NewCrashableMem()
	nodes := startCluster(t, gates.Development, 3, func(cfg *node.Config) {
		cfg.Storage.LogBackend = backend
		if cfg.Name == "n3" {
			makeDirs(t, disk, cfg.DataDir)
			cfg.Platform = onDisk(disk)
		}
	})
	l := &lostQuorum{t: t, ctx: ctx, cfg: nodes[2].cfg}
	for i := range 40 {
		if i == 30 {
			// This is what a power failure at the end leaves of the ledger. A later copy could be complete,
			// since the node syncs its ledger from time to time.
			l.disk = disk.CrashClone(vfs.CrashCloneCfg{RNG: rand.New(rand.NewPCG(1, 1))})
			l.awaitLogKey()
			if last == unsigned { // from here on, the survivor neither signs nor saves a checkpoint
				nodes[2].stop()
				nodes[2].cfg.Checkpoints.Off = true
				nodes[2] = nodes[2].again()
			}
		}
		e := event("test:before", i)
		if _, err := nodes[i%3].append(ctx, e); err != nil {
			t.Fatal(err)
		}
		l.events = append(l.events, e)
	}
	l.size = size(t, ctx, nodes[2])
	err := nodes[2].AwaitSize(ctx, l.size)
	if err == nil && last == signed {
		_, err = nodes[2].FinalCheckpoint(ctx, l.size, false)
	}
	if err != nil {
		t.Fatal(err)
	}
	for _, n := range nodes {
		n.stop()
	}
	if err := os.Remove(l.mark()); err != nil {
		t.Fatal(err)
	}
	l.cfg.Discovery = node.Discovery{}
	l.on(l.disk)
	return l
}

// mark is the file that says what the node applied last. It outlives the process, and not always the power.
func (l *lostQuorum) mark() string { return filepath.Join(l.cfg.DataDir, "raft", "applied") }

// save keeps the directory as it is; the result puts it back, with the ledger on a disk.
func (l *lostQuorum) save() (restore func(disk *vfs.MemFS)) {
	l.t.Helper()
	kept := filepath.Join(l.t.TempDir(), "kept")
	copyTree(l.t, kept, l.cfg.DataDir)
	return func(disk *vfs.MemFS) {
		l.t.Helper()
		if err := os.RemoveAll(l.cfg.DataDir); err != nil {
			l.t.Fatal(err)
		}
		copyTree(l.t, l.cfg.DataDir, kept)
		l.on(disk)
	}
}

// copyTree copies a directory with the modes of its files.
func copyTree(t *sim.T, to, from string) {
	t.Helper()
	err := filepath.WalkDir(from, func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		rel, _ := filepath.Rel(from, path)
		if d.IsDir() {
			return os.MkdirAll(filepath.Join(to, rel), 0o700)
		}
		b, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		return os.WriteFile(filepath.Join(to, rel), b, 0o600)
	})
	if err != nil {
		t.Fatal(err)
	}
}

// on has the ledger stand on a disk.
func (l *lostQuorum) on(disk *vfs.MemFS) { l.disk, l.cfg.Platform = disk, onDisk(disk) }

func (l *lostQuorum) recovery(reason string, reached func(string) error) node.RecoverConfig {
	return node.RecoverConfig{DataDir: l.cfg.DataDir, Recovery: datadir.Recovery{Reason: reason}}.RecoverOn(l.cfg.Platform, reached)
}

// check starts the node and sees that it goes on alone, in the given epoch, with all
// that was acknowledged.
func (l *lostQuorum) check(epoch uint64) *testNode {
	l.t.Helper()
	n := start(l.t, l.cfg)
	if _, err := n.append(l.ctx, event("test:after", int(epoch))); err != nil {
		l.t.Fatal(err)
	}
	head, err := n.Head(l.ctx)
	if err != nil || head.Epoch != epoch {
		l.t.Errorf("epoch %d, %v", head.Epoch, err)
	}
	for _, e := range l.events {
		found, err := n.Lookup(l.ctx, e.Key())
		if err != nil || found.State != chain.SlotSealed.String() {
			l.t.Errorf("event %s: %+v, %v", e.ID, found, err)
		}
	}
	replay := fsm.NewReplay()
	if _, err := chain.Verify(l.ctx, n.Source(), chain.VerifyOptions{Check: replay.Check}); err != nil {
		l.t.Error(err)
	}
	return n
}

// forgetLogKey leaves the node as one that died before it was handed the log's key.
func (l *lostQuorum) forgetLogKey() {
	l.t.Helper()
	keys := l.logKeys()
	if len(keys) != 1 {
		l.t.Fatalf("the node has the keys %v", keys)
	}
	if err := os.Remove(keys[0]); err != nil {
		l.t.Fatal(err)
	}
}

func (l *lostQuorum) logKeys() []string {
	l.t.Helper()
	keys, err := filepath.Glob(filepath.Join(l.cfg.DataDir, "keys", "log-*.key"))
	if err != nil {
		l.t.Fatal(err)
	}
	return keys
}

// awaitLogKey waits until the leader has handed the node the log's key, which it does
// some time after the node has become a voter.
func (l *lostQuorum) awaitLogKey() {
	l.t.Helper()
	tick := time.NewTicker(10 * time.Millisecond)
	defer tick.Stop()
	for len(l.logKeys()) == 0 {
		select {
		case <-l.ctx.Done():
			l.t.Fatal("the node is not handed the log's key")
		case <-tick.C:
		}
	}
}

// final sees that the node makes checkpoints that are final by its own policy.
func (l *lostQuorum) final(n *testNode) {
	l.t.Helper()
	c, err := n.FinalCheckpoint(l.ctx, 1, false)
	if err != nil {
		l.t.Fatal(err)
	}
	text, err := n.TrustPolicy(l.ctx)
	if err != nil {
		l.t.Fatal(err)
	}
	policy, err := checkpoint.ParsePolicy([]byte(text))
	if err != nil {
		l.t.Fatal(err)
	}
	note, err := checkpoint.ParseNote(c.Note)
	if err == nil {
		_, err = policy.Verify(note)
	}
	if err != nil {
		l.t.Error(err)
	}
}

var errPower = errors.New("the power failed")

// TestRecover: what the survivor has in raft's log alone is kept; it goes on alone;
// others join it; and all that once more.
func TestRecover(t *testing.T) {
	t.Parallel()
	for _, backend := range []raftstore.Backend{raftstore.WAL, raftstore.BoltDB} {
		t.Run(string(backend), func(t *testing.T) {
			if testing.Short() && backend != raftstore.WAL {
				t.Skip("make test-full runs it; TestRecover/wal covers recovery")
			}
			t.Parallel()
			sim.Test(t, func(t *sim.T) {
				ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
				defer cancel()
				l := loseQuorum(t, ctx, backend, unsigned)
				// Were it killed, and the power had not failed, all that it had applied would stay as it is.
				power := l.disk
				l.on(power.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: 100, RNG: rand.New(rand.NewPCG(1, 1))}))
				if err := os.WriteFile(l.mark(), bytes.Repeat([]byte{0xff}, 8), 0o600); err != nil {
					t.Fatal(err)
				}
				plan, err := node.PlanRecovery(l.recovery("", nil))
				if err != nil || plan.Commands != 0 {
					t.Fatalf("killed: %+v, %v", plan, err)
				}
				if err := os.Remove(l.mark()); err != nil {
					t.Fatal(err)
				}
				l.on(power)
				plan, err = node.PlanRecovery(l.recovery("", nil))
				if err != nil {
					t.Fatal(err)
				}
				if plan.Commands == 0 || plan.Epoch == 0 || len(plan.Lost) != 2 || plan.LastIndex < plan.Applied+plan.Commands || plan.Resumed {
					t.Errorf("plan %+v", plan)
				}
				done, err := node.Recover(l.recovery("a fire", nil))
				if err != nil || fmt.Sprint(done) != fmt.Sprint(plan) {
					t.Fatalf("planned %+v, done %+v, %v", plan, done, err)
				}
				n := l.check(done.Epoch)
				joined := []*testNode{n}
				for i := range 2 {
					cfg := config(t, l.cfg.Cluster, filepath.Join(t.TempDir(), "data"), fmt.Sprint("late", i))
					cfg.Discovery = node.Discovery{Seeds: []string{n.PeerAddr()}}
					joined = append(joined, start(t, cfg))
					if _, err := joined[i+1].append(ctx, event("test:joined", i)); err != nil {
						t.Fatal(err)
					}
				}
				sameChains(t, ctx, joined)
				for _, n := range joined {
					if head, err := n.Head(ctx); err != nil || head.Epoch != done.Epoch {
						t.Errorf("epoch %d, %v", head.Epoch, err)
					}
				}
				if testing.Short() {
					return
				}
				// Again, of the one that has voted in two epochs.
				joined[1].stop()
				joined[2].stop()
				n.stop()
				again, err := node.Recover(l.recovery("", nil))
				if err != nil || again.Epoch <= done.Epoch {
					t.Fatalf("%+v, %v", again, err)
				}
				l.check(again.Epoch)
			})
		})
	}
}

// TestRecoverSigned checks that entries stay in their epoch if the survivor has a checkpoint of them, even
// though its ledger lost them. Clients may have that checkpoint too.
func TestRecoverSigned(t *testing.T) {
	t.Parallel()
	sim.Test(t, func(t *sim.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		l := loseQuorum(t, ctx, raftstore.WAL, signed)
		plan, err := node.Recover(l.recovery("", nil))
		if err != nil || plan.Entries < l.size {
			t.Fatalf("%+v, %v; want at least %d entries to be kept", plan, err, l.size)
		}
		l.check(plan.Epoch)
	})
}

// TestRecoverCrash loses power after every step of a recovery, with what was not synced
// gone or kept: no node starts on what it left before it is carried on with. Every other
// time the survivor was never handed the log's key, and signs with a new one.
func TestRecoverCrash(t *testing.T) {
	t.Parallel()
	sim.Test(t, func(t *sim.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
		defer cancel()
		l := loseQuorum(t, ctx, raftstore.WAL, unsigned)
		begin, disk := l.save(), l.disk
		steps := []string{"decide", "key", "seal", "manifest", "incarnation", "truncate", "finish"}
		if testing.Short() {
			steps = steps[3:4]
		}
		for _, last := range steps {
			for _, unsynced := range []int{0, 100} {
				if testing.Short() && unsynced == 0 { // TestRecover covers a survivor that has the key
					continue
				}
				t.Logf("the power fails after the step %s, and %d%% of the unsynced data survives", last, unsynced)
				rng := rand.New(rand.NewPCG(7, 7))
				begin(disk.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: 100, RNG: rng}))
				keyless := unsynced > 0
				if keyless {
					l.forgetLogKey()
				}
				var left *vfs.MemFS
				var after func(*vfs.MemFS)
				plan, err := node.Recover(l.recovery("first", func(step string) error {
					if step != last {
						return nil
					}
					left = l.disk.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: unsynced, RNG: rng})
					after = l.save()
					return errPower
				}))
				if !errors.Is(err, errPower) || plan.NewLogKey != keyless {
					t.Fatalf("%+v, %v", plan, err)
				}
				after(left)
				if last != "finish" {
					if err := hostOf(t, l.cfg).TryStart(); !errors.Is(err, datadir.ErrRecovering) {
						t.Fatalf("a node starts: %v", err)
					}
					for _, change := range []func(*node.RecoverConfig){
						func(c *node.RecoverConfig) { c.Epoch = plan.Epoch + 1 },
						func(c *node.RecoverConfig) { c.Seen = fmt.Sprint("exonode/chain/", plan.Epoch) },
					} {
						other := l.recovery("second", nil)
						change(&other)
						if _, err := node.Recover(other); !errors.Is(err, datadir.ErrEpoch) {
							t.Errorf("it was to begin another epoch: %v", err)
						}
					}
					resumed, err := node.Recover(l.recovery("second", nil))
					if err != nil || !resumed.Resumed || resumed.Epoch != plan.Epoch {
						t.Fatalf("%+v, %v", resumed, err)
					}
				}
				n := l.check(plan.Epoch)
				l.final(n)
				n.stop()
			}
		}
	})
}

// TestOldMajority recovers a node whose cluster is well. The two others go on in their
// epoch although they meet it, as it does in its own, and no raft RPC passes; once one of
// them has no leader any more, it ends.
func TestOldMajority(t *testing.T) {
	t.Parallel()
	sim.Test(t, func(t *sim.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		nodes := startCluster(t, gates.Development, 3, nil)
		if _, err := nodes[0].append(ctx, event("test:both", 1)); err != nil {
			t.Fatal(err)
		}
		sameChains(t, ctx, nodes) // a node without entries can't be recovered
		cfg := nodes[2].cfg
		nodes[2].stop()
		if _, err := node.Recover(node.RecoverConfig{DataDir: cfg.DataDir, Recovery: datadir.Recovery{Epoch: 1}}); err != nil {
			t.Fatal(err)
		}
		alone, old := start(t, cfg), nodes[0]
		tick := time.NewTicker(10 * time.Millisecond)
		defer tick.Stop()
		for alone.RaftStats().Refused == 0 {
			select {
			case <-ctx.Done():
				t.Fatal("the others do not call")
			case <-tick.C:
			}
		}
		for i := range 30 {
			for epoch, n := range []*testNode{old, alone} {
				if _, err := n.append(ctx, event(fmt.Sprint("test:epoch:", epoch), i)); err != nil {
					t.Fatal(err)
				}
				if head, err := n.Head(ctx); err != nil || head.Epoch != uint64(epoch) {
					t.Fatalf("epoch %d, want %d: %v", head.Epoch, epoch, err)
				}
			}
		}
		if raft := alone.RaftStats(); raft.Sent != 0 || raft.Served != 0 || raft.Refused == 0 {
			t.Errorf("the recovered one and the older epoch: %+v", raft)
		}
		for !errors.Is(old.Outlived(ctx), node.ErrOlderEpoch) { // the call to the recovered node may time out
			if !wait.On(ctx, tick.C) {
				t.Fatal("a node of the older epoch would not end without a leader")
			}
		}
		nodes[1].stop()
		// If its leader is lost first, it ends for the same reason as the other.
		if err := nodes[1].host.Ended(); err != nil && !errors.Is(err, node.ErrOlderEpoch) {
			t.Errorf("node stopped: %v", err)
		}
		nodes[0].endsWith(node.ErrOlderEpoch)
	})
}

// TestRecoverRefuses: what no cluster can be recovered from.
func TestRecoverRefuses(t *testing.T) {
	t.Parallel()
	sim.Test(t, func(t *sim.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		nodes := startCluster(t, gates.Development, 1, nil)
		if _, err := nodes[0].append(ctx, event("test", 1)); err != nil {
			t.Fatal(err)
		}
		dir := nodes[0].cfg.DataDir
		if _, err := node.PlanRecovery(node.RecoverConfig{DataDir: dir}); !errors.Is(err, datadir.ErrDataInUse) {
			t.Errorf("a running node: %v", err)
		}
		nodes[0].stop()
		if err := os.RemoveAll(filepath.Join(dir, "ledger")); err != nil {
			t.Fatal(err)
		}
		if _, err := node.Recover(node.RecoverConfig{DataDir: dir}); !errors.Is(err, datadir.ErrDataMissing) {
			t.Errorf("without a ledger: %v", err)
		}
		if err := os.RemoveAll(filepath.Join(dir, "raft")); err != nil {
			t.Fatal(err)
		}
		if _, err := node.Recover(node.RecoverConfig{DataDir: dir}); !errors.Is(err, fsm.ErrNotRecoverable) {
			t.Errorf("without raft's state: %v", err)
		}
		if _, err := node.Recover(node.RecoverConfig{DataDir: t.TempDir()}); !errors.Is(err, datadir.ErrForeignData) {
			t.Errorf("an empty directory: %v", err)
		}
	})
}

// TestRecoverMendsFirst: a log that goes on from nothing, which a crash between an
// install's manifest and the removal of that log leaves, has no say in where the log
// ends, and is not what the next epoch begins behind.
func TestRecoverMendsFirst(t *testing.T) {
	t.Parallel()
	sim.Test(t, func(t *sim.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		n := startCluster(t, gates.Development, 1, nil)[0]
		for i := range 40 {
			if _, err := n.append(ctx, event("test", i)); err != nil {
				t.Fatal(err)
			}
		}
		n.stop()
		// Leaves a manifest of all that is applied, and no log.
		cfg := node.RecoverConfig{DataDir: n.cfg.DataDir}
		if _, err := node.Recover(cfg); err != nil {
			t.Fatal(err)
		}
		index, term := leaveOldLog(t, filepath.Join(n.cfg.DataDir, "raft"))
		for _, do := range []func(node.RecoverConfig) (datadir.RecoveryPlan, error){node.PlanRecovery, node.PlanRecovery, node.Recover} {
			plan, err := do(cfg)
			if err != nil || plan.LastIndex != index || plan.LastTerm != term || plan.Replay != 0 {
				t.Errorf("ends at (%d, %d), want (%d, %d), replays %d; %v", plan.LastTerm, plan.LastIndex, term, index, plan.Replay, err)
			}
			if t.Failed() {
				return // the first one mends
			}
		}
		if _, err := n.again().append(ctx, event("test:again", 1)); err != nil {
			t.Error(err)
		}
	})
}

// leaveOldLog writes a log of an older term than the manifest's, which reaches beyond
// it, and returns where the manifest is.
func leaveOldLog(t *sim.T, dir string) (index, term uint64) {
	t.Helper()
	s, err := raftstore.Open(raftstore.Config{Dir: dir, Backend: raftstore.WAL, WriteTimeout: time.Minute, Fatal: func(error) {}})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	st, err := s.State()
	if err != nil {
		t.Fatal(err)
	}
	var logs []*raft.Log
	for i := st.SnapshotIndex - 5; i <= st.SnapshotIndex+400; i++ {
		logs = append(logs, &raft.Log{Index: i, Term: st.SnapshotTerm - 1, Type: raft.LogNoop})
	}
	if err := s.Log.StoreLogs(logs); err != nil {
		t.Fatal(err)
	}
	return st.SnapshotIndex, st.SnapshotTerm
}
