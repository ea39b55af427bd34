package erasuretracker

import (
	"testing"

	"github.com/exonode/exonode/chain"
)

// TestHashesOfNamesDelayAnErasure checks that the search index counts as a copy, since its hashes can confirm a guess.
func TestHashesOfNamesDelayAnErasure(t *testing.T) {
	for name, erase := range map[string]func(*Tracker){
		"redaction": (*Tracker).RecheckNames,
		"sweep":     sweep,
		"loss":      func(t *Tracker) { t.SetLosses(chain.Losses{{First: 1, Last: 2}}) },
	} {
		tracker := NewTracker(false)
		tracker.RecheckNames()
		tracker.Names.Begin().Verified()
		erase(tracker)
		tracker.Segments.Begin().Verified()
		if pending, _ := tracker.Pending(); !pending {
			t.Errorf("a %s is done before the names are checked", name)
		}
		tracker.Names.Begin().Verified()
		tracker.SetExpiry(tracker.Expiry()) // the ledger repeats both with each update
		tracker.SetLosses(tracker.Losses())
		if pending, _ := tracker.Pending(); pending {
			t.Errorf("a %s is still pending after the check", name)
		}
	}
}
