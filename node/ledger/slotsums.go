package ledger

import (
	"context"
	"hash/maphash"
	"maps"

	"github.com/exonode/exonode/chain"
)

// slotSums spares a verifier the lookup of each entry's key, which reads the ID index at random. One pass over the
// index adds up a hash of each sealed slot, by the tile of its entry. If the entries of a tile give the same sum, each has
// its slot. The hash has a random seed, so nobody can construct an index whose errors cancel out.
type slotSums struct {
	keys keyHasher
	seed maphash.Seed
	sums []uint64
}

func (x *slotSums) hash(id rowID, seq uint64) uint64 {
	return maphash.Comparable(x.seed, waitingRow{id, seq})
}

// sumSlots checks that no slot of a keyspace points beyond the head, even if its key has no entry. It returns the sums of the
// slots that Store.slot finds, unless the view is moving.
func (s *Store) sumSlots(ctx context.Context, sp space, v *view) (*slotSums, error) {
	size := v.meta.Head.Size
	x := &slotSums{keys: s.keys, seed: maphash.MakeSeed(), sums: make([]uint64, size/chain.TileWidth+1)}
	u := &s.unwritten
	u.mu.RLock()
	waiting := make(map[rowID]uint64, len(u.older)+len(u.newer))
	maps.Copy(waiting, u.older)
	maps.Copy(waiting, u.newer)
	u.mu.RUnlock()
	for id, seq := range waiting {
		x.sums[min(seq, size)/chain.TileWidth] += x.hash(id, seq)
	}
	n := 0
	prefix := len(appendTable(nil, sp, tableID))
	err := s.each(sp, tableID, func(key, value []byte) error {
		n++
		if n%filterChunk == 0 {
			countChecked(ctx, filterChunk)
			if ctx.Err() != nil {
				return ctx.Err()
			}
		}
		if err := checkSlotRow(key, value, size); err != nil {
			return err
		}
		if slot, _, _ := decodeSlot(value); slot.State == chain.SlotSealed && len(key) == prefix+idSize {
			id := rowID(key[prefix:])
			if _, hidden := waiting[id]; !hidden {
				x.sums[slot.Sequence/chain.TileWidth] += x.hash(id, slot.Sequence)
			}
		}
		return nil
	})
	return x, err
}

// match reports whether some entries of one tile are exactly those that the index has as sealed there.
func (x *slotSums) match(entries []chain.Entry) bool {
	var sum uint64
	digests := x.keys.digests(len(entries), func(i int) chain.Key { return entries[i].Header.Key() })
	for i, d := range digests {
		sum += x.hash(rowID(d[:idSize]), entries[i].Record.Sequence)
	}
	tile := entries[0].Record.Sequence / chain.TileWidth
	return tile < uint64(len(x.sums)) && sum == x.sums[tile]
}
