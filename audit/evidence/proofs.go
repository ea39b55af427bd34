package evidence

import (
	"bytes"
	"context"
	"maps"
	"slices"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/checkpoint"
	"github.com/exonode/exonode/chain/receipt"
	"github.com/exonode/exonode/internal/verifier"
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

// prove reads the chain once more, for the samples and the proofs.
func (c *collector) prove(ctx context.Context) (*proofs, error) {
	out, full := &proofs{records: make(map[uint64]*chain.Record), withheld: make(map[uint64]bool)}, tiles{}
	for _, x := range c.draws {
		for _, t := range x.best {
			for _, seq := range c.shown(&t) {
				out.records[seq] = nil
			}
		}
	}
	var tree chain.Tree
	err := c.read(func(r chain.Source) error {
		part, _ := r.(*verifier.Part)
		if part != nil {
			part.Prove(maps.Keys(out.records))
			out.paths, out.roots = part.Paths, map[uint64]chain.Hash{0: part.Root()}
		}
		for rec, err := range r.Records(ctx, 0, c.size) {
			if err != nil {
				return err
			}
			c.passed(rec.Sequence)
			if size := rec.Sequence + 1; part == nil {
				tree.Append(rec.Header, full.keep)
			} else if size == c.first || size == c.end || size == c.size {
				out.roots[size] = part.Root()
			}
			if _, shown := out.records[rec.Sequence]; shown {
				out.withheld[rec.Sequence] = part != nil && (part.Withheld || !c.has(rec.Sequence))
				out.records[rec.Sequence] = &chain.Record{
					Sequence: rec.Sequence, Header: bytes.Clone(rec.Header), Envelope: bytes.Clone(rec.Envelope), Beside: bytes.Clone(rec.Beside),
				}
			}
		}
		return nil
	})
	out.tiles = tree.Reader(full)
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

// tiles are the tree's complete tiles: 32 bytes per entry.
type tiles map[[2]uint64][]byte

// ReadTile implements chain.TileReader.
func (t tiles) ReadTile(level int, index uint64, _ int) ([]byte, error) {
	return t[[2]uint64{uint64(level), index}], nil
}

// keep implements chain.TileFunc.
func (t tiles) keep(level int, index uint64, full []byte) { t[[2]uint64{uint64(level), index}] = full }
