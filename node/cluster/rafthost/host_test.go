package rafthost

import (
	"log/slog"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/node/ledger/ledgertest"
	"github.com/exonode/exonode/node/raftstore"
	"github.com/exonode/exonode/test/kit/leaderlog"
	"github.com/exonode/exonode/transport"
)

func TestTrailing(t *testing.T) {
	const mib = 1 << 20
	type run struct{ logs, size int }
	tests := map[string]struct {
		runs                  []run
		everyBytes, everyLogs uint64
		want                  uint64
	}{
		"nothing applied yet":            {nil, 64 * mib, 16384, maxTrailing},
		"small entries":                  {[]run{{20_000, 300}}, 64 * mib, 16384, maxTrailing},
		"full commands":                  {[]run{{1000, 128 << 10}}, 64 * mib, 16384, 512},
		"entries of 1 MiB":               {[]run{{1000, mib}}, 64 * mib, 16384, minTrailing},
		"as many as make a snapshot due": {[]run{{1000, 300}}, 64 * mib, 500, 500},
		"never too few":                  {[]run{{1000, 300}}, 4096, 50, minTrailing},
		"large ones after many small":    {[]run{{1_000_000, 500}, {1000, 128 << 10}}, 64 * mib, 16384, 512},
		"small ones after large":         {[]run{{1000, mib}, {9000, 500}}, 64 * mib, 16384, 9000 + 59},
	}
	for name, tc := range tests {
		t.Run(name, func(t *testing.T) {
			var recent recentLogs
			for _, r := range tc.runs {
				l := &raft.Log{Data: make([]byte, r.size)}
				for range r.logs {
					recent.add([]*raft.Log{l})
				}
			}
			if got := recent.trailing(tc.everyBytes, tc.everyLogs); got != tc.want {
				t.Errorf("%d, want %d", got, tc.want)
			}
		})
	}
}

// TestStalledApply: a node whose state machine hangs says so, once its time is over.
func TestStalledApply(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		release := make(chan struct{})
		store := ledgertest.NewMemory()
		f, err := fsm.New(fsm.Config{
			Store: store, Staging: store, ChainID: leaderlog.ChainID, NodeID: "n1", Logger: slog.New(slog.DiscardHandler),
			Fatal:   func(err error) { t.Errorf("fatal: %v", err) },
			Applied: func(*fsm.View) { <-release },
		})
		if err != nil {
			t.Fatal(err)
		}
		var stalled []error
		const limit = 30 * time.Second
		machine := &raftFSM{FSM: f, log: raftstore.NewOverlap(nil, nil), gate: openGate{}, limit: limit, stalled: func(err error) { stalled = append(stalled, err) }}
		configuration := func(index uint64) []*raft.Log {
			c := raft.Configuration{Servers: []raft.Server{{ID: "n1.a", Address: "n1"}}}
			return []*raft.Log{{Index: index, Term: 1, Type: raft.LogConfiguration, Data: raft.EncodeConfiguration(c)}}
		}
		apply := func(index uint64, takes time.Duration) {
			go func() {
				time.Sleep(takes) // the bubble's time
				release <- struct{}{}
			}()
			machine.ApplyBatch(configuration(index))
			synctest.Wait()
		}
		apply(1, limit-1)
		if len(stalled) > 0 {
			t.Fatalf("called stalled before its time: %v", stalled)
		}
		apply(2, 2*limit)
		if len(stalled) != 1 {
			t.Errorf("called stalled %d times, want once", len(stalled))
		}
	})
}

// hangingLog is a log whose writes wait for thaw while hangs is set.
type hangingLog struct {
	raft.LogStore
	hangs *atomic.Bool
	thaw  <-chan struct{}
}

func (l hangingLog) StoreLogs(logs []*raft.Log) error {
	if l.hangs.Load() {
		<-l.thaw
	}
	return l.LogStore.StoreLogs(logs)
}

// TestDiskHangsDuringApply: the disk of a leader hangs after its last command is in raft's log. The
// node ends after the time limit of the log, not after the much longer one of the state machine.
func TestDiskHangsDuringApply(t *testing.T) {
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		var hangs atomic.Bool
		thaw, ended, logger := make(chan struct{}), make(chan error, 2), slog.New(slog.DiscardHandler)
		cfg := Config{Timing: loopback, Limits: usualLimits, Fatal: func(err error) { ended <- err }}
		stores, err := raftstore.Open(raftstore.Config{
			Dir: dir, WriteTimeout: cfg.Limits.WriteTimeout, Fatal: cfg.Fatal,
			Wrap: func(log raft.LogStore, stable raft.StableStore) (raft.LogStore, raft.StableStore) {
				return hangingLog{log, &hangs, thaw}, stable
			},
		})
		if err != nil {
			t.Fatal(err)
		}
		defer stores.Close()
		if err := stores.Bootstrap(raft.Configuration{Servers: []raft.Server{{ID: "n1.a", Address: "n1"}}}); err != nil {
			t.Fatal(err)
		}
		store := ledgertest.NewMemory()
		f, err := fsm.New(fsm.Config{
			Store: store, Staging: store, ChainID: leaderlog.ChainID, NodeID: "n1", Logger: logger, Fatal: cfg.Fatal,
			Applied: func(*fsm.View) {
				hangs.Store(true)
				<-thaw
			},
		})
		if err != nil {
			t.Fatal(err)
		}
		host := newHost(cfg, "n1", stores, f)
		host.Attach = func() (Session, error) { return newFakeSession(), nil }
		began := time.Now()
		if err := host.Start(); err != nil {
			t.Fatal(err)
		}
		cause := <-ended
		if took := time.Since(began); took > cfg.Limits.WriteTimeout+2*time.Second {
			t.Errorf("the node ended after %v: %v", took, cause)
		}
		close(thaw)
		if err := host.Stop(); err != nil {
			t.Error(err)
		}
	})
}

// These are the timings and default limits of package node.
var (
	usualLimits = Limits{WriteTimeout: 10 * time.Second, ApplyTimeout: 30 * time.Second, SnapshotBytes: 64 << 20, SnapshotLogs: 16384}
	lan         = Timing{Heartbeat: time.Second, Election: time.Second, Lease: 500 * time.Millisecond, Commit: 50 * time.Millisecond}
	loopback    = Timing{Heartbeat: 600 * time.Millisecond, Election: 600 * time.Millisecond, Lease: 400 * time.Millisecond, Commit: 25 * time.Millisecond}
)

// openGate lets every command pass.
type openGate struct{}

func (openGate) Pass(uint64, time.Duration) error { return nil }

// newHost completes a configuration, and returns its host.
func newHost(cfg Config, name string, stores *raftstore.Stores, f *fsm.FSM) *Host {
	cfg.ID = transport.ServerID(name, "a")
	cfg.Stores = stores
	cfg.FSM = f
	cfg.Gate = openGate{}
	cfg.Log = slog.New(slog.DiscardHandler)
	cfg.Restored = func() {}
	cfg.Forked = cfg.Fatal
	return New(cfg)
}

// TestLatestConfiguration checks that a configuration counts before it is committed.
func TestLatestConfiguration(t *testing.T) {
	leader := leaderlog.New(t)
	f := openFollower(t, t.TempDir(), raftstore.WAL, ledgertest.NewMemory())
	if len(f.host.Configuration().Servers) != 0 || f.host.LeaderID() != "" {
		t.Error("the host knows other nodes before raft runs")
	}
	if !f.start().append(2, 0, 0, 0, leader.Entries(1, 1)...) {
		t.Fatal("the configuration is refused")
	}
	if got := f.host.Configuration().Servers; !slices.Equal(got, leader.Conf.Servers) || f.host.LeaderID() != "n2" {
		t.Errorf("the servers are %v, and the leader is %q", got, f.host.LeaderID())
	}
}
