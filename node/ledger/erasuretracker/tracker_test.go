//level:full

package erasuretracker

import (
	"errors"
	"testing"

	"github.com/exonode/exonode/chain"
)

func sweep(t *Tracker) {
	t.SetExpiry(t.Expiry().With(&chain.Sweep{Size: 10, Rules: []chain.Cutoff{{What: "a.*", Before: 100}}}))
}

// TestSilenceMeansPending leaves out one report at a time. Only all of them together confirm an erasure.
func TestSilenceMeansPending(t *testing.T) {
	reports := map[string]func(*Tracker){
		"the redacted envelope": func(t *Tracker) { t.SetRedacted(nil) },
		"the segments":          func(t *Tracker) { t.Segments.Begin().Verified() },
		"the archive":           func(t *Tracker) { t.Archive.Begin().Verified() },
	}
	for silent := range reports {
		tracker := NewTracker(true)
		tracker.Archive.Begin().Verified()
		tracker.SetRedacted(Set{}.With(chain.Redaction{Sequence: 3}))
		tracker.NoteRedaction()
		sweep(tracker)
		for name, report := range reports {
			if name != silent {
				report(tracker)
			}
		}
		if pending, _ := tracker.Pending(); !pending {
			t.Errorf("confirmed without a report about %s", silent)
		}
		reports[silent](tracker)
		if pending, _ := tracker.Pending(); pending {
			t.Errorf("still pending after the report about %s", silent)
		}
	}
}

func TestCheckCoversOnlyEarlierErasures(t *testing.T) {
	for name, erase := range map[string]func(*Tracker){"sweep": sweep, "redaction": (*Tracker).NoteRedaction} {
		tracker := NewTracker(true)
		check := tracker.Archive.Begin()
		erase(tracker)
		check.Verified()
		tracker.Segments.Begin().Verified()
		if pending, _ := tracker.Pending(); !pending {
			t.Errorf("a check has confirmed a %s that came after its beginning", name)
		}
	}
}

func TestStart(t *testing.T) {
	down := errors.New("the bucket is down")
	for _, hasArchive := range []bool{false, true} {
		tracker := NewTracker(hasArchive)
		tracker.Archive.SetObstacle(down)
		tracker.Segments.SetObstacle(errors.New("the disk is full")) // no erasure waits for the segments
		if pending, obstacle := tracker.Pending(); pending != hasArchive || (obstacle != nil) != hasArchive || hasArchive && obstacle.Error() != down.Error() {
			t.Errorf("with an archive: %t; Pending() = %t, %v", hasArchive, pending, obstacle)
		}
	}
}

func TestGone(t *testing.T) {
	tracker := NewTracker(false)
	tracker.SetRedacted(Set{}.With(chain.Redaction{Sequence: 3, Beside: true}))
	sweep(tracker)
	for e, want := range map[chain.Erasable]bool{
		{Sequence: 3, Kind: "b.x", Beside: true}: true,
		{Sequence: 3, Kind: "b.x"}:               false,
		{Sequence: 4, Kind: "a.x", Time: 99}:     true,
		{Sequence: 4, Kind: "a.x", Time: 100}:    false,
	} {
		if tracker.Gone(&e) != want {
			t.Errorf("%+v is gone: %t", e, !want)
		}
	}
}
