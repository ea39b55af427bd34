package gates

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/seqlist"
	"github.com/exonode/exonode/internal/statecodec"
)

const (
	// ListedHoldRules is the rules version that lets a hold list its entries.
	ListedHoldRules = 7
	// ListedHoldTo is the To of a hold that lists its entries. No entry is that old, so a program that knows only a hold's
	// filters doesn't take it for a hold on everything.
	ListedHoldTo = 1

	// MaxListed limits the entries that all active holds list together. Each sweep repeats them.
	MaxListed = 50_000
	// MaxOperatorsListed is the part of MaxListed that operators can use. See MaxOperatorsHolds.
	MaxOperatorsListed = 40_000

	// maxHeldBytes limits the part of a sweep's payload that holds take. The rest is for its rules, requests and calls.
	maxHeldBytes = chain.DefaultMaxPayload * 3 / 4
	// Each new list can keep one more sweep in the state. maxKeptOpen limits the open entries of those sweeps, and so their
	// memory. maxKeptBytes limits their encoding, which is part of every manifest.
	maxKeptOpen  = 10_000_000
	maxKeptBytes = 4 << 20
)

// heldList has the entries that a hold lists, in ascending order.
type heldList struct {
	id      string
	entries []uint64
}

func compareHeldList(l heldList, id string) int { return strings.Compare(l.id, id) }

// ListedBy returns the entries that an active hold lists, in ascending order. Callers must not change them.
func (s State) ListedBy(id string) []uint64 {
	if at, found := slices.BinarySearchFunc(s.heldLists, id, compareHeldList); found {
		return s.heldLists[at].entries
	}
	return nil
}

// ListingHold returns a hold that lists an entry, or nil.
func (s State) ListingHold(seq uint64) *Hold {
	for _, l := range s.heldLists {
		if _, found := slices.BinarySearch(l.entries, seq); found {
			h, _ := s.LegalHold(l.id)
			return &h
		}
	}
	return nil
}

// WithListed returns the state as it would be if an active hold listed further entries, which are in ascending order.
func (s State) WithListed(id string, entries []uint64) State {
	if listed := s.ListedBy(id); listed != nil && len(entries) > 0 {
		s.setList(id, seqlist.Union(listed, entries))
	}
	return s
}

// RoomToList returns how many more entries a principal's holds can list.
func (s State) RoomToList(principal string) int {
	room := MaxOperatorsListed
	if s.Holds(principal, Judge, "", "", "") {
		room = MaxListed
	}
	for _, l := range s.heldLists {
		room -= len(l.entries)
	}
	return max(room, 0)
}

// CheckExtension returns an error unless entries can be added to a hold. Its release must not be pending: that would also
// free entries that its approvers weren't shown.
func (s State) CheckExtension(id string) error {
	if s.ListedBy(id) == nil {
		return fmt.Errorf("there is no active hold %q that lists entries", id)
	}
	if request := s.pendingOf(catalog.KindChainRelease)[id]; request != 0 {
		return fmt.Errorf("request %d would release hold %q, so it takes no more entries", request, id)
	}
	return nil
}

// foldListedHold applies a chain.hold entry that lists entries: for a new hold, or to extend an active one.
func foldListedHold(s *State, f *Fact, h Hold) error {
	list, err := seqlist.Parse(f.Text("entries"), f.Sequence)
	extends := string(f.Members["extends"]) == "true"
	switch {
	case f.Err != nil:
		return f.Err
	case s.Rules() < ListedHoldRules:
		return fmt.Errorf("%w: a hold that lists entries needs rules version %d", ErrOlderRules, ListedHoldRules)
	case err != nil:
		return fmt.Errorf("entries: %w", err)
	case list.Len() == 0:
		return errors.New("entries is empty")
	case h != Hold{ID: h.ID, Reason: h.Reason, To: ListedHoldTo}:
		return fmt.Errorf("a hold that lists entries must have to = %d, and no other filter", ListedHoldTo)
	case list.Len() > s.RoomToList(f.Principal):
		return fmt.Errorf("%w: holds can list %d more entries, not %d", ErrFull, s.RoomToList(f.Principal), list.Len())
	}
	if extends {
		err = s.CheckExtension(h.ID)
	} else {
		err = s.addHold(h, f.Principal)
	}
	if err != nil {
		return err
	}
	s.setList(h.ID, seqlist.Union(s.ListedBy(h.ID), slices.Collect(list.All())))
	s.retention.listed = true
	if s.retention.full() {
		return fmt.Errorf("%w: nodes keep too many sweeps for the holds that list entries; hold a workspace, source or kind instead", ErrFull)
	}
	return s.checkSweepSize()
}

// setList sets the entries that an active hold lists.
func (s *State) setList(id string, entries []uint64) {
	s.heldLists = slices.Clone(s.heldLists)
	at, found := slices.BinarySearchFunc(s.heldLists, id, compareHeldList)
	if !found {
		s.heldLists = slices.Insert(s.heldLists, at, heldList{id: id})
	}
	s.heldLists[at].entries = entries

	s.legalHolds = slices.Clone(s.legalHolds)
	at, _ = slices.BinarySearchFunc(s.legalHolds, id, compareHold)
	s.legalHolds[at].Listed = len(entries)
}

// checkSweepSize returns an error if the holds would leave too little room in a sweep's entry. It accepts any holds while
// none lists entries, as earlier rules do.
func (s *State) checkSweepSize() error {
	if len(s.heldLists) == 0 {
		return nil
	}
	sweep := chain.Sweep{Holds: s.sweepHolds()}
	for _, l := range s.heldLists {
		sweep.Open = append(sweep.Open, l.entries...)
	}
	if size := len(sweep.Encode()); size > maxHeldBytes {
		return fmt.Errorf("%w: the holds would take %d bytes of each sweep, at most %d", ErrFull, size, maxHeldBytes)
	}
	return nil
}

// full reports whether the sweeps in the state have outgrown their limits.
func (r *retention) full() bool {
	open, size := r.kept()
	return open > maxKeptOpen || size > maxKeptBytes
}

// codeHeldLists codes the list of each hold, which is empty for a hold with filters.
func (s *State) codeHeldLists(c *statecodec.Coder) {
	for _, h := range s.legalHolds {
		entries := s.ListedBy(h.ID)
		codeSequences(c, &entries)
		c.Check(func() error {
			if len(entries) > 0 {
				s.setList(h.ID, entries)
			}
			return nil
		})
	}
}
