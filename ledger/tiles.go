package ledger

import (
	"fmt"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/ledger/segments"
)

// tileSpan returns the sequences under a full tile.
func tileSpan(level int, index uint64) span {
	shift := chain.TileHeight * (level + 1)
	return span{index << shift, (index + 1) << shift}
}

// storedTile reads a full tile, which may be in its short form. It is stored with the entry that completed it.
func (s *Store) storedTile(v *view, level int, index uint64) ([]byte, error) {
	under := tileSpan(level, index)
	tiles, err := s.part(v, under.to-1, segments.Tiles)
	if err != nil {
		return nil, err
	}
	from, to := level*chain.TileSize, (level+1)*chain.TileSize
	if len(tiles) < to {
		return nil, corruptAt("tile", under.from, nil, "tile %d of level %d is missing", index, level)
	}
	return tiles[from:to:to], nil
}

// fullTile reads a full tile, or computes it from the headers if only its root is stored.
func (s *Store) fullTile(v *view, level int, index uint64) ([]byte, error) {
	stored, err := s.storedTile(v, level, index)
	if err != nil || level > 0 || !segments.IsShort(stored) {
		return stored, err
	}
	under, tile := tileSpan(0, index), make([]byte, 0, chain.TileSize)
	for left := under; left.from < left.to; {
		records, err := s.records(v, left, false, segments.Header)
		if err != nil {
			return nil, err
		}
		for i := range records {
			leaf := chain.LeafHash(records[i].Header)
			tile = append(tile, leaf[:]...)
		}
		left.from += uint64(len(records))
	}
	if segments.TileRoot(tile) != segments.TileRoot(stored) {
		return nil, corruptAt("tile", under.from, nil, "the root of tile %d of level 0 does not match the headers", index)
	}
	return tile, nil
}

// storedTiles reads full tiles below the head. It is safe for concurrent use;
// its callers have entered the store.
type storedTiles struct{ store *Store }

// ReadTile implements chain.TileReader.
func (r storedTiles) ReadTile(level int, index uint64, _ int) (tile []byte, err error) {
	err = r.store.consistent(func(v *view) (err error) {
		if tileSpan(level, index).to > v.meta.Head.Size {
			return fmt.Errorf("tile %d of level %d is not full in a tree of %d", index, level, v.meta.Head.Size)
		}
		tile, err = r.store.fullTile(v, level, index)
		return err
	})
	return tile, err
}

// openTree rebuilds the right edge of the tree from the headers under the lowest partial tile, and the roots of
// full tiles. So it needs no other entries, which may be archived. If derive is set, it computes the root of a
// damaged tile from the level below.
func (s *Store) openTree(v *view, derive bool) (*chain.Tree, error) {
	var edge []chain.Hash
	for level := range chain.TileLevels {
		end := v.meta.Head.Size >> (chain.TileHeight * level)
		for n := end - end%chain.TileWidth; n < end; n++ {
			hash, err := s.hashBelow(v, level, n, derive)
			if err != nil {
				return nil, err
			}
			edge = append(edge, hash)
		}
	}
	return chain.NewTree(v.meta.Head.Size, edge)
}

// hashBelow computes hash n of a tile level from the level below. derive is as for openTree.
func (s *Store) hashBelow(v *view, level int, n uint64, derive bool) (chain.Hash, error) {
	if level == 0 {
		header, err := s.header(v, n)
		return chain.LeafHash(header), err
	}
	below, err := s.storedTile(v, level-1, n)
	if derive && isCorrupt(err) {
		below, err = nil, nil
		for i := n * chain.TileWidth; len(below) < chain.TileSize && err == nil; i++ {
			var hash chain.Hash
			hash, err = s.hashBelow(v, level-1, i, derive)
			below = append(below, hash[:]...)
		}
	}
	if err != nil {
		return chain.Hash{}, err
	}
	return segments.TileRoot(below), nil
}

// ReadTile returns the first width hashes of a tile, or more of them: it
// implements chain.TileReader over the tree as it is now. It is safe for
// concurrent use.
func (s *Store) ReadTile(level int, index uint64, width int) (tile []byte, err error) {
	err = s.withTiles(func(r chain.TileReader) (err error) {
		tile, err = r.ReadTile(level, index, width)
		return err
	})
	return tile, err
}

// RootAt returns the root over the first size headers; size is at most
// Meta().Head.Size.
func (s *Store) RootAt(size uint64) (root chain.Hash, err error) {
	err = s.withTree(size, func(r chain.TileReader) (err error) {
		root, err = chain.RootAt(size, r)
		return err
	})
	return root, err
}

// InclusionProof returns the audit path of an entry in the tree of a size, which
// is at most Meta().Head.Size.
func (s *Store) InclusionProof(seq, size uint64) (proof []chain.Hash, err error) {
	if seq >= size {
		return nil, fmt.Errorf("%w: sequence %d in a tree of %d", chain.ErrBeyond, seq, size)
	}
	err = s.withTree(size, func(r chain.TileReader) (err error) {
		proof, err = chain.InclusionProof(seq, size, r)
		return err
	})
	return proof, err
}

// ConsistencyProof returns the proof that the tree of size to, at most
// Meta().Head.Size, begins with the tree of size from.
func (s *Store) ConsistencyProof(from, to uint64) (proof []chain.Hash, err error) {
	if from > to {
		return nil, fmt.Errorf("%w: consistency of %d with %d", chain.ErrBeyond, from, to)
	}
	err = s.withTree(to, func(r chain.TileReader) (err error) {
		proof, err = chain.ConsistencyProof(from, to, r)
		return err
	})
	return proof, err
}

// withTree runs read over the tree, once it has size entries. A size beyond the
// head is the caller's mistake, and no failure of the store.
func (s *Store) withTree(size uint64, read func(chain.TileReader) error) error {
	if have := s.Meta().Head.Size; size > have {
		return fmt.Errorf("%w: size %d, the chain has %d entries", chain.ErrBeyond, size, have)
	}
	err := s.withTiles(read)
	if err == nil || s.readOnly {
		return err
	}
	return s.failRead(fmt.Errorf("read tree: %w", err))
}

func (s *Store) withTiles(read func(chain.TileReader) error) error {
	if err := s.enter(); err != nil {
		return err
	}
	defer s.leave()
	v := s.view.Load()
	if v.edgeErr != nil {
		return v.edgeErr
	}
	return read(v.tiles)
}
