package cluster

import (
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
