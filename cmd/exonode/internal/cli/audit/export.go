package audit

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/export"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/internal/outfile"
	"github.com/exonode/exonode/internal/verifier"
)

func exportCommand(a *cli.App) *cobra.Command {
	var t cli.TargetFlags
	var tiles tilesFlags
	var archived archiveFlags
	var out, format string
	var from, to uint64
	cmd := &cobra.Command{
		Use:   "export",
		Short: "Export the chain to a file, or as static tiles",
		Long: `Export entries to a file that can be verified without the cluster. The file has either
readable JSON lines, or a compact binary format. The command verifies the chain from entry
0. The file appears only once it is complete.

If an exported entry was redacted, has expired or is lost, the file must also contain the
later entry that records this. Without --to, the file may therefore end with entries that
were added during the export. If --to would cut off such an entry, the export fails, and
suggests a value that works. So it does for --from, if earlier entries are lost.

To export new entries regularly, set --from to the sequence after the last exported entry,
and omit --to.

With --archive, the command reads an archive's objects, even those that are ahead of the
cluster's chain. After a rollback or a restore, an archive can have several histories. Name
any object of one with --object. The command checks links and payload hashes, and counts the
absent payloads. It saves the newest published checkpoint that fits as FILE.checkpoint, for
"exonode verify --checkpoint". It needs a node only if the archive lacks the first entries.

With --tiles, the command exports a running cluster's log as static files for a web server
(C2SP tlog-tiles). The files contain the newest final checkpoint, the hashes and the
headers, but no payloads. The command verifies the checkpoint's signatures only if you
pass --trust. If the checkpoint contradicts the one already in the directory DIR, the
command saves the evidence in DIR.fork. See docs/TRANSPARENCY.md.`,
		Example: `  exonode export --out chain.jsonl
  exonode export --format binary --out chain.bin --data-dir /var/lib/exonode
  exonode export --from 1000 --to 2000 --out part.jsonl
  exonode export --archive s3://audit/exonode --out archived.jsonl
  exonode export --tiles /srv/www/log --trust trust.txt`,
		Args: cli.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := tiles.check(cmd); err != nil {
				return err
			}
			if archived.location == "" && archived != (archiveFlags{}) {
				return cli.Usagef("--object and --chain are for --archive, which says where the objects are")
			}
			if tiles.dir != "" {
				return exportTiles(cmd.Context(), a, t.Node, &tiles)
			}
			forms := map[string]export.Format{"jsonl": export.JSONLines, "binary": export.Binary}
			form, ok := forms[format]
			switch {
			case !ok:
				return cli.Usagef("--format is %q: choose jsonl or binary", format)
			case out == "":
				return cli.Usagef("--out is missing: set it to a file, or use --tiles with a directory")
			case out == "-":
				return cli.Usagef("--out cannot be -: write the export to a file, and copy it from there")
			case to != 0 && from > to:
				return cli.Usagef("--from %d is after --to %d", from, to)
			}
			if err := t.Check(); err != nil {
				return err
			}
			if archived.location != "" {
				return exportArchive(cmd.Context(), a, &archived, &t, form, exportResult{File: out, Format: format, From: from, To: to})
			}
			s, err := a.OpenTarget(cmd.Context(), &t)
			if err != nil {
				return badTarget(a, &t, err)
			}
			defer s.Close()
			x := exporting{Growing: s.Source.(chain.Growing), target: s, from: from, to: to, fixed: to != 0, form: form}
			if err := x.bounds(); err != nil {
				return err
			}
			began := time.Now()
			x.bar = a.NewProgress("exporting "+s.Name, int64(x.to), false)
			err = outfile.Write(cmd.Context(), out, 0o600, func(f *os.File) error {
				x.file = f
				return x.write(cmd.Context())
			})
			x.bar.Done()
			if err != nil {
				return cli.ExplainLoss(exportFailed(err))
			}
			if !x.fixed {
				warnOfAhead(a, s)
			}
			end := x.out.Trailer()
			result := struct {
				exportResult
				Seconds float64 `json:"seconds"`
			}{exportResult{out, format, x.from, x.to, end.Head.Hash, end.Root}, time.Since(began).Seconds()}
			what := "no entries"
			if x.from < x.to {
				what = fmt.Sprintf("entries %d to %d", x.from, x.to-1)
			}
			return a.Say(result, "wrote %s: %s, verified\n  head  %s\n  root  %s\n", out, what, result.Hash, result.Root)
		},
	}
	t.Register(cmd, a, false)
	flags := cmd.Flags()
	flags.StringVar(&out, "out", "", "output `file`, replaced once the export is complete")
	flags.StringVar(&format, "format", "jsonl", "output `format`: jsonl or binary")
	flags.Uint64Var(&from, "from", 0, "start at this `sequence`")
	flags.Uint64Var(&to, "to", 0, "stop before this `sequence` (default: the end of the chain)")
	flags.StringVar(&tiles.dir, "tiles", "", "`directory` for the log as static files")
	cli.TrustFlag(cmd, &tiles.policy)
	archived.register(cmd)
	return cmd
}

// exportResult describes a file that was exported.
type exportResult struct {
	File   string     `json:"file"`
	Format string     `json:"format"`
	From   uint64     `json:"from"`
	To     uint64     `json:"to"`
	Hash   chain.Hash `json:"hash"`
	Root   chain.Hash `json:"root"`
}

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

// write verifies the chain and writes the requested range.
func (x *exporting) write(ctx context.Context) error {
	x.start.Tree, x.lacking.Scratch = new(chain.Tree), verifier.Scratch
	defer x.lacking.Close()
	options := chain.VerifyOptions{
		Tiles: x.target.Tiles, Check: x.entry, Scratch: verifier.Scratch,
		Progress: func(p chain.Progress) { x.bar.Set(p.Done) },
	}
	if x.to == x.Growing.Size() {
		options.Head, options.Root = x.target.Head, x.target.Root
	}
	_, ended := chain.Verify(ctx, x, options)
	if err := x.target.Resume(ctx, ended, func(*chain.Entry) {}, func(_ uint64, start *chain.Start) error {
		if start.Head.Size <= x.from { // the range begins after the loss
			x.start, options.Start = *start, start
			x.start.Tree = start.Tree.Clone()
			_, ended = chain.Verify(ctx, x, options)
		}
		return ended
	}); err != nil {
		// A full disk says nothing about the entry.
		if failed, ok := errors.AsType[writeError](err); ok {
			return failed.error
		}
		return err
	}
	if x.out == nil { // an empty range
		if err := x.begin(); err != nil {
			return err
		}
	}
	if x.whole > x.to {
		return cli.Usagef("entry %d %s entry %d, which the file must include: use --to %d, or omit --to", x.last, x.how, x.whole-1, x.whole)
	}
	return x.out.Close()
}

// entry processes the next verified entry.
func (x *exporting) entry(e *chain.Entry) error {
	h := &e.Header
	if h.Sequence < x.from {
		// The tree before the range is part of the export.
		x.start.Tree.Append(e.Record.Header, nil)
		x.start.ChainID, x.start.Epoch = h.ChainID, h.Epoch
		x.start.Head = chain.Head{Size: h.Sequence + 1, Hash: e.Hash, Time: h.Time}
		return nil
	}
	if x.whole > 0 {
		return nil // it is past the end, and may redact exported entries
	}
	if h.Sequence < x.to {
		x.start.ChainID = h.ChainID
		var err error
		if x.out == nil {
			err = x.begin()
		}
		if err == nil {
			err = x.out.Write(&e.Record)
		}
		if err != nil {
			return writeError{err}
		}
	}
	if err := x.lacking.Add(e); err != nil {
		return writeError{err}
	}
	if h.Sequence+1 < x.to {
		return nil
	}
	first, lacks, err := x.lacking.Unexplained()
	if err != nil {
		return writeError{err}
	}
	if lacks {
		x.last, x.how = first, "has expired through the sweep in"
		return nil
	}
	if target, ok := e.Redacts(); ok {
		x.last, x.how = target, "is redacted by"
	} else if recorded, _ := e.Losses(); recorded != nil {
		x.how = "is lost, as recorded in"
	}
	x.whole = h.Sequence + 1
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

// exportFailed returns the error of an export that wrote no file.
func exportFailed(err error) error {
	if cli.Is[*fs.PathError](err) {
		return cli.Failf(cli.CodeFile, "", "nothing was exported: %w", err)
	}
	return fmt.Errorf("nothing was exported: %w", err)
}

// writeError marks an error from writing the file, as opposed to verification.
type writeError struct{ error }

func (e writeError) Unwrap() error { return e.error }
