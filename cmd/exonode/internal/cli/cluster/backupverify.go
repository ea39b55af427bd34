package cluster

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/backup"
	"github.com/exonode/exonode/chain/checkpoint"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/internal/verifier"
)

func backupVerifyCommand(a *cli.App) *cobra.Command {
	var policy string
	cmd := &cobra.Command{
		Use:   "verify BACKUP...",
		Short: "Verify a backup offline",
		Long: `Verify a backup without a cluster. BACKUP is the directory of a series, its files in
order, or - for standard input. Directories and files can also be at s3://BUCKET/PATH. The
command checks all checksums, and that each file continues the previous one. It then
verifies the chain, as "exonode verify" does.

With --trust, the backup's checkpoint must cover every entry. It must also be signed by
the keys in the trust file, or by keys that the chain records as their successors.

The trust file may be newer than the backup, as long as the cluster's voters and keys
haven't changed. The output then says how many entries the chain had gained in between.`,
		Example: `  exonode backup verify /backup/exonode
  exonode backup verify full.backup monday.backup --trust trust.txt`,
		Args: cobra.MinimumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			s, done, err := openBackup(cmd.Context(), a, args)
			if err != nil {
				return err
			}
			defer done()
			v, err := verifyBackup(cmd.Context(), a, s, args, policy)
			if err != nil {
				return err
			}
			return a.Show(v, v.Print)
		},
	}
	cli.TrustFlag(cmd, &policy)
	return cmd
}

// verifyBackup verifies the chain in a backup. It prints the report only if the chain is bad.
func verifyBackup(ctx context.Context, a *cli.App, s *backup.Series, args []string, policyFile string) (*cli.Verification, error) {
	if s.From > 0 {
		return nil, cli.Failf(cli.CodeSeries, "pass all parts of the series, in order", "entries 0 to %d are missing before %s", s.From-1, cli.FileName(args[0]))
	}
	policy, _, err := (&cli.TrustFlags{Policy: policyFile}).Read(a)
	if err != nil {
		return nil, err
	}
	name := cli.FileName(args[len(args)-1])
	if len(args) > 1 {
		name = cli.FileName(args[0]) + " to " + name
	}
	v, unfinished := a.Verify(ctx, &cli.Target{Name: name, Chain: verifier.Chain{Source: s, Head: &s.End.Head}})
	if v.OK && policy != nil {
		var notes []*checkpoint.Note
		if s.Checkpoint != nil {
			notes = append(notes, s.Checkpoint)
		}
		f, newer, err := a.FollowCopy(ctx, func() (chain.Source, func(), error) { return s, func() {}, nil }, policy, notes)
		if err != nil {
			return nil, err
		}
		v.Newer = newer
		v.Result.Cover(f.Signed, true)
		v.SetResult(v.Result)
	}
	if !v.IsBad() {
		return v, unfinished
	}
	if err := a.Show(v, v.Print); err != nil {
		return nil, err
	}
	return nil, cli.ErrSilent
}
