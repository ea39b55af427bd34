package limits

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	wal "github.com/hashicorp/raft-wal"
	"golang.org/x/sync/errgroup"

	"github.com/exonode/exonode/internal/timing/wait"
)

// Raft is a raft cluster in this process with an empty state machine. Each server has a raft-wal
// log that syncs to its own directory, and they communicate through memory. No ledger on the same
// disk and cores can be faster.
type Raft struct {
	leader  *raft.Raft
	rafts   []*raft.Raft
	closers []io.Closer
}

// groupBytes and groupsInFlight have the same values as in a node's group commit.
const (
	groupBytes     = 128 << 10
	groupsInFlight = 4
)

// raftPatience limits the time for the election.
const raftPatience = 20 * time.Second

// NewRaft starts n servers in dir. The caller must close it.
func NewRaft(dir string, n int) (_ *Raft, err error) {
	r := new(Raft)
	defer func() {
		if err != nil {
			err = errors.Join(err, r.Close())
		}
	}()
	var servers []raft.Server
	var transports []*raft.InmemTransport
	for i := range n {
		name := "limit" + strconv.Itoa(i)
		addr, t := raft.NewInmemTransport(raft.ServerAddress(name))
		transports = append(transports, t)
		servers = append(servers, raft.Server{ID: raft.ServerID(name), Address: addr})
	}
	for i, t := range transports {
		for j, to := range transports {
			if i != j {
				t.Connect(servers[j].Address, to)
			}
		}
		if err := r.add(filepath.Join(dir, string(servers[i].ID)), servers[i].ID, t, servers); err != nil {
			return nil, err
		}
	}
	deadline := time.After(raftPatience)
	for r.leader == nil {
		select {
		case <-deadline:
			return nil, fmt.Errorf("raft alone: no leader within %v", raftPatience)
		case <-time.After(10 * time.Millisecond):
		}
		for _, member := range r.rafts {
			if member.State() == raft.Leader {
				r.leader = member
			}
		}
	}
	return r, nil
}

func (r *Raft) add(dir string, id raft.ServerID, t raft.Transport, servers []raft.Server) error {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return fmt.Errorf("raft alone: %w", err)
	}
	log, err := wal.Open(dir, wal.WithSegmentSize(16<<20)) // as in a node
	if err != nil {
		return fmt.Errorf("raft alone: %w", err)
	}
	r.closers = append(r.closers, log)
	cache, err := raft.NewLogCache(128, log)
	if err != nil {
		return err
	}
	c := raft.DefaultConfig()
	c.LocalID = id
	c.Logger = hclog.NewNullLogger()
	c.HeartbeatTimeout = 600 * time.Millisecond
	c.ElectionTimeout = 600 * time.Millisecond
	c.LeaderLeaseTimeout = 400 * time.Millisecond
	c.SnapshotInterval = 24 * time.Hour
	c.SnapshotThreshold = 1 << 62
	stable := raft.NewInmemStore()
	snapshots := raft.NewDiscardSnapshotStore()
	if err := raft.BootstrapCluster(c, log, stable, snapshots, t, raft.Configuration{Servers: servers}); err != nil {
		return fmt.Errorf("raft alone: %w", err)
	}
	member, err := raft.NewRaft(c, nothing{}, cache, stable, snapshots, t)
	if err != nil {
		return fmt.Errorf("raft alone: %w", err)
	}
	r.rafts = append(r.rafts, member)
	return nil
}

// Close stops the servers. Their directories stay.
func (r *Raft) Close() error {
	var errs []error
	for _, member := range r.rafts {
		errs = append(errs, member.Shutdown().Error())
	}
	for _, c := range r.closers {
		errs = append(errs, c.Close())
	}
	return errors.Join(errs...)
}

// nothing is the empty state machine.
type nothing struct{}

func (nothing) Apply(*raft.Log) any { return nil }

func (nothing) ApplyBatch(logs []*raft.Log) []any { return make([]any, len(logs)) }

func (nothing) Snapshot() (raft.FSMSnapshot, error) {
	return nil, errors.New("snapshots are not supported")
}

func (nothing) Restore(io.ReadCloser) error { return errors.New("snapshots are not supported") }

// Measure lets callers submit one payload after another and wait until each is committed. If
// grouped is set, waiting payloads share a raft entry. Otherwise each payload has its own.
func (r *Raft) Measure(ctx context.Context, callers, payload int, grouped bool, d time.Duration) (Result, error) {
	ctx, cancel := context.WithTimeout(ctx, 2*d+raftPatience)
	defer cancel()
	apply := func(b []byte) error { return r.leader.Apply(b, raftPatience).Error() }
	if grouped {
		var stop func()
		apply, stop = r.Grouped(callers)
		defer stop()
	}
	h := newHistogram()
	var mu sync.Mutex // guards h
	var n atomic.Int64
	var stop, counting atomic.Bool
	var group errgroup.Group
	for range callers {
		group.Go(func() error {
			b := make([]byte, payload)
			var some []int64
			for !stop.Load() {
				begin := time.Now()
				if err := apply(b); err != nil {
					stop.Store(true)
					return fmt.Errorf("raft alone: %w", err)
				}
				if counting.Load() {
					some = append(some, max(1, time.Since(begin).Microseconds()))
					n.Add(1)
				}
			}
			mu.Lock()
			defer mu.Unlock()
			for _, us := range some {
				_ = h.RecordValue(us) // after more than a minute, apply has failed
			}
			return nil
		})
	}
	wait.For(ctx, d/4)
	counting.Store(true)
	started := time.Now()
	// Continue if the machine is so slow that nothing was committed.
	for ok := true; ok; ok = n.Load() == 0 && !stop.Load() && ctx.Err() == nil {
		wait.For(ctx, d)
	}
	counting.Store(false)
	count := n.Load()
	took := time.Since(started)
	stop.Store(true)
	if err := group.Wait(); err != nil {
		return Result{}, err
	}
	return result(h, count, took), ctx.Err()
}

// Grouped returns a function that commits a payload for one of several callers. Waiting payloads share
// a raft entry. Call stop after the last call of apply has returned.
func (r *Raft) Grouped(callers int) (apply func([]byte) error, stop func()) {
	g := &grouper{leader: r.leader, calls: make(chan waiting, callers)}
	var groups sync.WaitGroup
	for range groupsInFlight {
		groups.Go(g.run)
	}
	return g.apply, func() {
		close(g.calls)
		groups.Wait()
	}
}

// waiting is one caller's payload.
type waiting struct {
	b    []byte
	done chan error
}

// grouper packs waiting payloads into one entry, without a timer.
type grouper struct {
	leader *raft.Raft
	calls  chan waiting
	pool   sync.Pool
}

func (g *grouper) apply(b []byte) error {
	done, ok := g.pool.Get().(chan error)
	if !ok {
		done = make(chan error, 1)
	}
	g.calls <- waiting{b, done}
	err := <-done
	g.pool.Put(done)
	return err
}

func (g *grouper) run() {
	var group []waiting
	for c := range g.calls {
		group = append(group[:0], c)
		entry := append([]byte(nil), c.b...)
	more:
		for len(entry) < groupBytes {
			select {
			case c, ok := <-g.calls:
				if !ok {
					break more
				}
				group = append(group, c)
				entry = append(entry, c.b...)
			default:
				break more
			}
		}
		err := g.leader.Apply(entry, raftPatience).Error()
		for _, c := range group {
			c.done <- err
		}
	}
}
