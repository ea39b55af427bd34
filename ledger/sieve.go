package ledger

import (
	"errors"
	"slices"
)

// sieve has the candidates of a scan in one section, according to the search index.
type sieve struct {
	probes []probe
	// covers is the part of a section that the scan was in last. places has its candidates, and may
	// have others of that section.
	covers  span
	places  []uint16
	builder sectionBuilder
}

// sift reports whether an entry is a candidate. If it isn't, the scan passes it and all entries up to
// the next candidate, or to the end of the section.
func (sc *scan) sift(seq uint64) (bool, error) {
	v, first := &sc.sieve, seq&^placeMask
	if !v.covers.contains(seq) {
		v.covers = span{seq, min(sc.end, first+sectionSize)}
		if sc.reverse {
			v.covers = span{max(sc.end, first), seq + 1}
		}
		if err := v.load(sc.reader); err != nil {
			return false, err
		}
	}
	i, found := slices.BinarySearch(v.places, uint16(seq&placeMask))
	switch {
	case found:
	case !sc.reverse && i < len(v.places):
		sc.pos = min(first+uint64(v.places[i]), v.covers.to)
	case !sc.reverse:
		sc.pos = v.covers.to
	case i > 0:
		sc.pos = max(first+uint64(v.places[i-1])+1, v.covers.from)
	default:
		sc.pos = v.covers.from
	}
	return found, nil
}

// spent reports whether a scan at pos has left the section.
func (v *sieve) spent(pos uint64, reverse bool) bool {
	return reverse && pos == v.covers.from || !reverse && pos == v.covers.to
}

// load finds the candidates in covers. If the index doesn't have their rows yet, it makes them.
func (v *sieve) load(r Reader) error {
	s, section := r.store, v.covers.from/sectionSize
	row := func(c column) ([]byte, error) { return s.searchRow(section, c) }
	if section >= s.indexed.Load() {
		if err := r.readSection(&v.builder, v.covers); err != nil {
			return err
		}
		row = func(c column) ([]byte, error) { return v.builder.row(c), nil }
	}
	for i, p := range v.probes {
		b, err := row(p.column)
		if errors.Is(err, errNoActors) {
			b, err = r.indexActors(&v.builder, section)
		}
		if err != nil {
			return err
		}
		places, ok := p.places(b)
		if !ok {
			return corruptAt("index", section*sectionSize, nil, "row %d of the search index is malformed", p.column)
		}
		if i > 0 {
			places = slices.DeleteFunc(places, func(place uint16) bool {
				_, both := slices.BinarySearch(v.places, place)
				return !both
			})
		}
		if v.places = places; len(places) == 0 {
			break
		}
	}
	return nil
}
