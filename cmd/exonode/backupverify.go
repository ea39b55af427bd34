package main

import (
	"context"
	"errors"

	"github.com/spf13/cobra"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/backup"
	"github.com/exonode/exonode/chain/checkpoint"
)

func (a *app) backupVerifyCommand() *cobra.Command {
	var policy string
	cmd := &cobra.Command{
		Use:   "verify BACKUP...",
		Short: "Verify a backup offline",
		Long: `Verify a backup without a cluster: the checksums of all bytes, that each part continues
the previous one, and the chain, as "exonode verify" does. Pass a series' directory, its
files in order, or - for standard input.

With --policy, the backup's checkpoint must be signed by the keys in that file, or by
their recorded successors, and must cover every entry.`,
		Example: `  exonode backup verify /backup/exonode
  exonode backup verify full.backup monday.backup --policy policy.txt`,
		Args: cobra.MinimumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			s, done, err := a.openBackup(cmd.Context(), args)
			if err != nil {
				return err
			}
			defer done()
			v, err := a.verifyBackup(cmd.Context(), s, args, policy)
			if err != nil {
				return err
			}
			return a.show(v, v.print)
		},
	}
	policyFlag(cmd, &policy)
	return cmd
}

// verifyBackup verifies the chain in a backup. It prints the report only if the chain is bad.
func (a *app) verifyBackup(ctx context.Context, s *backup.Series, args []string, policyFile string) (*verification, error) {
	if s.From > 0 {
		return nil, failf(codeSeries, "pass all parts of the series, in order", "entries 0 to %d are missing before %s", s.From-1, fileName(args[0]))
	}
	policy, _, err := (&trustFlags{policy: policyFile}).read(a)
	if err != nil {
		return nil, err
	}
	name := fileName(args[len(args)-1])
	if len(args) > 1 {
		name = fileName(args[0]) + " to " + name
	}
	v := a.verify(ctx, &target{name: name, source: s, head: &s.End.Head})
	if v.OK && policy != nil {
		var notes []*checkpoint.Note
		if s.Checkpoint != nil {
			notes = append(notes, s.Checkpoint)
		}
		f, err := a.followFrom(ctx, func() (chain.Source, func(), error) { return s, func() {}, nil }, policy, notes)
		if err != nil {
			return nil, err
		}
		if v.Covered = &f.Signed; f.Signed < v.Size {
			v.found(&f.Signed, partCoverage, errors.New("no checkpoint that satisfies the policy covers this entry and those after it"))
			v.OK, v.Entries = false, f.Signed
		}
	}
	if !v.isBad() {
		return v, v.err
	}
	if err := a.show(v, v.print); err != nil {
		return nil, err
	}
	return nil, errSilent
}
