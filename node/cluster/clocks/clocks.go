// Package clocks compares this node's clock with those of the voters, and tells a leader whether
// it may stamp entries. Timestamps never go back in a chain: one entry dated next year would keep
// all later ones from becoming final until next year. Package node asks the other nodes, and
// hands over leadership.
package clocks

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/exonode/exonode/internal/timing/wait"
)

const (
	// Limit is how far a leader's clock may be from a quorum's. Voters cosign entries that are at
	// most 30 s ahead of their own clocks. So everything that a leader stamps within the limit
	// can become final at once, even if the clocks drift further apart until the next comparison.
	// Hosts without time synchronisation take weeks to drift this far.
	Limit = 10 * time.Second
	// Noticeable is the offset at which operators are warned. If a leader's own clock jumps by
	// this much, the leader compares clocks again.
	Noticeable = time.Second
	// believed is how long to wait before entries are stamped with a time that the clocks were
	// set forward to. Until then, the monotonic clock continues from the old time. Many wrong
	// times are corrected soon, and a comparison can't detect an error that all nodes of a
	// machine or site share.
	believed = time.Minute
	// every is how often a node compares its clock. Voters whose clocks it learned within that
	// time are not asked again.
	every = 10 * time.Second
	// patience bounds the duration of a comparison, and so its error, which is half a round trip.
	patience = 2 * time.Second
	// retry is how long a new leader waits before it asks again, if no quorum responded.
	retry = 100 * time.Millisecond
)

// Config contains what Clocks needs. Its functions may be called concurrently.
type Config struct {
	// Now returns the time of this node's wall clock.
	Now func() time.Time
	// Voters returns the node IDs of the other voters, and whether this node votes.
	Voters func() (others []string, self bool)
	// Ask returns the time of a voter's clock.
	Ask func(ctx context.Context, nodeID string) (time.Time, error)
	Log *slog.Logger
	// Trusting lets a leader stamp entries with any time. Simulations use it to show the
	// consequences.
	Trusting bool
}

// Clocks compares clocks. Its methods are safe for concurrent use.
type Clocks struct {
	cfg Config
	// agreed is when this node's clock last agreed with a quorum's. Since then the monotonic
	// clock vouches for it. It is nil before the first comparison, and if the last one found that
	// they disagree.
	agreed atomic.Pointer[agreement]
	// doubt tells Watch that the clock was set, or disagrees. It has capacity 1.
	doubt chan struct{}

	mu    sync.Mutex // guards the fields below
	heard map[string]reading
	// last is the newest agreement. It is kept while this node disagrees. If the other clocks are
	// then set to the same wrong time, they agree with this node again, but that time must still
	// wait for believed.
	last   *agreement
	ahead  time.Duration // at the last comparison
	known  bool          // whether there was one
	warned bool
}

// moment is one point in time on the wall clock and the monotonic clock.
type moment struct {
	wall time.Time // without a monotonic reading
	at   time.Time // with one
}

// agreement is a moment at which the clocks agreed. The monotonic clock continues from it.
type agreement struct {
	moment
	// set is by how much the wall clock was set since, and setAt is when the node noticed.
	set   time.Duration
	setAt time.Time
}

// reading is the time that a voter's clock showed.
type reading struct {
	moment
	// err is the maximum error: half the round trip.
	err time.Duration
}

// offset returns the minimum by which the voter's clock is ahead of this node's, or behind it if
// negative.
func (r *reading) offset(now moment) time.Duration {
	d := r.wall.Add(now.at.Sub(r.at)).Sub(now.wall)
	if d < 0 {
		return min(d+r.err, 0)
	}
	return max(d-r.err, 0)
}

// DisagreeError reports that this node's clock is further than Limit from a quorum's.
type DisagreeError struct {
	// Ahead is by how much this node's clock is ahead; negative if it is behind.
	Ahead time.Duration
}

func (e *DisagreeError) Error() string { return describe(e.Ahead) }

func describe(ahead time.Duration) string {
	side := "ahead of"
	if ahead < 0 {
		side = "behind"
	}
	return fmt.Sprintf("this node's clock is %v %s the clocks of a quorum", ahead.Abs().Round(100*time.Millisecond), side)
}

// New returns Clocks that have not compared anything yet.
func New(cfg Config) *Clocks {
	return &Clocks{cfg: cfg, doubt: make(chan struct{}, 1), heard: make(map[string]reading)}
}

func (c *Clocks) now() moment { return moment{c.cfg.Now().Round(0), time.Now()} }

// Run compares clocks until ctx ends.
func (c *Clocks) Run(ctx context.Context) error {
	for {
		pause := every
		ahead, known := c.compare(ctx, every)
		if known && ahead.Abs() >= Noticeable {
			ahead, known = c.compare(ctx, 0) // all clocks may have been set since the last comparison
		}
		if known {
			c.conclude(ahead)
		} else {
			pause = time.Second // the cluster is starting, or has no quorum
		}
		if !wait.For(ctx, pause) {
			return nil
		}
	}
}

// Heard records the time of a voter's clock, from the response to a request sent at asked.
func (c *Clocks) Heard(nodeID string, theirs, asked time.Time) {
	trip := time.Since(asked)
	if trip > patience {
		return // a process was paused, so the moment of the reading is unknown
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.heard[nodeID] = reading{moment{theirs.Round(0), asked.Add(trip / 2)}, trip / 2}
}

// Ahead returns how far this node's clock is ahead of a quorum's, negative if it is behind. ok is
// false before the first comparison with a quorum.
func (c *Clocks) Ahead() (ahead time.Duration, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.ahead, c.known
}

// MayAgree returns false if the last comparison has found this node's clock too far off to lead.
func (c *Clocks) MayAgree() bool {
	ahead, _ := c.Ahead()
	return ahead.Abs() <= Limit
}

// Time returns the time to stamp entries with: this node's clock, unless it was recently set
// forward.
func (c *Clocks) Time() time.Time {
	now := c.now()
	a := c.agreed.Load()
	if a == nil || c.cfg.Trusting {
		return now.wall
	}
	step := a.step(now)
	if (step - a.set).Abs() >= Noticeable {
		c.question()
	}
	if step < Noticeable {
		return now.wall
	}
	return a.wall.Add(now.at.Sub(a.at))
}

// Steady reports whether a leader may stamp entries with the time that Time has just returned. If
// not, Watch finds out why.
func (c *Clocks) Steady() bool {
	if c.agreed.Load() != nil || c.cfg.Trusting {
		return true
	}
	c.question()
	return false
}

// step returns by how much the wall clock was set since m.
func (m *moment) step(now moment) time.Duration { return now.wall.Sub(m.wall) - now.at.Sub(m.at) }

func (c *Clocks) question() { wait.Wake(c.doubt, struct{}{}) }

// Agree returns nil once this node's clock is known to agree with a quorum's, a *DisagreeError
// once it is known not to, and ctx's error if that ends first. It asks no voters if an earlier
// comparison still holds.
func (c *Clocks) Agree(ctx context.Context) error {
	for !c.cfg.Trusting {
		if a := c.agreed.Load(); a != nil && (a.step(c.now())-a.set).Abs() < Noticeable {
			return nil
		}
		ahead, known := c.compare(ctx, 0)
		if known {
			c.conclude(ahead)
			if ahead.Abs() > Limit {
				return &DisagreeError{ahead}
			}
			return nil
		}
		if !wait.For(ctx, retry) {
			return ctx.Err()
		}
	}
	return nil
}

// Watch returns a *DisagreeError once this node's clock disagrees with a quorum's, and nil when ctx
// ends.
func (c *Clocks) Watch(ctx context.Context) error {
	for wait.On(ctx, c.doubt) {
		if err := c.Agree(ctx); errors.As(err, new(*DisagreeError)) {
			return err
		}
	}
	return nil
}

// Better returns the voters that responded recently and whose clocks agree with a quorum's.
func (c *Clocks) Better() []string {
	others, self := c.cfg.Voters()
	now := c.now()
	quorum, ok := latest(c.offsets(others, self, now, patience))
	return slices.DeleteFunc(others, func(id string) bool {
		d, heard := c.offset(id, now, patience)
		return !ok || !heard || (d-quorum).Abs() > Limit
	})
}

// compare returns how far this node's clock is ahead of a quorum's. It asks the voters without a
// reading that is at most age old. It returns as soon as a quorum agrees, without waiting for
// dead voters.
func (c *Clocks) compare(ctx context.Context, age time.Duration) (ahead time.Duration, known bool) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	began := c.now()
	others, self := c.cfg.Voters()
	answers := make(chan struct{}, len(others))
	open := 0
	for _, id := range others {
		if _, fresh := c.offset(id, began, age); fresh {
			continue
		}
		open++
		go func() { // ends with ctx
			asked := time.Now()
			theirs, err := c.cfg.Ask(ctx, id)
			if err == nil {
				c.Heard(id, theirs, asked)
			} else {
				c.cfg.Log.Debug("failed to get the time from a voter", "voter", id, "error", err)
			}
			answers <- struct{}{}
		}()
	}
	for {
		now := c.now()
		offsets, voters := c.offsets(others, self, now, age+now.at.Sub(began.at))
		if agree(offsets, voters) || open == 0 || ctx.Err() != nil {
			quorum, ok := latest(offsets, voters)
			return -quorum, ok
		}
		select {
		case <-answers:
			open--
		case <-ctx.Done():
		}
	}
}

// offset returns how far a voter's clock is ahead of this node's, if the reading is at most age
// old.
func (c *Clocks) offset(id string, now moment, age time.Duration) (d time.Duration, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	r, ok := c.heard[id]
	return r.offset(now), ok && now.at.Sub(r.at) <= age
}

// offsets returns how far the voters' clocks are ahead of this node's, for readings that are at
// most age old. If this node votes, its own clock is included. It also returns the number of
// voters.
func (c *Clocks) offsets(others []string, self bool, now moment, age time.Duration) (offsets []time.Duration, voters int) {
	voters = len(others)
	if self {
		voters++
		offsets = append(offsets, 0)
	}
	for _, id := range others {
		if d, ok := c.offset(id, now, age); ok {
			offsets = append(offsets, d)
		}
	}
	return offsets, voters
}

// agree reports whether a quorum's clocks agree with this node's, whatever the other clocks show.
func agree(offsets []time.Duration, voters int) bool {
	n := 0
	for _, d := range offsets {
		if d.Abs() < Noticeable {
			n++
		}
	}
	return n > voters/2
}

// latest returns the latest time that a quorum of the voters has reached, as an offset, from the
// offsets of the known clocks. If all five clocks of a cluster are known, it is the median.
//
// If only a quorum is known, it is the earliest time. So if two clocks disagree, the one that is
// behind leads. The chain's time may then stand still for a while, which does no lasting harm.
// One of the known clocks always has this time, so some voter may always lead.
func latest(offsets []time.Duration, voters int) (time.Duration, bool) {
	quorum := voters/2 + 1
	if len(offsets) < quorum {
		return 0, false
	}
	slices.Sort(offsets)
	return offsets[len(offsets)-quorum], true
}

// conclude applies the result of a comparison.
func (c *Clocks) conclude(ahead time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if ahead.Abs() <= Limit {
		c.last = c.takeUp(c.now())
		c.agreed.Store(c.last)
	} else {
		c.agreed.Store(nil)
		c.question()
	}
	c.ahead = ahead
	c.known = true
	switch off := ahead.Abs() >= Noticeable; {
	case off && !c.warned:
		c.cfg.Log.Warn(describe(ahead)+"; check its time synchronisation", "limit", Limit)
		c.warned = true
	case !off && c.warned:
		c.cfg.Log.Info("this node's clock agrees with a quorum again")
		c.warned = false
	}
}

// takeUp returns the agreement to continue from, after this node's clock was found to agree. The
// caller holds c.mu.
func (c *Clocks) takeUp(now moment) *agreement {
	fresh := &agreement{moment: now}
	a := c.last
	if a == nil {
		return fresh
	}
	switch step := a.step(now); {
	case step.Abs() < Noticeable:
		return fresh
	case (step - a.set).Abs() >= Noticeable:
		c.cfg.Log.Warn("this node's clock was set; entries continue from the previous time for a while", "by", step.Round(time.Second), "for", believed)
		return &agreement{a.moment, step, now.at}
	case now.at.Sub(a.setAt) >= believed:
		return fresh
	}
	return a
}
