package ledger

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"
	"math"
	"slices"

	"github.com/exonode/exonode/chain"
)

// The search index divides the chain into sections. A section has one row per column, which names
// the entries that may have a value. Rows aren't exact, so a scan checks the header of each
// candidate. An entry's place is its distance from the first entry of its section.
//
// A row of numbers has the sorted values number<<12|place, each as a uvarint with its distance from
// the previous one. The row of IDs is sorted too. It keeps only as much of an ID as tells it from its
// neighbours, plus one byte:
//
//	shared:1 length:1 bytes:length place:2
//
// The first bytes of an ID, as many as shared says, are those of the previous one.
//
// Stored rows depend on everything in this file. To change it, use another searchPrefix.

const (
	placeBits   = 12
	sectionSize = 1 << placeBits
	placeMask   = sectionSize - 1
)

type column byte

const (
	columnSubject column = iota
	columnVerdict
	columnEventTime
	columnCause
	columnID // all other columns have numbers
	// Earlier releases don't write columnActor, so any section may lack that row.
	columnActor
	columns
)

// textNumber has 20 bits. A search through a million entries reads about one with another subject or actor.
func textNumber(text []byte) uint64 { return uint64(crc32.ChecksumIEEE(text) >> 12) }

// timeNumber counts in steps of 17 ms.
func timeNumber(t int64) uint64 { return uint64(max(t, 0)) >> 24 }

// causeNumber leaves room for the place.
func causeNumber(seq uint64) uint64 { return seq & (math.MaxUint64 >> placeBits) }

// sectionBuilder makes the rows of a section, or of a part of one.
type sectionBuilder struct {
	numbers [columns][]uint64
	ids     []placedID
	text    []byte // the bytes of ids
	marks   chain.Marks
}

// placedID is an ID in sectionBuilder.text.
type placedID struct {
	start uint32
	size  uint8
	place uint16
}

// reset empties the builder, but keeps its memory.
func (b *sectionBuilder) reset() {
	for c := range b.numbers {
		b.numbers[c] = b.numbers[c][:0]
	}
	b.ids, b.text = b.ids[:0], b.text[:0]
}

// add adds an entry. It doesn't keep header, whose layout may be zero.
func (b *sectionBuilder) add(seq uint64, header []byte, layout *chain.Layout) error {
	m, place := &b.marks, seq&placeMask
	if err := m.Fill(header, layout); err != nil {
		return corruptAt("header", seq, err, "cannot be decoded")
	}
	add := func(c column, number uint64) { b.numbers[c] = append(b.numbers[c], number<<placeBits|place) }
	if len(m.Subject) > 0 {
		add(columnSubject, textNumber(m.Subject))
	}
	if m.Operation != "" {
		add(columnSubject, textNumber([]byte(m.Operation)))
	}
	if len(m.Actor) > 0 {
		add(columnActor, textNumber(m.Actor))
	}
	if m.Decision != 0 {
		add(columnVerdict, uint64(m.Decision))
	}
	add(columnEventTime, timeNumber(m.EventTime))
	for _, cause := range m.Causes {
		add(columnCause, causeNumber(cause))
	}
	id := m.ID[:min(len(m.ID), math.MaxUint8)]
	b.ids = append(b.ids, placedID{uint32(len(b.text)), uint8(len(id)), uint16(place)})
	b.text = append(b.text, id...)
	return nil
}

// row returns a column's row for the entries that were added.
func (b *sectionBuilder) row(c column) []byte {
	if c == columnID {
		return b.idRow()
	}
	numbers := b.numbers[c]
	slices.Sort(numbers)
	row, previous := make([]byte, 0, 3*len(numbers)), uint64(0)
	for _, n := range numbers {
		row, previous = binary.AppendUvarint(row, n-previous), n
	}
	return row
}

func (b *sectionBuilder) idRow() []byte {
	text := func(id placedID) []byte { return b.text[id.start:][:id.size] }
	slices.SortFunc(b.ids, func(x, y placedID) int {
		if order := bytes.Compare(text(x), text(y)); order != 0 {
			return order
		}
		return int(x.place) - int(y.place)
	})
	row, shared := make([]byte, 0, 8*len(b.ids)), 0
	for i, id := range b.ids {
		whole, next := text(id), 0
		if i+1 < len(b.ids) {
			next = commonPrefix(whole, text(b.ids[i+1]))
		}
		rest := whole[shared:min(len(whole), max(shared, next)+2)]
		row = append(append(row, byte(shared), byte(len(rest))), rest...)
		row, shared = binary.BigEndian.AppendUint16(row, id.place), next
	}
	return row
}

func commonPrefix(a, b []byte) (n int) {
	for n < len(a) && n < len(b) && a[n] == b[n] {
		n++
	}
	return n
}

// probe is the part of a filter that one column answers.
type probe struct {
	column column
	// low and high are the first and last number.
	low, high uint64
	prefix    []byte // for columnID
}

// probesOf returns the probes of a filter, starting with those that tend to leave few entries.
func probesOf(f *chain.Filter) (probes []probe) {
	between := func(c column, low, high uint64) { probes = append(probes, probe{column: c, low: low, high: high}) }
	if f.HasCause {
		between(columnCause, causeNumber(f.Cause), causeNumber(f.Cause))
	}
	if f.Subject != "" {
		n := textNumber([]byte(f.Subject))
		between(columnSubject, n, n)
	}
	if f.IDPrefix != "" {
		probes = append(probes, probe{column: columnID, prefix: []byte(f.IDPrefix)})
	}
	if f.EventTimeTo != 0 {
		between(columnEventTime, timeNumber(f.EventTimeFrom), timeNumber(f.EventTimeTo))
	} else if f.EventTimeFrom != 0 {
		between(columnEventTime, timeNumber(f.EventTimeFrom), math.MaxUint64)
	}
	if f.Verdict != 0 {
		between(columnVerdict, uint64(f.Verdict), uint64(f.Verdict))
	}
	if f.Actor != "" { // last, since a missing row must be built, perhaps from the archive
		n := textNumber([]byte(f.Actor))
		between(columnActor, n, n)
	}
	return probes
}

// places returns the sorted places of the candidates in a row. ok is false if the row is malformed.
func (p *probe) places(row []byte) (places []uint16, ok bool) {
	if p.column == columnID {
		places, ok = p.idPlaces(row)
	} else {
		places, ok = p.numberPlaces(row)
	}
	slices.Sort(places)
	return places, ok
}

func (p *probe) numberPlaces(row []byte) (places []uint16, ok bool) {
	for value := uint64(0); len(row) > 0; {
		distance, n := binary.Uvarint(row)
		if n <= 0 {
			return nil, false
		}
		if value, row = value+distance, row[n:]; value>>placeBits > p.high {
			break
		}
		if value>>placeBits >= p.low {
			places = append(places, uint16(value&placeMask))
		}
	}
	return places, true
}

func (p *probe) idPlaces(row []byte) (places []uint16, ok bool) {
	// size is that of the previous ID. Its first bytes, as many as agree says, are those of the prefix.
	size, agree := 0, 0
	for len(row) > 0 {
		if len(row) < 4 || len(row) < 4+int(row[1]) || int(row[0]) > size {
			return nil, false
		}
		shared, end := int(row[0]), 2+int(row[1])
		if shared <= agree {
			agree = shared + commonPrefix(row[2:end], p.prefix[shared:])
		}
		// The row has only the beginning of an ID. If all of it agrees, the rest may agree too.
		if size = shared + end - 2; agree == min(size, len(p.prefix)) {
			places = append(places, binary.BigEndian.Uint16(row[end:])&placeMask)
		}
		row = row[end+2:]
	}
	return places, true
}
