package index

import (
	"errors"
	"slices"

	"github.com/cockroachdb/pebble/v2"

	"github.com/exonode/exonode/node/ledger/segments"
)

// cursorFill is roughly how many sequences a cursor reads at a time.
const cursorFill = 512

// cursor walks the sequences of one posting list or hash: from pos up to end or, if reverse, from pos-1 down
// to end. It holds no iterator between fills, so a slow reader pins no memory.
type cursor struct {
	list    PostingList
	reverse bool
	// column and hash apply if list is zero. The cursor then skips missing sections.
	column column
	hash   uint64
	// erasable finds the same hash in the name index. It is nil if that has nothing for the column.
	erasable *nameLookup
	// pos is where the next fill starts. The cursor is exhausted when pos reaches end.
	pos, end uint64
	// seqs contains the sequences that were read but not taken yet.
	seqs []uint64
}

func (c *cursor) isHashed() bool { return c.list.Field == 0 }

func (c *cursor) exhausted() bool {
	if c.reverse {
		return c.pos <= c.end
	}
	return c.pos >= c.end
}

func (c *cursor) hasMore() bool { return len(c.seqs) > 0 || !c.exhausted() }

// mayHave reports whether any of the cursor's remaining sequences may lie in part. It doesn't read the database.
func (c *cursor) mayHave(part span) bool {
	switch {
	case len(c.seqs) > 0 && c.reverse:
		return c.seqs[0] >= part.from
	case len(c.seqs) > 0:
		return c.seqs[0] < part.to
	case c.reverse:
		return c.pos > part.from
	}
	return c.pos < part.to
}

// skipTo drops the sequences that a scan at pos has passed.
func (c *cursor) skipTo(pos uint64) {
	if c.reverse {
		for len(c.seqs) > 0 && c.seqs[0] >= pos {
			c.seqs = c.seqs[1:]
		}
		c.pos = min(c.pos, pos)
		return
	}
	for len(c.seqs) > 0 && c.seqs[0] < pos {
		c.seqs = c.seqs[1:]
	}
	c.pos = max(c.pos, pos)
}

// intersect removes the places that none of some cursors has in a part of a section. It gives up, and changes no place,
// if they have more than most.
func (r Reader) intersect(left *places, cursors []*cursor, part span, most int) (done bool, _ error) {
	var listed places
	for _, c := range cursors {
		start := part.from
		if c.reverse {
			start = part.to
		}
		for {
			c.skipTo(start)
			for len(c.seqs) > 0 && part.contains(c.seqs[0]) {
				listed.add(int(c.seqs[0] & placeMask))
				c.seqs = c.seqs[1:]
				most--
			}
			if most < 0 {
				return false, nil
			}
			if c.exhausted() || !c.mayHave(part) {
				break
			}
			if err := r.fill(c); err != nil {
				return false, err
			}
		}
	}
	left.intersect(&listed)
	return true, nil
}

// fill moves an empty cursor on.
func (r Reader) fill(c *cursor) (err error) {
	if c.isHashed() {
		return r.source.Read(func() error { return r.index.fillHashed(c) })
	}
	rest := segments.Range{From: c.pos, To: c.end}
	if c.reverse {
		rest = segments.Range{From: c.end, To: c.pos}
	}
	c.seqs, c.pos, err = r.source.Postings(c.list, rest, c.reverse, c.seqs)
	return err
}

// fillHashed reads the sequences of a hash in the next sections.
func (x *Index) fillHashed(c *cursor) (err error) {
	const sections = 1024
	from := c.pos / SectionSize
	to := min((c.end-1)/SectionSize+1, c.pos/SectionSize+sections)
	if c.reverse {
		to = (c.pos-1)/SectionSize + 1
		from = max(c.end/SectionSize, to-min(to, sections))
	}
	first, rest := hashBytes(c.hash)
	iter, err := x.db.NewIter(&pebble.IterOptions{LowerBound: hashKey(c.column, first, from), UpperBound: hashKey(c.column, first, to)})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, iter.Close()) }()
	start := iter.First
	step := iter.Next
	c.pos = to * SectionSize
	if c.reverse {
		start = iter.Last
		step = iter.Prev
		c.pos = from * SectionSize
	}
	for ok := start(); ok; ok = step() {
		row, err := iter.ValueAndErr()
		if err != nil {
			return err
		}
		entries := sectionSpan(seqOf(iter.Key()))
		n := len(c.seqs)
		if c.seqs, ok = appendHashed(c.seqs, row, rest, entries.from); !ok {
			return x.corruptAt("index", entries.from, nil, "a row of column %d of the search index is malformed", c.column)
		}
		if c.reverse {
			slices.Reverse(c.seqs[n:])
			entries.to = entries.from
		}
		if len(c.seqs) >= cursorFill {
			c.pos = entries.to
			break
		}
	}
	return nil
}
