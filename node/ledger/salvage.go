package ledger

import (
	"context"
	"iter"
	"path/filepath"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/node/ledger/segments"
)

// Salvage yields entries of [from, to) from the files of the ledger in dir, without opening it: it may be damaged, or in
// use. It leaves out the entries that are evicted or unreadable. The caller must verify the others, and know which of
// their envelopes are gone.
func Salvage(ctx context.Context, dir string, from, to uint64) iter.Seq2[chain.Record, error] {
	return func(yield func(chain.Record, error) bool) {
		files := segments.Open(vfs.Default, filepath.Join(dir, entriesDir))
		defer files.Close() // nothing was appended
		next := from
		more := true
		for more && next < to && ctx.Err() == nil {
			segment, err := files.At(next)
			if err != nil {
				yield(chain.Record{}, err)
				return
			}
			err = files.Read(next, to, false, segments.Beside, scanBytes, func(seq uint64, e *segments.Entry) {
				r := chain.Record{Sequence: seq, Header: e[segments.Header], Envelope: e[segments.Envelope], Beside: e[segments.Beside]}
				next = seq + 1
				more = more && yield(r, nil)
			})
			if err != nil && segment.Tier == segments.Archived {
				next = segment.To
			} else if err != nil {
				next++
			}
		}
	}
}
