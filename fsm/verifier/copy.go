package verifier

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/export"
)

// ErrPartial means that a chain doesn't begin with entry 0. Export all of it.
var ErrPartial = errors.New("the chain does not begin with entry 0")

// Copy writes a chain from entry 0 on to an empty file, as a binary export. If a growing chain lacks a
// payload, the copy continues to the entry that redacts it. After an error, discard the file.
//
// Copy runs only the checks of package chain, including the source's head and tiles, and ignores c.Lookup.
// Verify the copy.
func Copy(ctx context.Context, to export.File, c Chain, progress func(chain.Progress)) error {
	if c.From() > 0 {
		return fmt.Errorf("%w, but with entry %d", ErrPartial, c.From())
	}
	var w *export.Writer
	var failed error // of the file, which says nothing about the entry
	size := c.Source.Size()
	_, err := c.read(ctx, nil, func(e *chain.Entry) error {
		if h := &e.Header; h.Sequence == 0 {
			w, failed = export.NewWriter(to, export.Binary, export.Info{ChainID: h.ChainID, To: size})
		} else if h.Sequence >= size {
			w.Extend(to, h.Sequence+1)
		}
		if failed == nil {
			failed = w.WriteEntry(e)
		}
		return failed
	}, progress)
	if err := cmp.Or(failed, err); err != nil {
		return err
	}
	if w == nil {
		return fmt.Errorf("%w: it is empty", ErrPartial)
	}
	return w.Close()
}
