// Package diskqueue is a small queue of byte strings on disk. Once Append returns, the items survive any
// crash, and come out in order until they are acknowledged. After a crash, acknowledged items may
// come out again, so receivers need IDs to recognise them.
//
// Nodes keep records about themselves in an outbox until the cluster has them, and clients the
// events that they can't deliver yet. The package doesn't interpret the items, and starts no
// goroutines.
package diskqueue

import (
	"errors"
	"fmt"
	"iter"
	"sync"
)

// Errors of a Queue.
var (
	// ErrFull: the waiting items take up Options.MaxBytes. Retry once some are acknowledged.
	ErrFull = errors.New("outbox is full")
	// ErrTooLarge: the item is larger than MaxItem.
	ErrTooLarge = errors.New("outbox item is too large")
	// ErrLocked: another process, or another Queue, has the directory open.
	ErrLocked = errors.New("outbox is in use")
	// ErrClosed: the queue was closed.
	ErrClosed = errors.New("outbox is closed")
	// ErrBroken: a write or sync failed, so the content of the disk is unknown. It wraps the cause.
	// Close the queue and open it again.
	ErrBroken = errors.New("outbox is broken")
)

// MaxItem is the maximum size of an item in bytes.
const MaxItem = 8 << 20

// Options configure a queue. The zero value is useful.
type Options struct {
	// MaxBytes limits the waiting items, with 8 bytes added to each. The default is 256 MiB. The
	// disk needs space for another two segments.
	MaxBytes int64
	// SegmentBytes is the size at which a new file begins. The default is 4 MiB.
	SegmentBytes int64
	// Damaged, if not nil, makes Open continue with the intact items of a damaged queue, as after Repair. Open calls it first.
	Damaged func(*CorruptError)
	// Wrap replaces the file system, to inject faults. It may be nil.
	Wrap func(FS) FS
}

// Item is an item with its ID.
type Item struct {
	// ID numbers the items of a queue from 1.
	ID   uint64
	Data []byte
}

// Queue is an open outbox. Its methods are safe for concurrent use.
//
// Locks are taken in the order writing, mu.
type Queue struct {
	fs      FS
	unlock  func() error
	options Options

	// writing is a lock, which is held while the channel is full. Its holder alone changes files,
	// segments and durableAck. It is held during I/O, and testing/synctest regards goroutines that
	// wait for a channel as blocked, but not those that wait for a mutex.
	writing    chan struct{}
	durableAck uint64 // the newest acknowledgement that is synced

	// mu guards the fields below. It is never held during I/O.
	mu       sync.Mutex
	segments []*segment // by first ID; writes go to the last one
	pending  *batch     // the next batch, or nil
	refs     []ref      // refs[i] locates item acked+1+i
	acked    uint64
	bytes    int64         // cost of the waiting items, including pending ones
	grown    chan struct{} // closed and replaced when items arrive, or at the end
	err      error         // ErrClosed or ErrBroken, permanently
	unsynced int64         // cost of the items that were acknowledged after durableAck
}

// ref locates an item.
type ref struct {
	file   *sharedFile
	offset int64
	size   uint32
}

// cost is the item's share of MaxBytes.
func (r ref) cost() int64 { return int64(r.size) + recordHeader }

// Append adds items and returns the ID of the last one, once all of them are synced. They stay
// together and in order. Concurrent calls share one sync. After ErrFull, ErrTooLarge and ErrClosed,
// the items aren't in the queue; after other errors, they may be. Append doesn't retain the items.
func (q *Queue) Append(items ...[]byte) (lastID uint64, err error) {
	if len(items) == 0 {
		q.mu.Lock()
		defer q.mu.Unlock()
		return q.lastID(), q.err
	}
	var size int64
	for _, item := range items {
		if len(item) > MaxItem {
			return 0, fmt.Errorf("outbox: %w: %d bytes, at most %d", ErrTooLarge, len(item), MaxItem)
		}
		size += int64(len(item)) + recordHeader
	}
	if size > maxBody {
		return 0, fmt.Errorf("outbox: %w: %d bytes together, at most %d", ErrTooLarge, size, maxBody)
	}
	b, leads, last, err := q.join(items, size)
	if err != nil {
		return 0, err
	}
	if leads {
		q.writing <- struct{}{}
		q.commit(q.take())
		<-q.writing
	}
	<-b.done
	if b.err != nil {
		return 0, b.err
	}
	return b.first + last - 1, nil
}

// Items yields the waiting items with an ID above after, oldest first, until there are no more. The
// caller owns Data. An error is the last element.
func (q *Queue) Items(after uint64) iter.Seq2[Item, error] {
	return func(yield func(Item, error) bool) {
		for {
			id, r, err := q.next(after)
			if err != nil {
				yield(Item{}, err)
				return
			}
			if r.file == nil {
				return
			}
			data, err := r.read(id)
			q.release(r.file)
			if err != nil {
				yield(Item{}, fmt.Errorf("outbox: item %d: %w", id, err))
				return
			}
			if !yield(Item{ID: id, Data: data}, nil) {
				return
			}
			after = id
		}
	}
}

// Peek returns up to n items, oldest first.
func (q *Queue) Peek(n int) ([]Item, error) {
	if n <= 0 {
		return nil, nil
	}
	var items []Item
	for item, err := range q.Items(0) {
		if err != nil {
			return nil, err
		}
		items = append(items, item)
		if len(items) == n {
			break
		}
	}
	return items, nil
}

// next returns the first item above after, or the zero ref if there is none. The caller must release
// its file.
func (q *Queue) next(after uint64) (uint64, ref, error) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.err != nil {
		return 0, ref{}, q.err
	}
	after = max(after, q.acked)
	if after >= q.lastID() {
		return 0, ref{}, nil
	}
	r := q.refs[after-q.acked]
	r.file.users++
	return after + 1, r, nil
}

// lastID returns the ID of the newest synced item. q.mu is held.
func (q *Queue) lastID() uint64 { return q.acked + uint64(len(q.refs)) }

// Ack removes all items up to an ID, because they were delivered. It only waits for the disk now and
// then, so items that were acknowledged shortly before a crash may come again.
func (q *Queue) Ack(upTo uint64) error {
	q.mu.Lock()
	if q.err != nil {
		defer q.mu.Unlock()
		return q.err
	}
	if last := q.lastID(); upTo > last {
		q.mu.Unlock()
		return fmt.Errorf("outbox: acknowledged item %d, the last is %d", upTo, last)
	}
	for q.acked < upTo {
		q.bytes -= q.refs[0].cost()
		q.unsynced += q.refs[0].cost()
		q.refs = q.refs[1:]
		q.acked++
	}
	due := q.unsynced >= q.options.SegmentBytes/16 || q.removable() > 0
	q.mu.Unlock()
	if !due {
		return nil
	}
	q.writing <- struct{}{}
	defer func() { <-q.writing }()
	return q.compact()
}

// Shed deletes the bytes of the acknowledged items. Those that share a file with a waiting item go once that is acknowledged.
func (q *Queue) Shed() error {
	q.writing <- struct{}{}
	defer func() { <-q.writing }()
	q.mu.Lock()
	active := q.segments[len(q.segments)-1]
	acked := q.acked
	err := q.err
	q.mu.Unlock()
	if err == nil && active.first <= acked {
		_, err = q.beginSegment(active, acked)
	}
	if err != nil {
		return err
	}
	return q.compact()
}

// Len returns the number of waiting items.
func (q *Queue) Len() int {
	q.mu.Lock()
	defer q.mu.Unlock()
	return len(q.refs)
}

// Ready returns a channel that is closed once there is an item with an ID above after. It is also
// closed if the queue is closed or broken, and Items then returns the error.
func (q *Queue) Ready(after uint64) <-chan struct{} {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.err != nil || q.lastID() > max(after, q.acked) {
		closed := make(chan struct{})
		close(closed)
		return closed
	}
	return q.grown
}

// Close makes acknowledgements durable and closes the queue, after the present write. Waiting
// Appends and all later calls get ErrClosed. A second Close does nothing.
func (q *Queue) Close() error {
	q.writing <- struct{}{}
	defer func() { <-q.writing }()
	q.mu.Lock()
	closed := errors.Is(q.err, ErrClosed)
	broken := q.err != nil
	q.mu.Unlock()
	if closed {
		return nil
	}
	var err error
	if !broken {
		err = q.writeAck()
	}
	q.mu.Lock()
	q.err = fmt.Errorf("outbox: %w", ErrClosed)
	close(q.grown)
	q.grown = make(chan struct{})
	segments := q.segments
	q.segments = nil
	q.mu.Unlock()
	for _, s := range segments {
		q.retire(s.file)
	}
	return errors.Join(err, q.unlock())
}
