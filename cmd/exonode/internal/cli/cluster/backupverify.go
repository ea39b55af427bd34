package cluster

import (
	"context"
	"fmt"
	"iter"
	"math"

	"github.com/spf13/cobra"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/backup"
	"github.com/exonode/exonode/chain/checkpoint"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/fsm/verifier"
	"github.com/exonode/exonode/node/checkpoints"
)

func backupVerifyCommand(a *cli.App) *cobra.Command {
	var policy string
	var followed followedFlags
	cmd := &cobra.Command{
		Use:   "verify BACKUP...",
		Short: "Verify a backup offline",
		Long: `Verify a backup without a cluster. BACKUP is the directory of a series, its files in
order, or - for standard input. Directories and files can also be at s3://BUCKET/PATH. The
command checks all checksums, and that each file continues the previous one. It then
verifies the chain, as "exonode verify" does.

BACKUP can also be the location of "exonode backup follow". The command then verifies the
series that a restore would use. If the series have different histories, as after a
restore, it verifies the newest one, and says so.

With --trust, the backup's checkpoint must cover every entry. It must also be signed by
the keys in the trust file, or by keys that the chain records as their successors.

The trust file may be newer than the backup, as long as the cluster's voters and keys
haven't changed, or "exonode trust follow" has kept the earlier ones. The output then says
how many entries the chain had gained in between.

The command verifies a pipe as it arrives. A payload then counts as redacted or expired
only if its own file lacks it. With --trust, the command reads the backup several times,
so it first copies a pipe to a temporary file.

"exonode status" shows when a backup was last verified, and warns of damage. If you have
set --addr or a token, the command tells the cluster, which needs the auditor role. In the
location of "exonode backup follow", it also leaves a file VERIFIED, if it may write there.
The writer passes that on, and replaces a damaged series.`,
		Example: `  exonode backup verify /backup/exonode
  exonode backup verify full.backup monday.backup --trust trust.txt`,
		Args: cobra.MinimumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			in := &backupInput{followedFlags: followed, once: policy == "", onlyVerifies: true}
			defer in.close()
			s, v, err := verifyBackup(cmd.Context(), a, in, args, policy, nil)
			if result, conclusive := in.result(cmd.Context(), args, s, err); conclusive {
				reportVerification(cmd, a, in.series, result)
			}
			if err != nil {
				return err
			}
			return a.Show(v, v.Print)
		},
	}
	cli.TrustFlag(cmd, &policy)
	followed.add(cmd)
	return cmd
}

// verifyBackup opens a backup, and verifies its chain. It prints the report only if the chain is bad. each is as in cli.Target.
func verifyBackup(ctx context.Context, a *cli.App, in *backupInput, args []string, policyFile string, each func(*chain.Entry) error,
) (_ *backup.Series, _ *cli.Verification, failure error) {
	defer func() { failure = reportHidden(ctx, &a.Printer, args, failure) }()
	if err := in.find(ctx, a, args); err != nil {
		return nil, nil, err
	}
	in.noteStarts()
	name := cli.FileName(args[len(args)-1])
	if len(args) > 1 {
		name = cli.FileName(args[0]) + " to " + name
	}
	var v *cli.Verification
	var unfinished error
	read := &backupScan{ctx: patiently(ctx, &a.Printer), files: in.files}
	if in.piped {
		v, unfinished = a.Verify(ctx, &cli.Target{Name: name, Chain: verifier.Chain{Source: read, Head: &read.head}, Each: each})
	} else {
		read.series, read.err = scanBackup(read.ctx, &a.Printer, name, in.files)
	}
	s := read.series
	if read.err != nil {
		return nil, nil, read.err
	}
	if s.From > 0 {
		missing := fmt.Errorf("entries 0 to %d are missing before %s", s.From-1, cli.FileName(args[0]))
		return nil, nil, cli.Failf(cli.CodeSeries, "pass all parts of the series, in order", "%w", missingStartError{missing})
	}
	policy, _, err := (&cli.TrustFlags{Policy: policyFile}).Read(a)
	if err != nil {
		return nil, nil, err
	}
	var history *checkpoints.History
	if policy != nil {
		var notes []*checkpoint.Note
		if s.Checkpoint != nil {
			notes = append(notes, s.Checkpoint)
		}
		history = checkpoints.NewHistory(func() (chain.Source, func(), error) { return s, func() {}, nil }, notes...)
	}
	if !in.piped {
		v, unfinished = a.Verify(ctx, &cli.Target{Name: name, Chain: verifier.Chain{Source: s, Head: &s.End.Head}, Each: each, History: history})
	}
	if v.IsBad() { // whatever the trust file says
		in.bad = fmt.Errorf("%s has an invalid entry", name)
	}
	if v.OK && policy != nil {
		f, err := a.FollowCopy(ctx, history, policy)
		if err != nil {
			return nil, nil, err
		}
		v.SetCopy(f, "backup")
		v.Result.Cover(f.Signed, true)
		v.SetResult(v.Result)
	}
	if !v.IsBad() {
		return s, v, unfinished
	}
	if err := a.Show(v, v.Print); err != nil {
		return nil, nil, err
	}
	return nil, nil, cli.ErrSilent
}

// missingStartError means that a backup lacks its first file.
type missingStartError struct{ error }

// backupScan is a chain.Source for a backup that can be read only once. Records sets series and head, or err.
type backupScan struct {
	ctx    context.Context // outlasts the verification
	files  []backup.File
	series *backup.Series
	head   chain.Head
	err    error
}

// Size implements chain.Source.
func (b *backupScan) Size() uint64 {
	if b.series == nil {
		return math.MaxUint64
	}
	return b.head.Size
}

// Records implements chain.Source, for the whole backup. It reads to the end even after a bad entry, since a damaged
// or missing file is the better explanation.
func (b *backupScan) Records(context.Context, uint64, uint64) iter.Seq2[chain.Record, error] {
	return func(yield func(chain.Record, error) bool) {
		wanted := true
		b.series, b.err = backup.Scan(b.ctx, b.files, func(r *chain.Record) {
			if wanted {
				wanted = yield(*r, nil)
			}
		})
		if b.err == nil {
			b.head = b.series.End.Head
		} else if wanted {
			yield(chain.Record{}, b.err)
		}
	}
}
