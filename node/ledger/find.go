package ledger

import (
	"bytes"
	"errors"
	"fmt"
	"slices"

	"github.com/cockroachdb/pebble/v2"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/node/ledger/segments"
)

// Find returns the slot of a key, as of the time of the call or later. It verifies the slot first, unless that
// would need the archive.
func (r Reader) Find(key chain.Key) (chain.Slot, bool, error) {
	s := r.store
	if err := s.enter(); err != nil {
		return chain.Slot{}, false, err
	}
	defer s.leave()
	d := s.keys.digest(key)
	if !s.mayHold(&d) {
		return chain.Slot{}, false, nil
	}
	slot, ok, err := r.find(key, &d)
	if err != nil {
		return chain.Slot{}, false, s.failRead(fmt.Errorf("find key: %w", err))
	}
	return slot, ok, nil
}

func (r Reader) find(key chain.Key, d *keyDigest) (slot chain.Slot, ok bool, err error) {
	s := r.store
	v := s.view.Load()
	if slot, ok, err = s.slot(v, key, d); !ok {
		return chain.Slot{}, false, err
	}
	if slot.Sequence >= v.meta.Head.Size {
		// The slot is newer than the view: its commit hasn't published a view yet. Wait for it.
		s.mu.Lock()
		v = s.view.Load()
		s.mu.Unlock()
	}
	if err := r.verifySlot(key, slot, v); err != nil {
		return chain.Slot{}, false, err
	}
	return slot, true, nil
}

// slot returns the slot of a key without verifying it.
func (s *Store) slot(v *view, key chain.Key, d *keyDigest) (chain.Slot, bool, error) {
	if slot, ok := s.unwritten.find(d); ok {
		return slot, true, nil
	}
	var buf [2 + idSize]byte
	spaces := [...]space{stagingSpace, mainSpace}
	from := spaces[1:]
	if v.moving {
		// Commits after the promotion write to the main table and delete the staged row. So if
		// there is a staged row, it is the newest.
		from = spaces[:]
	}
	for _, sp := range from {
		row, closer, err := s.db.Get(appendIDKey(buf[:0], sp, d))
		if errors.Is(err, pebble.ErrNotFound) {
			continue
		}
		if err != nil {
			return chain.Slot{}, false, err
		}
		slot, check, valid := decodeSlot(row)
		valid = valid && (slot.State == chain.SlotSealed || string(check) == string(d[idSize:]))
		if err := closer.Close(); err != nil {
			return chain.Slot{}, false, err
		}
		if !valid {
			return chain.Slot{}, false, corrupt("index", nil, "the slot of key %q does not belong to it", key)
		}
		return slot, true, nil
	}
	return chain.Slot{}, false, nil
}

// verifySlot checks a slot against the header that it points to.
func (r Reader) verifySlot(key chain.Key, slot chain.Slot, v *view) error {
	if slot.Sequence >= v.meta.Head.Size {
		return corruptAt("index", slot.Sequence, nil, "the slot of key %q points beyond the head", key)
	}
	segment, err := r.store.files.At(slot.Sequence)
	if err != nil {
		return err
	}
	// Applying a command must not need the archive. Keyed digests of 128 bits don't collide by chance.
	if slot.State != chain.SlotSealed || segment.Tier == segments.Archived {
		return nil
	}
	header, err := r.header(slot.Sequence)
	if IsArchiveFailure(err) { // it has just been evicted
		return nil
	}
	if err != nil {
		return err
	}
	h, err := decodeHeader(slot.Sequence, header)
	if err != nil {
		return err
	}
	if got := h.Key(); got != key {
		return corruptAt("index", slot.Sequence, nil, "the slot of key %q points at the entry of key %q", key, got)
	}
	return nil
}

// FindAll sets slots[i] to the slot of keys[i], as Find does, or to the zero Slot if the key is unknown.
// Both slices have the same length.
//
// Almost all keys are absent, and the filter says so for most. The others share one iterator, in the
// order of their rows. Get would set up an iterator in every memtable and level for each key, which
// costs three times as much.
func (s *Store) FindAll(keys []chain.Key, slots []chain.Slot) error {
	return s.reading(func() error {
		if err := s.findAll(keys, slots[:len(keys)]); err != nil {
			return fmt.Errorf("find keys: %w", err)
		}
		return nil
	})
}

// sought is a key that FindAll looks for.
type sought struct {
	digest keyDigest
	i      int
}

func (s *Store) findAll(keys []chain.Key, slots []chain.Slot) (err error) {
	clear(slots)
	var order []sought
	for i, d := range s.keys.digests(len(keys), func(i int) chain.Key { return keys[i] }) {
		if !s.mayHold(&d) {
			continue
		}
		if _, waits := s.unwritten.find(&d); !waits {
			order = append(order, sought{d, i})
		} else if slots[i], _, err = s.unbounded().find(keys[i], &d); err != nil {
			return err
		}
	}
	if len(order) == 0 {
		return nil
	}
	if len(order) == 1 || s.view.Load().moving {
		// For one key Get is cheaper. While a promoted range is moved, for
		// some seconds after an install, rows lie in two keyspaces.
		for i := range order {
			o := &order[i]
			if slots[o.i], _, err = s.unbounded().find(keys[o.i], &o.digest); err != nil {
				return err
			}
		}
		return nil
	}
	slices.SortFunc(order, func(a, b sought) int { return bytes.Compare(a.digest[:idSize], b.digest[:idSize]) })
	table := appendTable(nil, mainSpace, tableID)
	// UseL6Filters stays off. In a long chain, the last level's filters don't fit into the cache, and
	// each is much larger than the block that it would save.
	iter, err := s.db.NewIter(&pebble.IterOptions{LowerBound: table, UpperBound: keyAfter(bytes.Clone(table))})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, iter.Close()) }()
	var buf [2 + idSize]byte
	for i := range order {
		o := &order[i]
		if !iter.SeekPrefixGE(appendIDKey(buf[:0], mainSpace, &o.digest)) {
			if err := iter.Error(); err != nil {
				return err
			}
			continue
		}
		// find reads it again, and checks it.
		slot, ok, err := s.unbounded().find(keys[o.i], &o.digest)
		if err != nil {
			return err
		}
		if ok {
			slots[o.i] = slot
		}
	}
	return nil
}
