package ledger

import (
	"errors"
	"fmt"
	"math"
	"os"
	"slices"

	"github.com/cockroachdb/pebble/v2"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/node/ledger/erasuretracker"
)

// checkedTail is the number of entries at the end of the chain whose index rows Open checks.
const checkedTail = 16

// load reads the state that the store keeps in memory. Except for a verifier, it also checks that the
// parts agree. It reads a bounded amount: the right edge of the tree and the last entries.
//
// It fails for a damaged entry only if it can't do without it. Nodes that each have another damaged
// entry must all start, so that they can repair each other.
func (s *Store) load(version int, m mode) error {
	key, ok, err := s.get([]byte{byte(tableFormat)})
	if err != nil {
		return err
	}
	if want := len(keyCheck) + keySize; !ok || len(key) != want || string(key[:len(keyCheck)]) != keyCheck {
		return corrupt("database", nil, "row F is missing or malformed")
	}
	s.keys = newKeyHasher([keySize]byte(key[len(keyCheck):]))
	v, err := s.loadView(version)
	if err != nil {
		return err
	}
	s.tree, err = s.at(v).openTree(m != reading)
	if err != nil {
		if m != reading {
			return err
		}
		s.tree = &chain.Tree{}
		v.edgeErr = err
	}
	v.edge = s.tree.Reader(nil)
	s.view.Store(v)
	if s.unwritten.newer, err = s.loadUnwritten(v, m); err != nil {
		return err
	}
	err = s.index.LoadNames(nameSeed(s.keys))
	if m == reading { // the verifier finds the damage, and the entries that it concerns
		return nil
	}
	if err != nil {
		return err
	}
	if err := s.check(v); err != nil {
		return err
	}
	if err := s.loadStaging(v); err != nil {
		return err
	}
	if err := s.index.LoadSummaries(); err != nil {
		return err
	}
	if m == inspecting || v.inRows { // in format 1, the rest follows the migration
		return nil
	}
	if err := s.index.LoadVolumes(); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.guard("finish interrupted work", func() error { return s.finish(*v) }); err != nil {
		return err
	}
	s.startBackground()
	return nil
}

// finish writes the slots that waited at a crash. It also completes a migration or a redaction that was
// interrupted after its commit point.
func (s *Store) finish(v view) error {
	if err := s.writeSlots(); err != nil {
		return err
	}
	if _, err := s.fs.Stat(s.path(migrationFile)); !errors.Is(err, os.ErrNotExist) {
		return s.deleteRows(v.moving)
	}
	if len(v.hidden) == 0 {
		return nil
	}
	if err := s.erase(v.hidden); err != nil {
		return err
	}
	v.hidden = nil
	s.view.Store(&v)
	return nil
}

// startBackground starts the work that an open store does by itself. Callers hold mu.
func (s *Store) startBackground() {
	v := s.view.Load()
	if v.moving {
		s.startMove()
	}
	s.growFilter(newFilter(filterCapacity(v.meta.Head.Size, minFilterKeys)))
	s.index.StartWork()
}

func (s *Store) loadView(version int) (*view, error) {
	b, ok, err := s.get([]byte{byte(tableMeta)})
	if err != nil {
		return nil, err
	}
	row, valid := decodeMeta(b)
	if !ok || !valid {
		return nil, corrupt("meta", nil, "row M is missing or malformed (%d bytes)", len(b))
	}
	s.hasState = row.hasState
	v := &view{meta: row.Meta, inRows: version == rowsFormat}
	if b, v.moving, err = s.get([]byte{byte(tablePromoted)}); err != nil {
		return nil, err
	}
	if v.moving {
		v.promoted, valid = decodeSpan(b)
		if !valid || v.promoted.to > v.meta.Head.Size {
			return nil, corrupt("meta", nil, "row P is malformed, or beyond the head")
		}
	}
	// Format 1 left the redactions of a promoted range in staging.
	v.hidden, err = s.loadRedacted(space(v.inRows && v.moving), v.meta.Head.Size)
	return v, err
}

// loadRedacted returns the envelopes in table r, which must be below size.
func (s *Store) loadRedacted(sp space, size uint64) (erasuretracker.Set, error) {
	redacted := erasuretracker.Set{}
	return redacted, s.each(sp, tableRedacted, func(key, _ []byte) error {
		p, ok := splitRedactedKey(key, sp)
		if !ok || p.Sequence >= size {
			return corrupt("database", nil, "row %q is malformed, or beyond the head", key)
		}
		redacted[p] = struct{}{}
		return nil
	})
}

// each calls f for every row of a table.
func (s *Store) each(sp space, t table, f func(key, value []byte) error) (err error) {
	iter, err := s.db.NewIter(&pebble.IterOptions{LowerBound: appendTable(nil, sp, t), UpperBound: tableEnd(sp, t)})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, iter.Close()) }()
	for ok := iter.First(); ok; ok = iter.Next() {
		value, err := iter.ValueAndErr()
		if err != nil {
			return err
		}
		if err := f(iter.Key(), value); err != nil {
			return err
		}
	}
	return iter.Error()
}

// check verifies the main tables against meta.
func (s *Store) check(v *view) error {
	if _, ok, err := s.get([]byte{byte(tableState)}); err != nil {
		return err
	} else if ok != s.hasState {
		return corrupt("state", nil, "row S present: %t, meta says %t", ok, s.hasState)
	}
	if err := s.checkHead(v, v.meta.Head); err != nil {
		return err
	}
	if root := s.tree.Root(); root != v.meta.Root {
		if err := s.checkTiles(v); err != nil { // it may find the place
			return err
		}
		return corrupt("tile", nil, "the root over %d entries is %s, meta says %s", v.meta.Head.Size, root, v.meta.Root)
	}
	return s.checkIndexes(v)
}

// checkHead checks the last header against head.
func (s *Store) checkHead(v *view, head chain.Head) error {
	if head.Size == 0 {
		if head != (chain.Head{}) {
			return corrupt("meta", nil, "the empty chain has head %s", head.Hash)
		}
		return nil
	}
	seq := head.Size - 1
	b, err := s.at(v).header(seq)
	if err != nil {
		return err
	}
	if hash := chain.HeaderHash(b); hash != head.Hash {
		return corruptAt("header", seq, nil, "its hash is %s, want the head's hash %s", hash, head.Hash)
	}
	h, err := decodeHeader(seq, b)
	if err != nil {
		return err
	}
	if h.Time != head.Time {
		return corruptAt("header", seq, nil, "its time is %d, want the head's time %d", h.Time, head.Time)
	}
	return nil
}

// lastKey returns a copy of the last key in [lower, upper), or nil if there is none.
func (s *Store) lastKey(lower, upper []byte) (key []byte, err error) {
	iter, err := s.db.NewIter(&pebble.IterOptions{LowerBound: lower, UpperBound: upper})
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, iter.Close()) }()
	if iter.Last() {
		key = slices.Clone(iter.Key())
	}
	return key, iter.Error()
}

// checkTiles checks the last full tile of each level against the level below, or the headers.
func (s *Store) checkTiles(v *view) error {
	for level := range chain.TileLevels {
		tiles := v.meta.Head.Size >> (chain.TileHeight * (level + 1))
		if tiles == 0 {
			return nil
		}
		index := tiles - 1
		got, err := s.at(v).fullTile(level, index)
		if err != nil {
			return err
		}
		for i := range uint64(chain.TileWidth) {
			n := index*chain.TileWidth + i
			want, err := s.at(v).hashBelow(level, n, false)
			if err != nil {
				return err
			}
			if h := chain.Hash(got[i*uint64(len(want)):][:len(want)]); h != want {
				seq := n << (chain.TileHeight * level)
				return corruptAt("tile", seq, nil, "tile %d of level %d has hash %s, the entries give %s", index, level, h, want)
			}
		}
	}
	return nil
}

// checkIndexes checks that the indexes contain the last entries, and nothing beyond the head.
func (s *Store) checkIndexes(v *view) error {
	size := v.meta.Head.Size
	for seq := size - min(size, checkedTail); seq < size; seq++ {
		b, err := s.at(v).header(seq)
		if isCorrupt(err) {
			continue // a read or the background pass repairs it
		}
		if err != nil {
			return err
		}
		h, err := decodeHeader(seq, b)
		if err != nil {
			return err
		}
		d := s.keys.digest(h.Key())
		slot, ok, err := s.unbounded().find(h.Key(), &d)
		if err != nil {
			return err
		}
		if !ok || slot.State == chain.SlotSealed && slot.Sequence != seq {
			return corruptAt("index", seq, nil, "the slot of its key %q is missing or belongs to another entry", h.Key())
		}
		for _, index := range [...]struct {
			table table
			value string
		}{{tableKind, h.Kind}, {tableSource, h.Source}, {tablePrincipal, h.Principal}, {tableWorkspace, h.Workspace}} {
			c := cursor{table: index.table, value: index.value, pos: seq, end: seq + 1}
			found, err := s.fill(&c, v)
			if err != nil {
				return err
			}
			if !found {
				return corruptAt("index", seq, nil, "it is missing from index %q under %q", index.table, index.value)
			}
			c = cursor{table: index.table, value: index.value, reverse: true, pos: math.MaxUint64, end: size}
			if found, err = s.fill(&c, v); err != nil {
				return err
			}
			if found {
				return corruptAt("index", c.seqs[0], nil, "it is in index %q under %q, the chain has %d entries", index.table, index.value, size)
			}
		}
	}
	return nil
}

// loadStaging loads the staged entries after checking them.
func (s *Store) loadStaging(main *view) error {
	b, ok, err := s.get(appendTable(nil, stagingSpace, tableMeta))
	if err != nil || !ok {
		return err
	}
	from, head, valid := decodeStagedMeta(b)
	switch {
	case !valid || main.moving:
		return corrupt("staging", nil, "its metadata is malformed, or exists beside a promoted range")
	case from != main.meta.Head.Size:
		return corrupt("staging", nil, "it starts at %d, but the chain has %d entries", from, main.meta.Head.Size)
	}
	st := &staging{from: from, head: head}
	v := st.view(main)
	if err := s.checkHead(v, head); err != nil {
		return err
	}
	if head.Size > from {
		b, err := s.at(v).header(from)
		if err != nil {
			return err
		}
		h, err := decodeHeader(from, b)
		if err != nil {
			return err
		}
		if h.Previous != main.meta.Head.Hash {
			return corruptAt("staging", from, nil, "it links to %s, the head is %s", h.Previous, main.meta.Head.Hash)
		}
	}
	if st.tree, err = s.at(v).openTree(true); err != nil {
		return err
	}
	if st.redacted, err = s.loadRedacted(stagingSpace, head.Size); err != nil {
		return err
	}
	s.staging = st
	return nil
}

// CheckRaft returns a *RaftMismatchError if raft's state doesn't belong to this ledger. lastLog is
// the last index in raft's log. snapshotIndex is the index of the newest snapshot, or 0 if there is
// none, and snapshotStateMachineIndex is the applied index in its manifest. raftStateExists reports
// whether raft has any state at all.
//
// Raft's log makes entries durable, and the ledger follows it without syncing. So the ledger may be
// behind the log, but never ahead of it. A manifest is written after the ledger is flushed, so the
// ledger is never behind a manifest.
func (s *Store) CheckRaft(lastLog, snapshotIndex, snapshotStateMachineIndex uint64, raftStateExists bool) error {
	return checkRaft(s.Meta(), s.created, lastLog, snapshotIndex, snapshotStateMachineIndex, raftStateExists)
}

func checkRaft(m chain.Meta, created bool, lastLog, snapshotIndex, snapshotStateMachineIndex uint64, raftStateExists bool) error {
	refuse := func(format string, args ...any) error {
		return &RaftMismatchError{Applied: m.Applied, Found: fmt.Sprintf(format, args...)}
	}
	switch {
	case raftStateExists && created:
		return refuse("raft has state (last log index %d, snapshot %d), but the ledger is new, so its directory was lost: restore it, or remove the whole data directory and join as a new node", lastLog, snapshotIndex)
	case !raftStateExists && (m.Applied > 0 || m.Head.Size > 0):
		return refuse("the ledger has %d entries, but raft has no state, so its directory was lost: restore it, or move the whole data directory away and join as a new node", m.Head.Size)
	case max(lastLog, snapshotIndex) < m.Applied:
		return refuse("raft ends at index %d (log %d, snapshot %d), but the ledger has applied more: raft's state is older than the ledger, or belongs to another node", max(lastLog, snapshotIndex), lastLog, snapshotIndex)
	case m.Applied < snapshotStateMachineIndex:
		return refuse("the newest snapshot was taken at index %d, but the ledger has applied less: the ledger is older than raft's state, or belongs to another node", snapshotStateMachineIndex)
	}
	return nil
}
