// Package handover decides when a leader with a slow disk hands over, and to which voter. It does no
// I/O and reads no clock. Package node measures the disks and transfers leadership.
package handover

import (
	"cmp"
	"slices"
	"time"
)

const (
	// A store is much slower than another if it takes factor times as long, and at least its margin
	// longer. The margins exceed the usual delays of a busy machine.
	factor       = 3
	logMargin    = 20 * time.Millisecond
	ledgerMargin = 60 * time.Millisecond // a sync of the ledger is several writes

	// A leader hands over once it has been much slower at minChecks or more consecutive checks, which
	// together span at least patience.
	minChecks = 3
	patience  = 2500 * time.Millisecond
)

// Syncs says how long a node's syncs take. A field is zero if it wasn't measured.
type Syncs struct {
	Log    time.Duration `json:"log,omitempty"`
	Ledger time.Duration `json:"ledger,omitempty"`
}

// Slow returns the times that are long enough to be much slower than a peer's. If there are none,
// Decide needs no peers.
func (s Syncs) Slow() Syncs {
	if s.Log < logMargin {
		s.Log = 0
	}
	if s.Ledger < ledgerMargin {
		s.Ledger = 0
	}
	return s
}

// slower reports whether one of the stores is much slower in s than in other.
func (s Syncs) slower(other Syncs) bool {
	much := func(a, b, margin time.Duration) bool { return b > 0 && a >= factor*b && a >= b+margin }
	return much(s.Log, other.Log, logMargin) || much(s.Ledger, other.Ledger, ledgerMargin)
}

// Peer is another voter that has answered.
type Peer struct {
	ID    string
	Syncs Syncs
	// Applied is the last raft index that it has applied.
	Applied uint64
	// Fit reports whether the peer is able to lead, regardless of its disk's speed.
	Fit   bool
	Trial Trial
}

// Check is what a leader has measured since its previous check.
type Check struct {
	Now time.Time
	Own Syncs
	// Applied is the last raft index that the leader had applied at the previous check. A peer that
	// has applied as much is caught up.
	Applied uint64
	// Voters counts all voters, including the leader and those that haven't answered.
	Voters int
	Peers  []Peer
	// Trial is the leader's own. Best is its longest run of checks in this term that weren't slow.
	Trial Trial
	Best  int
}

// Suspicion is the evidence against a leader's disk. The zero value has none.
type Suspicion struct {
	// Checks counts the consecutive checks at which the leader was much slower. Since is the time of the first.
	Checks int
	Since  time.Time
}

// Decide returns the suspicion after a check, and the successor if the leader should hand over now.
//
// The faster peers must form a quorum on their own. Otherwise commits would still wait for a slow disk.
// A peer that is faster in one store and much slower in the other doesn't count, so two nodes never
// hand over to each other.
func Decide(s Suspicion, c Check) (_ Suspicion, successor *Peer) {
	if c.Own == (Syncs{}) {
		return s, nil // an idle leader has learnt nothing
	}
	faster := slices.DeleteFunc(slices.Clone(c.Peers), func(p Peer) bool {
		return p.Applied < c.Applied || !c.Own.slower(p.Syncs) || p.Syncs.slower(c.Own)
	})
	if len(faster) <= c.Voters/2 {
		return Suspicion{}, nil
	}
	s.Checks++
	if s.Checks == 1 {
		s.Since = c.Now
	}
	fit := slices.DeleteFunc(faster, func(p Peer) bool { return !p.Fit })
	tooEarly := s.Checks < minChecks || c.Now.Sub(s.Since) < patience
	if tooEarly || len(fit) == 0 || c.Futile() {
		return s, nil
	}
	best := slices.MinFunc(fit, func(a, b Peer) int {
		return cmp.Or(cmp.Compare(a.Syncs.Log+a.Syncs.Ledger, b.Syncs.Log+b.Syncs.Ledger), cmp.Compare(a.ID, b.ID))
	})
	return Suspicion{}, &best
}
