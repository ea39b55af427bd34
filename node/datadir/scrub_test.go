package datadir

import (
	"testing"
	"time"

	"github.com/exonode/exonode/internal/files/damage"
)

func TestOnlyAwaitedScrubsHurry(t *testing.T) {
	for name, test := range map[string]struct {
		hurry, requestWaits bool
		why                 occasion
		want                time.Duration
	}{
		"on request":                   {why: onRequest, want: 9 * time.Millisecond},
		"in a lab, after the start":    {hurry: true, why: atStart, want: 9 * time.Millisecond},
		"in a lab, on request":         {hurry: true, why: onRequest},
		"in a lab, ahead of a request": {hurry: true, why: atStart, requestWaits: true},
	} {
		var d Dir
		d.Board = damage.NewBoard()
		d.HurryScrubs = test.hurry
		if test.requestWaits {
			d.Board.RequestScrub()
		}
		if got := d.restAfter(time.Millisecond, test.why); got != test.want {
			t.Errorf("%s: rests for %v after a millisecond, want %v", name, got, test.want)
		}
	}
}
