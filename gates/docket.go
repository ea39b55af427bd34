package gates

import (
	"cmp"
	"errors"
	"slices"
	"strconv"

	"github.com/exonode/exonode/catalog"
)

// docket holds everything that is pending, and the time up to which deadlines have passed. Its
// slices are sorted by sequence. The slices and what they point to are never modified in place:
// a change copies the pointers and the one element.
type docket struct {
	requests []*Request
	permits  []*OpenPermit
	reviews  []*Review
	// covered is the time up to which deadlines have passed; see State.Covered.
	covered int64
	// mark is the newest chain.checkpoint entry. Deadlines up to its time pass once a later
	// checkpoint covers it.
	mark mark
}

type mark struct {
	sequence uint64
	time     int64
}

// Limits on what may be pending at a time. Anything beyond them is rejected.
const (
	// MaxOpen limits the permits, and the requests of each room.
	MaxOpen = 4096
	// MaxOpenEach is the limit per principal. It doesn't apply in an open chain, where all
	// callers are one principal.
	MaxOpenEach = 128
)

// room is a group of requests with limits of its own, so that a full room doesn't block
// requests of the others.
type room uint8

const (
	roomOfEvents room = iota
	roomOfSystem      // requests that govern the chain: amendments, grants, redactions
	roomOfVetoes
	rooms
)

// roomOf returns the room of a request for an event. A permit is in the same room as the event
// that it permits.
func roomOf(workspace, kind string) room {
	switch {
	case workspace != catalog.SystemWorkspace || IsPermit(workspace, kind):
		return roomOfEvents
	case IsVeto(workspace, kind):
		return roomOfVetoes
	}
	return roomOfSystem
}

// Errors about pending items. Each says what the caller did wrong.
var (
	// ErrNoRequest: no request with this number is pending. It never existed, or it
	// has been decided.
	ErrNoRequest = errors.New("no such request is pending")
	// ErrTooMany: this principal, or all principals together, have too many pending items. Have
	// some decided, or withdraw some.
	ErrTooMany = errors.New("the limit is reached")
)

// Covered returns the time up to which deadlines have passed, in Unix nanoseconds. It is the time
// of the newest chain.checkpoint entry that a later final checkpoint covers. So a deadline passes
// only by a clock that a quorum of voters has signed for. It is 0 at the beginning of a chain.
func (d docket) Covered() int64 { return d.covered }

// Due is what must be done because time has passed.
type Due struct {
	// Release lists the requests whose events can commit, and Expired those that have ended.
	Release, Expired []uint64
	// Lapsed lists the grants whose time is over, one for each entry that made any.
	Lapsed []Grant
	// Next is the earliest deadline that Covered hasn't passed, or 0 if there is none. Once a
	// clock has passed it, two checkpoints must be recorded, one after the other.
	Next int64
}

// WantsCheckpoint reports whether to record a checkpoint of size entries, so that the deadline next takes effect once a
// clock has passed it. That takes two checkpoints: one with a time after the deadline, and one that covers the first.
// next is 0 if there is no deadline.
func (s State) WantsCheckpoint(next int64, size uint64, now int64) bool {
	if next <= s.docket.covered || now < next {
		return false
	}
	m := s.docket.mark
	return m.time < next || size > m.sequence
}

// Due returns what must be done now.
func (s State) Due() Due {
	var d Due
	wait := func(deadline int64) {
		if deadline > s.docket.covered && (d.Next == 0 || deadline < d.Next) {
			d.Next = deadline
		}
	}
	stays := s.stays()
	redactions := s.redactions()
	for _, r := range s.docket.requests {
		switch err := s.grantedBut(r, stays); {
		case err == nil:
			if _, stayed := redactions[strconv.FormatUint(r.Sequence, 10)]; !stayed {
				d.Release = append(d.Release, r.Sequence)
			}
			wait(s.lapses(r))
		case errors.Is(err, ErrWaiting):
			wait(r.Since + int64(s.needs(r).Wait))
		case errors.Is(err, ErrUnapproved):
			wait(r.Expires)
		case over(err):
			d.Expired = append(d.Expired, r.Sequence)
		} // a stayed request waits for the decision about the other one
	}
	for _, p := range s.docket.permits {
		wait(p.Expires)
	}
	for i := range s.people.grants {
		g := &s.people.grants[i]
		wait(g.Expires)
		if s.past(g.Expires) && !slices.ContainsFunc(d.Lapsed, func(o Grant) bool { return o.Sequence == g.Sequence }) {
			d.Lapsed = append(d.Lapsed, *g)
		}
	}
	for i := range s.people.suspensions {
		wait(s.people.suspensions[i].Until)
	}
	for _, r := range s.docket.reviews {
		if !r.Overdue {
			wait(r.Deadline)
		}
	}
	return d
}

// askAgain voids the approvals of requests for events of a kind and subject, since the opposite
// has been decided in the meantime.
func (d *docket) askAgain(kind, subject string) {
	for i := range d.requests {
		if r := *d.requests[i]; r.Workspace == catalog.SystemWorkspace && r.Kind == kind && r.Subject == subject {
			r.Approvals = slices.Clone(r.Approvals)
			for k := range r.Approvals {
				r.Approvals[k].Policy = [32]byte{}
			}
			d.requests = replace(d.requests, i, r)
		}
	}
}

// voidApprovals permanently voids the approvals of a principal that don't count now. If the
// principal gets its rights back, or an earlier policy returns, that alone must not commit
// anything: the principal must decide again.
func (s *State) voidApprovals(principal string) {
	for i := range s.docket.requests {
		r := *s.docket.requests[i]
		stopped := func(a Given) bool {
			return a.Principal == principal && !s.ApprovalCounts(&r, &a)
		}
		if k := slices.IndexFunc(r.Approvals, stopped); k >= 0 { // each principal has only one
			r.Approvals = slices.Clone(r.Approvals)
			r.Approvals[k].Policy = [32]byte{}
			s.docket.requests = replace(s.docket.requests, i, r)
		}
	}
}

// insert, replace and remove return a changed copy of a list that is sorted by
// sequence.
func insert[E any](list []*E, e E, sequence func(*E) uint64) []*E {
	i, _ := position(list, sequence(&e), sequence)
	return slices.Concat(list[:i], []*E{&e}, list[i:])
}

func replace[E any](list []*E, i int, e E) []*E {
	list = slices.Clone(list)
	list[i] = &e
	return list
}

func remove[E any](list []*E, i int) []*E { return slices.Delete(slices.Clone(list), i, i+1) }

func position[E any](list []*E, seq uint64, sequence func(*E) uint64) (int, bool) {
	return slices.BinarySearchFunc(list, seq, func(e *E, seq uint64) int { return cmp.Compare(sequence(e), seq) })
}

func count[E any](list []E, is func(*E) bool) (n int) {
	for i := range list {
		if is(&list[i]) {
			n++
		}
	}
	return n
}
