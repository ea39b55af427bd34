package runs

import (
	"context"
	"maps"
	"time"

	"github.com/exonode/exonode/internal/timing/wait"
)

// A challenge asks which process answers for a node at an address, and whether its disk covers a mark.

const (
	// challengeFor is how long a new run waits if nothing answers at its node's previous address. If a machine and its
	// clone start at the same time, the one at the known address thus gets the seat.
	challengeFor   = 1500 * time.Millisecond
	challengeEvery = 100 * time.Millisecond
)

// Answer is a process's answer to a challenge.
type Answer struct {
	Self Mark `json:"self"`
	// Covers is set if its disk has what the challenger has seen of its node, and it claims that node's seat.
	Covers bool `json:"covers"`
	// Holds is like Covers, but also set by a barred process.
	Holds bool `json:"holds,omitempty"`
	// Has is an index up to which the process has Raft's log.
	Has uint64 `json:"has"`
}

// Answer answers a challenge.
func (b *Book) Answer(seen Mark) Answer {
	self := b.Self()
	covers := b.Covers(seen)
	return Answer{
		Self:   self,
		Covers: covers && !b.barred.Load(),
		Holds:  covers,
		Has:    max(self.Index, b.cfg.LogEnd),
	}
}

// rival is a process that claims a node's seat against a new run.
type rival struct {
	Answer
	addr string
}

// challengeKey has the IDs of the counted run, and of the new run that wants its seat.
type challengeKey struct{ counted, candidate string }

// challenge has its result once done is closed.
type challenge struct {
	began  time.Time
	done   chan struct{}
	rival  rival
	origin origin
}

// challengeOnce lets all meetings with a new run share one challenge. Otherwise, one might count the run while
// another tells it to stop, and neither process would keep the seat.
func (b *Book) challengeOnce(nodeID string, seen Mark, run string) (rival, origin) {
	key := challengeKey{counted: seen.ID, candidate: run}
	b.mu.Lock()
	maps.DeleteFunc(b.challenges, func(_ challengeKey, c *challenge) bool { return time.Since(c.began) > 2*challengeFor })
	c, begun := b.challenges[key]
	if !begun {
		c = &challenge{began: time.Now(), done: make(chan struct{})}
		b.challenges[key] = c
	}
	b.mu.Unlock()
	if !begun {
		c.rival, c.origin = b.challenge(nodeID, seen, run)
		close(c.done)
	}
	<-c.done
	return c.rival, c.origin
}

// challenge calls a mark's address. It returns the new run's rival, if there is one, and the new run's origin.
func (b *Book) challenge(nodeID string, seen Mark, run string) (rival, origin) {
	if seen.Addr == "" {
		return rival{}, moved
	}
	ctx, cancel := context.WithTimeout(context.Background(), challengeFor)
	defer cancel()
	answer, err := b.cfg.Ask(ctx, nodeID, seen.Addr, seen)
	for err != nil && wait.For(ctx, challengeEvery) {
		answer, err = b.cfg.Ask(ctx, nodeID, seen.Addr, seen)
	}
	switch {
	case err != nil:
		return rival{}, moved
	case answer.Self.ID == run:
		return rival{}, sameAddress
	case answer.Covers:
		return rival{answer, seen.Addr}, moved
	}
	return rival{}, moved
}
