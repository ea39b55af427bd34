// Package failover starts an election as soon as a quorum has lost the leader. It decides only when to elect: raft checks
// and stores every vote, and its own timers remain as the fallback. See docs/decisions/0046-failover.md.
//
//	watch.go     when a follower gives up its leader
//	backing.go   which candidate it backs
//	campaign.go  when it stands itself
package failover

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/exonode/exonode/internal/timing/wait"
	"github.com/exonode/exonode/transport"
)

const (
	// shortestLease keeps a node that has nobody to wait for from waking all the time.
	shortestLease = 100 * time.Millisecond
	// silentSteps is the number of sleeps in the second half of a silence.
	silentSteps = 5
	// firstRetry is the first pause between two probes, or two requests for pre-votes. It doubles each time.
	firstRetry = 5 * time.Millisecond
)

// Config is what a Watch needs from its node.
type Config struct {
	ID       raft.ServerID
	Raft     *raft.Raft
	Election *transport.Election
	// Lease is how long a leader goes on without a quorum, and so how long it may be silent.
	Lease time.Duration
	// Fit reports whether this node could take writes at once, if it were elected. It must not block.
	Fit func() bool
	Log *slog.Logger
}

// Watch follows the leader of one instance of raft. It implements transport.Elector.
type Watch struct {
	Config
	// hungUp wakes watchPort, and poll wakes campaign.
	hungUp, poll chan struct{}
	// gaveUp is when the leader that was last given up had last been heard.
	gaveUp atomic.Pointer[time.Time]
	// backed is when this node has last backed another.
	backed atomic.Pointer[time.Time]
	// competes is set while this node asks for pre-votes, even if it is unfit.
	competes atomic.Bool
	ctx      context.Context // ends with Stop
	cancel   context.CancelFunc
	wg       sync.WaitGroup
}

// Start returns a running Watch.
func Start(cfg Config) *Watch {
	cfg.Lease = max(cfg.Lease, shortestLease)
	w := &Watch{Config: cfg, hungUp: make(chan struct{}, 1), poll: make(chan struct{}, 1)}
	w.backed.Store(new(time.Time))
	w.ctx, w.cancel = context.WithCancel(context.Background())
	cfg.Election.SetElector(w)
	w.wg.Go(w.watchSilence)
	w.wg.Go(w.watchPort)
	w.wg.Go(w.campaign)
	return w
}

// Stop ends the watch. Close the session first, since that ends the requests for pre-votes.
func (w *Watch) Stop() {
	w.cancel()
	w.wg.Wait()
}

// Lost implements transport.Elector.
func (w *Watch) Lost() bool {
	gaveUp := w.gaveUp.Load()
	return gaveUp != nil && w.leader() != "" && !w.heard().After(*gaveUp)
}

// HungUp implements transport.Elector.
func (w *Watch) HungUp() { wait.Wake(w.hungUp, struct{}{}) }

// leader returns the node ID of the other node that raft names as its leader, or "". A candidate can name one too, if
// it has lost an election that it didn't start by its timer.
func (w *Watch) leader() string {
	addr, id := w.Raft.LeaderWithID()
	if id == w.ID {
		return ""
	}
	return string(addr)
}

func (w *Watch) heard() time.Time {
	last, _ := w.Election.Heard()
	return last
}

func (w *Watch) giveUp(heard time.Time, why string) {
	if w.Lost() {
		return
	}
	w.gaveUp.Store(&heard)
	w.Log.Info("giving up the leader", "leader", w.leader(), "reason", why)
	wait.Wake(w.poll, struct{}{})
}

// watchSilence gives up a leader that has been silent for the lease.
func (w *Watch) watchSilence() {
	for {
		heard := w.heard()
		pause := w.Lease/2 - time.Since(heard)
		switch {
		case pause > 0:
		case w.leader() == "" || w.Lost():
			pause = w.Lease / 2
		case w.staysSilent(heard):
			w.giveUp(heard, "silence")
		}
		if !wait.For(w.ctx, pause) {
			return
		}
	}
}

// staysSilent waits for half of the lease. It counts sleeps, so a pause of this process counts as only one of them.
func (w *Watch) staysSilent(heard time.Time) bool {
	for range silentSteps {
		if !wait.For(w.ctx, w.Lease/2/silentSteps) || w.heard().After(heard) {
			return false
		}
	}
	return true
}

// watchPort gives up a leader whose connections have ended, and whose port refuses a new one.
func (w *Watch) watchPort() {
	for wait.On(w.ctx, w.hungUp) {
		ctx, cancel := context.WithTimeout(w.ctx, w.Lease)
		w.probe(ctx)
		cancel()
	}
}

// probe dials the leader until it is heard or lost, since a dying process may close its listener last.
func (w *Watch) probe(ctx context.Context) {
	for pause := firstRetry; ; pause *= 2 {
		heard, open := w.Election.Heard()
		leader := w.leader()
		// A connection that has been silent for longer may be left over from a partition.
		if leader == "" || time.Since(open) < w.Lease {
			return
		}
		if w.Election.Refuses(ctx, leader) {
			w.giveUp(heard, "its port refuses connections")
			return
		}
		if !wait.For(ctx, pause) {
			return
		}
	}
}
