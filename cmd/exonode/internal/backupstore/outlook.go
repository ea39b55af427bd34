package backupstore

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/exonode/exonode/internal/bucket"
)

// This file decides when each series will be gone. It does no I/O. The upkeep acts on the result, and the report states it.

// situation is all that the decision depends on.
type situation struct {
	// series is in order. current is the position of the one that gets new parts, or -1.
	series  []standing
	current int
	keep    time.Duration
	// node and own are the times of a node's clock and of the writer's.
	node, own time.Time
	// obstacle is one that the store or a failure has shown.
	obstacle string
	// working is set if the last round has succeeded.
	working bool
	// room is the store's free space, or -1 if that is unknown.
	room int64
}

// standing is a series with what the follower has found out about it.
type standing struct {
	Series
	// faulty is set if a check has found damage.
	faulty bool
	// kept says why a check has forbidden the deletion.
	kept string
	lock bucket.Lock
}

// fate is the outlook for one series.
type fate struct {
	// due is when to delete the series, by the node's clock. It is zero if stays is set.
	due time.Time
	// successor is the position of the series that replaces it, or -1 if that has yet to be written.
	successor int
	// stays says why the series is left for a person to delete.
	stays   string
	overdue bool
}

// margin is how long a series may outlast the period. Its successor must be read back first.
func margin(keep time.Duration) time.Duration { return min(max(keep/4, 10*time.Second), 24*time.Hour) }

// limit returns when a series becomes overdue.
func (s *situation) limit(began time.Time) time.Time { return began.Add(s.keep + margin(s.keep)) }

// tolerance is how far two clocks may differ, and still count as right.
func (s *situation) tolerance() time.Duration { return max(margin(s.keep)/2, time.Minute) }

// misdated reports whether a series is dated in the future. Its age is then unknown.
func (s *situation) misdated(x *standing) bool {
	return x.since().After(latest(s.node, s.own).Add(s.tolerance()))
}

// renewal returns when to begin the next series.
func (s *situation) renewal() time.Time {
	current := &s.series[s.current]
	if s.misdated(current) {
		return s.node
	}
	return current.since().Add(s.keep / 2)
}

// fate needs a period.
func (s *situation) fate(i int) fate {
	x := &s.series[i]
	limit := s.limit(s.began(i))
	f := fate{successor: -1, overdue: s.node.After(limit)}
	if s.current < 0 {
		return f
	}
	f.stays = s.whyStays(i)
	if f.stays != "" {
		return f
	}
	f.successor = s.successor(i)
	if f.successor < 0 {
		lastPart := latest(s.renewal(), s.node)
		f.due = lastPart.Add(max(s.keep/2, s.series[s.current].lock.Period))
		return f
	}
	f.due = s.series[f.successor].since().Add(s.keep / 2)
	if x.lock.Until.Before(limit) { // a longer lock is an obstacle, and the store can say whether it is real
		f.due = latest(f.due, x.lock.Until)
	}
	return f
}

// began returns the latest time at which a series can have begun, even if it is misdated.
func (s *situation) began(i int) time.Time {
	began := s.node
	for _, later := range s.series[i:] {
		if later.since().Before(began) {
			began = later.since()
		}
	}
	return began
}

// successor returns the position of the next series that a restore could use in place of another, or -1.
func (s *situation) successor(i int) int {
	for next := i + 1; next <= s.current; next++ {
		x := &s.series[next]
		usable := x.parts > 0 && x.damage == nil && !x.faulty
		later := x.Base.Size >= s.series[i].Base.Size && !s.misdated(x) // 0.4.0 ordered series by its own clock
		if usable && later && x.sameEpoch(&s.series[s.current].Series) {
			return next
		}
	}
	return -1
}

// whyStays says why a series may have something that its successors lack, or returns "".
func (s *situation) whyStays(i int) string {
	old := &s.series[i]
	current := &s.series[s.current]
	switch {
	case old.damage != nil:
		return "its end is unknown: " + old.damage.Error()
	case !old.sameEpoch(&current.Series):
		return cmp.Or(old.kept, "it is of another epoch, as when a cluster is restored or recovered")
	case i > s.current: // it is being written
		return ""
	case current.last.LastLoss >= old.Base.Size || current.last.Lost > old.last.Lost:
		return "it may have payloads that the cluster has lost"
	case !current.opensWith(&old.Series):
		return "the new series has other keys"
	}
	return old.kept
}

// whyLate says why no deletion can be expected in time, or returns "". It needs a period.
func (s *situation) whyLate() string {
	if s.current < 0 {
		return "the new series isn't complete yet: wait for the writer"
	}
	return cmp.Or(s.clockObstacle(), s.obstacle, s.lockObstacle(), s.roomObstacle())
}

func (s *situation) clockObstacle() string {
	ahead := s.own.Sub(s.node)
	switch {
	case ahead > s.tolerance():
		return fmt.Sprintf("the writer's clock is %v ahead of the cluster's: correct the one that is wrong", ahead.Round(time.Minute))
	case -ahead > s.tolerance():
		return fmt.Sprintf("the writer's clock is %v behind the cluster's: correct the one that is wrong", -ahead.Round(time.Minute))
	}
	return ""
}

// lockObstacle allows a lock of half the period, since a series gets its last part when it has half of its life left.
func (s *situation) lockObstacle() string {
	if period := s.series[s.current].lock.Period; period > s.keep/2+margin(s.keep)/2 {
		return fmt.Sprintf("Object Lock keeps each part for %v, which is over half of --keep: raise --keep, or shorten the bucket's retention for new parts", period.Round(time.Minute))
	}
	for i, x := range s.series {
		switch {
		case s.whyStays(i) != "":
		case x.lock.Hold:
			return fmt.Sprintf("series %s has a legal hold in the bucket: release it", x.ID)
		case !x.lock.Until.Before(s.limit(s.began(i))):
			return fmt.Sprintf("Object Lock keeps series %s until %s: wait until then", x.ID, x.lock.Until.UTC().Format(time.DateOnly))
		}
	}
	return ""
}

// roomObstacle takes the current series for the size of the next. The older ones are deleted before that is written.
func (s *situation) roomObstacle() string {
	room := s.room
	if room < 0 {
		return ""
	}
	beingWritten := slices.ContainsFunc(s.series[s.current+1:], func(x standing) bool { return x.parts == 0 })
	if beingWritten { // the attempt will tell
		return ""
	}
	for i, x := range s.series[:s.current] {
		if s.whyStays(i) == "" {
			room += max(x.last.Total, x.last.Bytes)
		}
	}
	if room < s.series[s.current].last.Total {
		return "the disk has no room for the next series: free some space"
	}
	return ""
}

func latest(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}
