package period

import (
	"context"
	"iter"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/seqlist"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/fsm/verifier"
	"github.com/exonode/exonode/node/ledger"
)

// Source is a chain with indexes. One goroutine uses it, and may start a scan during another.
type Source struct {
	// Scan yields the matching entries of [from, to), which stay valid. The caller expects to need about page of them.
	Scan func(ctx context.Context, f chain.Filter, from, to uint64, page int) iter.Seq2[chain.Record, error]
	// Decision returns the entry that ended a request for the event with a key. For a pending request, it is no later entry.
	Decision func(ctx context.Context, request uint64, key chain.Key) (uint64, error)
	// ReadTile returns the first width hashes of a tile.
	ReadTile func(ctx context.Context, level int, index uint64, width int) ([]byte, error)
}

const (
	longPage = 1000
	// near is the number of entries that cost no more to read than one further scan.
	near = 32
	// redactionPage is the page size in a scan of redactions.
	redactionPage = 4 * near
)

// tiles reads each tile as far as a tree has it, since proofs ask for ever more of the same tile.
type tiles struct {
	ctx  context.Context
	src  Source
	size uint64
}

// ReadTile implements chain.TileReader.
func (t tiles) ReadTile(level int, index uint64, _ int) ([]byte, error) {
	hashes := t.size >> (chain.TileHeight * level) // in the whole level
	width := min(hashes-index*chain.TileWidth, chain.TileWidth)
	return t.src.ReadTile(t.ctx, level, index, int(width))
}

// OfNode returns the chain of a running node, which c describes.
func OfNode(r client.Reader, c verifier.Chain) Source {
	r = r.At(client.Session)
	return Source{
		Scan: func(ctx context.Context, f chain.Filter, from, to uint64, page int) iter.Seq2[chain.Record, error] {
			return func(yield func(chain.Record, error) bool) {
				for e, err := range r.List(ctx, client.ListQuery{Filter: f, From: from, To: to, PageSize: page}) {
					if !yield(e.Record, err) {
						return
					}
				}
			}
		},
		Decision: func(ctx context.Context, _ uint64, key chain.Key) (uint64, error) {
			found, err := r.Lookup(ctx, key)
			if found.Entry == nil {
				return 0, err
			}
			return found.Entry.Sequence, err
		},
		ReadTile: c.ReadTile,
	}
}

// Await waits for the end of the erasures that list an entry. It calls begin for each.
func Await(ctx context.Context, r client.Reader, entry uint64, begin func(erasure uint64)) error {
	r = r.At(client.Session)
	for e, err := range r.List(ctx, client.ListQuery{Filter: acts(catalog.KindChainErase), From: entry}) {
		if err != nil {
			return err
		}
		erasure, _ := e.Record.Decode() // the client has checked it
		list, _ := seqlist.Parse(payloadFieldsOf(&erasure).Entries, e.Sequence)
		if !list.Has(entry) {
			continue
		}
		begin(e.Sequence)
		if err := awaitEnd(ctx, r, e.Sequence); err != nil {
			return err
		}
	}
	return nil
}

// awaitEnd waits for the entry that ends an erasure.
func awaitEnd(ctx context.Context, r client.Reader, erasure uint64) error {
	end := acts(catalog.KindChainEraseEnd)
	end.Cause = erasure
	end.HasCause = true
	for _, err := range r.Watch(ctx, client.WatchQuery{Filter: end, From: erasure}) {
		return err
	}
	return nil
}

// OfLedger returns the chain of a stopped node.
func OfLedger(store *ledger.Store) Source {
	return Source{
		Scan: func(ctx context.Context, f chain.Filter, from, to uint64, _ int) iter.Seq2[chain.Record, error] {
			return store.ScanContext(ctx, f, from, to, false)
		},
		Decision: func(_ context.Context, _ uint64, key chain.Key) (uint64, error) {
			slot, _, err := store.Source().Slot(key)
			return slot.Sequence, err
		},
		ReadTile: func(_ context.Context, level int, index uint64, width int) ([]byte, error) {
			return store.ReadTile(level, index, width)
		},
	}
}
