package extract

import (
	"encoding/base64"
	"fmt"
	"math/bits"
	"slices"

	"github.com/exonode/exonode/chain"
)

const hashSize = len(chain.Hash{})

// Hashes is a list of hashes. In JSON, it is one string in base64.
type Hashes []chain.Hash

// MarshalText implements encoding.TextMarshaler.
func (list Hashes) MarshalText() ([]byte, error) {
	var all []byte
	for _, h := range list {
		all = append(all, h[:]...)
	}
	return base64.StdEncoding.AppendEncode(nil, all), nil
}

// UnmarshalText implements encoding.TextUnmarshaler.
func (list *Hashes) UnmarshalText(text []byte) error {
	all, err := base64.StdEncoding.AppendDecode(nil, text)
	if err != nil || len(all)%hashSize != 0 {
		return fmt.Errorf("%.20q is not a list of hashes in base64", text)
	}
	for h := range slices.Chunk(all, hashSize) {
		*list = append(*list, chain.Hash(h))
	}
	return nil
}

// Subtree is the perfect subtree of 2^Height leaves that starts at leaf First, a multiple of that number.
type Subtree struct {
	First  uint64
	Height int
	Root   chain.Hash
}

// Leaf returns the subtree of one entry.
func Leaf(r *chain.Record) Subtree {
	return Subtree{First: r.Sequence, Root: chain.LeafHash(r.Header)}
}

func (s Subtree) end() uint64 { return s.First + 1<<s.Height }

// cover returns the largest subtrees that cover the leaves [from, to), without their roots.
func cover(from, to uint64) (list []Subtree) {
	for from < to {
		s := Subtree{First: from, Height: min(bits.TrailingZeros64(from), bits.Len64(to-from)-1)}
		list = append(list, s)
		from = s.end()
	}
	return list
}

// span is the cover of a range of leaves. If the range starts at 0, it is the right edge of a tree.
type span []Subtree

// add appends the next subtree, and merges siblings.
func (p *span) add(s Subtree) {
	for len(*p) > 0 {
		left := (*p)[len(*p)-1]
		isLeftChild := (left.First>>left.Height)%2 == 0
		if left.Height != s.Height || !isLeftChild {
			break
		}
		*p = (*p)[:len(*p)-1]
		s = Subtree{First: left.First, Height: s.Height + 1, Root: chain.NodeHash(left.Root, s.Root)}
	}
	*p = append(*p, s)
}

// root returns the root of a span that starts at 0.
func (p span) root() chain.Hash {
	if len(p) == 0 {
		return chain.EmptyRoot()
	}
	root := p[len(p)-1].Root
	for _, s := range slices.Backward(p[:len(p)-1]) {
		root = chain.NodeHash(s.Root, root)
	}
	return root
}

// Roots returns the root of a [Subtree]. A Writer asks from left to right, from one goroutine.
type Roots func(first uint64, height int) (chain.Hash, error)

// FromTiles returns the Roots of a tiled tree. It keeps the newest tile of each level.
func FromTiles(tiles chain.TileReader) Roots {
	var kept [chain.TileLevels]struct {
		index  uint64
		hashes []byte
	}
	return func(first uint64, height int) (chain.Hash, error) {
		// The subtree's root follows from count hashes of one tile, from start on.
		level := height / chain.TileHeight
		count := 1 << (height % chain.TileHeight)
		position := first >> (chain.TileHeight * level)
		index := position / chain.TileWidth
		start := int(position % chain.TileWidth)
		width := start + count

		tile := &kept[level]
		if tile.index != index || len(tile.hashes) < width*hashSize {
			hashes, err := tiles.ReadTile(level, index, width)
			if err != nil {
				return chain.Hash{}, fmt.Errorf("read tile %d/%d: %w", level, index, err)
			}
			if len(hashes) < width*hashSize {
				return chain.Hash{}, fmt.Errorf("tile %d/%d has fewer than %d hashes", level, index, width)
			}
			tile.index = index
			tile.hashes = slices.Clone(hashes)
		}
		var tree span
		for i := range count {
			tree.add(Subtree{First: uint64(i), Root: chain.Hash(tile.hashes[(start+i)*hashSize:])})
		}
		return tree.root(), nil
	}
}
