package effects

import (
	"fmt"
	"time"

	"github.com/exonode/exonode/internal/faults"
	"github.com/exonode/exonode/internal/text/plural"
)

// This file judges cuts and throttles by the nodes' own traffic. Probes can't show that a connection has
// missed its faults, but its bytes can. Only bytes written within the window count, since a receiver
// may read earlier ones at any time.

// traffic is what has crossed a fault's links.
type traffic struct {
	senders map[string]*sender
	// carried has the bytes that were written and read within the window, by direction and connection.
	carried map[Pair]map[ends]int64
	// previous is each direction's total at its last reading. peak is the highest rate between two readings.
	previous map[Pair]total
	peak     float64
}

// ends identifies one direction of a connection, by its addresses.
type ends struct{ writer, reader string }

// sender has the bytes that a node had written to each connection by its first reading in the window.
// A connection that it opened later has 0.
type sender struct {
	since   time.Time
	written map[ends]int64
}

type total struct {
	bytes int64
	at    time.Time
}

func (t *Tracker) observeTraffic(f *fault, r *Round) {
	if !f.Link.Cut && f.Link.Rate == 0 {
		return
	}
	if f.senders == nil {
		f.traffic = traffic{senders: make(map[string]*sender), carried: make(map[Pair]map[ends]int64), previous: make(map[Pair]total)}
	}
	f.noteSenders(r)
	for _, pair := range f.Pairs {
		from := f.senders[pair.From]
		to, answers := r.Readings[pair.To]
		if from == nil || !answers || !f.covers(to.Began, to.Ended) {
			continue
		}
		if f.carried[pair] == nil {
			f.carried[pair] = make(map[ends]int64)
		}
		for _, c := range to.Connections {
			id := ends{writer: c.Remote, reader: c.Local}
			if before, known := from.written[id]; known && c.Read > before {
				f.carried[pair][id] = c.Read - before
			}
		}
		t.checkTraffic(f, pair, from.since, to.Ended)
	}
}

func (f *fault) noteSenders(r *Round) {
	for name, reading := range r.Readings {
		if !f.covers(reading.Began, reading.Ended) {
			continue
		}
		first := f.senders[name] == nil
		if first {
			f.senders[name] = &sender{since: reading.Began, written: make(map[ends]int64)}
		}
		written := f.senders[name].written
		for _, c := range reading.Connections {
			id := ends{writer: c.Local, reader: c.Remote}
			if first {
				written[id] = c.Written
			} else if _, known := written[id]; !known {
				written[id] = 0
			}
		}
	}
}

// checkTraffic checks what a direction has carried between two times.
func (t *Tracker) checkTraffic(f *fault, pair Pair, since, until time.Time) {
	var bytes int64
	for _, n := range f.carried[pair] {
		bytes += n
	}
	// Each change of the rate, and each restart of the sender, begins with a burst.
	passed := max(until.Sub(since), 0)
	allowed := float64(f.Link.Rate) * (passed + 10*faults.Burst).Seconds()
	switch {
	case f.Link.Cut && bytes > 0:
		t.refute(f, pair, "%s received %s bytes that %s sent during the cut", pair.To, plural.Grouped(int(bytes)), pair.From)
	case float64(bytes) > allowed:
		t.refute(f, pair, "%s received %s bytes from %s within %v", pair.To, plural.Grouped(int(bytes)), pair.From, passed.Round(time.Millisecond))
	}
	// Over a shorter time, one TLS record could look like a high rate.
	previous, known := f.previous[pair]
	if span := until.Sub(previous.at); !known || span >= time.Second {
		if known {
			f.peak = max(f.peak, float64(bytes-previous.bytes)/span.Seconds())
		}
		f.previous[pair] = total{bytes, until}
	}
}

// throughput describes what a throttle did. It has had an effect if the traffic came near its limit.
func (f *fault) throughput() (text string, worked bool) {
	peak := plural.Grouped(int(f.peak))
	if f.peak < float64(f.Link.Rate)/2 {
		return fmt.Sprintf("the traffic has stayed far below the limit, at up to %s bytes/s", peak), false
	}
	return fmt.Sprintf("about %s bytes/s arrived in the busiest second", peak), true
}
