package cluster

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chain/backup"
	"github.com/exonode/exonode/cmd/exonode/internal/backupstore"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/internal/bucket"
)

// This file takes the result of `backup verify` to the cluster's status.

const (
	// resultWithin limits each attempt to pass a result on. The cluster may be down, which is when people verify backups.
	resultWithin = 5 * time.Second
	// namedPaths is the most arguments that a result names.
	namedPaths = 8
)

// result returns what a verification has shown. It is inconclusive if the cause may be the caller's, such as a wrong key or
// trust file, or if only a part of the backup was read.
func (in *backupInput) result(ctx context.Context, args []string, s *backup.Series, failure error) (v api.BackupVerification, conclusive bool) {
	last := args[len(args)-1]
	if damage := in.damage(ctx, args, failure); damage != nil {
		cause, _, _ := strings.Cut(damage.Error(), "; ") // the status has its own advice
		v.Failure = "`exonode backup verify` has failed: " + cause
	} else if failure != nil || in.until != "" {
		return v, false
	}
	switch {
	case in.series != nil:
		v.Names = []string{locationName(in.series.location)}
		v.Series = in.series.id
		v.LastPart = in.series.lastPart
		return v, len(args) == 1 && v.Series != ""
	case v.Failure != "":
		v.Names = append(pathNames(last), in.start.names()...)
		return v, len(v.Names) > 0
	}
	for _, arg := range args[max(0, len(args)-namedPaths):] {
		v.Names = append(v.Names, pathNames(arg)...)
	}
	v.Names = append(v.Names, headName(s.End.Head.Hash))
	return v, true
}

// damage returns the fault of the backup itself that has ended a verification, or nil.
func (in *backupInput) damage(ctx context.Context, args []string, failure error) error {
	gap := errors.Is(failure, backup.ErrSeries) || cli.Is[missingStartError](failure)
	absent := errors.Is(failure, fs.ErrNotExist) && isMissing(args[len(args)-1]) || cli.Is[noBackupError](failure)
	switch {
	case in.bad != nil:
		return in.bad
	case gap && in.series == nil && !namesSeries(ctx, args): // the caller has chosen the files, and their order
		return nil
	case len(args) > 1 && !absent && !in.start.isBackup(): // a pattern may have matched other files
		return nil
	case gap, backupstore.ShowsDamage(failure), absent && in.until == "":
		return failure
	}
	return nil
}

func isMissing(path string) bool {
	_, err := os.Stat(path)
	return !bucket.IsS3(path) && errors.Is(err, fs.ErrNotExist)
}

// namesSeries reports whether the arguments name all files of a series by their folder.
func namesSeries(ctx context.Context, args []string) bool {
	if len(args) > 1 {
		return false
	}
	if bucket.IsS3(args[0]) {
		ctx, cancel := context.WithTimeout(ctx, resultWithin)
		defer cancel()
		parts, _ := partsAt(ctx, args[0]) // or else the verification counts as inconclusive
		return len(parts) > 0
	}
	info, err := os.Stat(args[0])
	return err == nil && info.IsDir()
}

// reportVerification leaves a result in the location of a following backup, and tells the cluster. One of the two is enough.
// Neither changes the exit status. series may be nil.
func reportVerification(cmd *cobra.Command, a *cli.App, series *foundSeries, result api.BackupVerification) {
	left := series != nil && series.leave(cmd.Context(), backupstore.Result{Time: a.Now().UTC(), Failure: result.Failure}) == nil
	_, signedIn := a.LoadLogin()
	hasCluster := cmd.Flags().Changed("addr") || a.HasCredential() || signedIn
	why := "set --addr, and an auditor's token"
	if hasCluster {
		err := sendVerification(cmd.Context(), a, result)
		if err == nil {
			return
		}
		why = cli.WhyNoAnswer(err)
	}
	// A reader without a cluster needs no note, and neither does one who has named the wrong file.
	if !left && (hasCluster && result.Failure == "" || series != nil) {
		a.Note("note: `exonode status` won't show this result: %s", why)
	}
}

func (s *foundSeries) leave(ctx context.Context, result backupstore.Result) error {
	ctx, cancel := context.WithTimeout(ctx, resultWithin)
	defer cancel()
	dir := s.location
	if bucket.IsS3(dir) {
		dir = ""
	}
	return backupstore.LeaveResult(ctx, s.store, dir, s.id, result)
}

func sendVerification(ctx context.Context, a *cli.App, result api.BackupVerification) error {
	ctx, cancel := context.WithTimeout(ctx, min(a.Timeout, resultWithin))
	defer cancel()
	c, err := a.Connect(ctx)
	if err != nil {
		return err
	}
	defer c.Close()
	return c.ReportVerification(ctx, result)
}
