package ledger

import (
	"context"

	"github.com/exonode/exonode/chain"
)

// Contradicts reports whether the chain's first size entries provably have another root. pending are the entries of the
// next commit. It reads only the disk, and returns false if that can't tell. It must not run beside a commit.
func (s *Store) Contradicts(size uint64, root chain.Hash, pending []chain.Sealing) bool {
	meta := s.Meta()
	if size > meta.Head.Size+uint64(len(pending)) {
		return false
	}
	var own chain.Hash
	err := s.Reader(context.Background(), ReachDisk).withTiles(func(tiles chain.TileReader) (err error) {
		if size < meta.Head.Size {
			own, err = provenRoot(size, meta, tiles)
		} else {
			own, err = rootAfter(meta, pending[:size-meta.Head.Size], tiles)
		}
		return err
	})
	return err == nil && own != root
}

// provenRoot returns an earlier root, and checks it against the current one. So a damaged tile can't give a wrong root.
func provenRoot(size uint64, meta chain.Meta, tiles chain.TileReader) (chain.Hash, error) {
	root, err := chain.RootAt(size, tiles)
	if err != nil {
		return root, err
	}
	proof, err := chain.ConsistencyProof(size, meta.Head.Size, tiles)
	if err != nil {
		return root, err
	}
	return root, chain.VerifyConsistency(size, meta.Head.Size, root, meta.Root, proof)
}

// rootAfter returns the root that the chain will have with more entries. It needs only partial tiles, which are in memory.
func rootAfter(meta chain.Meta, more []chain.Sealing, tiles chain.TileReader) (chain.Hash, error) {
	var edge []chain.Hash
	for level := range chain.TileLevels {
		hashes := meta.Head.Size >> (chain.TileHeight * level)
		width := int(hashes % chain.TileWidth)
		if width == 0 {
			continue
		}
		tile, err := tiles.ReadTile(level, hashes/chain.TileWidth, width)
		if err != nil {
			return chain.Hash{}, err
		}
		for i := range width {
			edge = append(edge, chain.Hash(tile[i*len(chain.Hash{}):]))
		}
	}
	tree, err := chain.NewTree(meta.Head.Size, edge)
	if err != nil {
		return chain.Hash{}, err
	}
	if tree.Root() != meta.Root {
		return chain.Hash{}, chain.ErrEdge
	}
	for i := range more {
		tree.Append(more[i].Record.Header, nil)
	}
	return tree.Root(), nil
}
