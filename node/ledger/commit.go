package ledger

import (
	"encoding/binary"
	"fmt"

	"github.com/cockroachdb/pebble/v2"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/node/ledger/erasuretracker"
)

// Commit applies one Update atomically. If the Update has entries, it first discards the staged
// ones, since staged entries must link to the head. When it returns, redacted envelopes are hidden,
// and gone from plain segments.
//
// Commit point: the batch. It stays in memory for a while, and so do the entries. A crash before
// the next sync loses this batch and all later ones. Raft then applies them again.
func (s *Store) Commit(u *chain.Update) error {
	return s.write("commit", func() error { return s.commit(s.view.Load(), u) })
}

func (s *Store) commit(v *view, u *chain.Update) error {
	if err := checkLinks(v.meta.Head, u); err != nil {
		return err
	}
	if len(u.Entries) > 0 {
		if err := s.dropStaging(); err != nil {
			return err
		}
	}
	ready := s.takePrepared(v.meta.Head, u.Entries)
	if err := s.appendEntries(u.Entries, ready, s.tree); err != nil {
		return err
	}
	s.index.Gather(u.Entries)
	s.roomInFilter()
	next := *v
	next.meta = advance(v.meta, u)
	next.meta.Root = s.tree.Root()
	next.edge = s.tree.Reader(nil)
	w := writer{
		batch:      s.db.NewBatchWithSize(batchSize(u)),
		space:      mainSpace,
		keys:       s.keys,
		known:      s.filterKey,
		buf:        s.scratch,
		alsoStaged: v.moving,
	}
	if err := s.commitSlots(&w, u, ready); err != nil {
		return err
	}
	w.postings(u.Entries)
	s.index.MarkNames(w.set, u.Entries)
	s.scratch = w.buf
	var redacted erasuretracker.Set
	for _, r := range u.Redact {
		redacted = redacted.With(r)
	}
	if s.archive != nil { // before the redactions take effect
		s.mark(u.Entries)
	}
	return s.publish(&w, u.State, redacted, pebble.NoSync, &next)
}

// publish completes a batch with the folded state, the redactions and the view's meta. It applies
// the batch, erases the envelopes, and lets readers see the view.
func (s *Store) publish(w *writer, state []byte, redacted erasuretracker.Set, opts *pebble.WriteOptions, next *view) error {
	if state != nil {
		w.set([]byte{byte(tableState)}, state)
	}
	row := metaRow{next.meta, s.hasState || state != nil}
	w.set([]byte{byte(tableMeta)}, row.encode())
	for p := range redacted {
		w.set(appendRedactedKey(nil, mainSpace, p), nil)
		opts = pebble.Sync
	}
	redactedNames := s.index.MarkRedactions(w.set, redacted)
	if opts.Sync {
		s.rewrites.Add(1)
		defer s.rewrites.Add(1)
	}
	if err := w.apply(s.db, opts); err != nil {
		return err
	}
	if len(redacted) > 0 {
		s.index.ApplyRedactions(redactedNames)
		if err := s.erase(redacted); err != nil {
			return err
		}
		s.redacting(redacted)
	}
	s.hasState = row.hasState
	s.view.Store(next)
	s.index.StartWork()
	s.startSync()
	return nil
}

// advance returns the meta after an Update, except for the root.
func advance(m chain.Meta, u *chain.Update) chain.Meta {
	m.Head = headAfter(m.Head, u)
	m.Applied = u.Applied
	m.AppliedTerm = u.AppliedTerm
	m.RaftEpoch = u.RaftEpoch
	return m
}

func headAfter(h chain.Head, u *chain.Update) chain.Head {
	if n := len(u.Entries); n > 0 {
		last := &u.Entries[n-1]
		return chain.Head{Size: last.Sequence + 1, Hash: last.Hash, Time: last.Time}
	}
	return h
}

// checkLinks returns an error if an Update doesn't continue the chain. It runs before anything is
// written: such an Update comes from a state that has diverged.
func checkLinks(h chain.Head, u *chain.Update) error {
	size := h.Size
	time := h.Time
	for i := range u.Entries {
		e := &u.Entries[i]
		switch {
		case e.Sequence != size:
			return fmt.Errorf("update has entry %d, want %d", e.Sequence, size)
		case size > 0 && e.Time <= time && !e.BeginsEpoch():
			return fmt.Errorf("entry %d has time %d, not after its predecessor's %d", e.Sequence, e.Time, time)
		case len(e.Header) == 0 || e.Hash.IsZero():
			return fmt.Errorf("entry %d has no header, or no hash", e.Sequence)
		}
		size++
		time = e.Time
	}
	for _, c := range u.Slots {
		if c.Slot.State < chain.SlotSealed || c.Slot.State > chain.SlotClosed || c.Slot.Sequence >= size {
			return fmt.Errorf("slot of key %q is (%d, %d), the chain has %d entries", c.Key, c.Slot.State, c.Slot.Sequence, size)
		}
	}
	for _, r := range u.Redact {
		if r.Sequence >= size {
			return fmt.Errorf("update redacts entry %d, the chain has %d entries", r.Sequence, size)
		}
	}
	return nil
}

// batchSize estimates the size of an Update's batch, so that it is allocated only once.
func batchSize(u *chain.Update) int {
	return 1024 + len(u.State) + 64*len(u.Entries) + 64*len(u.Slots) + 16*len(u.Redact)
}

// writer adds rows to a batch, and keeps the first error.
type writer struct {
	batch *pebble.Batch
	space space
	keys  keyHasher
	// known is called with each key before its row is written.
	known func(keyDigest)
	// alsoStaged is set while rows of promoted entries are still in staging. A new slot must
	// then replace the staged one.
	alsoStaged bool
	buf        []byte // scratch
	err        error
}

func (w *writer) set(key, value []byte) {
	if w.err == nil {
		w.err = w.batch.Set(key, value, nil)
	}
}

func (w *writer) delete(key []byte) {
	if w.err == nil {
		w.err = w.batch.Delete(key, nil)
	}
}

func (w *writer) deleteRange(from, to []byte) {
	if w.err == nil {
		w.err = w.batch.DeleteRange(from, to, nil)
	}
}

// apply applies and closes the batch.
func (w *writer) apply(db *pebble.DB, opts *pebble.WriteOptions) error {
	if w.err != nil {
		return w.err
	}
	if err := db.Apply(w.batch, opts); err != nil {
		return err
	}
	return w.batch.Close()
}

// slots writes an Update's slots. Its slot changes come last, so that they win.
func (w *writer) slots(u *chain.Update) {
	for i, d := range w.keys.ofEntries(u.Entries) {
		w.slot(d, chain.Slot{State: chain.SlotSealed, Sequence: u.Entries[i].Sequence})
	}
	for _, c := range u.Slots {
		w.slot(w.keys.digest(c.Key), c.Slot)
	}
}

func (w *writer) slot(d keyDigest, slot chain.Slot) {
	w.known(d)
	w.buf = appendIDKey(w.buf[:0], w.space, &d)
	n := len(w.buf)
	w.buf = appendSlot(w.buf, slot, &d)
	w.set(w.buf[:n], w.buf[n:])
	if w.alsoStaged {
		w.buf = appendIDKey(w.buf[:0], stagingSpace, &d)
		w.delete(w.buf)
	}
}

// indexes lists the secondary indexes: each one's table, and the value that it has for an entry.
var indexes = [...]struct {
	table table
	value func(*chain.Sealing) string
}{
	{tableKind, func(e *chain.Sealing) string { return e.Kind }},
	{tableSource, func(e *chain.Sealing) string { return e.Key.Source }},
	{tablePrincipal, func(e *chain.Sealing) string { return e.Principal }},
	{tableWorkspace, func(e *chain.Sealing) string { return e.Key.Workspace }},
}

// postings writes one posting list per index and distinct value in entries.
func (w *writer) postings(entries []chain.Sealing) {
	if len(entries) == 0 {
		return
	}
	lists := make(map[string]*postingList, 8)
	order := make([]*postingList, 0, 8)
	for _, index := range indexes {
		clear(lists)
		order = order[:0]
		var l *postingList
		for i := range entries {
			e := &entries[i]
			value := index.value(e)
			// Runs of the same value are the common case.
			if l == nil || l.value != value {
				l = lists[value]
				if l == nil {
					l = &postingList{value: value, first: e.Sequence, last: e.Sequence}
					lists[value] = l
					order = append(order, l)
					continue
				}
			}
			l.deltas = binary.AppendUvarint(l.deltas, e.Sequence-l.last)
			l.last = e.Sequence
		}
		for _, l := range order {
			w.buf = appendPostingKey(w.buf[:0], w.space, index.table, l.value, l.first)
			w.set(w.buf, l.deltas)
		}
	}
}

// postingList collects the sequences of one value in an Update.
type postingList struct {
	value       string
	first, last uint64
	deltas      []byte
}
