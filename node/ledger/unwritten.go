package ledger

import (
	"cmp"
	"encoding/binary"
	"math/bits"
	"slices"
	"sync"

	"github.com/cockroachdb/pebble/v2"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/node/ledger/segments"
)

// Digests are random, so inserting each slot into Pebble's memtable misses the processor's caches a
// dozen times. The slots of the newest entries therefore wait in memory. Once there is a generation of
// them, the next commits write it, piece by piece, in the order of its rows. Row U has the first entry
// whose slot may have no row. After a crash, Open derives the slots from there on from the headers,
// and writes them.
//
// That only works for slots that the headers imply. Before any other slot is written or staged, all
// that wait are written. They are also written for an Update that has only the folded state, which precedes
// each manifest. So Open derives slots only from headers that raft's log could restore.

// slotsPerBatch keeps batches small. Pebble would flush its memtable for a large one.
const slotsPerBatch = 1 << 12

// generation returns the number of slots that are sorted together: 32,768 by default. Their rows fill
// about a quarter of a memtable.
func (o Options) generation() int { return cmp.Or(o.MemTableBytes, defaultMemTableBytes) / 256 }

// rowID is the part of a digest that names its row.
type rowID [idSize]byte

// unwritten has the slots of the newest entries. Changes need both Store.mu and mu.
type unwritten struct {
	generation int // the number of slots in one

	mu sync.RWMutex
	// newer is the generation that commits are filling, from entry first on. older is the one before.
	newer, older map[rowID]uint64
	first        uint64
	// rows are the slots of older that are still to be written.
	rows []waitingRow
}

// waitingRow is the slot of a sealed entry.
type waitingRow struct {
	id  rowID
	seq uint64
}

// find returns the slot of a key if it may have no row yet. Call it before looking for the row.
func (u *unwritten) find(d *keyDigest) (chain.Slot, bool) {
	u.mu.RLock()
	defer u.mu.RUnlock()
	seq, ok := u.newer[rowID(d[:idSize])]
	if !ok {
		seq, ok = u.older[rowID(d[:idSize])]
	}
	return chain.Slot{State: chain.SlotSealed, Sequence: seq}, ok
}

// commitSlots lets the slots of an Update wait, or adds them to its batch. Callers hold mu.
func (s *Store) commitSlots(w *writer, update *chain.Update, ready []preparedEntry) error {
	u := &s.unwritten
	entries := update.Entries
	if len(update.Slots) > 0 || w.alsoStaged || len(entries) == 0 && update.State != nil {
		if err := s.writeSlots(); err != nil {
			return err
		}
		w.slots(update)
		return nil
	}
	if len(entries) == 0 {
		return nil
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	if len(u.newer) >= u.generation && len(u.rows) == 0 {
		clear(u.older)
		u.rows = inOrder(u.newer)
		u.newer, u.older = u.older, u.newer
	}
	if u.newer == nil {
		u.newer = make(map[rowID]uint64)
	}
	if len(u.newer) == 0 {
		u.first = entries[0].Sequence
	}
	add := func(d keyDigest, seq uint64) {
		s.filterKey(d)
		u.newer[rowID(d[:idSize])] = seq
	}
	for i := range ready {
		add(ready[i].key, entries[i].Sequence)
	}
	rest := entries[len(ready):]
	for i, d := range s.keys.ofEntries(rest) {
		add(d, rest[i].Sequence)
	}
	if len(u.rows) > 0 || u.first == entries[0].Sequence {
		u.writeShare(w, len(rest))
	}
	return nil
}

// writeShare adds the older generation's rows that are due for a number of new entries to a batch. Row U goes with the
// last ones. Callers hold both locks.
func (u *unwritten) writeShare(w *writer, entries int) {
	// At twice the rate, the older generation is written long before the newer one is full.
	n := min(len(u.rows), 2*entries)
	w.waitingRows(u.rows[:n])
	u.rows = u.rows[n:]
	if len(u.rows) == 0 {
		w.set([]byte{byte(tableUnwritten)}, binary.BigEndian.AppendUint64(nil, u.first))
	}
}

// writeSlotsAhead writes the share of entries that aren't committed yet. The rows are those of earlier commits, so they
// are true whether or not those entries follow. Callers hold mu.
func (s *Store) writeSlotsAhead(entries int) error {
	u := &s.unwritten
	if len(u.rows) == 0 {
		return nil
	}
	w := writer{batch: s.db.NewBatch()}
	u.mu.Lock()
	u.writeShare(&w, entries)
	u.mu.Unlock()
	return w.apply(s.db, pebble.NoSync)
}

// writeSlots writes all slots that wait. A crash can leave some of them written, which does no harm:
// row U goes with the last batch. Callers hold mu.
func (s *Store) writeSlots() error {
	u := &s.unwritten
	if len(u.newer) == 0 { // then older is empty too
		return nil
	}
	rows := slices.Concat(u.rows, inOrder(u.newer))
	for len(rows) > 0 {
		w := writer{batch: s.db.NewBatch()}
		n := min(len(rows), slotsPerBatch)
		w.waitingRows(rows[:n])
		rows = rows[n:]
		if len(rows) == 0 {
			w.delete([]byte{byte(tableUnwritten)})
		}
		if err := w.apply(s.db, pebble.NoSync); err != nil {
			return err
		}
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	u.newer = nil
	u.older = nil
	u.rows = nil
	return nil
}

func (w *writer) waitingRows(rows []waitingRow) {
	for _, r := range rows {
		w.buf = appendTable(w.buf[:0], w.space, tableID)
		w.buf = append(w.buf, r.id[:]...)
		n := len(w.buf)
		w.buf = appendSlot(w.buf, chain.Slot{State: chain.SlotSealed, Sequence: r.seq}, nil)
		w.set(w.buf[:n], w.buf[n:])
	}
}

// inOrder returns slots, sorted by their first bits. These bits have about as many values as there are
// slots, so the result is nearly in the order of the rows, at a fraction of the cost.
func inOrder(slots map[rowID]uint64) []waitingRow {
	width := bits.Len(uint(len(slots)))
	bucket := func(id rowID) uint64 { return binary.BigEndian.Uint64(id[:]) >> (64 - width) }
	next := make([]uint32, 1<<width+1)
	for id := range slots {
		next[bucket(id)+1]++
	}
	for b := 1; b < len(next); b++ {
		next[b] += next[b-1]
	}
	rows := make([]waitingRow, len(slots))
	for id, seq := range slots {
		b := bucket(id)
		rows[next[b]] = waitingRow{id, seq}
		next[b]++
	}
	return rows
}

// loadUnwritten derives the slots that were waiting at a crash. It follows the links back from the head,
// since a changed header would otherwise let its event commit again. For a verifier, it skips damaged
// entries.
func (s *Store) loadUnwritten(v *view, m mode) (map[rowID]uint64, error) {
	row, ok, err := s.get([]byte{byte(tableUnwritten)})
	if err != nil || !ok {
		return nil, err
	}
	left := span{to: v.meta.Head.Size}
	if len(row) != 8 || seqOf(row) >= left.to {
		return nil, corrupt("index", nil, "row U is malformed, or does not fit a chain of %d entries", left.to)
	}
	left.from = seqOf(row)
	slots := make(map[rowID]uint64)
	want := v.meta.Head.Hash // zero after a skipped entry
	for left.from < left.to {
		records, err := s.at(v).records(left, true, segments.Header)
		for i := range records {
			h, damage := linkedHeader(&records[i], want)
			if damage != nil {
				err = damage
				break
			}
			d := s.keys.digest(h.Key())
			if id := rowID(d[:idSize]); slots[id] == 0 { // the newest entry of a key wins
				slots[id] = h.Sequence
			}
			left.to = h.Sequence
			want = h.Previous
		}
		if err != nil {
			if m != reading {
				return nil, err
			}
			left.to--
			want = chain.Hash{}
		}
	}
	return slots, nil
}

// linkedHeader decodes a header, and checks its hash unless want is zero.
func linkedHeader(r *chain.Record, want chain.Hash) (chain.Header, error) {
	if hash := chain.HeaderHash(r.Header); hash != want && !want.IsZero() {
		return chain.Header{}, corruptAt("header", r.Sequence, nil, "its hash is %s, but the chain continues from %s", hash, want)
	}
	return decodeHeader(r.Sequence, r.Header)
}
