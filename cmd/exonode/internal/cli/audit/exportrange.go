package audit

import (
	"cmp"
	"context"
	"os"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/export"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/fsm/verifier"
	"github.com/exonode/exonode/node/ledger"
)

// exporting is an export in progress. It is also the source that is verified, up to its end.
type exporting struct {
	chain.Growing
	target   *cli.Target
	from, to uint64
	fixed    bool // to was requested
	form     export.Format
	bar      cli.Progress
	file     *os.File

	start chain.Start // the start of the range, once it is reached
	out   *export.Writer
	// lacking has the exported entries without a payload. The file can end only when it has the redaction or
	// the sweep for each of them. whole is the first such end at or after to, or 0 before it is reached.
	// last is the entry that was explained last, and how says by what.
	lacking     chain.Absences
	whole, last uint64
	how         string
	// failed is an error that isn't the chain's fault, such as a full disk. chain.Verify blames the entry for any error.
	failed error
}

// bounds determines where the export ends.
func (x *exporting) bounds() error {
	size := x.Growing.Size()
	if size == 0 {
		return noGenesis(x.target.Ahead)
	}
	x.to = cmp.Or(x.to, size)
	if x.to > size || x.from > x.to {
		return cli.Usagef("the chain has %d entries: entries %d to %d are not all there", size, x.from, x.to)
	}
	if x.from == x.to {
		x.whole = x.to
	}
	return nil
}

// Size implements chain.Source.
func (x *exporting) Size() uint64 { return x.to }

// Grow implements chain.Growing. It extends the file if an entry's redaction or sweep is still missing.
func (x *exporting) Grow(ctx context.Context) (chain.Head, chain.Hash, error) {
	head, root, err := x.Growing.Grow(ctx)
	if err == nil && !x.fixed && x.whole == 0 {
		x.to = max(x.to, head.Size)
		x.out.Extend(x.file, x.to)
	}
	return head, root, err
}

// findStart returns the point from which to read. It is x.from, unless the hashes before that entry are unavailable.
func (x *exporting) findStart(ctx context.Context) (*chain.Start, error) {
	start, err := x.target.StartAt(ctx, x.from)
	if _, lost := verifier.ResumesAt(err); lost { // the entry's tile may need later headers too
		return x.target.StartAt(ctx, x.from-x.from%chain.TileWidth)
	}
	if cli.Is[*ledger.CorruptError](err) { // the damage may lie after the range
		return x.target.StartAt(ctx, 0)
	}
	return start, err
}

// write verifies the requested range, and writes it.
func (x *exporting) write(ctx context.Context) error {
	start, err := x.findStart(ctx)
	if err != nil {
		return err
	}
	x.start = *start
	x.start.Tree = start.Tree.Clone()
	x.lacking.Scratch = verifier.Scratch
	defer x.lacking.Close()
	options := chain.VerifyOptions{
		Start: start, Tiles: x.target.Tiles, Check: x.check, Scratch: verifier.Scratch,
		Progress: func(p chain.Progress) { x.bar.Set(start.Head.Size + p.Done) },
	}
	if x.to == x.Growing.Size() {
		options.Head = x.target.Head
		options.Root = x.target.Root
	}
	if _, err := chain.Verify(ctx, x, options); err != nil {
		return cmp.Or(x.failed, err)
	}
	if x.out == nil { // an empty range
		if err := x.begin(); err != nil {
			return err
		}
	}
	return x.out.Close()
}

// check calls entry, and keeps its error.
func (x *exporting) check(e *chain.Entry) error {
	x.failed = x.entry(e)
	return x.failed
}

// entry processes the next verified entry.
func (x *exporting) entry(e *chain.Entry) error {
	h := &e.Header
	if h.Sequence < x.from {
		// The tree before the range is part of the export.
		x.start.Tree.Append(e.Record.Header, nil)
		x.start.ChainID = h.ChainID
		x.start.Epoch = h.Epoch
		x.start.Head = chain.Head{Size: h.Sequence + 1, Hash: e.Hash, Time: h.Time}
		return nil
	}
	if x.whole > 0 {
		return nil // it is past the end, and may redact exported entries
	}
	if h.Sequence < x.to {
		x.start.ChainID = h.ChainID
		if x.out == nil {
			if err := x.begin(); err != nil {
				return err
			}
		}
		if err := x.out.Write(&e.Record); err != nil {
			return err
		}
	}
	if err := x.lacking.Add(e); err != nil {
		return err
	}
	if h.Sequence+1 < x.to {
		return nil
	}
	return x.checkEnd(e)
}

// checkEnd sets x.whole if the file could end after an entry. It fails if that is beyond the requested end.
func (x *exporting) checkEnd(e *chain.Entry) error {
	h := &e.Header
	first, lacks, err := x.lacking.Unexplained()
	if err != nil {
		return err
	}
	if lacks {
		x.last = first
		x.how = "has expired through the sweep in"
		return nil
	}
	if target, ok := e.Redacts(); ok {
		x.last = target
		x.how = "is redacted by"
	} else if recorded, _ := e.Losses(); recorded != nil {
		x.how = "is lost, as recorded in"
	}
	x.whole = h.Sequence + 1
	if x.whole > x.to {
		return cli.Usagef("entry %d %s entry %d, which the file must include: use --to %d, or omit --to", x.last, x.how, h.Sequence, x.whole)
	}
	return nil
}

// begin writes the start of the file.
func (x *exporting) begin() (err error) {
	info := export.Info{ChainID: x.start.ChainID, From: x.from, To: x.to}
	if x.from > 0 {
		info.Start = &x.start
	}
	x.out, err = export.NewWriter(x.file, x.form, info)
	return err
}
