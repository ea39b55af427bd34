package ledger

import (
	"encoding/binary"
	"fmt"

	"github.com/cockroachdb/pebble/v2"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/node/ledger/erasuretracker"
)

// staging describes the entries beyond the head. They are in the same segments as the chain's, but
// their rows are in the staging keyspace.
type staging struct {
	// from is the first staged sequence, and so the size of the chain.
	from uint64
	head chain.Head
	tree *chain.Tree
	// redacted has the envelopes that Promote erases.
	redacted erasuretracker.Set
}

// Staged returns the head of the last staged entry, or Meta().Head if nothing is staged.
func (s *Store) Staged() chain.Head {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.staging == nil {
		return s.view.Load().meta.Head
	}
	return s.staging.head
}

// StagedHeader returns the encoded header of an entry below Staged().Size, staged
// or the chain's.
func (s *Store) StagedHeader(seq uint64) ([]byte, error) {
	return s.readStaged(func(r viewReader) ([]byte, error) { return r.header(seq) })
}

// StagedEnvelope is like StagedHeader, for the entry's own envelope.
func (s *Store) StagedEnvelope(seq uint64) ([]byte, error) {
	return s.readStaged(func(r viewReader) ([]byte, error) {
		record, err := r.record(seq)
		return record.Envelope, err
	})
}

// readStaged reads a part of an entry that never changes.
func (s *Store) readStaged(read func(viewReader) ([]byte, error)) ([]byte, error) {
	if err := s.enter(); err != nil {
		return nil, err
	}
	defer s.leave()
	s.mu.Lock()
	reader := s.at(s.stagedView())
	local := reader
	local.reach = ReachDisk
	part, err := read(local)
	if IsEntryDamage(err) && !IsArchiveFailure(err) {
		part, err = read(reader)
	}
	s.mu.Unlock()
	if IsArchiveFailure(err) { // writes must not wait for the download, and no write changes that part
		part, err = read(reader)
	}
	return part, s.failRead(err)
}

// stagedView returns a view that includes the staged entries, but not their redactions. Callers
// hold mu.
func (s *Store) stagedView() *view {
	v := s.view.Load()
	if st := s.staging; st != nil {
		v = st.view(v)
	}
	return v
}

func (st *staging) view(main *view) *view {
	return &view{meta: chain.Meta{Head: st.head}, moving: true, promoted: span{st.from, st.head.Size}, inRows: main.inRows}
}

// StagedRoot returns the root over all headers up to Staged().
func (s *Store) StagedRoot() (chain.Hash, error) {
	if err := s.Err(); err != nil {
		return chain.Hash{}, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.staging == nil {
		return s.view.Load().meta.Root, nil
	}
	return s.staging.tree.Root(), nil
}

// StagedState returns the State of the last staged Update that had one, or nil.
func (s *Store) StagedState() ([]byte, error) {
	if err := s.enter(); err != nil {
		return nil, err
	}
	defer s.leave()
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.staging == nil {
		return nil, nil
	}
	state, _, err := s.get(appendTable(nil, stagingSpace, tableState))
	if err != nil {
		return nil, s.failRead(fmt.Errorf("read staged state: %w", err))
	}
	return state, nil
}

// Stage appends entries to staging, with their slot changes and redactions. It blocks while the rows
// of an earlier promotion are being moved, since they still occupy the staging keyspace.
//
// Commit point: as for Commit. FlushStaging makes it durable.
func (s *Store) Stage(u *chain.Update) error {
	if err := s.Migrate(); err != nil { // the mover only runs afterwards
		return err
	}
	if err := s.waitMoved(); err != nil {
		return err
	}
	return s.write("stage", func() error { return s.stage(u) })
}

// waitMoved returns once no promoted range waits to be moved.
func (s *Store) waitMoved() error {
	s.mu.Lock()
	moved := s.moved
	s.mu.Unlock()
	select {
	case <-moved:
		return nil
	case <-s.stop:
		return ErrClosed
	case <-s.failed:
		return s.Err()
	}
}

func (s *Store) stage(u *chain.Update) error {
	st := s.staging
	if st == nil {
		head := s.view.Load().meta.Head
		st = &staging{from: head.Size, head: head, tree: s.tree.Clone()}
	}
	if err := checkLinks(st.head, u); err != nil {
		return err
	}
	if err := s.writeSlots(); err != nil {
		return err
	}
	if err := s.appendEntries(u.Entries, nil, st.tree); err != nil {
		return err
	}
	s.roomInFilter()
	w := writer{batch: s.db.NewBatchWithSize(batchSize(u)), space: stagingSpace, keys: s.keys, known: s.filterKey, buf: s.scratch}
	w.sortedSlots(u)
	w.postings(u.Entries)
	s.index.MarkNames(w.set, u.Entries)
	s.scratch = w.buf
	for _, r := range u.Redact {
		w.set(appendRedactedKey(nil, stagingSpace, erasuretracker.PlaceOf(r)), nil)
		st.redacted = st.redacted.With(r)
	}
	if u.State != nil {
		w.set(appendTable(nil, stagingSpace, tableState), u.State)
	}
	st.head = headAfter(st.head, u)
	s.staging = st
	w.set(appendTable(nil, stagingSpace, tableMeta), encodeStagedMeta(st.from, st.head))
	return w.apply(s.db, pebble.NoSync)
}

// sortedSlots is like slots, but follows the order of the rows. Pebble inserts many rows faster that way.
func (w *writer) sortedSlots(u *chain.Update) {
	slots := make(map[rowID]uint64, len(u.Entries))
	digests := w.keys.digests(len(u.Entries), func(i int) chain.Key { return u.Entries[i].Key })
	for i, d := range digests {
		w.known(d)
		slots[rowID(d[:idSize])] = u.Entries[i].Sequence
	}
	w.waitingRows(inOrder(slots))
	w.slots(&chain.Update{Slots: u.Slots})
}

// Promote atomically adds the staged entries to the chain, and sets the applied index and, unless
// it is nil, the folded state. Its cost depends only on the number of staged redactions. The rows
// stay in staging, where reads find them, until a goroutine has moved them.
//
// Commit point: the synced batch. An earlier crash leaves everything staged. After a later one, Open
// starts the move again.
func (s *Store) Promote(state []byte, applied, appliedTerm, raftEpoch uint64) error {
	return s.write("promote", func() error { return s.promote(state, applied, appliedTerm, raftEpoch) })
}

func (s *Store) promote(state []byte, applied, appliedTerm, raftEpoch uint64) error {
	next := *s.view.Load()
	next.meta.Applied = applied
	next.meta.AppliedTerm = appliedTerm
	next.meta.RaftEpoch = raftEpoch
	w := writer{batch: s.db.NewBatch()}
	st := s.staging
	if st == nil {
		return s.publish(&w, state, nil, pebble.Sync, &next)
	}
	next.meta.Head = st.head
	next.meta.Root = st.tree.Root()
	next.edge = st.tree.Reader(nil)
	next.moving = true
	next.promoted = span{st.from, st.head.Size}
	w.set([]byte{byte(tablePromoted)}, next.promoted.encode())
	w.delete(appendTable(nil, stagingSpace, tableMeta))
	w.delete(appendTable(nil, stagingSpace, tableState))
	for p := range st.redacted {
		w.delete(appendRedactedKey(nil, stagingSpace, p))
	}
	if err := s.publish(&w, state, st.redacted, pebble.Sync, &next); err != nil {
		return err
	}
	s.tree = st.tree
	s.staging = nil
	s.startMove()
	return nil
}

// DropStaging discards the staged entries, if there are any. It doesn't migrate the ledger.
func (s *Store) DropStaging() error { return s.locked("drop staging", s.dropStaging) }

func (s *Store) dropStaging() error {
	if s.staging == nil {
		return nil
	}
	w := writer{batch: s.db.NewBatch()}
	w.clearStaging()
	// Sync, since the rows must not outlive their entries.
	if err := w.apply(s.db, pebble.Sync); err != nil {
		return err
	}
	from := s.staging.from
	s.staging = nil
	if s.view.Load().inRows {
		return nil
	}
	return s.cutAt(from)
}

func (w *writer) clearStaging() { w.deleteRange([]byte{stagingPrefix}, []byte{stagingEnd}) }

const stagedMetaSize = 8 + 8 + 32 + 8

func encodeStagedMeta(from uint64, head chain.Head) []byte {
	b := binary.BigEndian.AppendUint64(make([]byte, 0, stagedMetaSize), from)
	b = binary.BigEndian.AppendUint64(b, head.Size)
	b = append(b, head.Hash[:]...)
	return binary.BigEndian.AppendUint64(b, uint64(head.Time))
}

func decodeStagedMeta(b []byte) (from uint64, head chain.Head, ok bool) {
	if len(b) != stagedMetaSize {
		return 0, chain.Head{}, false
	}
	from = binary.BigEndian.Uint64(b)
	head.Size = binary.BigEndian.Uint64(b[8:])
	copy(head.Hash[:], b[16:])
	head.Time = int64(binary.BigEndian.Uint64(b[48:]))
	return from, head, from <= head.Size
}
