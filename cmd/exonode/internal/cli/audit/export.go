package audit

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/export"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/internal/files/outfile"
)

func exportCommand(a *cli.App) *cobra.Command {
	var t cli.TargetFlags
	var tiles tilesFlags
	var archived archiveFlags
	var chosen extractFlags
	var out, format string
	var from, to uint64
	cmd := &cobra.Command{
		Use:   "export",
		Short: "Export the chain or chosen entries to a file, or static tiles",
		Long: `Export entries to a file that can be verified without the cluster. The file has either
readable JSON lines, or a compact binary format. The command reads and verifies only the
exported entries. With --from, it checks the stored hashes of the earlier entries against
the chain's root. The file appears only once it is complete.

If an exported entry was redacted, has expired or is lost, the file must also contain the
later entry that records this. Without --to, the file may therefore end with entries that
were added during the export. If --to would cut off such an entry, the export fails, and
suggests a value that works. So it does for --from, if earlier entries are lost.

To export new entries regularly, set --from to the sequence after the last exported entry,
and omit --to.

With a filter of "exonode list", the command writes an extract instead: the matching
entries that you may read, their redactions, and a proof against a final checkpoint. Give
it to a customer, who can verify it. --extract writes one of a range. With --previous, it
also proves that the log has only grown. An extract needs a running cluster.

With --workspace, and no other filter than a period by commit time, the extract proves that
it has every event of that workspace. It reaches to the tallies around that period, so it
may have earlier and later events. The leader records at most one tally per minute, so the
newest events may have to wait for the next extract. --complete fails if there is no such
proof, and --complete=false writes exactly the matching entries.

If EXONODE_WORKSPACE or the config file names a workspace, filters and --complete select only
from that one. Without them, you must pass --workspace or --all-workspaces. --data-dir,
--archive and --tiles ignore that setting.

With --archive, the command reads an archive's objects, even those that are ahead of the
cluster's chain. After a rollback or a restore, an archive can have several histories. Name
any object of one with --object. The command checks links and payload hashes, and counts the
absent payloads. It saves the newest published checkpoint that fits as FILE.checkpoint, for
"exonode verify --checkpoint". It needs a node only if the archive lacks the first entries.

With --tiles, the command exports a running cluster's log as static files for a web server
(C2SP tlog-tiles). The files contain the newest final checkpoint, the hashes and the
headers, but no payloads. The command verifies the checkpoint's signatures only if you
pass --trust. If the checkpoint contradicts the one already in the directory DIR, the
command saves the evidence in DIR.fork. See docs/audit/TRANSPARENCY.md.`,
		Example: `  exonode export --out chain.jsonl
  exonode export --format binary --out chain.bin --data-dir /var/lib/exonode
  exonode export --from 1000 --to 2000 --out part.jsonl
  exonode export --workspace acme --out acme.jsonl
  exonode export --archive s3://audit/exonode --out archived.jsonl
  exonode export --tiles /srv/www/log --trust trust.txt`,
		Args: cli.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			isExtract, err := chosen.wanted(cmd, format)
			if err != nil {
				return err
			}
			if !isExtract {
				if err := tiles.check(cmd); err != nil {
					return err
				}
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
			}
			if err := a.CheckRange(cmd, from, to); err != nil {
				return err
			}
			if err := t.Check(); err != nil {
				return err
			}
			if t.Live() && archived.location == "" {
				if err := chosen.requireChoice(cmd); err != nil {
					return err
				}
			}
			if isExtract {
				return chosen.export(cmd, a, t.Node, tiles.policy, exportResult{File: out, From: from, To: to})
			}
			want := exportResult{File: out, Format: format, From: from, To: to}
			if archived.location != "" {
				return exportArchive(cmd.Context(), a, &archived, &t, form, want)
			}
			return exportRange(cmd.Context(), a, &t, form, want)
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
	chosen.register(cmd)
	return cmd
}

// exportRange writes the export that want describes, from the chain that t names.
func exportRange(ctx context.Context, a *cli.App, t *cli.TargetFlags, form export.Format, want exportResult) error {
	s, err := a.OpenTarget(ctx, t)
	if e, ok := errors.AsType[*api.Error](err); ok && e.Code == api.Unauthorized {
		e.Hint += "; for an extract of the entries that you may read, add --workspace or --extract"
	}
	if err != nil {
		return badTarget(&a.Printer, t, err)
	}
	defer s.Close()
	x := exporting{Growing: s.Source.(chain.Growing), target: s, from: want.From, to: want.To, fixed: want.To != 0, form: form}
	if err := x.bounds(); err != nil {
		return err
	}
	began := time.Now()
	x.bar = a.NewProgress("exporting "+s.Name, int64(x.to), false)
	err = outfile.Write(ctx, want.File, 0o600, func(f *os.File) error {
		x.file = f
		return x.write(ctx)
	})
	x.bar.Done()
	if err != nil {
		return cli.ExplainLoss(exportFailed(err))
	}
	if !x.fixed {
		warnOfAhead(&a.Printer, s)
	}
	end := x.out.Trailer()
	result := struct {
		exportResult
		Seconds float64 `json:"seconds"`
	}{exportResult{want.File, want.Format, x.from, x.to, end.Head.Hash, end.Root}, time.Since(began).Seconds()}
	what := "no entries"
	if x.from < x.to {
		what = fmt.Sprintf("entries %d to %d", x.from, x.to-1)
	}
	return a.Say(result, "wrote %s: %s, verified\n  head  %s\n  root  %s\n", want.File, what, result.Hash, result.Root)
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

// exportFailed returns the error of an export that wrote no file.
func exportFailed(err error) error {
	if cli.Is[*fs.PathError](err) {
		return cli.Failf(cli.CodeFile, "", "nothing was exported: %w", err)
	}
	return fmt.Errorf("nothing was exported: %w", err)
}
