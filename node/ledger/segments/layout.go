package segments

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"iter"
	"slices"
	"sort"
	"strconv"
	"strings"
)

// Range is the sequences [From, To).
type Range struct{ From, To uint64 }

// Overlaps reports whether two ranges share an entry.
func (r Range) Overlaps(other Range) bool { return r.From < other.To && other.From < r.To }

func (r Range) contains(seq uint64) bool { return r.From <= seq && seq < r.To }

func (r Range) len() int { return int(r.To - r.From) }

// within returns the entries that are also in another range.
func (r Range) within(other Range) Range { return Range{max(r.From, other.From), min(r.To, other.To)} }

// first returns the entry that a read of the range begins with.
func (r Range) first(reverse bool) uint64 {
	if reverse {
		return r.To - 1
	}
	return r.From
}

// String returns the first and last sequence, as in the names of files.
func (r Range) String() string { return fmt.Sprintf("%016d-%016d", r.From, r.To-1) }

// ParseRange is the inverse of Range.String. The range must be a possible segment.
func ParseRange(text string) (r Range, ok bool) {
	first, last, _ := strings.Cut(text, "-")
	from, err1 := strconv.ParseUint(first, 10, 63)
	to, err2 := strconv.ParseUint(last, 10, 63)
	r = Range{from, to + 1}
	return r, err1 == nil && err2 == nil && from <= to && from/Length == to/Length && r.String() == text
}

// Tier is the form in which a segment is stored.
type Tier int

// These are the tiers, in the order in which entries pass through them.
const (
	Plain Tier = iota
	Compressed
	Archived
)

// Segment is a range of entries that are stored together. The newest one extends beyond the last entry.
type Segment struct {
	Range
	Tier Tier
	pack *pack // nil if Tier is Plain
}

// layout says which files have which entries. It is immutable, and follows from the files' names.
type layout struct {
	// starts has the first sequences of the plain segments, in order.
	starts []uint64
	// packs are the compressed segments, in order. stubs stand for archived ones. Stubs may overlap each
	// other, and local segments.
	packs, stubs []*pack
}

// at returns the segment that reads of an entry use. If no file has the entry, that is a plain segment whose
// files are missing, so that reads find damage, and repairs have a place to write to.
func (l *layout) at(seq uint64) Segment {
	gap := Range{seq - seq%Length, seq - seq%Length + Length}
	i := sort.Search(len(l.packs), func(i int) bool { return l.packs[i].To > seq })
	if i < len(l.packs) {
		if p := l.packs[i]; p.contains(seq) {
			return Segment{p.Range, Compressed, p}
		}
		gap.To = min(gap.To, l.packs[i].From)
	}
	if i > 0 {
		gap.From = max(gap.From, l.packs[i-1].To)
	}
	i = sort.Search(len(l.starts), func(i int) bool { return l.starts[i] > seq })
	if i < len(l.starts) {
		gap.To = min(gap.To, l.starts[i])
	}
	if i > 0 && l.starts[i-1] >= gap.From {
		return Segment{Range: Range{l.starts[i-1], gap.To}}
	}
	for _, p := range l.stubsOver(gap) {
		switch {
		case p.contains(seq):
			return Segment{Range{max(gap.From, p.From), min(gap.To, p.To)}, Archived, p}
		case p.To <= seq:
			gap.From = max(gap.From, p.To)
		default:
			gap.To = min(gap.To, p.From)
		}
	}
	return Segment{Range: gap}
}

// split yields the segments of some entries, in order or in reverse. Their ranges have only those entries.
func (l *layout) split(entries Range, reverse bool) iter.Seq[Segment] {
	return func(yield func(Segment) bool) {
		for entries.From < entries.To {
			s := l.at(entries.first(reverse))
			s.Range = s.within(entries)
			if !yield(s) {
				return
			}
			if reverse {
				entries.To = s.From
			} else {
				entries.From = s.To
			}
		}
	}
}

// stubsOver returns the stubs that overlap a range within one multiple of Length.
func (l *layout) stubsOver(r Range) (found []*pack) {
	i := sort.Search(len(l.stubs), func(i int) bool { return l.stubs[i].From >= r.From-r.From%Length })
	for ; i < len(l.stubs) && l.stubs[i].From < r.To; i++ {
		if l.stubs[i].Overlaps(r) {
			found = append(found, l.stubs[i])
		}
	}
	return found
}

func byRange(a, b *pack) int { return cmp.Or(cmp.Compare(a.From, b.From), cmp.Compare(a.To, b.To)) }

// withPack returns a copy of a sorted list in which p has replaced the pack of its range, if any.
func withPack(list []*pack, p *pack) []*pack {
	list = without(list, func(q *pack) bool { return q.Range == p.Range })
	i, _ := slices.BinarySearchFunc(list, p, byRange)
	return slices.Insert(list, i, p)
}

func without[T any](list []T, drop func(T) bool) []T {
	return slices.DeleteFunc(slices.Clone(list), drop)
}

// parseLayout returns the layout of a directory's files, and those that a crash has left over.
//
// A segment's old files are removed only after its new ones are durable. So of several forms that begin at
// the same entry, any complete one will do.
func parseLayout(names []string) (l *layout, leftovers []string) {
	l = &layout{}
	forms := map[Range][]string{} // To is 0 for a plain segment
	for _, name := range names {
		base, suffix, _ := strings.Cut(name, ".")
		r, isRange := ParseRange(base)
		first, err := strconv.ParseUint(base, 10, 63)
		switch {
		case isRange && strings.HasSuffix(suffix, draftSuffix):
			leftovers = append(leftovers, name)
		case isRange && suffix == stubSuffix:
			l.stubs = append(l.stubs, &pack{Range: r, archived: true})
		case isRange && slices.Contains(packSuffixes[:], suffix):
			forms[r] = append(forms[r], name)
		case err == nil && (name == indexFile.name(first) || name == dataFile.name(first)):
			forms[Range{From: first}] = append(forms[Range{From: first}], name)
		}
	}
	slices.SortFunc(l.stubs, byRange)
	ranges := make([]Range, 0, len(forms))
	for r := range forms {
		ranges = append(ranges, r)
	}
	slices.SortFunc(ranges, func(a, b Range) int {
		return cmp.Or(cmp.Compare(a.From, b.From), cmp.Compare(len(forms[b]), len(forms[a])), cmp.Compare(a.To, b.To))
	})
	var next uint64 // the lowest sequence at which another segment can begin
	for _, r := range ranges {
		switch {
		case r.From < next, r.To != 0 && len(forms[r]) == 1 && l.archives(r): // the latter was being evicted
			leftovers = append(leftovers, forms[r]...)
		case r.To == 0:
			l.starts = append(l.starts, r.From)
			next = r.From + 1
		default:
			l.packs = append(l.packs, &pack{Range: r})
			next = r.To
		}
	}
	return l, leftovers
}

// list reads the directory. A missing one has no files.
func (f *Files) list() (l *layout, leftovers []string, err error) {
	names, err := f.fs.List(f.dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, nil, err
	}
	l, leftovers = parseLayout(names)
	return l, leftovers, nil
}

// layout returns the current layout. The first call reads the directory.
func (f *Files) layout() (*layout, error) {
	if f.current.Load() == nil {
		l, _, err := f.list()
		if err != nil {
			return nil, err
		}
		f.current.CompareAndSwap(nil, l)
	}
	return f.current.Load(), nil
}

// rearrange publishes a changed copy of the layout, which must be loaded. Callers hold writing.
func (f *Files) rearrange(change func(*layout)) {
	next := *f.current.Load()
	change(&next)
	f.current.Store(&next)
}

// addStart notes that a plain segment begins at first. Callers hold writing.
func (f *Files) addStart(first uint64) {
	if i, found := slices.BinarySearch(f.current.Load().starts, first); !found {
		f.rearrange(func(l *layout) { l.starts = slices.Insert(slices.Clone(l.starts), i, first) })
	}
}

// At returns the segment that reads of an entry use.
func (f *Files) At(seq uint64) (Segment, error) {
	l, err := f.layout()
	if err != nil {
		return Segment{}, err
	}
	return l.at(seq), nil
}

// Below returns the segments of the first size entries, in order.
func (f *Files) Below(size uint64) (list []Segment, err error) {
	l, err := f.layout()
	for seq := uint64(0); err == nil && seq < size; seq = list[len(list)-1].To {
		list = append(list, l.at(seq))
	}
	return list, err
}

// reading runs a read on the segment of an entry. If the read fails because its files were replaced in the
// meantime, reading repeats it.
func (f *Files) reading(seq uint64, read func(Segment) error) error {
	s, err := f.At(seq)
	for err == nil {
		if err = read(s); err == nil {
			break
		}
		f.writing.Lock() // a replacement in progress ends first
		now := f.current.Load().at(seq)
		f.writing.Unlock()
		if now != s {
			s = now
			err = nil
		}
	}
	return err
}

// Bytes returns the size of a segment's local files. For an archived segment, that is its stub.
func (f *Files) Bytes(s Segment) (total int64) {
	names := []string{indexFile.name(s.From), dataFile.name(s.From)}
	if s.pack != nil {
		total = s.pack.bytes.Load()
		if total > 0 {
			return total
		}
		names = s.pack.files()
		defer func() { s.pack.bytes.Store(total) }()
	}
	for _, name := range names {
		if info, err := f.fs.Stat(f.path(name)); err == nil {
			total += info.Size()
		}
	}
	return total
}
