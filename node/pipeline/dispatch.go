package pipeline

import (
	"context"
	"crypto/rand"
	"sync"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chain"
)

// Run carries events until ctx ends. Then events that were never sent fail with api.NotReady.
// Events with an unknown outcome fail with api.UnknownOutcome, once raft has finished with them.
// The caller stops raft after Run has returned, or while it returns.
func (p *Pipeline) Run(ctx context.Context) error {
	defer context.AfterFunc(ctx, p.cancel)()
	var reaper sync.WaitGroup
	reaper.Go(p.reap)
	reaper.Go(func() { p.runReads(ctx) })
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		if wait := p.dispatch(); wait > 0 {
			timer.Reset(wait)
		}
		select {
		case <-ctx.Done():
			p.stop(&reaper)
			return nil
		case <-p.queue.wake:
		case <-timer.C:
		}
	}
}

func (p *Pipeline) stop(reaper *sync.WaitGroup) {
	p.cancel() // AfterFunc may not have run yet
	fail := func() {
		for _, it := range p.queue.close() {
			it.fail(stopError(it))
		}
	}
	fail()
	p.wg.Wait()
	close(p.commands)
	reaper.Wait()
	fail() // items that came back from attempts that failed meanwhile
	p.retries.stop()
}

func stopError(it *item) *api.Error {
	if it.uncertain {
		return errStoppingUnknown
	}
	return errStopping
}

// dispatch sends what can be sent now. It returns how long to wait before it should be called
// again without a notification. 0 means forever.
func (p *Pipeline) dispatch() time.Duration {
	for {
		role := p.role.Load()
		if !role.Leading {
			for _, it := range p.queue.takeBound() {
				it.fail(errNotLeading)
			}
		}
		if wait := p.pauseLeft(); wait > 0 {
			return wait
		}
		if p.queue.len() == 0 {
			return 0
		}
		if !role.Leading && role.Leader == "" {
			return p.failIfLeaderless(role)
		}
		var tookAny bool
		if role.Leading {
			tookAny = p.proposeNext()
		} else {
			tookAny = p.forwardNext(role)
		}
		if !tookAny {
			return 0 // release notifies the queue when a group has ended
		}
	}
}

// failIfLeaderless fails the queued events if no leader has been known for too long. Otherwise
// it returns the time left until then.
func (p *Pipeline) failIfLeaderless(role *roleState) time.Duration {
	if wait := p.cfg.Limits.Leaderless - time.Since(role.lost); wait > 0 {
		return wait
	}
	for _, it := range p.queue.takeUnsent() {
		it.fail(p.noLeader())
	}
	return 0
}

// Leaderless returns how long no leader has been known if that exceeds Limits.Leaderless, and
// otherwise 0.
func (p *Pipeline) Leaderless() time.Duration {
	role := p.role.Load()
	if role.lost.IsZero() {
		return 0
	}
	if since := time.Since(role.lost); since >= p.cfg.Limits.Leaderless {
		return since
	}
	return 0
}

// noLeader returns why an event was never sent: there is no leader, this node was elected but
// can't lead, or it has not found its cluster yet.
func (p *Pipeline) noLeader() *api.Error {
	role := p.role.Load()
	switch {
	case role.Unfit != "":
		return errUnfit(role.Unfit)
	case !role.known:
		return errNotReady
	}
	return errNoLeader
}

// release ends a group's flight, and frees its slot.
func (p *Pipeline) release(g group, slots chan struct{}) {
	p.queue.done(g)
	<-slots
	p.queue.notify()
}

// pauseLeft returns how long the dispatcher must still wait after a failure.
func (p *Pipeline) pauseLeft() time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.resume.IsZero() {
		return 0
	}
	return max(0, time.Until(p.resume))
}

// startPause delays the next attempt.
func (p *Pipeline) startPause() {
	p.mu.Lock()
	p.resume = time.Now().Add(pause)
	p.mu.Unlock()
}

// retry returns items to the queue after a failed attempt, and delays the next attempt.
func (p *Pipeline) retry(items []*item, uncertain bool) {
	p.startPause()
	p.requeue(items, uncertain)
}

// requeue returns items to the queue, except those that no caller waits for. uncertain means that
// the outcome of the attempt is unknown.
func (p *Pipeline) requeue(items []*item, uncertain bool) {
	live := items[:0]
	for _, it := range items {
		it.uncertain = it.uncertain || uncertain
		if it.abandoned.Load() || !it.uncertain && !it.state.CompareAndSwap(sent, queued) {
			continue
		}
		live = append(live, it)
	}
	p.stats.Retries.Add(uint64(len(live)))
	p.queue.restore(live)
	p.queue.notify()
}

// markSent marks taken items as sent, and drops the cancelled ones.
func markSent(items []*item) []*item {
	live := items[:0]
	for _, it := range items {
		if it.uncertain || it.state.CompareAndSwap(queued, sent) {
			live = append(live, it)
		}
	}
	return live
}

// salt gives a random salt to each event that has none. A retry keeps it.
func salt(items []*item) {
	salts := make([]byte, len(items)*chain.SaltSize)
	rand.Read(salts) // never fails: crypto/rand ends the program instead
	for i, it := range items {
		if it.proposal.Salt == nil {
			it.proposal.Salt = (*[chain.SaltSize]byte)(salts[i*chain.SaltSize:])
		}
	}
}
