package node

import (
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/ledger/ledgertest"
	"github.com/exonode/exonode/node/raftstore"
	"github.com/exonode/exonode/transport"
)

// memorySession is a session on raft's own transport for tests.
type memorySession struct {
	*raft.InmemTransport
	pipelines bool
}

func (memorySession) Watch(transport.Role) {}

func (s memorySession) AppendEntriesPipeline(id raft.ServerID, target raft.ServerAddress) (raft.AppendPipeline, error) {
	if !s.pipelines {
		return nil, raft.ErrPipelineReplicationNotSupported
	}
	return s.InmemTransport.AppendEntriesPipeline(id, target)
}

// heldLog is a log whose next write, once hold is set, waits for its outcome.
type heldLog struct {
	raft.LogStore
	hold    atomic.Bool
	outcome chan error
}

func (l *heldLog) StoreLogs(logs []*raft.Log) error {
	if l.hold.Swap(false) {
		if err := <-l.outcome; err != nil {
			return err
		}
	}
	return l.LogStore.StoreLogs(logs)
}

// threeHosts starts a cluster in a bubble. The first host leads, and has the returned log.
func threeHosts(t *testing.T, pipelines bool) (hosts []*raftHost, leaders *heldLog) {
	var members raft.Configuration
	var links []*raft.InmemTransport
	for _, name := range []string{"n1", "n2", "n3"} {
		members.Servers = append(members.Servers, raft.Server{ID: transport.ServerID(name, "a"), Address: raft.ServerAddress(name)})
		_, link := raft.NewInmemTransport(raft.ServerAddress(name))
		for _, other := range links {
			link.Connect(other.LocalAddr(), other)
			other.Connect(link.LocalAddr(), link)
		}
		links = append(links, link)
	}
	for i, link := range links {
		name, logger := string(link.LocalAddr()), slog.New(slog.DiscardHandler)
		cfg, log := Config{Timing: Loopback(), Fatal: func(error) {}}, &heldLog{outcome: make(chan error)}
		cfg.setDefaults()
		stores, err := raftstore.Open(raftstore.Config{
			Dir: t.TempDir(), WriteTimeout: time.Minute, Fatal: cfg.Fatal,
			Wrap: func(under raft.LogStore, stable raft.StableStore) (raft.LogStore, raft.StableStore) {
				log.LogStore = under
				return log, stable
			},
		})
		if err != nil {
			t.Fatal(err)
		}
		store := ledgertest.NewMemory()
		f, err := fsm.New(fsm.Config{Store: store, Staging: store, ChainID: chainOfTest, NodeID: name, Logger: logger, Fatal: cfg.Fatal})
		if i == 0 {
			leaders, err = log, errors.Join(err, stores.Bootstrap(members))
		}
		if err != nil {
			t.Fatal(err)
		}
		host := newRaftHost(&storage{process: &process{cfg: cfg, id: name, log: logger}, incarn: "a", stores: stores, fsm: f}, func() {})
		host.attach = func() (raftSession, error) { return memorySession{link, pipelines}, nil }
		if err := host.start(); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() {
			if err := errors.Join(host.stop(), stores.Close()); err != nil {
				t.Error(err)
			}
		})
		hosts = append(hosts, host)
	}
	<-time.After(5 * time.Second) // the bubble's time
	if err := hosts[0].Barrier(time.Second); err != nil {
		t.Fatal(err)
	}
	return hosts, leaders
}

// TestOverlap checks that followers get a command during the leader's sync, and that no node applies it
// unless that sync succeeds.
func TestOverlap(t *testing.T) {
	for name, test := range map[string]struct {
		pipelines bool
		outcome   error
	}{
		"synced":                   {true, nil},
		"synced, without pipeline": {false, nil},
		"failed":                   {true, errors.New("the disk is full")},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				hosts, log := threeHosts(t, test.pipelines)
				leader := hosts[0]
				command, err := (&fsm.Command{Batch: &fsm.Batch{Stamp: 1, Node: "n1"}}).AppendBinary(nil)
				if err != nil {
					t.Fatal(err)
				}
				index := leader.get().LastIndex() + 1
				// progress lets the cluster run, and returns which nodes have stored and applied the command.
				progress := func() (stored, applied []bool) {
					<-time.After(200 * time.Millisecond)
					for _, h := range hosts {
						stored = append(stored, h.stores.Log.GetLog(index, new(raft.Log)) == nil)
						applied = append(applied, h.fsm.View().Meta().Applied >= index)
					}
					return stored, applied
				}

				log.hold.Store(true)
				future := leader.Apply(command, time.Second)
				if stored, applied := progress(); !slices.Equal(stored, []bool{false, true, true}) || slices.Contains(applied, true) {
					t.Errorf("during the leader's sync: stored %v, applied %v", stored, applied)
				}

				log.outcome <- test.outcome
				if err := future.Error(); err != nil {
					t.Fatal(err)
				}
				_, acknowledged := future.Response().(*fsm.BatchResult)
				_, applied := progress()
				if want := test.outcome == nil; acknowledged != want || slices.Contains(applied, !want) {
					t.Errorf("after the leader's sync: acknowledged %v, applied %v; want %v", acknowledged, applied, want)
				}
				if _, err := leader.fsm.Snapshot(); test.outcome != nil && !strings.Contains(fmt.Sprint(err), test.outcome.Error()) {
					t.Errorf("a snapshot after the failure returned %v", err)
				}
			})
		})
	}
}
