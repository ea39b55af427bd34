package ledger

import (
	"context"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/node/ledger/segments"
)

// Reach says where a Reader may look for an entry.
type Reach int

// Each reach includes the previous ones. A read that would need more fails with an error for which IsEntryDamage is true.
const (
	// ReachDisk waits for nothing but this node's disk.
	ReachDisk Reach = iota
	// ReachArchive also downloads evicted entries.
	ReachArchive
	// ReachPeers also asks other nodes for their copies of damaged entries.
	ReachPeers
)

// Reader reads a store's entries and proofs. It never returns a payload that is redacted or has expired. It is safe
// for concurrent use.
//
// A Reader waits for the archive or a peer only until its context ends. The error then wraps the context's, and is no
// damage. A download continues into the cache, and other readers share it. An entry that is at hand is returned even
// after the context has ended.
type Reader struct {
	store *Store
	ctx   context.Context
	reach Reach
	// stored is set if the reader returns expired payloads that aren't erased yet.
	stored bool
	// inside is set if its user has entered the store.
	inside bool
}

// Reader returns a reader for one task. It costs nothing.
func (s *Store) Reader(ctx context.Context, reach Reach) Reader {
	return Reader{store: s, ctx: ctx, reach: reach}
}

// Stored returns a reader that also returns the expired payloads that the store still has. Only copying and replaying
// the chain need that: a node that is behind requires a payload until its own chain has the sweep.
func (r Reader) Stored() Reader {
	r.stored = true
	return r
}

// Header returns the encoded header of an entry below Store.Meta().Head.Size, and chain.ErrNotFound for other sequences.
func (r Reader) Header(seq uint64) (header []byte, err error) {
	err = r.store.reading(func() (err error) {
		header, err = r.header(seq)
		return err
	})
	return header, err
}

// Record returns an entry below Store.Meta().Head.Size, and chain.ErrNotFound for other sequences.
func (r Reader) Record(seq uint64) (rec chain.Record, err error) {
	err = r.store.reading(func() (err error) {
		rec, err = r.record(seq)
		return err
	})
	return r.visible(rec), err
}

// visible removes a payload that has expired, since the store erases it only later.
func (r Reader) visible(rec chain.Record) chain.Record {
	if r.stored {
		return rec
	}
	return r.store.erasures.Expiry().Hide(rec)
}

// entered returns a reader for a caller that has entered the store.
func (r Reader) entered() Reader {
	r.inside = true
	return r
}

// reading is like Store.reading, unless the caller has entered the store.
func (r Reader) reading(read func() error) error {
	if r.inside {
		return read()
	}
	return r.store.reading(read)
}

// part and records are like those of viewReader.
func (r Reader) part(seq uint64, p segments.Part) (b []byte, err error) {
	err = r.reading(func() error {
		return r.consistent(func(v viewReader) (err error) {
			b, err = v.part(seq, p)
			return err
		})
	})
	return b, err
}

func (r Reader) records(entries span, reverse bool, last segments.Part) (records []chain.Record, err error) {
	err = r.reading(func() error {
		return r.consistent(func(v viewReader) (err error) {
			records, err = v.records(entries, reverse, last)
			return err
		})
	})
	return records, err
}

func (r Reader) headerAt(seq uint64) (chain.Header, error) {
	b, err := r.part(seq, segments.Header)
	if err != nil {
		return chain.Header{}, err
	}
	return decodeHeader(seq, b)
}

// header and record are like Header and Record, for callers that have entered the store.
func (r Reader) header(seq uint64) (header []byte, err error) {
	err = r.consistent(func(v viewReader) (err error) {
		header, err = v.header(seq)
		return err
	})
	return header, err
}

func (r Reader) record(seq uint64) (rec chain.Record, err error) {
	err = r.consistent(func(v viewReader) (err error) {
		rec, err = v.record(seq)
		return err
	})
	return rec, err
}

// consistent runs a read that sees either all or nothing of a write that moves rows or erases
// envelopes. Additions need no such care, since reads don't look beyond their view's head.
func (r Reader) consistent(read func(viewReader) error) (err error) {
	for range 3 {
		if done, err := r.optimistic(read); done {
			return err
		}
		err = r.exclusive(read)
		if !IsEntryDamage(err) {
			break
		}
	}
	return err
}

// optimistic runs a read without a lock, up to three times. done is set if no write has interfered with the last attempt.
func (r Reader) optimistic(read func(viewReader) error) (done bool, _ error) {
	s := r.store
	for range 3 {
		rewrites := s.rewrites.Load()
		if rewrites%2 != 0 { // a write is in progress
			break
		}
		err := read(viewReader{s.view.Load(), s, r.ctx, r.reach})
		if s.rewrites.Load() == rewrites {
			return true, err
		}
	}
	return false, nil
}

// exclusive runs a read while nothing is written. The writer must not wait for a peer or the archive.
func (r Reader) exclusive(read func(viewReader) error) error {
	s := r.store
	s.mu.Lock()
	defer s.mu.Unlock()
	return read(viewReader{s.view.Load(), s, r.ctx, ReachDisk})
}
