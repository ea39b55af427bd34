package auditreport

import (
	"bytes"
	"context"
	"maps"
	"slices"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/checkpoint"
	"github.com/exonode/exonode/chain/receipt"
	"github.com/exonode/exonode/fsm/verifier"
)

// proofs has the entries that samples show, and the tiles for all proofs. For a part of a chain, it has the proofs themselves.
type proofs struct {
	records map[uint64]*chain.Record
	tiles   chain.TileReader

	withheld map[uint64]bool
	roots    map[uint64]chain.Hash // by size
	paths    map[uint64][]chain.Hash
}

func (p *proofs) root(size uint64) (chain.Hash, error) {
	if p.paths != nil {
		return p.roots[size], nil
	}
	return chain.RootAt(size, p.tiles)
}

func (p *proofs) receipt(r *chain.Record, note *checkpoint.Note) (*receipt.Receipt, error) {
	if p.paths != nil {
		return &receipt.Receipt{Index: r.Sequence, Header: r.Header, Envelope: r.Envelope, Proof: p.paths[r.Sequence], Note: note}, nil
	}
	return receipt.Make(p.tiles, r.Header, r.Envelope, note)
}

// prove reads the chain once more if it needs samples, or the proofs of a part.
func (c *collector) prove(ctx context.Context) (*proofs, error) {
	out := &proofs{records: make(map[uint64]*chain.Record), withheld: make(map[uint64]bool)}
	for _, x := range c.draws {
		for _, t := range x.best {
			for _, seq := range c.shown(&t) {
				out.records[seq] = nil
			}
		}
	}
	if c.tree != nil {
		out.tiles = c.tree.Reader(c.leaves)
		if len(out.records) == 0 {
			return out, nil
		}
	}
	err := c.read(func(r chain.Source) error {
		part, _ := r.(*verifier.Part)
		if part != nil {
			part.Prove(maps.Keys(out.records))
			out.paths = part.Paths
			out.roots = map[uint64]chain.Hash{0: part.Root()}
		}
		for rec, err := range c.records(ctx, r, c.size) {
			if err != nil {
				return err
			}
			size := rec.Sequence + 1
			needsRoot := size == c.first || size == c.end || size == c.size
			if part != nil && needsRoot {
				out.roots[size] = part.Root()
			}
			if _, shown := out.records[rec.Sequence]; shown {
				out.withheld[rec.Sequence] = part != nil && (part.Withheld || !c.has(rec.Sequence))
				out.records[rec.Sequence] = &chain.Record{
					Sequence: rec.Sequence,
					Header:   bytes.Clone(rec.Header),
					Envelope: bytes.Clone(rec.Envelope),
					Beside:   bytes.Clone(rec.Beside),
				}
			}
		}
		return nil
	})
	return out, err
}

// shown returns the entries of a sample: what led to it, the entry itself, and the review of an emergency.
func (c *collector) shown(t *ticket) []uint64 {
	all := append(slices.Clone(t.related), t.entry)
	for _, seq := range t.related {
		if x := c.emergencyOf(seq); x != nil && x.closed != 0 {
			all = append(all, x.closed)
		}
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// tiles are the tree's tiles by level and index: 32 bytes per entry.
type tiles map[[2]uint64][]byte

// add adds the next entry's leaf.
func (t tiles) add(e *chain.Entry) {
	key := [2]uint64{0, e.Header.Sequence / chain.TileWidth}
	tile := slices.Grow(t[key], chain.TileSize-len(t[key]))
	t[key] = append(tile, e.Leaf[:]...)
}

// ReadTile implements chain.TileReader for full tiles. It computes those above the leaves when they are first needed.
func (t tiles) ReadTile(level int, index uint64, _ int) ([]byte, error) {
	key := [2]uint64{uint64(level), index}
	for level > 0 && len(t[key]) < chain.TileSize {
		// Each hash is the root of one tile of the level below.
		done := uint64(len(t[key]) / len(chain.Hash{}))
		below, err := t.ReadTile(level-1, index*chain.TileWidth+done, chain.TileWidth)
		if err != nil {
			return nil, err
		}
		var tree chain.Tree
		for hash := range slices.Chunk(below, len(chain.Hash{})) {
			tree.AppendLeaf(chain.Hash(hash), nil)
		}
		root := tree.Root()
		t[key] = append(t[key], root[:]...)
	}
	return t[key], nil
}
