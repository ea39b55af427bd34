package index

import (
	"github.com/cockroachdb/pebble/v2"

	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/node/ledger/seek"
	"github.com/exonode/exonode/node/ledger/segments"
)

// section reads the rows of a section, and keeps what it has decoded.
type section struct {
	reader Reader
	// first is its first entry.
	first uint64
	// summary is set if the section is stored, and open if it is in memory.
	summary *summary
	open    *sectionBuilder

	named [columnTime]*names
	timed [2][]int64
}

func (s *section) entries() int {
	if s.open != nil {
		return int(s.open.entries.to - s.first)
	}
	return SectionSize
}

func (s *section) malformed(c column) error {
	return s.reader.fail(s.reader.index.corruptAt("index", s.first, nil, "row %d of the search index is missing or malformed", c))
}

// indexRow returns a row of a section, or nil if it is missing or malformed.
func (x *Index) indexRow(key []byte, section uint64) ([]byte, error) {
	row, _, err := x.get(key)
	if pebble.IsCorruptionError(err) {
		return nil, x.corruptAt("index", section*SectionSize, err, "bytes on disk do not match their checksum")
	}
	if err != nil {
		return nil, err
	}
	return x.codec.decode(key, row), nil
}

func (r Reader) storedRow(section uint64, c column) (row []byte, _ error) {
	err := r.source.Read(func() (err error) {
		row, err = r.index.indexRow(rowKey(section, c), section)
		return err
	})
	return row, err
}

func (s *section) row(c column) ([]byte, error) {
	if s.open != nil {
		return s.open.row(c), nil
	}
	row, err := s.reader.storedRow(s.first/SectionSize, c)
	if err == nil && len(row) == 0 {
		err = s.malformed(c)
	}
	return row, err
}

func (s *section) names(c column) (*names, error) {
	if s.named[c] == nil {
		row, err := s.row(c)
		if err != nil {
			return nil, err
		}
		n, ok := decodeNames(row, s.entries())
		if !ok {
			return nil, s.malformed(c)
		}
		s.named[c] = &n
	}
	return s.named[c], nil
}

// times returns each entry's time in columnTime or columnEventTime. It uses the memory of buffers.
func (s *section) times(c column, buffers *[2][]int64) ([]int64, error) {
	i := c - columnTime
	if s.timed[i] != nil {
		return s.timed[i], nil
	}
	row, err := s.row(c)
	if err != nil {
		return nil, err
	}
	times := append(buffers[i][:0], make([]int64, s.entries())...)
	all, ok := decodeTimes(row, times)
	buffers[i] = times
	if !ok {
		return nil, s.malformed(c)
	}
	if !all && c == columnEventTime {
		committed, err := s.times(columnTime, buffers)
		if err != nil {
			return nil, err
		}
		for place, t := range times {
			if t == 0 {
				times[place] = committed[place]
			}
		}
	}
	s.timed[i] = times
	return times, nil
}

// scopeNumbers returns the numbers of an entry's workspace, kind and source.
func (s *section) scopeNumbers(place int) (numbers [3]int, _ error) {
	for c := range columnSource + 1 {
		n, err := s.names(c)
		if err != nil {
			return numbers, err
		}
		numbers[c] = n.number(place)
	}
	return numbers, nil
}

// topic returns an entry's topic, if the index knows it.
func (s *section) topic(place int) (t seek.Topic, known bool, err error) {
	topics, err := s.names(columnTopic)
	if err != nil || string(topics.value(place)) == unknownTopic {
		return t, false, err
	}
	if encoded := topics.value(place); len(encoded) > 0 {
		t, known = seek.DecodeTopic(s.first+uint64(place), encoded)
		if !known {
			err = s.malformed(columnTopic)
		}
		return t, known, err
	}
	numbers, err := s.scopeNumbers(place)
	if err != nil {
		return t, false, err
	}
	name := func(c column) string { return string(s.named[c].values[numbers[c]]) }
	scope := gates.Scope{Workspace: name(columnWorkspace), Kind: name(columnKind), Source: name(columnSource)}
	return seek.Topic{Sequence: s.first + uint64(place), Entry: scope}, true, nil
}

// withHash returns the entries whose cells have a hash.
func withHash(cells []uint64, hash uint64) (p places) {
	for _, cell := range cells {
		if cell>>placeBits == hash {
			p.add(int(cell & placeMask))
		}
	}
	return p
}

// Topic returns the topic of an entry. It reads the entry only if the search index lacks that.
func (r Reader) Topic(seq uint64) (seek.Topic, error) {
	if sum := r.index.summaries().of(seq / SectionSize); sum != nil {
		s := section{reader: r, first: seq &^ placeMask, summary: sum}
		if t, known, err := s.topic(int(seq & placeMask)); known || err != nil {
			return t, err
		}
	}
	h, err := r.headerAt(seq)
	if err != nil {
		return seek.Topic{}, err
	}
	return seek.TopicOf(&h, func() ([]byte, error) { return r.source.Part(seq, segments.Envelope) })
}
