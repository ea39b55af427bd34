package diskspace

import (
	"math"
	"testing"
	"time"
)

const (
	mib = 1 << 20
	gib = 1 << 30
)

// usage returns the bytes in use at a time after the start.
type usage func(time.Duration) float64

func steady(perSecond float64) usage {
	return func(d time.Duration) float64 { return perSecond * d.Seconds() }
}

// segments grows like Raft's log: 16 MiB at a time, until a compaction removes a number of segments.
func segments(perSecond float64, compactAt int) usage {
	return func(d time.Duration) float64 {
		return float64(int(perSecond*d.Seconds()/(16*mib))%compactAt) * 16 * mib
	}
}

// copied is a file that is written from one time until another.
func copied(size float64, from, until time.Duration) usage {
	return func(d time.Duration) float64 { return size * min(max(float64(d-from)/float64(until-from), 0), 1) }
}

func TestTimeLeft(t *testing.T) {
	officeHours := func(d time.Duration) float64 { return 3e4 * (d/day*8*time.Hour + min(d%day, 8*time.Hour)).Seconds() }
	for _, test := range []struct {
		name  string
		after time.Duration
		uses  []usage
		// rate is the expected estimate in bytes per second, and within its relative error. A rate of 0 is no estimate.
		rate, within float64
	}{
		{"idle", 2 * day, nil, 0, 0},
		{"too few samples", 5 * time.Minute, []usage{steady(mib)}, 0, 0},
		{"steady", 10 * time.Minute, []usage{steady(mib)}, mib, 0.01},
		{"steady for days", 3 * day, []usage{steady(1e4)}, 1e4, 0.01},
		{"centuries left", day, []usage{steady(1)}, 0, 0},
		{"space is freed", time.Hour, []usage{steady(-mib)}, 0, 0},
		{"a start", 10 * time.Minute, []usage{copied(100*mib, time.Second, 90*time.Second)}, 0, 0},
		{"one large file", 30 * time.Minute, []usage{copied(50*gib, 20*time.Minute+30*time.Second, 22*time.Minute+30*time.Second)}, 0, 0},
		{"one large file under load", time.Hour, []usage{steady(1e5), copied(50*gib, 50*time.Minute, 51*time.Minute)}, 1e5, 0.01},
		{"one segment", 30 * time.Minute, []usage{segments(1e4, 8)}, 0, 0},
		{"compactions alone", time.Hour, []usage{segments(4*mib, 8)}, 0, 0},
		{"frequent compactions", time.Hour, []usage{steady(mib), segments(mib, 4)}, mib, 0.1},
		{"rare compactions", 2 * day, []usage{steady(1e5), segments(1e5, 8)}, 1e5, 0.3},
		{"slow growth in segments", 2 * day, []usage{segments(1e4, math.MaxInt)}, 1e4, 0.1},
		{"office hours, at night", 2*day + 20*time.Hour, []usage{officeHours}, 1e4, 0.3},
		{"a sudden load", 2*day + 30*time.Minute, []usage{copied(3600*mib, 2*day, 2*day+time.Hour)}, mib, 0.01},
		{"a load that has ended", 2 * day, []usage{copied(3600*mib, 2*day-3*time.Hour, 2*day-2*time.Hour)}, 0, 0},
	} {
		t.Run(test.name, func(t *testing.T) {
			var trend Trend
			var free float64
			for d := time.Duration(0); d <= test.after; d += 5 * time.Second {
				free = 100 * gib
				for _, use := range test.uses {
					free -= use(d)
				}
				trend.Add(time.Unix(1e9, 0).Add(d), uint64(free))
			}
			left, ok := trend.TimeLeft()
			if rate := free / left.Seconds(); ok != (test.rate > 0) || ok && math.Abs(rate/test.rate-1) > test.within {
				t.Errorf("%v left (%t), or %.0f bytes per second; want %.0f", left, ok, rate, test.rate)
			}
			if len(trend.minutes) > periods+1 || len(trend.hours) > periods+1 {
				t.Errorf("the windows hold %d and %d periods", len(trend.minutes), len(trend.hours))
			}
		})
	}
}

func TestWords(t *testing.T) {
	for _, test := range [][2]string{
		{Size(0), "0.0 MiB"}, {Size(20 * mib), "20 MiB"}, {Size(1536 * mib), "1.5 GiB"}, {Size(2048 * gib), "2.0 TiB"},
		{Roughly(time.Second), "1 second"}, {Roughly(119 * time.Minute), "119 minutes"}, {Roughly(47 * time.Hour), "47 hours"},
		{Roughly(3*day + time.Hour), "3 days"}, {Roughly(800 * day), "2 years"},
	} {
		if test[0] != test[1] {
			t.Errorf("got %q, want %q", test[0], test[1])
		}
	}
}
