package cluster

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/exonode/exonode/client"
)

func TestParseKeep(t *testing.T) {
	const day = 24 * time.Hour
	for text, want := range map[string]time.Duration{
		"8s": 8 * time.Second, "90s": 90 * time.Second, "2m0s": 2 * time.Minute, "6min": 6 * time.Minute, "1h30m": 90 * time.Minute,
		"4w": 28 * day, "6mo": 184 * day, "1y": 366 * day, "1000d": 1000 * day, "forever": 0,
	} {
		if got, err := parseKeep(text, time.Second); got != want || err != nil {
			t.Errorf("%q: got %v and %v, want %v", text, got, err, want)
		}
	}
	for text, want := range map[string]string{
		"6m": "6mo for months", "1y6m": "minutes or months", "0s": "four times", "200y": "too long", "30": "want a period",
	} {
		if _, err := parseKeep(text, time.Second); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %q", text, err, want)
		}
	}
}

func TestBetterSource(t *testing.T) {
	ascending := []client.Status{
		{Address: "rehearsal", Ready: true, Leader: "n1", Rehearsal: true, Head: client.Head{Epoch: 2, Size: 9}},
		{Address: "old", Ready: true, Leader: "n1", Head: client.Head{Size: 9}},
		{Address: "behind", Head: client.Head{Epoch: 1, Size: 3}},
		{Address: "failed", Ready: true, Leader: "n1", Head: client.Head{Epoch: 1, Size: 5}},
		{Address: "usable", Ready: true, Leader: "n1", Head: client.Head{Epoch: 1, Size: 4}},
	}
	for i, better := range ascending {
		for _, worse := range ascending[:i] {
			if !betterSource(better, worse, "failed") || betterSource(worse, better, "failed") {
				t.Errorf("%s doesn't win against %s", better.Address, worse.Address)
			}
		}
	}
}

func TestChoiceBetweenClusters(t *testing.T) {
	const production, recovered, staging = 10_000, 10_001, 30_000
	node := func(name string, epoch uint64, leader string) candidate {
		return candidate{Status: client.Status{Address: name, Ready: true, Leader: leader, Head: client.Head{Epoch: epoch, Size: 9}}, url: name}
	}
	original := node("original", production, "a")
	electing := node("original", production, "")
	copied := node("copy", staging, "b")
	joiner := node("joiner", production, "b")
	joiner.Ready = false
	followed := preference{held: []uint64{production}, last: new(uint64(production)), patient: true}
	impatient := preference{held: followed.held, last: followed.last}
	moved := preference{held: []uint64{production, staging}, last: new(uint64(staging)), patient: true}
	for name, c := range map[string]struct {
		preference
		nodes       []candidate
		want, rival string
	}{
		"a copy doesn't win":                 {followed, []candidate{original, copied}, "original", "copy"},
		"nor in an empty location":           {preference{}, []candidate{original, copied}, "original", "copy"},
		"nor during an election":             {followed, []candidate{electing, copied}, "original", "copy"},
		"a restore wins once the old is out": {impatient, []candidate{electing, copied}, "copy", ""},
		"and stays beside an old node":       {moved, []candidate{electing, copied}, "copy", ""},
		"also during its own election":       {moved, []candidate{electing, node("copy", staging, "")}, "copy", ""},
		"the original is taken up again":     {moved, []candidate{original, copied}, "original", "copy"},
		"an older copy doesn't win":          {preference{held: []uint64{staging}}, []candidate{original, copied}, "copy", "original"},
		"a recovery wins":                    {followed, []candidate{electing, node("new", recovered, "c")}, "new", ""},
		"a recovered copy doesn't win":       {followed, []candidate{original, node("new", recovered, "a")}, "original", "new"},
		"the old site returns":               {preference{held: []uint64{production, recovered}, last: new(uint64(recovered))}, []candidate{original, node("new", recovered, "c")}, "new", "original"},
		"the new site is taken up again":     {preference{held: []uint64{production, recovered}, last: new(uint64(production))}, []candidate{original, node("new", recovered, "c")}, "new", "original"},
		"a node that catches up is no rival": {moved, []candidate{joiner, copied}, "copy", ""},
	} {
		for range 2 {
			best, rivals := c.chooseNode(c.nodes)
			rival := append(rivals, candidate{})[0]
			if best.Address != c.want || rival.url != c.rival {
				t.Errorf("%s: got %s, and the rival %q", name, best.Address, rival.url)
			}
			slices.Reverse(c.nodes)
		}
	}
}

func TestDetours(t *testing.T) {
	const old, followed, recovered, copied, restored, original = 20_000, 20_001, 20_002, 30_000, 40_000, 10_000
	held := []uint64{original, old, followed}
	rivals := []uint64{copied, original}
	for epoch, want := range map[uint64]bool{old: true, copied: true, followed: false, recovered: false, restored: false, original: false} {
		if got := isDetour(epoch, followed, held, rivals); got != want {
			t.Errorf("epoch %d: got %v", epoch, got)
		}
	}
}
