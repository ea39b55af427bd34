package verifier

import (
	"context"
	"errors"
	"fmt"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/export"
)

// ErrPartial means that a chain doesn't begin with entry 0. Export all of it.
var ErrPartial = errors.New("the chain does not begin with entry 0")

// Copy verifies a chain from entry 0 on, and writes it to an empty file as a binary export. It reads the
// source once. If a growing chain lacks a payload, the copy continues to the entry that redacts it.
//
// The error wraps ErrPartial, comes from the file, or is that of [Result.Err]. Discard the file then.
func Copy(ctx context.Context, to export.File, c Chain, progress func(chain.Progress)) error {
	if file, ok := c.Source.(*export.Reader); ok && file.Info().From > 0 {
		return fmt.Errorf("%w, but with entry %d", ErrPartial, file.Info().From)
	}
	var w *export.Writer
	size := c.Source.Size()
	r, _ := Verify(ctx, c, Observer{Progress: progress, After: func(e *chain.Entry, _ State) (err error) {
		if h := &e.Header; h.Sequence == 0 {
			if w, err = export.NewWriter(to, export.Binary, export.Info{ChainID: h.ChainID, To: size}); err != nil {
				return err
			}
		} else if h.Sequence >= size {
			w.Extend(to, h.Sequence+1)
		}
		return w.Write(&e.Record)
	}})
	if err := r.Err(); err != nil {
		return err
	}
	if w == nil {
		return fmt.Errorf("%w: it is empty", ErrPartial)
	}
	return w.Close()
}
