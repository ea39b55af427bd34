package verifier

import (
	"bytes"
	"context"
	"errors"
	"fmt"

	"github.com/exonode/exonode/chain"
)

// StartAt returns the point before an entry, from the stored tiles and the previous header. It checks the point's tree
// against the root at the head. The link in the entry confirms the rest. c needs Head, Root and ReadTile.
func (c Chain) StartAt(ctx context.Context, seq uint64) (*chain.Start, error) {
	if seq == 0 {
		return &chain.Start{Tree: new(chain.Tree)}, nil
	}
	previous, err := c.entry(ctx, seq-1)
	if err != nil {
		return nil, err
	}
	tiles := c.storedTiles(ctx)
	edge, err := tiles.edge(seq)
	if err != nil {
		return nil, err
	}
	if width := seq % chain.TileWidth; width > 0 {
		edge[width-1] = chain.LeafHash(previous.Record.Header)
	}
	tree, err := chain.NewTree(seq, edge)
	if err != nil {
		return nil, err
	}
	proof, err := chain.ConsistencyProof(seq, c.Head.Size, tiles)
	if err != nil {
		return nil, err
	}
	if chain.VerifyConsistency(seq, c.Head.Size, tree.Root(), *c.Root, proof) != nil {
		return nil, &chain.BadEntryError{
			Sequence: seq - 1, Part: chain.PartTile, Err: errors.New("its header and the stored hashes don't lead to the root at the head"),
		}
	}
	h := &previous.Header
	head := chain.Head{Size: seq, Hash: previous.Hash, Time: h.Time}
	return &chain.Start{ChainID: h.ChainID, Epoch: h.Epoch, Head: head, Tree: tree}, nil
}

// entry reads one entry. Only its header stays valid.
func (c Chain) entry(ctx context.Context, seq uint64) (chain.Entry, error) {
	for r, err := range c.Source.Records(ctx, seq, seq+1) {
		if err != nil {
			return chain.Entry{}, err
		}
		r.Header = bytes.Clone(r.Header)
		return r.Decode()
	}
	return chain.Entry{}, errors.Join(ctx.Err(), fmt.Errorf("the source ended before entry %d", seq))
}

// storedTiles is a chain.TileReader.
type storedTiles func(level int, index uint64) ([]byte, error)

// storedTiles returns a reader that reads each tile once, as wide as it is at the head.
func (c Chain) storedTiles(ctx context.Context) storedTiles {
	read := make(map[[2]uint64][]byte)
	return func(level int, index uint64) (tile []byte, err error) {
		key := [2]uint64{uint64(level), index}
		tile = read[key]
		if tile == nil {
			width := min(c.Head.Size>>(chain.TileHeight*level)-index*chain.TileWidth, chain.TileWidth)
			tile, err = c.ReadTile(ctx, level, index, int(width))
			read[key] = tile
		}
		return tile, err
	}
}

// ReadTile implements chain.TileReader.
func (t storedTiles) ReadTile(level int, index uint64, _ int) ([]byte, error) { return t(level, index) }

// edge returns the edge of the tree with a size, for chain.NewTree.
func (t storedTiles) edge(size uint64) (edge []chain.Hash, _ error) {
	for level := range chain.TileLevels {
		n := size >> (chain.TileHeight * level)
		width := n % chain.TileWidth
		if width == 0 {
			continue
		}
		tile, err := t(level, n/chain.TileWidth)
		if err != nil {
			return nil, err
		}
		for range width {
			edge = append(edge, chain.Hash(tile))
			tile = tile[len(chain.Hash{}):]
		}
	}
	return edge, nil
}
