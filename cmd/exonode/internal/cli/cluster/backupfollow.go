package cluster

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/cmd/exonode/internal/backupstore"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/gates/policyfile"
	"github.com/exonode/exonode/internal/bucket"
	"github.com/exonode/exonode/internal/host/hostinfo"
	"github.com/exonode/exonode/internal/text/period"
)

func backupFollowCommand(a *cli.App) *cobra.Command {
	var every, keep string
	var recipients []string
	cmd := &cobra.Command{
		Use:   "follow LOCATION",
		Short: "Back up new entries continuously",
		Long: `Follow the chain into a directory, or into s3://BUCKET/PREFIX, until you stop the command.
You need the auditor role, without a scope. Run it on a host without a node, so that an
intruder on a node can't reach the backups.

The command begins a series with a full backup, and adds a compressed part at each
interval in which the chain has grown, and when you stop it. It continues after elections,
outages and its own crashes. It begins a new series if the newest has lost a file.
"exonode status" warns if the backup falls far behind, or can't be restored.

With --recipient, the parts are encrypted, and only the private key can restore them.
Create the keys with age-keygen, and keep the private one away from this host.

With --keep 30d, a new series begins every 15 days, and each is deleted after 30. So an
erased payload leaves the backups within 30 days, and you have 15 days to undo a mistake.
A series stays if it may be the only copy of something, as after a restore. The command
and the status then say so, and the status warns once a series is overdue.`,
		Example: `  exonode backup follow /backup/exonode
  exonode backup follow s3://acme-backups/exonode --recipient "$(cat backup.pub)" --keep 30d`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			f := &backupstore.Follower{Now: a.Now}
			if f.Every, err = period.Duration(every); err != nil {
				return cli.Usagef("--every is %q: %w", every, err)
			}
			if f.Every < time.Second || f.Every > 24*time.Hour {
				return cli.Usagef("--every is %q: want 1s to 24h, such as 10s or 5m", every)
			}
			if cmd.Flags().Changed("keep") {
				if f.Keep, err = parseKeep(keep, f.Every); err != nil {
					return cli.Usagef("--keep %q: %v", keep, err)
				}
			}
			if f.Keys, err = backupstore.ParseKeys(recipients); err != nil {
				return cli.Usagef("--recipient: %v", err)
			}
			if f.Store, err = bucket.OpenStore(args[0]); err != nil {
				return cli.Usagef("%v", err)
			}
			return follow(cmd.Context(), a, f, args[0])
		},
	}
	flags := cmd.Flags()
	flags.StringVar(&every, "every", "1m", "`interval` between parts")
	flags.StringVar(&keep, "keep", "", "delete backups after this `period`, such as 30d (default: never)")
	flags.StringArrayVar(&recipients, "recipient", nil, "encrypt to this public `key` from age-keygen; repeatable")
	return cmd
}

// parseKeep reads the period of --keep. It returns 0 for "forever".
func parseKeep(text string, every time.Duration) (time.Duration, error) {
	if number, found := strings.CutSuffix(text, "m"); found {
		if n, err := strconv.ParseUint(number, 10, 64); err == nil {
			return 0, fmt.Errorf("the unit m is ambiguous: write %dmo for months, or %dmin for minutes", n, n)
		}
	}
	keep, err := period.Duration(text) // unlike a retention period, it may be under a minute
	if err != nil || keep >= gates.MinRetention {
		keep, err = policyfile.ParsePeriod(text)
		if err != nil || keep == gates.Forever {
			return 0, err
		}
	}
	if keep < 4*every {
		return 0, errors.New("want at least four times --every, such as 12h or 30d")
	}
	return keep, nil
}

// follow connects a follower with the cluster and the user, and runs it.
func follow(ctx context.Context, a *cli.App, f *backupstore.Follower, location string) error {
	if err := a.Authenticate(new(client.Config)); err != nil {
		return err
	}
	if !bucket.IsS3(location) {
		unlock, err := lockSeries(location)
		if err != nil {
			return err
		}
		defer unlock()
	}
	if err := checkNoSeries(ctx, f.Store); cli.ExitStatus(err) == cli.ExitUsage {
		return err // the follower reports an outage, and checks again
	}
	var output sync.Mutex
	f.Say = func(format string, args ...any) {
		output.Lock()
		defer output.Unlock()
		a.Note(format, args...)
	}
	// The follower announces problems and their end. It also warns of old series, which doesn't hold up new parts.
	job := a.NewJob(cli.JobConfig{Undone: "no backup completed", Patience: f.Every})
	defer job.Stop()
	f.Warn = func(what string, err error) {
		err = cli.ExplainLoss(err)
		if errors.Is(err, backupstore.ErrHistory) {
			const hint = "check --addr; if the cluster itself has lost entries, keep these backups, and follow into another location"
			err = &cli.Failure{Hint: hint, Err: err}
		}
		text, hint := a.Describe(err)
		f.Say("warning: %s: %s", what, strings.TrimSuffix(text+"; "+hint, "; "))
		job.Record(err)
	}
	nodes := &followedNodes{app: a, location: locationName(location), every: f.Every, ephemeral: func() string { return "" }}
	if !bucket.IsS3(location) {
		nodes.ephemeral = func() string { return hostinfo.Ephemeral(location) }
	}
	if place := nodes.ephemeral(); place != "" {
		a.Note("warning: %s; %s", hostinfo.EphemeralBackupProblem(place), hostinfo.EphemeralBackupRemedy)
	}
	f.Open = func(ctx context.Context, held []uint64) (*backupstore.Source, error) {
		if err := checkNoSeries(ctx, f.Store); err != nil {
			return nil, err
		}
		source, err := nodes.open(ctx, held)
		if err != nil {
			return nil, err
		}
		recordSuccess(source, job)
		return source, nil
	}
	if err := f.Run(patiently(ctx, &a.Printer)); err != nil {
		return cli.Usagef("%v: pass --recipient, or follow into another location to stop encrypting", err)
	}
	return nil
}

// recordSuccess tells a job when a round has succeeded. Its last step is the report to the node.
func recordSuccess(source *backupstore.Source, job *cli.Job) {
	report := source.Report
	source.Report = func(ctx context.Context, r api.BackupReport) error {
		if err := report(ctx, r); err != nil {
			return err
		}
		if r.Entries > 0 {
			job.Record(nil)
		}
		return nil
	}
}

// checkNoSeries returns an error if `backup --series` has written to a store. New files would make its series unreadable.
func checkNoSeries(ctx context.Context, store bucket.Store) error {
	_, err := store.Stat(ctx, partName(0))
	if err == nil {
		return cli.Usagef("%s has the files of `backup --series`: follow into another location", store)
	}
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// locationName returns the name under which the cluster knows a location.
func locationName(location string) string {
	if bucket.IsS3(location) {
		path, options, _ := strings.Cut(location, "?")
		return strings.TrimSuffix(strings.TrimRight(path, "/")+"?"+options, "?")
	}
	if absolute, err := filepath.Abs(location); err == nil {
		return absolute
	}
	return location
}

func backupUnfollowCommand(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:   "unfollow LOCATION",
		Short: "Stop expecting backups in a location",
		Long: `Tell the cluster that you have stopped "exonode backup follow" for good, so that
"exonode status" stops warning of it. You need the auditor role, without a scope. The
command deletes nothing.

If several backups have that path, as on two hosts, it ends those that are overdue, or
else the one that has been silent for longest.`,
		Example: "  exonode backup unfollow s3://acme-backups/exonode",
		Args:    cobra.ExactArgs(1),
		RunE: a.Online(func(ctx context.Context, c *client.Client, args []string) error {
			report := api.BackupReport{Location: locationName(args[0]), Ended: true}
			if err := c.DescribeBackup(ctx, report); err != nil {
				return err
			}
			return a.Say(report, "the cluster expects no more backups in %s\n", report.Location)
		}),
	}
}
