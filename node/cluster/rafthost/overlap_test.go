package rafthost

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"strings"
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

// memorySession is a session on raft's own transport for tests.
type memorySession struct {
	*raft.InmemTransport
	pipelines bool
}

func (memorySession) Watch(transport.Role) {}

func (memorySession) Election() *transport.Election { return nil }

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

// threeHosts is a cluster in a bubble.
type threeHosts struct {
	t         *testing.T
	pipelines bool
	dirs      [3]string
	links     [3]*raft.InmemTransport
	logs      [3]*heldLog
	hosts     [3]*Host
}

// newThreeHosts returns a cluster that the first host leads.
func newThreeHosts(t *testing.T, pipelines bool) *threeHosts {
	c := &threeHosts{t: t, pipelines: pipelines, dirs: [3]string{t.TempDir(), t.TempDir(), t.TempDir()}}
	var members raft.Configuration
	for i, name := range []string{"n1", "n2", "n3"} {
		members.Servers = append(members.Servers, raft.Server{ID: transport.ServerID(name, "a"), Address: raft.ServerAddress(name)})
		_, c.links[i] = raft.NewInmemTransport(raft.ServerAddress(name))
	}
	c.start(0, &members)
	c.start(1, nil)
	c.start(2, nil)
	t.Cleanup(func() {
		for i := range c.hosts {
			c.stop(i)
		}
	})
	<-time.After(5 * time.Second) // the bubble's time
	if err := c.hosts[0].Barrier(time.Second); err != nil {
		t.Fatal(err)
	}
	return c
}

// start starts a host over its directory, with an empty ledger. members may be nil.
func (c *threeHosts) start(i int, members *raft.Configuration) {
	link, log, logger := c.links[i], &heldLog{outcome: make(chan error)}, slog.New(slog.DiscardHandler)
	for _, other := range c.links {
		link.Connect(other.LocalAddr(), other)
	}
	name, cfg := string(link.LocalAddr()), Config{Timing: loopback, Limits: usualLimits, Fatal: func(error) {}}
	stores, err := raftstore.Open(raftstore.Config{
		Dir: c.dirs[i], SegmentBytes: smallSegment, WriteTimeout: time.Minute, Fatal: cfg.Fatal,
		Wrap: func(under raft.LogStore, stable raft.StableStore) (raft.LogStore, raft.StableStore) {
			log.LogStore = under
			return log, stable
		},
	})
	if err == nil && members != nil {
		err = stores.Bootstrap(*members)
	}
	if err != nil {
		c.t.Fatal(err)
	}
	store := ledgertest.NewMemory()
	f, err := fsm.New(fsm.Config{Store: store, Staging: store, ChainID: leaderlog.ChainID, NodeID: name, Logger: logger, Fatal: cfg.Fatal})
	if err != nil {
		c.t.Fatal(err)
	}
	host := newHost(cfg, name, stores, f)
	host.Attach = func() (Session, error) { return memorySession{link, c.pipelines}, nil }
	if err := host.Start(); err != nil {
		c.t.Fatal(err)
	}
	c.hosts[i], c.logs[i] = host, log
}

func (c *threeHosts) stop(i int) {
	if err := errors.Join(c.hosts[i].Stop(), c.hosts[i].stores.Close()); err != nil {
		c.t.Error(err)
	}
}

// progress lets the cluster run for a while, and returns which hosts have stored and applied a command.
func (c *threeHosts) progress(d time.Duration, index uint64, command []byte) (stored, applied [3]bool) {
	<-time.After(d)
	for i, h := range c.hosts {
		var entry raft.Log
		stored[i] = h.stores.Log.GetLog(index, &entry) == nil && bytes.Equal(entry.Data, command)
		applied[i] = h.fsm.View().Meta().Applied >= index
	}
	return stored, applied
}

// TestOverlap checks that followers get a command during the leader's sync, and that no node applies it
// before that sync succeeds, or another leader commits it.
func TestOverlap(t *testing.T) {
	command, err := (&fsm.Command{Batch: &fsm.Batch{Stamp: 1, Node: "n1"}}).AppendBinary(nil)
	if err != nil {
		t.Fatal(err)
	}
	const moment = 200 * time.Millisecond
	all, followers, none := [3]bool{true, true, true}, [3]bool{false, true, true}, [3]bool{}
	for name, test := range map[string]struct {
		pipelines bool
		outcome   error
	}{
		"synced":                   {true, nil},
		"synced, without pipeline": {false, nil},
		"failed":                   {false, errors.New("the disk is full")},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newThreeHosts(t, test.pipelines)
				leader := c.hosts[0]
				index := leader.Current().LastIndex() + 1
				c.logs[0].hold.Store(true)
				future := leader.Apply(command, time.Second)
				if stored, applied := c.progress(moment, index, command); stored != followers || applied != none {
					t.Errorf("during the leader's sync: stored %v, applied %v", stored, applied)
				}

				c.logs[0].outcome <- test.outcome
				if err := future.Error(); err != nil {
					t.Fatal(err)
				}
				if _, acknowledged := future.Response().(*fsm.BatchResult); acknowledged != (test.outcome == nil) {
					t.Errorf("the answer is %v", future.Response())
				}
				if test.outcome != nil {
					if _, applied := c.progress(moment, index, command); applied != none {
						t.Errorf("after the failure: applied %v", applied)
					}
					if _, err := leader.fsm.Snapshot(); !strings.Contains(fmt.Sprint(err), test.outcome.Error()) {
						t.Errorf("a snapshot after the failure returned %v", err)
					}
					c.stop(0)
					c.start(0, nil)
				}
				if stored, applied := c.progress(30*time.Second, index, command); stored != all || applied != all {
					t.Errorf("in the end: stored %v, applied %v", stored, applied)
				}
			})
		})
	}
}
