package node

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/internal/timing/wait"
)

// This file lets the leader follow how far its standbys are.

const (
	// standbysEvery is the pause between two rounds of questions.
	standbysEvery = time.Second
	// standbyPatience is how long a standby may take to answer. A new connection needs several round trips.
	standbyPatience = 3 * time.Second
)

// standbyReport is what a leader knows about a standby.
type standbyReport struct {
	// heard is set once the standby has answered this leader, and answers if it has in the last round.
	heard, answers bool
	// entries and limited are from its last answer. limited is set unless it takes large commands.
	entries uint64
	limited bool
	// missingSince is the time of the first entry that it lacks, or zero.
	missingSince time.Time
	lag          api.StandbyLag
}

// standbyReports has the reports of the last round, by node ID. It is empty unless this node leads.
type standbyReports struct {
	round atomic.Pointer[map[string]standbyReport]
}

func (s *standbyReports) all() map[string]standbyReport {
	if round := s.round.Load(); round != nil {
		return *round
	}
	return nil
}

func (s *standbyReports) of(nodeID string) standbyReport { return s.all()[nodeID] }

// lags returns what the standbys lack, as far as that is known.
func (s *standbyReports) lags() map[string]api.StandbyLag {
	lags := make(map[string]api.StandbyLag)
	for id, r := range s.all() {
		if r.heard {
			lags[id] = r.lag
		}
	}
	return lags
}

// watchStandbys keeps p.standbys up to date until ctx ends.
func (p *planner) watchStandbys(ctx context.Context) {
	defer p.standbys.round.Store(nil)
	for {
		var mu sync.Mutex // guards round
		round := make(map[string]standbyReport)
		var wg sync.WaitGroup
		for _, id := range p.members.Standbys() {
			wg.Go(func() {
				report := p.askStandby(ctx, id)
				if !report.answers {
					p.net.checkTakeover(ctx, id)
				}
				p.measure(ctx, &report)
				mu.Lock()
				defer mu.Unlock()
				round[id] = report
			})
		}
		wg.Wait()
		p.standbys.round.Store(&round)
		if !wait.For(ctx, standbysEvery) {
			return
		}
	}
}

// askStandby returns a standby's last report, updated with its answer.
func (p *planner) askStandby(ctx context.Context, nodeID string) standbyReport {
	ctx, cancel := context.WithTimeout(ctx, standbyPatience)
	defer cancel()
	r := p.standbys.of(nodeID)
	stats, err := p.net.stats(ctx, nodeID, struct{}{})
	r.answers = err == nil
	if err != nil {
		return r
	}
	if stats.Entries != r.entries {
		r.missingSince = time.Time{}
	}
	r.heard = true
	r.entries = stats.Entries
	r.limited = !stats.LargeCommands
	return r
}

// measure sets a report's lag. That is an upper bound, since the standby may have got more entries after its answer.
func (p *planner) measure(ctx context.Context, r *standbyReport) {
	size := p.store.head().Size
	r.lag = api.StandbyLag{}
	if !r.heard || r.entries >= size {
		return
	}
	if r.missingSince.IsZero() {
		ctx, cancel := context.WithTimeout(ctx, askFor)
		defer cancel()
		first, err := p.store.header(ctx, r.entries)
		if err != nil { // the entry may be in an archive that is down
			r.heard = false
			return
		}
		r.missingSince = time.Unix(0, first.Time)
	}
	r.lag.Entries = size - r.entries
	r.lag.Seconds = max(0, p.store.clock.Now().Sub(r.missingSince).Round(time.Millisecond).Seconds())
}
