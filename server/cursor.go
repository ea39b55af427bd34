package server

import "time"

// sequences is the range [from, to). It is empty unless from is less than to.
type sequences struct{ from, to uint64 }

// size returns the number of sequences.
func (s sequences) size() uint64 { return s.to - min(s.from, s.to) }

// cursor is the progress of one page.
type cursor struct {
	rest    sequences // not scanned yet
	reverse bool
	due     time.Time
	moved   bool // an entry has been passed
}

// position returns where the next page starts: see page.next.
func (c *cursor) position() uint64 {
	if c.reverse {
		return c.rest.to
	}
	return c.rest.from
}

// moveTo sets where the next page starts.
func (c *cursor) moveTo(position uint64) {
	if c.reverse {
		c.rest.to = position
	} else {
		c.rest.from = position
	}
}

// moveBefore makes the next page start with an entry.
func (c *cursor) moveBefore(seq uint64) {
	if c.reverse {
		c.rest.to = seq + 1
	} else {
		c.rest.from = seq
	}
}

// movePast makes the next page start after some entries.
func (c *cursor) movePast(entries sequences) {
	if c.reverse {
		c.rest.to = entries.from
	} else {
		c.rest.from = entries.to
	}
}

// upcoming returns the next sequences, up to a number.
func (c *cursor) upcoming(n uint64) sequences {
	n = min(n, c.rest.size())
	if c.reverse {
		return sequences{from: c.rest.to - n, to: c.rest.to}
	}
	return sequences{from: c.rest.from, to: c.rest.from + n}
}

// late reports whether the page's time is up.
func (c *cursor) late() bool { return !time.Now().Before(c.due) }
