package period

import (
	"context"
	"encoding/binary"
	"errors"
	"iter"
	"slices"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
)

// exportCopy is a chain in a temporary file, with indexes in memory.
type exportCopy struct {
	file    chain.Scratch
	offsets []int64 // of each entry, and of the end
	// kinds has the acts, and each redaction also under its kind and subject. closers has the entries that close a permit or an
	// emergency, and decisions the ends of requests.
	kinds     map[string][]uint64
	closers   map[uint64][]uint64
	decisions map[uint64]uint64
	tiles     map[[2]uint64][]byte
}

// OfExport copies a chain that can only be read in order to an empty temporary file. It needs 40 bytes of memory per entry.
func OfExport(records iter.Seq2[chain.Record, error], file chain.Scratch) (Source, error) {
	c := &exportCopy{
		file:      file,
		offsets:   []int64{0},
		kinds:     make(map[string][]uint64),
		closers:   make(map[uint64][]uint64),
		decisions: make(map[uint64]uint64),
		tiles:     make(map[[2]uint64][]byte),
	}
	var tree chain.Tree
	var b []byte
	for r, err := range records {
		if err != nil {
			return Source{}, err
		}
		e, err := r.Check()
		if err != nil {
			return Source{}, err
		}
		c.index(&e)
		tree.Append(r.Header, func(level int, index uint64, full []byte) { c.tiles[[2]uint64{uint64(level), index}] = full })
		b = appendRecord(b[:0], &r)
		if _, err := file.WriteAt(b, c.offsets[r.Sequence]); err != nil {
			return Source{}, err
		}
		c.offsets = append(c.offsets, c.offsets[r.Sequence]+int64(len(b)))
	}
	return Source{
		Scan:     c.scan,
		Decision: func(_ context.Context, request uint64, _ chain.Key) (uint64, error) { return c.decisions[request], nil },
		ReadTile: func(_ context.Context, level int, index uint64, width int) ([]byte, error) {
			return tree.Reader(c).ReadTile(level, index, width)
		},
	}, nil
}

// appendRecord appends the form that read decodes: the sizes of the header and the envelope in 4 bytes each, and then the three parts.
func appendRecord(b []byte, r *chain.Record) []byte {
	b = binary.BigEndian.AppendUint32(b, uint32(len(r.Header)))
	b = binary.BigEndian.AppendUint32(b, uint32(len(r.Envelope)))
	b = append(b, r.Header...)
	b = append(b, r.Envelope...)
	return append(b, r.Beside...)
}

func (c *exportCopy) index(e *chain.Entry) {
	h := &e.Header
	basis := gates.BasisOf(e.Header.Verdict)
	if h.Workspace == catalog.SystemWorkspace {
		c.kinds[h.Kind] = append(c.kinds[h.Kind], h.Sequence)
		key := h.Kind + h.Subject
		if h.Kind == chain.RedactKind && h.Subject != "" {
			c.kinds[key] = append(c.kinds[key], h.Sequence)
		}
	}
	if permit := closes(h); permit != 0 {
		c.closers[permit] = append(c.closers[permit], h.Sequence)
	}
	for _, request := range []uint64{basis.Request, ends(e)} {
		if _, asked := slices.BinarySearch(c.kinds[catalog.KindGovernanceEscalate], request); asked && c.decisions[request] == 0 {
			c.decisions[request] = h.Sequence
		}
	}
}

// ReadTile implements chain.TileReader.
func (c *exportCopy) ReadTile(level int, index uint64, _ int) ([]byte, error) {
	return c.tiles[[2]uint64{uint64(level), index}], nil
}

// scan finds only what the indexes have, if the filter names a kind or a cause.
func (c *exportCopy) scan(ctx context.Context, f chain.Filter, from, to uint64, _ int) iter.Seq2[chain.Record, error] {
	list := c.kinds[f.Kind+f.Subject]
	indexed := f.Kind != "" || f.HasCause
	if f.HasCause {
		list = c.closers[f.Cause]
	}
	return func(yield func(chain.Record, error) bool) {
		for seq := from; seq < to; seq++ {
			if indexed {
				i, _ := slices.BinarySearch(list, seq)
				if i == len(list) || list[i] >= to {
					return
				}
				seq = list[i]
			}
			r, h, err := c.read(seq)
			err = errors.Join(err, ctx.Err())
			if err != nil {
				yield(r, err)
				return
			}
			if !f.Match(&h) {
				continue
			}
			if !yield(r, nil) {
				return
			}
		}
	}
}

func (c *exportCopy) read(seq uint64) (r chain.Record, h chain.Header, err error) {
	b := make([]byte, c.offsets[seq+1]-c.offsets[seq])
	if _, err := c.file.ReadAt(b, c.offsets[seq]); err != nil {
		return r, h, err
	}
	envelope := 8 + binary.BigEndian.Uint32(b)
	beside := envelope + binary.BigEndian.Uint32(b[4:])
	r.Sequence = seq
	r.Header = b[8:envelope]
	// Appending to nil keeps an absent part nil.
	r.Envelope = append(r.Envelope, b[envelope:beside]...)
	r.Beside = append(r.Beside, b[beside:]...)
	h, err = r.NamedHeader()
	return r, h, err
}
