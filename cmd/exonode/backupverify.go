package main

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"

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

// partSuffix ends the names of the files in a series' directory. The names sort by their first entries.
const partSuffix = ".backup"

// partsIn returns the files of a series, in order.
func partsIn(dir string) (parts []string, err error) {
	entries, err := os.ReadDir(dir)
	for _, e := range entries {
		if strings.HasSuffix(e.Name(), partSuffix) {
			parts = append(parts, filepath.Join(dir, e.Name()))
		}
	}
	return parts, err
}

// openBackup opens the files and directories that a user names. A backup is read several times, so a
// stream is copied to a temporary file, which done removes.
func (a *app) openBackup(ctx context.Context, args []string) (_ *backup.Series, done func(), err error) {
	var files []backup.File
	var temporary []string
	remove := func() {
		for _, path := range temporary {
			_ = os.Remove(path) // it is in the directory for temporary files
		}
	}
	add := func(name, path string) {
		files = append(files, backup.File{Name: name, Open: func() (io.ReadCloser, error) { return os.Open(path) }})
	}
	for _, arg := range args {
		info, err := os.Stat(arg)
		switch {
		case arg == "-" || err == nil && !info.IsDir() && !info.Mode().IsRegular():
			var path string
			if path, err = a.spool(ctx, arg); path != "" {
				temporary = append(temporary, path)
				add(fileName(arg), path)
			}
		case err == nil && info.IsDir():
			var parts []string
			if parts, err = partsIn(arg); err == nil && len(parts) == 0 {
				err = errors.New(arg + " contains no file whose name ends with " + partSuffix)
			}
			for _, path := range parts {
				add(path, path)
			}
		default:
			add(arg, arg)
		}
		if err != nil {
			remove()
			return nil, nil, failf(codeFile, "", "read the backup: %w", err)
		}
	}
	s, err := backup.Open(ctx, files)
	if err != nil {
		remove()
		return nil, nil, err
	}
	return s, remove, nil
}

// spool copies standard input or a pipe to a temporary file, and returns its path even after an error.
func (a *app) spool(ctx context.Context, name string) (string, error) {
	f, err := os.CreateTemp("", "exonode-backup-*")
	if err != nil {
		return "", err
	}
	defer f.Close() // it is read back, with checksums
	copied := make(chan error, 1)
	go func() { // a stream may block for ever
		from, err := io.NopCloser(a.stdin), error(nil)
		if name != "-" {
			from, err = os.Open(name)
		}
		if err == nil {
			_, err = io.Copy(f, from)
			err = errors.Join(err, from.Close())
		}
		copied <- err
	}()
	select {
	case err = <-copied:
	case <-ctx.Done():
		err = ctx.Err()
	}
	return f.Name(), err
}
