package archive

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/exonode/exonode/node/ledger/segments"
)

// A failed check of an object counts wherever it happened: in a read, in the scrub, or on another node. It makes the
// pack a suspect, which the next round verifies. No segment is evicted meanwhile.

// These stand for the tags of objects that need another check. With wrongTags in a stub, a node knows of the fault as
// soon as it starts.
const (
	suspectTags = "?"
	wrongTags   = "!"
)

// errWasWrong stands for a fault from before the start.
var errWasWrong = errors.New("a check before this node's start has found it missing or changed")

// askEvery is the shortest time between two rounds that ask the other nodes about faults.
const askEvery = 10 * time.Second

// suspects has the entries whose packs have failed a check since the last survey.
type suspects struct {
	mu     sync.Mutex
	ranges map[segments.Range]bool
}

func (s *suspects) add(entries ...segments.Range) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ranges == nil {
		s.ranges = map[segments.Range]bool{}
	}
	for _, r := range entries {
		s.ranges[r] = true
	}
}

// take removes and returns all of them.
func (s *suspects) take() []segments.Range {
	s.mu.Lock()
	defer s.mu.Unlock()
	taken := slices.Collect(maps.Keys(s.ranges))
	clear(s.ranges)
	return taken
}

func (s *suspects) any() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.ranges) > 0
}

// Suspect reports that a read of an entry has found a wrong object. It is safe for concurrent use. a may be nil.
func (a *Archiver) Suspect(seq uint64) {
	entry := segments.Range{From: seq, To: seq + 1}
	if a == nil || slices.ContainsFunc(a.Status().wrong, entry.Overlaps) {
		return
	}
	if segment, err := a.Files.At(seq); err == nil { // so that an outage doesn't collect a range for each entry
		a.suspects.add(segment.Range)
	}
	a.Erasures.Archive.Wake()
}

// askOthers makes suspects of the packs in which other nodes have newly found faults. This node may be able to replace them,
// and it still knows of them if the finder stops. It takes only the first few of each fault, since a node that has lost
// its share finds all packs missing.
func (a *Archiver) askOthers(ctx context.Context, packs []*pack) {
	if a.Others == nil || time.Since(a.asked) < askEvery {
		return
	}
	before := a.othersFaults
	_, a.othersFaults = a.Others(ctx)
	a.asked = time.Now()
	for _, fault := range a.othersFaults {
		if slices.Contains(before, fault) {
			continue
		}
		affected := slices.DeleteFunc(slices.Clone(packs), func(p *pack) bool { return !p.Overlaps(fault) })
		for _, p := range affected[:min(len(affected), roundPacks)] {
			a.suspects.add(p.Range)
		}
	}
}
