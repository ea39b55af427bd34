package handover

import (
	"slices"
	"time"
)

// TrialFor is how long a successor keeps its Trial, and so the pause after a handover that didn't help.
const TrialFor = 10 * time.Minute

// Trial is a successor's evidence of whether a handover helped. Leading may be what makes a node's syncs
// slow, as on an overloaded disk that all nodes share. Count is 0 if there was no handover.
type Trial struct {
	// From is the previous leader, and Before the times for which it handed over.
	From   string `json:"from"`
	Before Syncs  `json:"before"`
	// Count is 1, plus that of the trial that was running at the handover.
	Count int `json:"count"`
	// Slow is set once the successor's syncs were no better. Run counts its latest consecutive checks
	// at which they were, and Best is the longest such run.
	Slow bool `json:"slow,omitempty"`
	Run  int  `json:"-"`
	Best int  `json:"best,omitempty"`
}

// Observe returns the trial after a check of the leader's syncs.
func (t Trial) Observe(own Syncs) Trial {
	if t.persists(own) {
		t.Slow = true
		t.Run = 0
	} else if own != (Syncs{}) {
		t.Run++
		t.Best = max(t.Best, t.Run)
	}
	return t
}

// persists reports whether syncs are about as slow as those that caused the handover, or slower.
func (t Trial) persists(s Syncs) bool { return s.Slow() != Syncs{} && !t.Before.slower(s) }

// LatestTrial returns the trial of the last handover that the leader or a peer knows.
func (c Check) LatestTrial() Trial {
	t := c.Trial
	for _, p := range c.Peers {
		if p.Trial.Count > t.Count {
			t = p.Trial
		}
	}
	return t
}

// Futile reports whether the leader should stay, because the last handover didn't help.
func (c Check) Futile() bool {
	t := c.LatestTrial()
	if t.Count <= 0 || !t.Slow {
		return false
	}
	// The handover did help if a leader has since been fast at 4 consecutive checks, or at 16 after a second
	// handover, and so on.
	needed := 1 << (2 * min(t.Count, 4))
	if max(t.Best, c.Best) >= needed {
		return false
	}
	// The fault is in a disk if this leader is much slower than the previous one was, or if that node is still slow.
	previousStillSlow := slices.ContainsFunc(c.Peers, func(p Peer) bool { return p.ID == t.From && t.persists(p.Syncs) })
	return !c.Own.slower(t.Before) && !previousStillSlow
}
