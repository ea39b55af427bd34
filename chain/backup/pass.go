package backup

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/export"
)

// pass reads files from start to end. It calls begin and end, which may be nil, for each section, and
// entry for each entry. Their arguments are only valid during the call.
type pass struct {
	begin func(export.Info) error
	entry func(*chain.Record) error
	end   func(t export.Trailer, note []byte) error
}

func (p *pass) run(ctx context.Context, files []File) error {
	for _, f := range files {
		r, err := f.Open()
		if err != nil {
			return err
		}
		err = p.file(ctx, newBlockReader(r))
		if err = errors.Join(err, r.Close()); err != nil {
			return fmt.Errorf("%s: %w", f.Name, err)
		}
	}
	return nil
}

func (p *pass) file(ctx context.Context, b *blockReader) error {
	for {
		if err := b.begin(); err != nil {
			return err
		}
		for b.kind == kindExport {
			if err := p.section(ctx, b); err != nil {
				return err
			}
		}
		if b.kind != kindEnd || len(b.data) > 0 {
			return unexpected(b)
		}
		if _, err := b.r.Peek(1); err == io.EOF {
			return nil
		}
	}
}

// section reads a section, and the first block after it.
func (p *pass) section(ctx context.Context, b *blockReader) error {
	r, err := export.NewReader(b)
	if err != nil {
		return damaged(err)
	}
	info := r.Info()
	if p.begin != nil {
		if err := p.begin(info); err != nil {
			return err
		}
	}
	next := info.From
	for rec, err := range r.Records(ctx, info.From, info.To) {
		if err == nil {
			err = p.entry(&rec)
		}
		switch {
		case err != nil && next == info.To: // in the trailer or the checkpoint
			return fmt.Errorf("after entry %d: %w", max(next, 1)-1, damaged(err))
		case err != nil:
			return fmt.Errorf("at entry %d: %w", next, damaged(err))
		}
		next++
	}
	t, err := r.Trailer()
	switch {
	case err != nil:
		return damaged(err)
	case b.kind != kindSection:
		return unexpected(b)
	case p.end != nil:
		if err := p.end(t, b.data); err != nil {
			return fmt.Errorf("before entry %d: %w", next, err)
		}
	}
	return b.next()
}

// damaged makes an error in an export's bytes wrap ErrDamaged.
func damaged(err error) error {
	if _, bad := errors.AsType[*chain.BadEntryError](err); bad || errors.Is(err, export.ErrFormat) {
		return fmt.Errorf("%w: %w", ErrDamaged, err)
	}
	return err
}

func unexpected(b *blockReader) error {
	return fmt.Errorf("%w: the block before byte %d is out of place", ErrDamaged, b.offset)
}
