package index

import (
	"cmp"
	"encoding/binary"
	"errors"
	"iter"
	"slices"

	"github.com/cespare/xxhash/v2"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/node/ledger/seek"
	"github.com/exonode/exonode/node/ledger/segments"
)

// The search index divides the chain into sections. A section has a summary, which stays in memory, and rows for each column.
// Together they say which of its entries match a filter, and who may see them.
//
// Stored rows depend on everything in this file and in columns.go. To change it, use other prefixes.

const (
	placeBits = 12
	// SectionSize is the number of entries in a section.
	SectionSize = 1 << placeBits
	placeMask   = SectionSize - 1
)

func sectionSpan(section uint64) span {
	return span{section * SectionSize, (section + 1) * SectionSize}
}

type column byte

const (
	// These columns have names.
	columnWorkspace column = iota
	columnKind
	columnSource
	columnPrincipal
	columnVerdict
	// columnTopic has the topics that aren't plain, or unknownTopic. It is empty for all other entries.
	columnTopic
	// These have times. The event's time is absent if it is that of the entry.
	columnTime
	columnEventTime
	columnID
	// These have hashes.
	columnSubject
	columnActor
	columnCause
	columnCalled // the subject of a guarded call
	columnSession
	columns
)

// unknownTopic stands for the topic of an act whose payload is lost.
const unknownTopic = "?"

// The index is in the ledger's table of the tiles of format 1, where releases that don't know it ignore it.
const (
	table         = "t"
	summaryPrefix = table + "\xfc"
	hashPrefix    = table + "\xfd"
	rowPrefix     = table + "\xfe"
)

func summaryKey(section uint64) []byte {
	return binary.BigEndian.AppendUint64([]byte(summaryPrefix), section)
}

func hashKey(c column, first byte, section uint64) []byte {
	return binary.BigEndian.AppendUint64(append([]byte(hashPrefix), byte(c), first), section)
}

func rowKey(section uint64, c column) []byte {
	return append(binary.BigEndian.AppendUint64([]byte(rowPrefix), section), byte(c))
}

func textHash(text []byte) uint64 { return xxhash.Sum64(text) >> (64 - hashBits) }

func causeHash(seq uint64) uint64 {
	return textHash(binary.BigEndian.AppendUint64(make([]byte, 0, 8), seq))
}

// summary says when the entries of a section were committed, and when their events happened. A row has its fields in
// order, big-endian.
type summary struct {
	Entries [1]period
	// Events has several periods, so that a late event or a wrong clock doesn't make every search look at the section.
	Events [4]period
}

// period has the first and the last of some times, and their number, which may be 0.
type period struct{ First, Last, Count int64 }

// clock returns the periods of columnTime or columnEventTime.
func (s *summary) clock(c column) []period {
	if c == columnTime {
		return s.Entries[:]
	}
	return s.Events[:]
}

// splitAtPauses divides some times into periods, at their longest pauses. It sorts them.
func splitAtPauses(times []int64, periods []period) {
	slices.Sort(times)
	pause := func(i int) int64 { return times[i] - times[i-1] }
	cuts := make([]int, 0, len(periods)) // the longest first
	for i := 1; i < len(times) && len(periods) > 1; i++ {
		at := len(cuts)
		for at > 0 && pause(cuts[at-1]) < pause(i) {
			at--
		}
		if at < len(periods)-1 && pause(i) > 0 {
			cuts = slices.Insert(cuts, at, i)
			cuts = cuts[:min(len(cuts), len(periods)-1)]
		}
	}
	slices.Sort(cuts)
	from := 0
	for i, to := range append(cuts, len(times)) {
		periods[i] = period{times[from], times[to-1], int64(to - from)}
		from = to
	}
}

// sectionBuilder makes the rows of a section, or of its first entries. It only appends to its slices, and making rows
// changes nothing. So a copy can make rows while the original grows.
type sectionBuilder struct {
	index *Index
	// entries are those that have been added.
	entries span
	names   [columnTime]namesBuilder
	times   [2][]int64
	ids     idsBuilder
	cells   [columns - columnSubject][]uint64
	marks   chain.Marks
	// erasable is for the name index, and never becomes a row. Only the open section has it.
	erasable nameCells
}

// newSectionBuilder returns a builder with room for as much as another one has, which may be nil.
func (x *Index) newSectionBuilder(section uint64, like *sectionBuilder) *sectionBuilder {
	b := &sectionBuilder{index: x, entries: span{section * SectionSize, section * SectionSize}}
	like = cmp.Or(like, b)
	n := len(like.ids.ids)
	for c := range b.names {
		values := len(like.names[c].values)
		b.names[c] = namesBuilder{make([]string, 0, values), make([]uint16, 0, n), make(map[string]uint16, values)}
	}
	for c := range b.cells {
		b.cells[c] = make([]uint64, 0, min(len(like.cells[c])*9/8, n))
	}
	for c := range b.erasable {
		b.erasable[c] = make([]uint64, 0, min(len(like.erasable[c])*9/8, n))
	}
	b.times = [2][]int64{make([]int64, 0, n), make([]int64, 0, n)}
	b.ids = idsBuilder{make([]placedID, 0, n), make([]byte, 0, len(like.ids.text)*9/8)}
	return b
}

// add adds the next entry. It doesn't keep header, whose layout may be zero. It calls envelope only for some acts. After
// an error, the builder is useless.
func (b *sectionBuilder) add(header []byte, layout *chain.Layout, envelope func() ([]byte, error)) error {
	m := &b.marks
	seq := b.entries.to
	if err := m.Fill(header, layout); err != nil {
		return b.index.corruptAt("header", seq, err, "cannot be decoded")
	}
	var topic []byte
	workspace := b.names[columnWorkspace].add(m.Workspace)
	kind := b.names[columnKind].add(m.Kind)
	if !seek.Plain(workspace, kind) {
		h, err := b.index.decodeHeader(seq, header)
		if err != nil {
			return err
		}
		if topic, err = encodeTopic(&h, envelope); err != nil {
			return err
		}
		if subject := h.OperationSubject(); subject != h.Subject {
			b.addText(columnSubject, []byte(subject))
		}
		call := seek.CallOf(&h)
		b.addText(columnCalled, []byte(call.Subject))
		b.addText(columnSession, []byte(call.Session))
	}
	b.names[columnTopic].add(topic)
	b.names[columnSource].add(m.Source)
	b.names[columnPrincipal].add(m.Principal)
	b.names[columnVerdict].add([]byte{byte(m.Decision)})
	eventTime := m.EventTime
	if eventTime == m.Time {
		eventTime = 0
	}
	b.times[0] = append(b.times[0], m.Time)
	b.times[1] = append(b.times[1], eventTime)
	b.ids.add(m.ID)
	b.addText(columnSubject, m.Subject)
	b.addText(columnActor, m.Actor)
	for _, cause := range m.Causes {
		b.addHash(columnCause, causeHash(cause))
	}
	b.entries.to++
	return nil
}

// addText adds the hash of one of the next entry's texts, unless that is empty.
func (b *sectionBuilder) addText(c column, text []byte) {
	if len(text) > 0 {
		b.addHash(c, textHash(text))
	}
}

func (b *sectionBuilder) addHash(c column, hash uint64) {
	cells := &b.cells[c-columnSubject]
	*cells = append(*cells, hashCell(hash, int(b.entries.to&placeMask)))
}

// encodeTopic fails only if the entry may become readable. Otherwise, searches read it, and meet its fault themselves.
func encodeTopic(h *chain.Header, envelope func() ([]byte, error)) ([]byte, error) {
	var unread error
	t, err := seek.TopicOf(h, func() (b []byte, _ error) {
		b, unread = envelope()
		return b, unread
	})
	switch {
	case err == nil:
		return t.Encode(), nil
	case unread != nil && !errors.As(unread, new(*chain.LostError)):
		return nil, unread
	}
	return []byte(unknownTopic), nil
}

// row returns the row of a column that has no hashes.
func (b *sectionBuilder) row(c column) []byte {
	switch {
	case c < columnTime:
		return b.names[c].row()
	case c < columnID:
		return timesRow(b.times[c-columnTime])
	}
	return b.ids.row()
}

func (b *sectionBuilder) summary() *summary {
	var s summary
	times := slices.Clone(b.times[0])
	splitAtPauses(times, s.Entries[:])
	for i := range times {
		times[i] = cmp.Or(b.times[1][i], b.times[0][i])
	}
	splitAtPauses(times, s.Events[:])
	return &s
}

// rows yields the keys and values of all rows but the summary's.
func (b *sectionBuilder) rows() iter.Seq2[[]byte, []byte] {
	return func(yield func(key, row []byte) bool) {
		section := b.entries.from / SectionSize
		for c := range columnSubject {
			if !yield(rowKey(section, c), b.row(c)) {
				return
			}
		}
		for c := columnSubject; c < columns; c++ {
			for first, row := range hashRows(b.cells[c-columnSubject]) {
				if !yield(hashKey(c, first, section), row) {
					return
				}
			}
		}
	}
}

// readSection adds entries to b, up to a sequence.
func (r Reader) readSection(b *sectionBuilder, to uint64) error {
	envelope := func() ([]byte, error) { return r.source.Part(b.entries.to, segments.Envelope) }
	return r.eachHeader(span{b.entries.to, to}, func(e *chain.Record) error { return b.add(e.Header, &chain.Layout{}, envelope) })
}

// eachHeader passes some entries to a function, with only their headers, until that fails.
func (r Reader) eachHeader(entries span, use func(*chain.Record) error) error {
	for entries.from < entries.to {
		records, err := r.records(entries, false, segments.Header)
		if err != nil {
			return err
		}
		for i := range records {
			if err := use(&records[i]); err != nil {
				return err
			}
		}
		entries.from += uint64(len(records))
	}
	return nil
}
