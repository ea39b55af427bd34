package forward

import (
	"context"
	"time"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/internal/timing/wait"
	"github.com/exonode/exonode/node/server"
)

// expiry returns what has expired, or nil. Chain has no such method, since others may implement it.
func (f *Forwarder) expiry() *chain.Expiry {
	if c, ok := f.chain.(interface{ Expiry() *chain.Expiry }); ok {
		return c.Expiry()
	}
	return nil
}

// expired reports whether a record's payload has expired.
func (f *Forwarder) expired(r *chain.Record) bool { return f.expiry().CoversRecord(r) }

// lostBy returns the entry that records the loss of a record's payload, or 0. It is optional, like expiry.
func (f *Forwarder) lostBy(r *chain.Record) uint64 {
	if c, ok := f.chain.(interface{ LostBy(*chain.Record) uint64 }); ok && r.Envelope == nil {
		return c.LostBy(r)
	}
	return 0
}

// readBatch is read with a destination's limits. count applies unless the destination takes full batches.
func (f *Forwarder) readBatch(ctx context.Context, d *Destination, from, to uint64, count int, backlog bool) (portion, error) {
	if backlog && to-from > shortRead {
		defer f.takeReadTurn(ctx)()
	}
	if d.bulk { // one customer's entries can be far apart
		return f.read(ctx, d, from, min(to, from+objectWindow), limits{count: d.batch, bytes: bulkBytes})
	}
	return f.read(ctx, d, from, min(to, from+window), limits{count: count, bytes: batchBytes})
}

// readObject waits until an entry has reached an age, and returns the batch for an object that starts with it. It
// reads the entries only then, so they take no memory meanwhile.
func (f *Forwarder) readObject(ctx context.Context, d *Destination, first *message, age time.Duration) (portion, error) {
	if left := age - max(f.chain.Now().Sub(time.Unix(0, first.time)), 0); left > 0 && !wait.For(ctx, left) {
		return portion{}, ctx.Err()
	}
	_, size := f.chain.Extent()
	return f.read(ctx, d, first.sequence, min(size, first.sequence+objectWindow), objectLimits)
}

// limits say where a batch ends.
type limits struct {
	count, bytes int
	// together reports whether two messages may share a batch. It may be nil.
	together func(a, b *message) bool
}

// read returns the first portion of the entries [from, to).
func (f *Forwarder) read(ctx context.Context, d *Destination, from, to uint64, l limits) (portion, error) {
	filter := d.selection.Filter()
	earliest := filter.TimeFrom
	if d.begun.Load() { // searching for that time again would double the cost of a short read
		filter.TimeFrom = 0
	}
	read := portion{end: to}
	size := 0
	for c, err := range f.candidates(ctx, d, filter, from, to) {
		if err != nil {
			return portion{}, err
		}
		record := c.Record
		fit, err := c.fit(ctx, d)
		if err != nil {
			return portion{}, err
		}
		selected := fit >= server.Likely
		if fit == server.Excluded && !c.notifies {
			continue
		}
		entry, err := record.Decode()
		if err != nil {
			return portion{}, err
		}
		if entry.Header.Time < earliest {
			continue
		}
		d.begun.Store(true)
		if !selected && !c.notifies {
			read.withheld = append(read.withheld, record.Sequence)
			continue
		}
		expired := entry.Envelope == nil && f.expired(&record)
		form := d.format
		form.undecided = fit == server.Likely
		if !selected { // its reason is that of the whole erasure, which may name other customers
			form.payloads = false
		}
		m := form.message(&entry, expired, f.lostBy(&record))
		if d.redactions && isSweep(&entry.Header) {
			n, err := f.noticeOf(ctx, d, &record)
			if err != nil {
				return portion{}, err
			}
			if !selected && n.isEmpty() {
				continue
			}
			m = form.withNotice(m, n, selected)
		}
		if len(read.batch) > 0 && l.together != nil && !l.together(&read.batch[0], &m) {
			read.end = record.Sequence
			return read, nil
		}
		read.batch = append(read.batch, m)
		size += len(m.json)
		if len(read.batch) == l.count || size >= l.bytes {
			read.end = record.Sequence + 1
			return read, nil
		}
	}
	return read, ctx.Err() // which may have ended the scan
}
