package search

import (
	"sort"
	"strconv"
	"time"

	"github.com/exonode/exonode/node/server/internal/query"
)

const (
	hour = 60 * 60
	day  = 24 * hour
	// firstMonday is in seconds since 1970. Intervals count from it, so that weeks begin on Mondays.
	firstMonday = 4 * day
)

// calendar divides time into buckets by a zone's clocks. All times are in Unix seconds, and n is the length of an interval.
//
// A bucket lasts while the clocks show a time in the same interval, so a day can have 23 or 25 hours. Intervals of up to an hour also
// end when the clocks change, so a repeated hour has two buckets. The console's calendar.js has the same rules.
type calendar struct{ zone *time.Location }

// calendarOf reads the parameters time_zone and utc_offset. The former wins.
func calendarOf(q *query.Params) calendar {
	fixed := calendar{time.FixedZone("", int(offset(q, "utc_offset")))}
	name := q.Text("time_zone")
	if name == "" {
		return fixed
	}
	zone, err := time.LoadLocation(name)
	if err != nil || zone == time.Local {
		q.Fail("time_zone", "is "+strconv.Quote(name), "use the name of a zone, such as Europe/Berlin")
		return fixed
	}
	return calendar{zone}
}

// offset returns a time zone's distance from UTC, in seconds.
func offset(q *query.Params, name string) int64 {
	text := q.Text(name)
	if text == "" {
		return 0
	}
	n, err := strconv.ParseInt(text, 10, 64)
	if err != nil || n < -day || n > day {
		q.Fail(name, "is "+strconv.Quote(text), "use the seconds east of UTC, such as 3600 or -18000")
	}
	return n
}

func (c calendar) offset(t int64) int64 {
	_, seconds := time.Unix(t, 0).In(c.zone).Zone()
	return int64(seconds)
}

// elapsed returns how far into an interval the clocks are.
func (c calendar) elapsed(t, n int64) int64 { return ((t+c.offset(t)-firstMonday)%n + n) % n }

// spans reports whether a bucket continues across a change of the clocks.
func (c calendar) spans(change, n int64) bool {
	interval := func(t int64) int64 { return t + c.offset(t) - c.elapsed(t, n) }
	return n > hour && interval(change-1) == interval(change)
}

// start returns the first second of a time's bucket.
func (c calendar) start(t, n int64) int64 {
	for {
		offset := c.offset(t)
		start := t - c.elapsed(t, n)
		if c.offset(start-1) == offset {
			return start
		}
		change := firstWith(start, t, func(at int64) bool { return c.offset(at) == offset })
		if !c.spans(change, n) {
			return change
		}
		t = change - 1
	}
}

// end returns the start of the bucket after that of a time.
func (c calendar) end(t, n int64) int64 {
	for {
		offset := c.offset(t)
		end := t - c.elapsed(t, n) + n
		if c.offset(end) == offset {
			return end
		}
		t = firstWith(t+1, end, func(at int64) bool { return c.offset(at) != offset })
		if !c.spans(t, n) {
			return t
		}
	}
}

// firstWith returns a time in [from, to] at which a condition becomes true. It must be true at to.
func firstWith(from, to int64, holds func(int64) bool) int64 {
	return from + int64(sort.Search(int(to-from), func(i int) bool { return holds(from + int64(i)) }))
}
