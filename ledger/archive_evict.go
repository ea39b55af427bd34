package ledger

import (
	"context"
	"errors"
	"sort"
	"time"

	"github.com/exonode/exonode/ledger/segments"
)

// Window says which entries a node keeps on disk although they are archived. It evicts a segment that is
// beyond either limit. A limit of 0 is none.
type Window struct {
	// Age is the age of the segment's last entry.
	Age time.Duration
	// Bytes is the size of all local segments. The oldest ones go first.
	Bytes int64
}

const (
	// keepEntries is the number of newest entries that are never evicted. A start and the search index need them.
	keepEntries = sectionSize
	// A segment is evicted only if its packs were read back within freshFor.
	freshFor = 10 * time.Minute
)

// evict removes the local segments that have left the window, and whose copies are right.
func (r *round) evict(ctx context.Context) error {
	if r.Window == (Window{}) {
		return nil
	}
	s := r.store
	list, err := s.files.Below(r.size)
	if err != nil {
		return err
	}
	var local int64
	for _, segment := range list {
		if segment.Tier != segments.Archived {
			local += s.files.Bytes(segment)
		}
	}
	evicted := 0
	for i, segment := range list {
		if segment.To+keepEntries > r.size {
			break
		}
		// Damage can keep a segment plain. It would seem to extend over its successor if that left the disk.
		if segment.Tier == segments.Plain || i > 0 && list[i-1].Tier == segments.Plain {
			continue
		}
		// Another epoch's leader may change the archive at will. A new node has no choice but to rely on it.
		if segment.Tier == segments.Archived || !r.owns && segment.From < r.head {
			continue
		}
		// During a catch-up, a start also needs the end of the chain, and the first staged entry.
		if segment.From <= r.head && r.head < segment.To+keepEntries {
			continue
		}
		newest, err := s.files.Newest(segment)
		if err != nil {
			_ = s.noted(err) // the repair reports it
			continue
		}
		if w := r.Window; (w.Bytes == 0 || local <= w.Bytes) && (w.Age == 0 || r.Now().Sub(time.Unix(0, newest)) <= w.Age) {
			break
		}
		if evicted == roundPacks {
			r.behind = true
			break
		}
		bytes := s.files.Bytes(segment)
		if done, err := r.evictIfSafe(ctx, segment); err != nil {
			return err
		} else if done {
			evicted, local = evicted+1, local-bytes
		}
	}
	return nil
}

// evictIfSafe evicts a segment if correct packs cover it. It reads them back first, unless that was done recently.
func (r *round) evictIfSafe(ctx context.Context, segment segments.Segment) (bool, error) {
	next := segment.From
	first := sort.Search(len(r.packs), func(i int) bool { return r.packs[i].From >= next-next%segments.Length })
	for _, p := range r.packs[first:] {
		if !p.Overlaps(segment.Range) {
			if p.From >= segment.To {
				break
			}
			continue
		}
		f := r.findings[p.Name]
		// Staged entries can be dropped, and with them a stub that reaches back into the chain.
		if p.From > next || f.wrong != nil || f.work.err != nil || p.From < r.head && r.head < p.To {
			return false, nil
		}
		if f.tags != p.Tags() || time.Since(f.at) > freshFor {
			if err := r.examine(ctx, p); err != nil || f.wrong != nil {
				return false, err
			}
		}
		next = max(next, p.To)
	}
	if next < segment.To {
		return false, nil
	}
	if err := errors.Join(r.Release(), r.store.Flush()); err != nil {
		return false, err
	}
	err := r.store.files.Evict(segment)
	if errors.Is(err, segments.ErrOvertaken) {
		return false, nil
	}
	return err == nil, err
}

// firstEvicted returns the first segment of a range that is only in the archive. The layout must be loaded.
func firstEvicted(files *segments.Files, entries segments.Range) (segment segments.Segment, found bool) {
	for seq := entries.From; seq < entries.To && !found; seq = segment.To {
		segment, _ = files.At(seq)
		found = segment.Tier == segments.Archived
	}
	return segment, found
}
