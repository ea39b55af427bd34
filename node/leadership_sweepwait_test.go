package node

import (
	"slices"
	"testing"
	"time"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
)

func TestKeepsLonger(t *testing.T) {
	const day = 24 * time.Hour
	inForce := &gates.Policy{Retain: []gates.Retention{{What: "app.*", For: 30 * day}}}
	for name, test := range map[string]struct {
		next []gates.Retention
		want bool
	}{
		"the same":              {inForce.Retain, false},
		"shorter":               {[]gates.Retention{{What: "app.*", For: day}}, false},
		"wider":                 {[]gates.Retention{{What: "*", For: 30 * day}}, false},
		"longer":                {[]gates.Retention{{What: "app.*", For: 31 * day}}, true},
		"without a period":      {nil, true},
		"an exception":          {append(slices.Clone(inForce.Retain), gates.Retention{What: "app.deed", For: gates.Forever}), true},
		"one workspace, longer": {append(slices.Clone(inForce.Retain), gates.Retention{What: "bank/*", For: 90 * day}), true},
	} {
		if got := keepsLonger(&gates.Policy{Retain: test.next}, inForce); got != test.want {
			t.Errorf("%s: got %v", name, got)
		}
	}
}

// TestSweepThatIsCutShortSparesEveryOpenEntry tries each amount of room.
func TestSweepThatIsCutShortSparesEveryOpenEntry(t *testing.T) {
	sweep := &chain.Sweep{Size: 2000, Clock: 9, Rules: []chain.Cutoff{{What: "*", Before: 5}}, Open: []uint64{7, 80, 900, 1000}}
	whole := len(sweep.Encode())
	for room := whole - len("7,80,900,1000"); room <= whole+1; room++ {
		fitted := fitSweep(sweep, room)
		if _, err := chain.ParseSweep(fitted.Encode(), sweep.Size); err != nil || len(fitted.Encode()) > room {
			t.Errorf("with %d bytes: %s, %v", room, fitted.Encode(), err)
		}
		for _, seq := range sweep.Open {
			if fitted.Covers(chain.Erasable{Sequence: seq, Workspace: "a", Kind: "a.b", Time: 1}) {
				t.Errorf("with %d bytes, entry %d expires", room, seq)
			}
		}
	}
	if fitSweep(sweep, whole+1).Size != sweep.Size {
		t.Error("a sweep that fits is cut short")
	}
}
