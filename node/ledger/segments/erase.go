package segments

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// Place identifies a part of an entry.
type Place struct {
	Sequence uint64
	Part     Part
}

// EraseError means that Erase missed some envelopes. It has overwritten the others, and later writes are still
// possible.
type EraseError struct {
	// Missed are those whose records are damaged.
	Missed []Place
	// Damage describes one of these records, if there are any.
	Damage *DamageError
	// Kept are those that a pack, a stub or a draft may have. They are gone once these are made anew.
	Kept []Place
}

// Error implements error.
func (e *EraseError) Error() string {
	if e.Damage == nil {
		return fmt.Sprintf("%d envelopes are in compressed segments", len(e.Kept))
	}
	return fmt.Sprintf("%d envelopes were not erased: %v", len(e.Missed), e.Damage)
}

// Unwrap returns Damage, if there is any.
func (e *EraseError) Unwrap() error {
	if e.Damage == nil {
		return nil
	}
	return e.Damage
}

// Erase durably overwrites envelopes in plain segments. A crash can leave them damaged: call it again before
// reading them.
func (f *Files) Erase(places []Place) error {
	l, err := f.layout()
	if err != nil {
		return err
	}
	places = slices.SortedFunc(slices.Values(places), func(a, b Place) int { return cmp.Compare(a.Sequence, b.Sequence) })
	var left EraseError
	err = f.write(func() (err error) {
		l = f.current.Load()
		for len(places) > 0 && err == nil {
			s := l.at(places[0].Sequence)
			n, _ := slices.BinarySearchFunc(places, s.To, func(p Place, to uint64) int { return cmp.Compare(p.Sequence, to) })
			err = f.eraseIn(l, s, places[:n], &left)
			places = places[n:]
		}
		// A file that was removed would still show the envelope to its readers.
		return errors.Join(err, f.readers.close())
	})
	if err == nil && len(left.Missed)+len(left.Kept) > 0 {
		return &left
	}
	return err
}

// eraseIn is Erase for the places of one segment. Callers hold writing.
func (f *Files) eraseIn(l *layout, s Segment, places []Place, left *EraseError) error {
	for _, p := range places {
		if slices.ContainsFunc(f.drafts, func(d *Draft) bool { return d.contains(p.Sequence) }) || f.packed(l, p) {
			left.Kept = append(left.Kept, p)
		}
	}
	if s.Tier != Plain {
		return nil
	}
	return f.change(dataFile, s.From, func(w vfs.File) error {
		for _, p := range places {
			if err := f.erase(w, s.From, p); errors.As(err, &left.Damage) {
				left.Missed = append(left.Missed, p)
			} else if err != nil {
				return err
			}
		}
		return nil
	})
}

// Packed reports whether a pack or a stub may have an envelope.
func (f *Files) Packed(p Place) bool {
	l, err := f.layout()
	return err != nil || f.packed(l, p)
}

func (f *Files) packed(l *layout, p Place) bool {
	packs := l.stubsOver(Range{p.Sequence, p.Sequence + 1})
	if s := l.at(p.Sequence); s.Tier == Compressed {
		packs = append(packs, s.pack)
	}
	return slices.ContainsFunc(packs, func(q *pack) bool { return f.Holds(Segment{pack: q}, p) })
}

// Holds reports whether a compressed or archived segment may have an envelope. It doesn't ask the archive.
func (f *Files) Holds(s Segment, p Place) bool {
	if !s.pack.contains(p.Sequence) {
		return false
	}
	t, err := f.table(s.pack, payloads)
	return err != nil || t.has(s.pack.Range, p)
}

// Erased reports whether an envelope is certainly in no file, and not expected in the archive.
func (f *Files) Erased(p Place) bool {
	l, err := f.layout()
	if err != nil || f.packed(l, p) {
		return false
	}
	if l.at(p.Sequence).Tier != Plain {
		return true
	}
	b, err := f.Part(p.Sequence, p.Part)
	return b == nil && err == nil
}

func (f *Files) erase(w vfs.File, first uint64, p Place) error {
	l, err := f.locate(first, p.Sequence, p.Sequence+1)
	if err != nil || l[0].sizes[p.Part] == 0 {
		return err
	}
	_, err = w.WriteAt(l[0].erased(p.Part), l[0].start(p.Part))
	return err
}
