package search

import (
	"maps"
	"net/http/httptest"
	"testing"
	"time"
	_ "time/tzdata"

	"github.com/exonode/exonode/node/server/internal/query"
)

// oddZones change their clocks at midnight, by half an hour or two hours, across a bucket's edge, or not at all.
var oddZones = []string{
	"Europe/Berlin", "America/New_York", "America/Santiago", "America/Havana", "Australia/Lord_Howe", "Australia/Adelaide",
	"Pacific/Chatham", "Antarctica/Troll", "Africa/Casablanca", "Asia/Kathmandu", "UTC",
}

// TestCalendar compares a year of buckets with the clocks, which it reads every 15 minutes.
func TestCalendar(t *testing.T) {
	const step = 900
	first := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC).Unix()
	for _, name := range oddZones {
		zone, err := time.LoadLocation(name)
		if err != nil {
			t.Fatal(err)
		}
		c := calendar{zone}
		for _, n := range intervals[7:] {
			label := func(at int64) (interval int64, offset int) {
				_, offset = time.Unix(at, 0).In(zone).Zone()
				interval = (at + int64(offset) - firstMonday) / n
				if n > hour {
					offset = 0
				}
				return interval, offset
			}
			start, end := c.start(first, n), c.end(first, n)
			for at := first + step; at < first+366*day; at += step {
				a, x := label(at - 1)
				b, y := label(at)
				if begins := a != b || x != y; begins != (at == end) {
					t.Fatalf("%s, %d s: at %v, the bucket ends at %v", name, n, time.Unix(at, 0).In(zone), time.Unix(end, 0).In(zone))
				}
				if at == end {
					start, end = at, c.end(at, n)
				}
				if got := c.start(at+step-1, n); got != start {
					t.Fatalf("%s, %d s: the bucket of %v starts at %v", name, n, time.Unix(at, 0).In(zone), time.Unix(got, 0).In(zone))
				}
			}
		}
	}
}

func TestDaysInSummerAndWinter(t *testing.T) {
	q := query.FromRequest(httptest.NewRequestWithContext(t.Context(), "GET", "/?time_zone=Europe/Berlin&utc_offset=3600", nil))
	h := histogram{calendar: calendarOf(q), counts: make(map[int64]uint64)}
	for _, text := range []string{"09-01T00:30:00+02:00", "10-25T00:30:00+02:00", "10-25T23:30:00+01:00", "10-26T00:00:00+01:00"} {
		at, err := time.Parse(time.RFC3339, "2026-"+text)
		if err != nil {
			t.Fatal(err)
		}
		h.Add(at.UnixNano(), 1)
	}
	h.flush()
	got := make(map[string]uint64)
	for start, n := range h.counts {
		got[time.Unix(start, 0).In(h.calendar.zone).Format("01-02 15:04")] = n
	}
	if want := map[string]uint64{"09-01 00:00": 1, "10-25 00:00": 2, "10-26 00:00": 1}; !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestUnknownZones(t *testing.T) {
	for _, name := range []string{"Mars/Olympus", "Local", "Europe"} {
		q := query.FromRequest(httptest.NewRequestWithContext(t.Context(), "GET", "/?time_zone="+name, nil))
		calendarOf(q)
		if q.Done() == nil {
			t.Errorf("%s is accepted", name)
		}
	}
}
