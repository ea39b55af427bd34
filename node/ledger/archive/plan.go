package archive

import (
	"errors"
	"fmt"
	"slices"
	"sort"
	"time"

	"github.com/exonode/exonode/node/ledger/segments"
)

const (
	// verifyAgain is the shortest pause before a wrong pack is downloaded again although its objects haven't changed.
	verifyAgain = 10 * time.Second
	// leaderDelay is how long a node expects that it and the leader will soon agree about an erasure.
	leaderDelay = time.Minute
)

// snapshot is everything that a plan depends on.
type snapshot struct {
	now time.Time
	// head is the chain's size, and size includes the staged entries.
	head, size uint64
	// epoch is the chain's, and owner is the one to which the archive belongs.
	epoch, owner uint64
	leads        bool
	// foreign is set if the archive has a checkpoint that the chain lacks. unjudged says why that isn't known.
	foreign  *ForeignError
	unjudged error
	// incumbent is set if this process was there before that checkpoint.
	incumbent bool
	// disputed is set if another node has reported that the archive disagrees with the chain.
	disputed bool
	// due is the number of entries that the next published checkpoint must cover, or 0 if none is needed.
	due uint64

	location string
	listing  *Listing
	// packs are those of the listing and of the stubs, in order.
	packs []*pack
	// hidden has the objects with payloads that are behind delete markers. unsearched says why those aren't known.
	hidden     []string
	unsearched error
	// local has the segments of all entries, in order. damaged has the entries that wait for a repair.
	local   []localSegment
	damaged []segments.Range
	window  Window
	// keep is the number of newest entries that are never evicted.
	keep uint64
	// redacted has the redacted envelopes that a stub may still expect, in order. Later ones cause another round.
	redacted []segments.Place
}

// localSegment is a segment as reads see it. Without a window, only the Segment is set.
type localSegment struct {
	segments.Segment
	// bytes is its size on this disk, or 0 if it has been evicted.
	bytes int64
	// old is set if it is beyond the window's age.
	old bool
}

// actionKind says what to do.
type actionKind int

const (
	noAction     actionKind = iota
	verify                  // download a pack, and compare it with the chain
	inspect                 // download a leftover, to see what its history has erased
	replace                 // upload a pack's objects again
	dropVersions            // make sure that its payloads have no old versions, which only the leader deletes
	claim                   // write this epoch's claim to an archive that has none
	contest                 // tell all histories that more than one uses the archive
	upload                  // add a pack for some entries
	publish                 // upload the final checkpoint
	evict                   // remove a local segment
	actionKinds
)

// action is one step of a round. Corrections have a pack. An upload and an eviction have a segment.
type action struct {
	kind    actionKind
	pack    *pack
	segment segments.Segment
}

// plan is what a snapshot calls for.
type plan struct {
	// corrections bring packs closer to the state verified. They go before the transfers, which don't delay erasures.
	corrections, transfers []action
	// clean is set if the archive has no envelope that is gone.
	clean bool
	// waits is set if the packs are expected to change.
	waits    bool
	problems problems
}

// plan is a pure function of the snapshot.
func (s *snapshot) plan() (p plan) {
	p.clean = true
	switch l := s.listing; {
	case s.foreign != nil && s.leads:
		// A clone that starts before the original has published anything newer would never learn of the original. But a
		// stale clone, which finds the other history at its start, must not disturb that one.
		p.problems.add(OtherHistory, s.foreign)
		if s.incumbent && s.owns() && !l.Contested {
			p.transfers = append(p.transfers, action{kind: contest})
		}
	case s.owner != s.epoch && s.head > 0:
		p.clean = len(l.Packs) == 0
		p.problems.add(OtherOwner, s.otherOwner())
	case s.unjudged != nil:
		p.problems.add(Unavailable, s.unjudged)
	case l.Owners == 0 && s.leads && !s.emptied():
		p.transfers = append(p.transfers, action{kind: claim})
	case s.due > 0 && s.mayWrite(segments.Range{}):
		p.transfers = append(p.transfers, action{kind: publish})
	}
	if s.owns() && s.foreign == nil {
		p.problems.add(Unerased, leftoverProblem(s.leftovers()))
	}
	var ours []*pack
	for _, k := range s.packs {
		kind := s.correction(k)
		retry := k.retries[kind]
		if kind != noAction && !s.now.Before(retry.until) {
			p.corrections = append(p.corrections, action{kind: kind, pack: k})
		}
		p.clean = p.clean && s.erased(k) && retry.err == nil
		p.problems.add(WrongObject, s.wrongObject(k))
		p.problems.add(s.problem(k, kind))
		if k.ours() {
			ours = append(ours, k)
		}
	}
	hidden := s.hiddenLeftovers()
	p.clean = p.clean && len(hidden) == 0 && s.unsearched == nil
	p.problems.add(Unavailable, s.unsearched)
	if s.mayAdviseDeletion() {
		p.problems.add(Unerased, hiddenProblem(hidden))
	}
	uploads := s.uploads(ours, &p.problems)
	// A redaction can overtake an upload, so only the next round knows what the new packs have.
	p.transfers = append(p.transfers, uploads...)
	p.clean = p.clean && len(uploads) == 0
	p.transfers = append(p.transfers, s.evictions()...)
	uploadsLag := len(ours) > 0 && ours[len(ours)-1].To < s.compressed()
	p.waits = !p.clean || len(p.problems) > 0 || uploadsLag
	return p
}

// owns reports whether the archive has this epoch's claim.
func (s *snapshot) owns() bool { return s.listing.Owners > 0 && s.owner == s.epoch }

func (s *snapshot) otherOwner() error {
	return fmt.Errorf("%s belongs to epoch %d, so this cluster, in epoch %d, changes nothing in it", s.location, s.owner, s.epoch)
}

// emptied reports whether the archive has lost its owner and all its packs. It may be a share that isn't mounted, so
// only an operator can decide to fill it again.
func (s *snapshot) emptied() bool {
	return s.listing.Owners == 0 && len(s.listing.Packs) == 0 && len(s.packs) > 0
}

// mayWrite reports whether this node may try to write the objects of a range.
func (s *snapshot) mayWrite(entries segments.Range) bool {
	return s.owns() && s.leads && s.foreign == nil && s.unjudged == nil && entries.To <= s.head
}

// disagrees reports whether the archive may disagree with the chain. A follower that is only behind can't tell, and waits too.
func (s *snapshot) disagrees() bool {
	if s.foreign != nil || s.unjudged != nil || s.disputed {
		return true
	}
	return slices.ContainsFunc(s.packs, func(p *pack) bool { return p.state == wrong || p.doubtful() })
}

// compressed returns where the chain's newest compressed segment ends.
func (s *snapshot) compressed() uint64 {
	for _, segment := range slices.Backward(s.local) {
		if segment.Tier == segments.Compressed {
			return min(segment.To, s.head)
		}
	}
	return 0
}

// erased reports whether a pack is known to lack all envelopes that are gone. A state that isn't listed here keeps
// erasures pending.
func (s *snapshot) erased(p *pack) bool {
	switch p.state {
	case verified, headersOnly:
		return true
	case ahead: // a follower may only be behind, but the pack must not have entries that it has erased
		return !s.leads && p.From >= s.size
	case wrong:
		return p.harmless
	case headersLost:
		return p.harmless || p.Payloads.Name == ""
	}
	return false
}

// correction returns the next step for a pack.
func (s *snapshot) correction(p *pack) actionKind {
	switch {
	case s.uninspected(p) && s.mayWrite(segments.Range{}):
		return inspect
	case p.state == unchecked, p.state == wrong && p.stale:
		return verify
	// The listing shows when a missing object is back.
	case p.state == wrong && p.hasBothObjects() && s.dueAgain(p):
		return verify
	case s.replaceable(p):
		return replace
	case p.state == oldVersions:
		return dropVersions
	}
	return noAction
}

// dueAgain reports whether it is time to download a wrong pack again. The pause grows with the age of the fault.
func (s *snapshot) dueAgain(p *pack) bool {
	pause := min(max(verifyAgain, p.checked.Sub(p.since)), time.Hour)
	return s.now.Sub(p.checked) >= pause
}

// replaceable reports whether a pack needs new objects, and this node can make them. The entries of a wrong pack can
// only come from the disk. Only an operator can decide to put back what was erased elsewhere.
func (s *snapshot) replaceable(p *pack) bool {
	if !s.mayWrite(p.Range) {
		return false
	}
	if p.state == wrong {
		return s.hasLocally(p.Range) && !p.erasedElsewhere()
	}
	return p.state == surplus
}

// hasLocally reports whether no entry of a range has been evicted.
func (s *snapshot) hasLocally(entries segments.Range) bool {
	i := sort.Search(len(s.local), func(i int) bool { return s.local[i].To > entries.From })
	for ; i < len(s.local) && s.local[i].From < entries.To; i++ {
		if s.local[i].Tier == segments.Archived {
			return false
		}
	}
	return true
}

// wrongObject describes a pack's fault, unless there is none that an operator must know about. Payloads that were
// erased elsewhere count only on the owner's leader: others may just be behind.
func (s *snapshot) wrongObject(p *pack) error {
	if p.state != wrong {
		return nil
	}
	onlyErased := p.erasedElsewhere() && !slices.ContainsFunc(p.faults, isDamage)
	ownersLeader := s.leads && s.owns()
	if onlyErased && !ownersLeader {
		return nil
	}
	if s.emptied() {
		return fmt.Errorf("%s: %w; %s has nothing of this chain any more, so if it is a share, mount it", p.fault.Object, p.fault.Err, s.location)
	}
	return fmt.Errorf("%s, with entries %d to %d: %w", p.fault.Object, p.From, p.To-1, p.fault.Err)
}

// problem returns what else an operator must know about a pack whose next step is given. err is nil if there is nothing.
func (s *snapshot) problem(p *pack, next actionKind) (kind ProblemKind, err error) {
	failure := p.retries[next].err
	recent := s.now.Sub(p.since) < leaderDelay
	switch {
	case failure != nil && next != dropVersions:
		return Unavailable, failure
	case !s.owns() || s.foreign != nil:
		return "", nil
	case p.state == headersLost && !s.erased(p):
		return Unerased, fmt.Errorf("%s can't be rewritten without its lost headers: move it out of the archive, and record that loss too", p.Object(segments.Envelope))
	case failure != nil && !errors.Is(failure, errVersionsRemain):
		return Unerased, failure
	case (p.state == surplus || p.state == oldVersions) && !recent:
		return Unerased, fmt.Errorf("the leader has not removed redacted or expired payloads from %s, or from its old versions", p.Object(segments.Envelope))
	}
	return "", nil
}

// uploads returns the first uploads of compressed entries that none of our packs has.
func (s *snapshot) uploads(ours []*pack, found *problems) (list []action) {
	var next uint64
	for _, segment := range s.local {
		next = max(next, segment.From)
		if segment.Tier != segments.Compressed {
			continue
		}
		for next < segment.To {
			if len(ours) > 0 && ours[0].From <= next {
				next = max(next, ours[0].To)
				ours = ours[1:]
				continue
			}
			gap := segments.Range{From: next, To: segment.To}
			if len(ours) > 0 {
				gap.To = min(gap.To, ours[0].From)
			}
			next = gap.To
			switch {
			case !s.mayWrite(gap) || len(list) == roundPacks:
				return list
			case s.mayUndoErasure(gap):
				continue
			case slices.ContainsFunc(s.damaged, gap.Overlaps):
				found.add(Unavailable, fmt.Errorf("entries %d to %d can't be uploaded until the damage on this node's disk is repaired", gap.From, gap.To-1))
			default:
				list = append(list, action{kind: upload, segment: segments.Segment{Range: gap}})
			}
		}
	}
	return list
}

// mayUndoErasure reports whether an upload of some entries could bring back payloads that a leftover lacks.
func (s *snapshot) mayUndoErasure(entries segments.Range) bool {
	return slices.ContainsFunc(s.packs, func(p *pack) bool {
		return p.Overlaps(entries) && (s.uninspected(p) || len(p.erased) > 0)
	})
}

// evictions returns the evictions of the segments that have left the window, and whose copies may be right.
func (s *snapshot) evictions() (list []action) {
	var bytes int64
	for _, segment := range s.local {
		bytes += segment.bytes
	}
	mayRelyOnArchive := s.owns() && !s.disagrees()
	for i, segment := range s.local {
		withinBytes := s.window.Bytes == 0 || bytes <= s.window.Bytes
		switch {
		case segment.To+s.keep > s.size:
			return list
		case segment.Tier != segments.Compressed:
			continue
		case i > 0 && s.local[i-1].Tier == segments.Plain:
			// Damage can keep a segment plain. It would seem to extend over its successor if that left the disk.
			continue
		case slices.ContainsFunc(s.damaged, segment.Overlaps):
			// Reading its packs back would fail, and keep the later segments waiting.
			continue
		case !mayRelyOnArchive && segment.From < s.head:
			// Another history's leader may change the archive at will, and what has destroyed one object may destroy the next.
			// A new node has no choice but to rely on the archive. Its staged entries are no last copies.
			continue
		case segment.From <= s.head && s.head < segment.To+s.keep:
			// During a catch-up, a start also needs the end of the chain, and the first staged entry.
			continue
		case !segment.old && withinBytes:
			return list
		case s.copiesOf(segment.Range) != nil:
			list = append(list, action{kind: evict, segment: segment.Segment})
			bytes -= segment.bytes
		}
	}
	return list
}

// copiesOf returns the packs that together have the entries of a segment. It returns nil if there is a gap, or if one
// of them is known to be no safe copy.
func (s *snapshot) copiesOf(segment segments.Range) (list []*pack) {
	next := segment.From
	i := sort.Search(len(s.packs), func(i int) bool { return s.packs[i].From >= next-next%segments.Length })
	for ; i < len(s.packs) && s.packs[i].From < segment.To; i++ {
		p := s.packs[i]
		if !p.ours() || !p.Overlaps(segment) {
			continue
		}
		if p.From > next || s.unsafeCopy(p) {
			return nil
		}
		list = append(list, p)
		next = max(next, p.To)
	}
	if next < segment.To {
		return nil
	}
	return list
}

// unsafeCopy reports whether one of our packs is known to be unfit to replace a local segment.
func (s *snapshot) unsafeCopy(p *pack) bool {
	if p.state == wrong || p.lost {
		return true
	}
	if p.state != oldVersions && p.retries[s.correction(p)].err != nil {
		return true
	}
	// Staged entries can be dropped, and with them a stub that reaches back into the chain.
	return p.From < s.head && s.head < p.To
}
