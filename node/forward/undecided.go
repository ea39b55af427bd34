package forward

import (
	"cmp"
	"log/slog"
)

// A filter can't decide some entries, as amount > 100 can't decide "1,250.00". A destination gets such an entry, marked, if
// server.Selection finds a match likely. The others are withheld: the same filter may be all that keeps one customer's
// entries from another. Both kinds are counted.

// Undecided counts the undecided entries before a position. It moves with the position, so a new leader counts no entry twice.
type Undecided struct {
	// Settings are those under which the entries were counted. Other settings start at zero.
	Settings string `json:"settings"`
	Marked   uint64 `json:"marked,omitempty"`
	Withheld uint64 `json:"withheld,omitempty"`
	// LastWithheld is the sequence of the last withheld entry.
	LastWithheld uint64 `json:"last_withheld,omitempty"`
}

func (u Undecided) compare(v Undecided) int {
	return cmp.Or(
		cmp.Compare(u.Withheld, v.Withheld), cmp.Compare(u.Marked, v.Marked),
		cmp.Compare(u.LastWithheld, v.LastWithheld), cmp.Compare(u.Settings, v.Settings),
	)
}

// under returns the counts that apply to a destination.
func (u Undecided) under(d *Destination) Undecided {
	if u.Settings != d.Settings {
		return Undecided{}
	}
	return u
}

// portion is what a destination gets of a range of entries.
type portion struct {
	batch []message
	// withheld has the sequences of the undecided entries that it doesn't get.
	withheld []uint64
	// end is the sequence at which the next portion starts.
	end uint64
}

// after returns the position that follows p once a destination has the part of a portion before end.
func (p Position) after(d *Destination, read *portion, end uint64) Position {
	p.Next = end
	u := &p.Undecided
	for i := range read.batch {
		if m := &read.batch[i]; m.undecided && m.sequence < end {
			u.Settings = d.Settings
			u.Marked++
		}
	}
	for _, sequence := range read.withheld {
		if sequence < end {
			u.Settings = d.Settings
			u.Withheld++
			u.LastWithheld = sequence
		}
	}
	return p
}

// advance notes a destination's new position, and warns if that passes over withheld entries.
func (f *Forwarder) advance(s route, from, to Position) {
	f.rounds.note(s.Name, to)
	if u := to.Undecided; u.Withheld > from.Undecided.Withheld {
		f.quiet.Log(f.log, s.Name+" undecided", slog.LevelWarn, "withheld entries that the destination's filter can't decide",
			slog.String("destination", s.Name), slog.Uint64("sequence", u.LastWithheld), slog.Uint64("total", u.Withheld))
	}
}
