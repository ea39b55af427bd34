package index

import (
	"cmp"
	"encoding/binary"
	"hash/crc32"
	"iter"
	"math"
	"slices"

	"github.com/cockroachdb/pebble/v2"

	"github.com/exonode/exonode/chain"
)

// Release a88cfd9c has another search index, which it fills in from the headers if that is missing. This build never
// extends that index. It searches it where its own lacks a section, and deletes it once its own is complete.
//
// A section has five rows. The last one has IDs. The others have the sorted values number<<12|place, each as a uvarint
// with its distance from the previous one.

const oldPrefix = table + "\xff"

func oldKey(section uint64, c int) []byte {
	return append(binary.BigEndian.AppendUint64([]byte(oldPrefix), section), byte(c))
}

func oldSubject(text []byte) uint64 { return uint64(crc32.ChecksumIEEE(text) >> 12) }
func oldTime(t int64) uint64        { return uint64(max(t, 0)) >> 24 }
func oldCause(seq uint64) uint64    { return seq & (math.MaxUint64 >> placeBits) }

// The rows of a section.
const (
	oldSubjects = iota
	oldVerdicts
	oldEventTimes
	oldCauses
	oldIDs
)

// narrowByOldIndex removes the entries of a section that the old index rules out. A row that is missing or malformed rules out
// nothing.
func (r Reader) narrowByOldIndex(left *places, section uint64, f *chain.Filter) error {
	subject := oldSubject([]byte(f.Subject))
	for c, wanted := range [...]struct {
		given     bool
		low, high uint64
	}{
		oldSubjects:   {f.Subject != "", subject, subject},
		oldVerdicts:   {f.Verdict != 0, uint64(f.Verdict), uint64(f.Verdict)},
		oldEventTimes: {f.EventTimeFrom != 0 || f.EventTimeTo != 0, oldTime(f.EventTimeFrom), oldTime(cmp.Or(f.EventTimeTo, math.MaxInt64))},
		oldCauses:     {f.HasCause, oldCause(f.Cause), oldCause(f.Cause)},
		oldIDs:        {given: f.IDPrefix != ""},
	} {
		if !wanted.given {
			continue
		}
		row, found, err := r.oldRow(section, c)
		if err != nil {
			return err
		}
		if !found {
			continue
		}
		var possible places
		var ok bool
		if c == oldIDs {
			possible, _, ok = idPlaces(row, []byte(f.IDPrefix))
		} else {
			possible, ok = oldPlaces(row, wanted.low, wanted.high)
		}
		if ok {
			left.intersect(&possible)
		}
	}
	return nil
}

func (r Reader) oldRow(section uint64, c int) (row []byte, found bool, err error) {
	err = r.source.Read(func() (err error) {
		row, found, err = r.index.get(oldKey(section, c))
		return err
	})
	return row, found, err
}

// oldPlaces returns the entries that have a number from low to high in a row.
func oldPlaces(row []byte, low, high uint64) (p places, ok bool) {
	var value uint64
	for len(row) > 0 {
		var step uint64
		if step, row, ok = takeUvarint(row); !ok {
			return p, false
		}
		value += step
		if number := value >> placeBits; low <= number && number <= high {
			p.add(int(value & placeMask))
		}
	}
	return p, true
}

// oldSection makes the rows of a section.
type oldSection struct {
	index *Index
	// numbers has subjects, verdicts, event times and causes.
	numbers [oldIDs][]uint64
	ids     idsBuilder
	marks   chain.Marks
}

// newOldSection returns an empty section with room for typical entries.
func (x *Index) newOldSection() *oldSection {
	o := &oldSection{index: x, ids: idsBuilder{make([]placedID, 0, SectionSize), make([]byte, 0, 40*SectionSize)}}
	for c := range o.numbers[:oldCauses] {
		o.numbers[c] = make([]uint64, 0, SectionSize)
	}
	return o
}

// add adds the next entry.
func (o *oldSection) add(e *chain.Record) error {
	m := &o.marks
	if err := m.Read(e.Header); err != nil {
		return o.index.corruptAt("header", e.Sequence, err, "cannot be decoded")
	}
	add := func(c int, number uint64) {
		o.numbers[c] = append(o.numbers[c], number<<placeBits|e.Sequence&placeMask)
	}
	for _, subject := range [...][]byte{m.Subject, []byte(m.Operation)} {
		if len(subject) > 0 {
			add(oldSubjects, oldSubject(subject))
		}
	}
	if m.Decision != 0 {
		add(oldVerdicts, uint64(m.Decision))
	}
	add(oldEventTimes, oldTime(m.EventTime))
	for _, cause := range m.Causes {
		add(oldCauses, oldCause(cause))
	}
	o.ids.add(m.ID)
	return nil
}

// rows yields the keys and values of a section's rows.
func (o *oldSection) rows(section uint64) iter.Seq2[[]byte, []byte] {
	return func(yield func(key, row []byte) bool) {
		for c, numbers := range o.numbers {
			slices.Sort(numbers)
			row := []byte{}
			previous := uint64(0)
			for _, n := range numbers {
				row = binary.AppendUvarint(row, n-previous)
				previous = n
			}
			if !yield(oldKey(section, c), row) {
				return
			}
		}
		yield(oldKey(section, oldIDs), o.ids.row(true))
	}
}

// oldSections returns the number of sections in the old index.
func (x *Index) oldSections() (uint64, error) {
	key, err := x.lastKey([]byte(oldPrefix), keyAfter([]byte(oldPrefix)))
	if err != nil || key == nil {
		return 0, err
	}
	if len(key) != len(oldPrefix)+8+1 || seqOf(key[:len(key)-1]) >= x.store.Size()/SectionSize {
		return 0, x.corrupt("index", nil, "row %q of the search index is malformed, or beyond the head", key)
	}
	return seqOf(key[:len(key)-1]) + 1, nil
}

func (x *Index) dropOldIndex() error {
	return x.store.Write("delete the old search index", func() error {
		from := []byte(oldPrefix)
		to := keyAfter([]byte(oldPrefix))
		if key, err := x.lastKey(from, to); err != nil || key == nil {
			return err
		}
		return x.db.DeleteRange(from, to, pebble.NoSync)
	})
}
