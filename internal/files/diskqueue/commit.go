package diskqueue

import (
	"crypto/rand"
	"encoding/binary"
	"fmt"
)

// batch is a group of items that one write and one sync make durable.
type batch struct {
	items [][]byte
	size  int64         // of the body
	done  chan struct{} // closed once first and err are set
	first uint64        // the ID of items[0]
	err   error
}

// segment is an open file of items.
type segment struct {
	name  string
	file  *sharedFile
	salt  uint32
	first uint64
	last  uint64 // first-1 if it has no items
	size  int64
}

// join adds items to the next batch. The caller that opens a batch leads it: it must take and commit
// the batch once the previous ones are written. last is the position of the caller's last item in the
// batch, from 1.
func (q *Queue) join(items [][]byte, size int64) (b *batch, leads bool, last uint64, err error) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for q.pending != nil && q.pending.size+size > maxBody {
		full := q.pending
		q.mu.Unlock()
		<-full.done
		q.mu.Lock()
	}
	if q.err != nil {
		return nil, false, 0, q.err
	}
	if q.bytes+size > q.options.MaxBytes {
		return nil, false, 0, fmt.Errorf("outbox: %w: %d bytes wait, at most %d", ErrFull, q.bytes, q.options.MaxBytes)
	}
	q.bytes += size
	if q.pending == nil {
		q.pending = &batch{done: make(chan struct{})}
		leads = true
	}
	q.pending.items = append(q.pending.items, items...)
	q.pending.size += size
	return q.pending, leads, uint64(len(q.pending.items)), nil
}

// take returns the next batch, and closes it to further items. writing is held.
func (q *Queue) take() *batch {
	q.mu.Lock()
	defer q.mu.Unlock()
	b := q.pending
	q.pending = nil
	return b
}

// commit writes and syncs a batch, and then makes its items visible to readers. The sync is the commit
// point. writing is held.
func (q *Queue) commit(b *batch) {
	defer close(b.done)
	q.mu.Lock()
	err := q.err
	b.first = q.lastID() + 1
	q.mu.Unlock()
	var refs []ref
	if err == nil {
		refs, err = q.write(b)
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	if err != nil {
		b.err = err
		q.bytes -= b.size
		return
	}
	if len(refs) == 0 {
		return
	}
	q.refs = append(q.refs, refs...)
	close(q.grown)
	q.grown = make(chan struct{})
}

// write appends a batch to the newest segment, or to a new one, and syncs it. An error breaks the
// queue. writing is held.
func (q *Queue) write(b *batch) ([]ref, error) {
	q.mu.Lock()
	active := q.segments[len(q.segments)-1]
	acked := q.acked
	unsynced := q.unsynced
	q.mu.Unlock()
	if active.size >= q.options.SegmentBytes && active.last >= active.first {
		var err error
		if active, err = q.beginSegment(active, acked); err != nil {
			return nil, err
		}
	}
	text := make([]byte, 0, batchHeader+b.size)
	text = appendBatchHeader(text, active.salt, uint32(b.size), b.first, acked, uint32(len(b.items)))
	refs := make([]ref, len(b.items))
	for i, item := range b.items {
		refs[i] = ref{file: active.file, offset: active.size + int64(len(text)) + recordHeader, size: uint32(len(item))}
		text = appendRecord(text, b.first+uint64(i), item)
	}
	if _, err := active.file.WriteAt(text, active.size); err != nil {
		return nil, q.broken(err)
	}
	if err := active.file.Sync(); err != nil {
		return nil, q.broken(err)
	}
	q.mu.Lock()
	active.size += int64(len(text))
	active.last += uint64(len(b.items))
	q.unsynced -= unsynced
	q.mu.Unlock()
	q.durableAck = acked
	return refs, nil
}

// beginSegment adds a segment after the active one, and returns it. An error breaks the queue. writing is held.
func (q *Queue) beginSegment(active *segment, acked uint64) (*segment, error) {
	next, err := q.createSegment(active.last+1, acked)
	if err != nil {
		return nil, q.broken(err)
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	q.segments = append(q.segments, next)
	return next, nil
}

// createSegment creates a segment for items from first on. The file and its name are synced before any
// batch is written.
func (q *Queue) createSegment(first, acked uint64) (*segment, error) {
	s := &segment{name: segmentName(first), salt: newSalt(), first: first, last: first - 1, size: segmentHeader}
	f, _, err := q.fs.Open(s.name, true)
	if err != nil {
		return nil, err
	}
	s.file = &sharedFile{File: f}
	if _, err = f.WriteAt(appendSegmentHeader(nil, first, acked, s.salt), 0); err == nil {
		err = f.Sync()
	}
	if err == nil {
		err = q.fs.Sync()
	}
	if err != nil {
		_ = f.Close() // err is the cause
		return nil, err
	}
	return s, nil
}

func newSalt() uint32 {
	var b [4]byte
	rand.Read(b[:]) // never fails
	return binary.LittleEndian.Uint32(b[:])
}

// broken stops the queue. After a failed write or sync, the content of the disk is unknown, and a
// second sync may report success for data that the first one lost.
func (q *Queue) broken(cause error) error {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.err == nil {
		q.err = fmt.Errorf("%w: %w", ErrBroken, cause)
		close(q.grown)
		q.grown = make(chan struct{})
	}
	return q.err
}

// removable returns the number of segments without waiting items. The newest segment always stays.
// q.mu is held.
func (q *Queue) removable() int {
	n := 0
	for n < len(q.segments)-1 && q.segments[n].last <= q.acked {
		n++
	}
	return n
}

// compact makes acknowledgements durable, and then removes the segments that they cover. In the other
// order, a crash in between would leave a gap. writing is held.
func (q *Queue) compact() error {
	if err := q.writeAck(); err != nil {
		return err
	}
	q.mu.Lock()
	if q.err != nil {
		defer q.mu.Unlock()
		return q.err
	}
	n := 0
	for n < len(q.segments)-1 && q.segments[n].last <= q.durableAck {
		n++
	}
	old := q.segments[:n]
	q.segments = q.segments[n:]
	q.mu.Unlock()
	for _, s := range old {
		q.retire(s.file)
		if err := q.fs.Remove(s.name); err != nil {
			return q.broken(err)
		}
	}
	// This isn't synced: a file that comes back after a crash contains only acknowledged items, and
	// Open removes it.
	return nil
}

// writeAck makes acknowledgements durable by writing a batch without items. writing is held.
func (q *Queue) writeAck() error {
	q.mu.Lock()
	acked := q.acked
	err := q.err
	first := q.lastID() + 1
	q.mu.Unlock()
	if err != nil || acked == q.durableAck {
		return err
	}
	_, err = q.write(&batch{first: first})
	return err
}
