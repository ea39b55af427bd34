//level:full

package diskspace

import (
	"encoding/json"
	"math"
	"testing"
	"time"
)

// ledger models a node that gets perDay events per day on average. Entries take plainSize until their segment is
// compressed, and then packedSize.
type ledger struct {
	// events returns how many days' worth of events there are at a time.
	events       func(time.Duration) float64
	segmentAge   time.Duration
	disk         float64
	other        usage // by other programs
	oldEntries   float64
	oldFor       time.Duration // the old entries are plain until then
	downFrom, to time.Duration
}

const (
	perDay                = 100_000
	plainSize, packedSize = 660, 250
	truth                 = perDay * packedSize
)

func evenly(d time.Duration) float64 { return float64(d) / float64(day) }

// weekdays has all events in eight hours of five days.
func weekdays(d time.Duration) float64 {
	inWeek := d % (7 * day)
	days := float64(min(inWeek/day, 5))
	if days < 5 {
		days += min(float64(inWeek%day)/float64(8*time.Hour), 1)
	}
	return 7*float64(d/(7*day)) + days*7/5
}

// run returns the forecast at a time. The node restarts every five hours.
func (l ledger) run(t *testing.T, until time.Duration) (f *Forecast) {
	f = new(Forecast)
	for d := time.Duration(0); d <= until; d += time.Minute {
		if d%(5*time.Hour) == 0 {
			saved, err := json.Marshal(f.History)
			if f = new(Forecast); err != nil || json.Unmarshal(saved, &f.History) != nil {
				t.Fatal(err)
			}
		}
		if l.downFrom < d && d < l.to {
			continue
		}
		packed := perDay * l.events(d.Truncate(l.segmentAge))
		plain := perDay*l.events(d) - packed
		if d < l.oldFor {
			plain += l.oldEntries
		} else {
			packed += l.oldEntries
		}
		if packed > 0 {
			f.History.PerEntry = packedSize
		}
		s := Sample{time.Unix(1e9, 0).Add(d), uint64(plain), uint64(plain * plainSize), uint64(packed * packedSize)}
		free := l.disk - float64(s.PlainBytes+s.OtherBytes)
		if l.other != nil {
			free -= l.other(d)
		}
		f.History.Add(s)
		f.Observe(uint64(free), s)
	}
	return f
}

func TestForecast(t *testing.T) {
	usual := ledger{events: evenly, segmentAge: day, disk: 20 * gib}
	with := func(change func(*ledger)) ledger { l := usual; change(&l); return l }
	for _, test := range []struct {
		name   string
		ledger ledger
		after  time.Duration
		// days is 0 if the growth must be unknown. rate is the one that the time left must follow, or 0 for no estimate.
		days         int
		growth, rate float64
	}{
		{"the first day", usual, 23 * time.Hour, 0, 0, 0},
		{"before a compression", usual, 3*day - time.Hour, 2, truth, truth},
		{"after a compression", usual, 3*day + time.Hour, 3, truth, truth},
		{"weekly segments", with(func(l *ledger) { l.segmentAge = 7 * day }), 12 * day, 7, truth, truth},
		{"on a Sunday", with(func(l *ledger) { l.events = weekdays }), 13*day + 20*time.Hour, 7, truth, truth},
		{"on a Wednesday", with(func(l *ledger) { l.events = weekdays }), 16*day + 4*time.Hour, 7, truth, truth},
		{"an upgrade compresses years", with(func(l *ledger) { l.oldEntries, l.oldFor = 2e7, 30*time.Hour }), 3 * day, 3, truth, truth},
		{"down for a month", with(func(l *ledger) { l.downFrom, l.to = 2*day, 32*day }), 32*day + time.Hour, 30, truth, truth},
		{"idle", with(func(l *ledger) { l.events = func(time.Duration) float64 { return 0 } }), 2 * day, 2, 0, 0},
		{"ten days left", with(func(l *ledger) { l.disk = 14 * truth }), 3*day + 2*time.Hour, 3, truth, truth},
		{"another program", with(func(l *ledger) { l.other = copied(10*gib, 2*day, 3*day) }), 2*day + 5*time.Hour, 2, truth, 10*gib + truth},
	} {
		t.Run(test.name, func(t *testing.T) {
			f := test.ledger.run(t, test.after)
			near := func(got, want float64) bool { return math.Abs(got-want) <= 0.05*want }
			if growth, days := f.History.Growth(); days != test.days || !near(growth, test.growth) {
				t.Errorf("%.0f bytes per day over %d days, want %.0f over %d", growth, days, test.growth, test.days)
			}
			left, ok := f.TimeLeft()
			if rate := float64(f.free) / evenly(left); ok != (test.rate > 0) || ok && !near(rate, test.rate) {
				t.Errorf("%v left (%t), or %.0f bytes per day; want %.0f", left, ok, rate, test.rate)
			}
			if n := len(f.History.Samples); n > maxSamples {
				t.Errorf("%d samples", n)
			}
		})
	}
}

// TestClockWasAhead checks that samples from the future don't keep a node from measuring.
func TestClockWasAhead(t *testing.T) {
	var h History
	now := time.Unix(1e9, 0)
	h.Add(Sample{At: now})
	h.Add(Sample{At: now.Add(400 * day), OtherBytes: 1})
	h.Add(Sample{At: now.Add(day), OtherBytes: 500})
	if growth, days := h.Growth(); growth != 500 || days != 1 {
		t.Errorf("%v bytes per day over %d days", growth, days)
	}
}
