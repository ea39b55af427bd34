package diskqueue

import (
	"cmp"
	"errors"
	"fmt"
	"path/filepath"
	"slices"

	"github.com/exonode/exonode/internal/files/atomicfile"
)

// Open opens the queue in a directory, and creates the directory if it doesn't exist. It cuts off a
// torn end. The error is a *CorruptError if a file is damaged, and wraps ErrLocked if the directory
// is in use.
func Open(dir string, options Options) (*Queue, error) {
	if options.MaxBytes < 0 || options.SegmentBytes < 0 {
		return nil, errors.New("outbox: a size is negative")
	}
	options.MaxBytes = cmp.Or(options.MaxBytes, 256<<20)
	options.SegmentBytes = cmp.Or(options.SegmentBytes, 4<<20)
	if err := makeDir(dir); err != nil {
		return nil, fmt.Errorf("outbox: %w", err)
	}
	unlock, err := atomicfile.Lock(filepath.Join(dir, lockName))
	if errors.Is(err, atomicfile.ErrLocked) {
		err = fmt.Errorf("%s: %w", dir, ErrLocked)
	}
	if err != nil {
		return nil, fmt.Errorf("outbox: %w", err)
	}
	q, err := openLocked(dir, options)
	damage, damaged := errors.AsType[*CorruptError](err)
	if damaged && options.Damaged != nil {
		options.Damaged(damage)
		if err = Repair(dir, options); err == nil {
			q, err = openLocked(dir, options)
		}
	}
	if err != nil {
		return nil, errors.Join(err, unlock())
	}
	q.unlock = unlock
	return q, nil
}

func openLocked(dir string, options Options) (*Queue, error) {
	q := &Queue{fs: options.files(dir), options: options, writing: make(chan struct{}, 1), grown: make(chan struct{})}
	if err := q.recover(); err != nil {
		q.retireAll()
		return nil, err
	}
	return q, nil
}

// files returns a queue's directory.
func (o Options) files(dir string) FS {
	if o.Wrap != nil {
		return o.Wrap(osFS(dir))
	}
	return osFS(dir)
}

func (q *Queue) retireAll() {
	for _, s := range q.segments {
		q.retire(s.file)
	}
}

// recover reads the directory and repairs what a crash left torn.
func (q *Queue) recover() error {
	firsts, err := q.list()
	if err != nil {
		return fmt.Errorf("outbox: %w", err)
	}
	contents, err := q.loadAll(firsts)
	if err != nil {
		return err
	}
	if len(contents) == 0 {
		s, err := q.createSegment(1, 0)
		if err != nil {
			return fmt.Errorf("outbox: %w", err)
		}
		q.segments = []*segment{s}
		return nil
	}
	if err := q.index(contents); err != nil {
		return err
	}
	// Items that a crash left readable but unsynced count from here on, so sync them.
	if err := q.segments[len(q.segments)-1].file.Sync(); err != nil {
		return fmt.Errorf("outbox: %w", err)
	}
	if err := q.fs.Sync(); err != nil {
		return fmt.Errorf("outbox: %w", err)
	}
	q.durableAck = q.acked
	return q.compact()
}

// list returns the first IDs of all segments, sorted.
func (q *Queue) list() ([]uint64, error) {
	names, err := q.fs.List()
	if err != nil {
		return nil, err
	}
	var firsts []uint64
	for _, name := range names {
		if first, ok := parseSegmentName(name); ok {
			firsts = append(firsts, first)
		}
	}
	slices.Sort(firsts)
	return firsts, nil
}

// loadAll loads the segments, and finds the last acknowledged item.
func (q *Queue) loadAll(firsts []uint64) (contents []parsed, err error) {
	for i, first := range firsts {
		p, err := q.load(first, i == len(firsts)-1)
		if err != nil {
			return nil, err
		}
		if p != nil {
			contents = append(contents, *p)
			q.acked = max(q.acked, p.acked)
		}
	}
	return contents, nil
}

// load opens and reads a segment. If the newest segment has no complete header yet, load removes it
// and returns nil.
func (q *Queue) load(first uint64, newest bool) (*parsed, error) {
	name := segmentName(first)
	f, size, err := q.fs.Open(name, false)
	if err != nil {
		return nil, fmt.Errorf("outbox: %w", err)
	}
	s := &segment{name: name, file: &sharedFile{File: f}, first: first}
	q.segments = append(q.segments, s)
	data := make([]byte, size)
	if n, err := f.ReadAt(data, 0); n < len(data) {
		return nil, fmt.Errorf("outbox: read %s: %w", name, err)
	}
	p, err := parseSegment(data)
	damage, damaged := errors.AsType[*CorruptError](err)
	switch {
	case damaged:
		damage.File = name
		return nil, damage
	case err != nil && !newest:
		return nil, &CorruptError{File: name, Offset: p.end, What: err.Error()}
	case err != nil && p.end == 0:
		q.segments = q.segments[:len(q.segments)-1]
		q.retire(s.file)
		if err := q.fs.Remove(name); err != nil {
			return nil, fmt.Errorf("outbox: %w", err)
		}
		return nil, nil
	case err != nil && q.options.Damaged != nil && !isCutOff(data[p.end:], p.salt): // it may have been synced
		return nil, &CorruptError{File: name, Offset: p.end, What: err.Error()}
	case err != nil:
		if err := f.Truncate(p.end); err != nil {
			return nil, fmt.Errorf("outbox: %w", err)
		}
	}
	if p.first != first {
		return nil, &CorruptError{File: name, What: fmt.Sprintf("its header says that it starts with item %d", p.first)}
	}
	s.salt = p.salt
	s.size = p.end
	s.last = first + uint64(len(p.records)) - 1
	return &p, nil
}

// index finds the waiting items. There must be no gap between them. Older segments may have gaps:
// removing them isn't synced, so a crash may bring some of them back.
func (q *Queue) index(contents []parsed) error {
	next := q.acked + 1
	for i, p := range contents {
		s := q.segments[i]
		if i > 0 && q.segments[i-1].last >= s.first || s.last >= next && s.first > next {
			return &CorruptError{File: s.name, What: fmt.Sprintf("it starts with item %d, want %d", s.first, next)}
		}
		for j, r := range p.records {
			if s.first+uint64(j) < next {
				continue
			}
			at := ref{file: s.file, offset: r.offset, size: r.size}
			q.refs = append(q.refs, at)
			q.bytes += at.cost()
			next++
		}
	}
	if last := q.segments[len(q.segments)-1]; last.last+1 != next {
		return &CorruptError{File: last.name, What: fmt.Sprintf("it ends with item %d, want %d", last.last, next-1)}
	}
	return nil
}
