package index

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"iter"
	"math/bits"
	"slices"
)

// This file has the formats of the search index's rows. section.go says which column has which. A row describes the
// entries of one section, and an entry's place is its distance from the first of them.

// places is a set of places.
type places [SectionSize / 64]uint64

// placesOf returns the places of some entries of one section.
func placesOf(entries span) (p places) {
	from := entries.from & placeMask
	to := (entries.to-1)&placeMask + 1
	for from < to {
		firstBit := from % 64
		n := min(to-from, 64-firstBit)
		p[from/64] = (1<<n - 1) << firstBit
		from += n
	}
	return p
}

func (p *places) add(place int)      { p[place/64] |= 1 << (place % 64) }
func (p *places) remove(place int)   { p[place/64] &^= 1 << (place % 64) }
func (p *places) has(place int) bool { return p[place/64]&(1<<(place%64)) != 0 }
func (p *places) empty() bool        { return *p == places{} }

func (p *places) intersect(other *places) {
	for i := range p {
		p[i] &= other[i]
	}
}

func (p *places) unite(other *places) {
	for i := range p {
		p[i] |= other[i]
	}
}

func (p *places) subtract(other *places) {
	for i := range p {
		p[i] &^= other[i]
	}
}

func (p *places) size() (n int) {
	for _, word := range p {
		n += bits.OnesCount64(word)
	}
	return n
}

// all yields the places in ascending order. The loop may remove the one that it is at.
func (p *places) all() iter.Seq[int] {
	return func(yield func(int) bool) {
		for i, word := range p {
			for ; word != 0; word &= word - 1 {
				if !yield(64*i + bits.TrailingZeros64(word)) {
					return
				}
			}
		}
	}
}

// keep removes the places that fail a test.
func (p *places) keep(test func(place int) bool) {
	for place := range p.all() {
		if !test(place) {
			p.remove(place)
		}
	}
}

// A row of names has the distinct values of a field, and then the number of each entry's value. The numbers take no bytes
// if there is one value, one byte for up to 256 values, and otherwise two:
//
//	values:uvarint  (length:uvarint bytes:length)...  number...

type namesBuilder struct {
	values  []string
	numbers []uint16
	known   map[string]uint16
}

// add adds the next entry's value, and returns it as a string.
func (b *namesBuilder) add(value []byte) string {
	var number uint16
	if n := len(b.numbers); n > 0 && b.values[b.numbers[n-1]] == string(value) {
		number = b.numbers[n-1]
	} else if known, ok := b.known[string(value)]; ok {
		number = known
	} else {
		number = uint16(len(b.values))
		b.values = append(b.values, string(value))
		b.known[b.values[number]] = number
	}
	b.numbers = append(b.numbers, number)
	return b.values[number]
}

func numberWidth(values int) int { return (bits.Len(uint(values-1)) + 7) / 8 }

func (b *namesBuilder) row() []byte {
	width := numberWidth(len(b.values))
	row := binary.AppendUvarint(make([]byte, 0, 16*len(b.values)+width*len(b.numbers)), uint64(len(b.values)))
	for _, value := range b.values {
		row = binary.AppendUvarint(row, uint64(len(value)))
		row = append(row, value...)
	}
	if width == 0 {
		return row
	}
	for _, number := range b.numbers {
		row = append(row, byte(number))
		if width == 2 {
			row = append(row, byte(number>>8))
		}
	}
	return row
}

// names is a row of names.
type names struct {
	values  [][]byte
	numbers []byte
}

// decodeNames decodes a row for a number of entries.
func decodeNames(row []byte, entries int) (n names, ok bool) {
	count, row, ok := takeUvarint(row)
	if !ok || count == 0 || count > SectionSize {
		return n, false
	}
	n.values = make([][]byte, count)
	for i := range n.values {
		size, rest, ok := takeUvarint(row)
		if !ok || size > uint64(len(rest)) {
			return n, false
		}
		n.values[i] = rest[:size]
		row = rest[size:]
	}
	n.numbers = row
	return n, len(row) == entries*numberWidth(len(n.values))
}

// number returns the index of an entry's value.
func (n *names) number(place int) int {
	switch last := len(n.values) - 1; {
	case last == 0:
		return 0
	case last < 256:
		return min(int(n.numbers[place]), last)
	default:
		return min(int(binary.LittleEndian.Uint16(n.numbers[2*place:])), last)
	}
}

func (n *names) value(place int) []byte { return n.values[n.number(place)] }

// having returns those of the row's entries whose value passes a test.
func (n *names) having(test func(value []byte) bool, entries int) (p places) {
	passes := make([]uint64, len(n.values)) // 0 or 1, so that the loop over all entries has no branch
	some := false
	for i, value := range n.values {
		if test(value) {
			passes[i] = 1
			some = true
		}
	}
	if !some {
		return p
	}
	for place := range entries {
		p[place/64] |= passes[n.number(place)] << (place % 64)
	}
	return p
}

// A row of times has a unit in nanoseconds, and then a uvarint for each entry. That is 0 if the entry has no time, and
// otherwise one more than the zigzag form of its distance from the previous time, in units.

func timesRow(times []int64) []byte {
	unit := int64(1e9)
	for i := 0; i < len(times) && unit > 1; i++ {
		for times[i]%unit != 0 {
			unit /= 1000
		}
	}
	row := binary.AppendUvarint(make([]byte, 0, 4*len(times)), uint64(unit))
	previous := int64(0)
	for _, t := range times {
		if t == 0 {
			row = append(row, 0)
			continue
		}
		distance := t - previous
		previous = t
		if unit > 1 {
			distance /= unit
		}
		row = binary.AppendUvarint(row, zigzag(distance)+1)
	}
	return row
}

// zigzag maps 0, -1, 1, -2 and so on to 0, 1, 2, 3, so that small numbers take few bytes. unzigzag undoes that.
func zigzag(n int64) uint64   { return uint64(n<<1 ^ n>>63) }
func unzigzag(n uint64) int64 { return int64(n>>1) ^ -int64(n&1) }

// decodeTimes sets the times of the entries that have one, and reports whether all have.
func decodeTimes(row []byte, times []int64) (all, ok bool) {
	unit, row, ok := takeUvarint(row)
	all = true
	previous := int64(0)
	for i := range times {
		code, n := binary.Uvarint(row)
		if n <= 0 {
			return false, false
		}
		row = row[n:]
		if code == 0 {
			all = false
			continue
		}
		previous += unzigzag(code-1) * int64(unit)
		times[i] = previous
	}
	return all, ok && len(row) == 0
}

// A column of hashes has a row for each first byte of a hash. Its keys sort by that byte and then by section, so a search
// reads a 256th of the column, all in one place. The row has the other five bytes of each hash, with its places:
//
//	hash:5  place:2                             for one entry
//	hash:5  0x8000+entries:2  place:2...        for several
//
// In a chain with a billion different values, one search in 280,000 meets another value with the same hash.

const (
	hashBits = 48
	// restBytes is the size of a hash without its first byte.
	restBytes = hashBits/8 - 1
	several   = 0x8000
)

// hashCell combines a hash and a place, so that cells sort by both.
func hashCell(hash uint64, place int) uint64 { return hash<<placeBits | uint64(place) }

// hashBytes returns the first byte of a hash, and the others.
func hashBytes(hash uint64) (first byte, rest [restBytes]byte) {
	var b [8]byte
	binary.BigEndian.PutUint64(b[:], hash)
	return b[7-restBytes], [restBytes]byte(b[8-restBytes:])
}

// hashRows yields the rows that aren't empty, by their first byte. It reuses their memory.
func hashRows(cells []uint64) iter.Seq2[byte, []byte] {
	return func(yield func(byte, []byte) bool) {
		cells := slices.Clone(cells)
		slices.Sort(cells)
		cells = slices.Compact(cells)
		var row []byte
		for len(cells) > 0 {
			hash := cells[0] >> placeBits
			n := 1
			for n < len(cells) && cells[n]>>placeBits == hash {
				n++
			}
			first, rest := hashBytes(hash)
			row = append(row, rest[:]...)
			if n > 1 {
				row = binary.BigEndian.AppendUint16(row, several+uint16(n))
			}
			for _, cell := range cells[:n] {
				row = binary.BigEndian.AppendUint16(row, uint16(cell&placeMask))
			}
			cells = cells[n:]
			sameRow := len(cells) > 0 && byte(cells[0]>>(placeBits+8*restBytes)) == first
			if sameRow {
				continue
			}
			if !yield(first, row) {
				return
			}
			row = row[:0]
		}
	}
}

// appendHashed appends the sequences that have a hash, from a row of the section that begins at an entry.
func appendHashed(seqs []uint64, row []byte, rest [restBytes]byte, first uint64) (_ []uint64, ok bool) {
	for len(row) >= restBytes+2 {
		from := restBytes
		n := 1
		if count := int(binary.BigEndian.Uint16(row[restBytes:])); count >= several {
			from = restBytes + 2
			n = count - several
		}
		if len(row) < from+2*n {
			return seqs, false
		}
		if [restBytes]byte(row) == rest {
			for i := range n {
				seqs = append(seqs, first+uint64(binary.BigEndian.Uint16(row[from+2*i:])&placeMask))
			}
			return seqs, true
		}
		row = row[from+2*n:]
	}
	return seqs, len(row) == 0
}

// The row of IDs is sorted. It keeps only as much of an ID as tells it from its neighbours, and a few bytes more:
//
//	shared:1 length:1 bytes:length place:2
//
// The first bytes of an ID, as many as shared says, are those of the previous one. place has the bit wholeID if nothing
// of the ID is left out.

const wholeID = 0x8000

// idsBuilder makes a row of IDs.
type idsBuilder struct {
	ids  []placedID
	text []byte // the bytes of ids
}

// placedID is an ID in idsBuilder.text.
type placedID struct {
	start uint32
	size  uint8
	place uint16
}

// add adds the next entry's ID.
func (b *idsBuilder) add(id []byte) {
	id = id[:min(len(id), 255)]
	b.ids = append(b.ids, placedID{uint32(len(b.text)), uint8(len(id)), uint16(len(b.ids))})
	b.text = append(b.text, id...)
}

func (b *idsBuilder) of(id placedID) []byte { return b.text[id.start:][:id.size] }

// sorted returns the IDs in order, and equal ones by place. It first sorts numbers with the bytes at which the IDs begin to
// differ, which is much faster.
func (b *idsBuilder) sorted() []placedID {
	common := 255
	keys := make([]uint64, len(b.ids))
	ids := make([]placedID, len(b.ids))
	for _, id := range b.ids {
		common = commonPrefix(b.of(id)[:min(common, int(id.size))], b.of(b.ids[0]))
	}
	for i, id := range b.ids {
		var first [8]byte
		copy(first[:], b.of(id)[common:])
		keys[i] = binary.BigEndian.Uint64(first[:])&^placeMask | uint64(i)
	}
	slices.Sort(keys)
	from := 0
	for i, key := range keys {
		ids[i] = b.ids[key&placeMask]
		lastWithTheseBytes := i+1 == len(keys) || keys[i+1]&^placeMask != key&^placeMask
		if lastWithTheseBytes {
			slices.SortFunc(ids[from:i+1], b.compare)
			from = i + 1
		}
	}
	return ids
}

func (b *idsBuilder) compare(x, y placedID) int {
	return cmp.Or(bytes.Compare(b.of(x), b.of(y)), cmp.Compare(x.place, y.place))
}

// row returns the section's row of IDs.
func (b *idsBuilder) row() []byte {
	ids := b.sorted()
	row := make([]byte, 0, 12*len(ids))
	shared := 0
	for i, id := range ids {
		whole := b.of(id)
		next := 0
		if i+1 < len(ids) {
			next = commonPrefix(whole, b.of(ids[i+1]))
		}
		end := max(shared, next)
		if end < 2 { // nothing shows where such IDs begin to differ
			end = 40
		} else {
			end += 5
		}
		if end >= len(whole) && len(whole) < 255 {
			id.place |= wholeID
		}
		rest := whole[shared:min(len(whole), end)]
		row = append(row, byte(shared), byte(len(rest)))
		row = append(row, rest...)
		row = binary.BigEndian.AppendUint16(row, id.place)
		shared = next
	}
	return row
}

func commonPrefix(a, b []byte) (n int) {
	for n < len(a) && n < len(b) && a[n] == b[n] {
		n++
	}
	return n
}

// idPlaces returns the entries whose IDs may have a prefix, and those among them for which the row proves it.
func idPlaces(row, prefix []byte) (may, do places, ok bool) {
	// size is that of the previous ID. Its first bytes, as many as agree says, are those of the prefix.
	size := 0
	agree := 0
	for len(row) > 0 {
		if len(row) < 4 || len(row) < 4+int(row[1]) || int(row[0]) > size {
			return may, do, false
		}
		shared := int(row[0])
		end := 2 + int(row[1])
		if shared <= agree {
			agree = shared + commonPrefix(row[2:end], prefix[shared:])
		}
		// The row has only the beginning of an ID. If all of it agrees, the rest may agree too.
		size = shared + end - 2
		place := int(binary.BigEndian.Uint16(row[end:]))
		if agree == len(prefix) {
			may.add(place & placeMask)
			do.add(place & placeMask)
		} else if agree == size && place&wholeID == 0 {
			may.add(place & placeMask)
		}
		row = row[end+2:]
	}
	return may, do, true
}
