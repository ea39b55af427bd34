package search

import "time"

// Range is the range [from, to). It is empty unless from is less than to.
type Range struct{ From, To uint64 }

// Size returns the number of sequences.
func (s Range) Size() uint64 { return s.To - min(s.From, s.To) }

// Cursor is the progress of one page.
type Cursor struct {
	Rest    Range // not scanned yet
	Reverse bool
	Due     time.Time
	Moved   bool // an entry has been passed
}

// Position returns where the next page starts: see page.Next.
func (c *Cursor) Position() uint64 {
	if c.Reverse {
		return c.Rest.To
	}
	return c.Rest.From
}

// MoveTo sets where the next page starts.
func (c *Cursor) MoveTo(position uint64) {
	if c.Reverse {
		c.Rest.To = position
	} else {
		c.Rest.From = position
	}
}

// MoveBefore makes the next page start with an entry.
func (c *Cursor) MoveBefore(seq uint64) {
	if c.Reverse {
		c.Rest.To = seq + 1
	} else {
		c.Rest.From = seq
	}
}

// MovePast makes the next page start after some entries.
func (c *Cursor) MovePast(entries Range) {
	if c.Reverse {
		c.Rest.To = entries.From
	} else {
		c.Rest.From = entries.To
	}
}

// Upcoming returns the next sequences, up to a number.
func (c *Cursor) Upcoming(n uint64) Range {
	n = min(n, c.Rest.Size())
	if c.Reverse {
		return Range{From: c.Rest.To - n, To: c.Rest.To}
	}
	return Range{From: c.Rest.From, To: c.Rest.From + n}
}

// Late reports whether the page's time is up.
func (c *Cursor) Late() bool { return !time.Now().Before(c.Due) }
