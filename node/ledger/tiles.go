package ledger

import (
	"fmt"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/node/ledger/segments"
)

// tileSpan returns the sequences under a full tile.
func tileSpan(level int, index uint64) span {
	shift := chain.TileHeight * (level + 1)
	return span{index << shift, (index + 1) << shift}
}

// storedTile reads a full tile, which may be in its short form. It is stored with the entry that completed it.
func (v viewReader) storedTile(level int, index uint64) ([]byte, error) {
	under := tileSpan(level, index)
	tiles, err := v.part(under.to-1, segments.Tiles)
	if err != nil {
		return nil, err
	}
	from := level * chain.TileSize
	to := (level + 1) * chain.TileSize
	if len(tiles) < to {
		return nil, corruptAt("tile", under.from, nil, "tile %d of level %d is missing", index, level)
	}
	return tiles[from:to:to], nil
}

// fullTile reads a full tile, or computes it from the headers if only its root is stored.
func (v viewReader) fullTile(level int, index uint64) ([]byte, error) {
	stored, err := v.storedTile(level, index)
	if err != nil || level > 0 || !segments.IsShort(stored) {
		return stored, err
	}
	under := tileSpan(0, index)
	tile := make([]byte, 0, chain.TileSize)
	for left := under; left.from < left.to; {
		records, err := v.records(left, false, segments.Header)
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

// treeTiles reads the tiles of a view's tree. Its callers have entered the store.
type treeTiles struct {
	reader Reader
	view   *view
}

// ReadTile implements chain.TileReader.
func (t treeTiles) ReadTile(level int, index uint64, width int) ([]byte, error) {
	if level < chain.TileLevels && index == t.view.meta.Head.Size>>(chain.TileHeight*(level+1)) {
		return t.view.edge.ReadTile(level, index, width)
	}
	return t.reader.fullTile(level, index)
}

// fullTile reads a full tile below the head.
func (r Reader) fullTile(level int, index uint64) (tile []byte, err error) {
	err = r.consistent(func(v viewReader) (err error) {
		if tileSpan(level, index).to > v.meta.Head.Size {
			return fmt.Errorf("tile %d of level %d is not full in a tree of %d", index, level, v.meta.Head.Size)
		}
		tile, err = v.fullTile(level, index)
		return err
	})
	return tile, err
}

// openTree rebuilds the right edge of the tree from the headers under the lowest partial tile, and the roots of
// full tiles. So it needs no other entries, which may be archived. If derive is set, it computes the root of a
// damaged tile from the level below.
func (v viewReader) openTree(derive bool) (*chain.Tree, error) {
	var edge []chain.Hash
	for level := range chain.TileLevels {
		end := v.meta.Head.Size >> (chain.TileHeight * level)
		for n := end - end%chain.TileWidth; n < end; n++ {
			hash, err := v.hashBelow(level, n, derive)
			if err != nil {
				return nil, err
			}
			edge = append(edge, hash)
		}
	}
	return chain.NewTree(v.meta.Head.Size, edge)
}

// hashBelow computes hash n of a tile level from the level below. derive is as for openTree.
func (v viewReader) hashBelow(level int, n uint64, derive bool) (chain.Hash, error) {
	if level == 0 {
		header, err := v.header(n)
		return chain.LeafHash(header), err
	}
	below, err := v.storedTile(level-1, n)
	if derive && isCorrupt(err) {
		return v.deriveTileRoot(level-1, n)
	}
	if err != nil {
		return chain.Hash{}, err
	}
	return segments.TileRoot(below), nil
}

// deriveTileRoot computes the root of a full tile from the level below.
func (v viewReader) deriveTileRoot(level int, index uint64) (chain.Hash, error) {
	var tile []byte
	for i := range uint64(chain.TileWidth) {
		hash, err := v.hashBelow(level, index*chain.TileWidth+i, true)
		if err != nil {
			return chain.Hash{}, err
		}
		tile = append(tile, hash[:]...)
	}
	return segments.TileRoot(tile), nil
}

// ReadTile returns the first width hashes of a tile, or more of them: it
// implements chain.TileReader over the tree as it is now.
func (r Reader) ReadTile(level int, index uint64, width int) (tile []byte, err error) {
	err = r.withTiles(func(tiles chain.TileReader) (err error) {
		tile, err = tiles.ReadTile(level, index, width)
		return err
	})
	return tile, err
}

// RootAt returns the root over the first size headers; size is at most
// Store.Meta().Head.Size.
func (r Reader) RootAt(size uint64) (root chain.Hash, err error) {
	err = r.withTree(size, func(tiles chain.TileReader) (err error) {
		root, err = chain.RootAt(size, tiles)
		return err
	})
	return root, err
}

// InclusionProof returns the audit path of an entry in the tree of a size, which
// is at most Store.Meta().Head.Size.
func (r Reader) InclusionProof(seq, size uint64) (proof []chain.Hash, err error) {
	if seq >= size {
		return nil, fmt.Errorf("%w: sequence %d in a tree of %d", chain.ErrBeyond, seq, size)
	}
	err = r.withTree(size, func(tiles chain.TileReader) (err error) {
		proof, err = chain.InclusionProof(seq, size, tiles)
		return err
	})
	return proof, err
}

// ConsistencyProof returns the proof that the tree of size to, at most
// Store.Meta().Head.Size, begins with the tree of size from.
func (r Reader) ConsistencyProof(from, to uint64) (proof []chain.Hash, err error) {
	if from > to {
		return nil, fmt.Errorf("%w: consistency of %d with %d", chain.ErrBeyond, from, to)
	}
	err = r.withTree(to, func(tiles chain.TileReader) (err error) {
		proof, err = chain.ConsistencyProof(from, to, tiles)
		return err
	})
	return proof, err
}

// withTree runs read over the tree, once it has size entries. A size beyond the
// head is the caller's mistake, and no failure of the store.
func (r Reader) withTree(size uint64, read func(chain.TileReader) error) error {
	s := r.store
	if have := s.Meta().Head.Size; size > have {
		return fmt.Errorf("%w: size %d, the chain has %d entries", chain.ErrBeyond, size, have)
	}
	err := r.withTiles(read)
	if err == nil || s.readOnly {
		return err
	}
	return s.failRead(fmt.Errorf("read tree: %w", err))
}

func (r Reader) withTiles(read func(chain.TileReader) error) error {
	s := r.store
	if err := s.enter(); err != nil {
		return err
	}
	defer s.leave()
	v := s.view.Load()
	if v.edgeErr != nil {
		return v.edgeErr
	}
	return read(treeTiles{r, v})
}
