package audit

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"github.com/robfig/cron/v3"
	"github.com/spf13/cobra"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/checkpoint"
	"github.com/exonode/exonode/chain/entryjson"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/client/anchor"
	"github.com/exonode/exonode/client/monitor"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/internal/files/outfile"
	"github.com/exonode/exonode/internal/files/reread"
	"github.com/exonode/exonode/internal/text/plural"
)

// anchorFlags are the flags that "anchor" and "anchor verify" share.
type anchorFlags struct {
	policy, workspace, evidence string
	// submits is set for "anchor", which records events.
	submits bool
}

func (f *anchorFlags) register(cmd *cobra.Command) {
	cli.TrustFlag(cmd, &f.policy)
	cmd.Flags().StringVar(&f.workspace, "workspace", api.DefaultWorkspace, "`workspace` of the events")
	cli.MarkSettings(cmd.Flags(), "workspace")
	cmd.Flags().StringVar(&f.evidence, "evidence", ".", "`directory` for evidence files")
}

// withAnchors calls do with the configuration for a log's anchors in the cluster at --addr.
func withAnchors(ctx context.Context, a *cli.App, log string, f *anchorFlags, do func(*anchor.Config, *outsideLog) error) error {
	policy, err := a.PolicyFile(f.policy, true, nil)
	if err != nil {
		return err
	}
	source, err := openLog(a, log, reread.Fixed("")) // the token is for the cluster, not for the log
	if err != nil {
		return err
	}
	c, err := a.ConnectTo(ctx, a.Addrs, client.Config{Sender: f.submits})
	if err != nil {
		return err
	}
	defer c.Close()
	cfg := &anchor.Config{Log: source, Policy: policy.Value(), Ledger: c, Workspace: f.workspace}
	cfg.RenewWith(newSuccession(a, policy, source).policy)
	err = do(cfg, source)
	if fork, ok := errors.AsType[*anchor.ForkError](err); ok {
		return f.caught(fork)
	}
	if cli.Is[*cli.Failure](err) {
		return err // it has a code already
	}
	return anchorFailure(err)
}

// anchorFailure gives an error its code and hint.
func anchorFailure(err error) error {
	if errors.Is(err, monitor.ErrRefused) {
		const hint = "your token isn't sent to the log: start its nodes with `exonode serve --public-log`, or use a copy from `exonode export --tiles`"
		return cli.Failf(cli.Code(api.Unauthorized), hint, "%w", err)
	}
	return monitorFailure(err, "")
}

// caught writes the evidence, and returns the error that names it.
func (f *anchorFlags) caught(fork *anchor.ForkError) error {
	b := fork.Evidence.Bytes()
	file := filepath.Join(f.evidence, "evidence-"+string(fork.Finding.Kind)+"-"+chain.LeafHash(b).String()[:16]+".txt")
	if err := outfile.WriteBytes(context.Background(), file, 0o644, b); err != nil {
		return cli.Failf(cli.CodeEquivocation, "", "%w; failed to save the evidence: %w; it follows:\n%w", fork, err, cli.Attachment(b))
	}
	return cli.Failf(cli.CodeEquivocation, fmt.Sprintf("keep this file as proof: anyone can check it with `exonode evidence verify %s --trust %s`", file, f.policy),
		"%w; the evidence is in %s", fork, file)
}

// anchoredView is an anchor as it is printed.
type anchoredView struct {
	Origin   string     `json:"origin"`
	Size     uint64     `json:"size"`
	Root     chain.Hash `json:"root"`
	Sequence uint64     `json:"sequence"`
	Time     string     `json:"time"`
	// New is set if this run created the anchor, OK if the log is consistent with it.
	New     *bool  `json:"new,omitempty"`
	OK      *bool  `json:"ok,omitempty"`
	Problem string `json:"problem,omitempty"`
}

func newAnchoredView(a *anchor.Anchor) anchoredView {
	v := anchoredView{Sequence: a.Sequence, Time: entryjson.Time(a.Time)}
	if a.Note != nil {
		c := &a.Note.Checkpoint
		v.Origin = c.Origin
		v.Size = c.Size
		v.Root = c.Root
	}
	return v
}

// printAnchored prints the result of anchoring a checkpoint.
func printAnchored(pr *cli.Printer, r *anchor.Result) error {
	v := newAnchoredView(&r.Anchor)
	v.New = &r.New
	if pr.Output == "json" {
		return pr.EmitLine(v)
	}
	what := "anchored"
	if !r.New {
		what = "already anchored"
	}
	_, err := fmt.Fprintf(pr.Stdout, "%s %s %d entries of %s as entry %d, root %s\n", v.Time, what, v.Size, v.Origin, v.Sequence, v.Root)
	return err
}

func anchorCommand(a *cli.App) *cobra.Command {
	f := anchorFlags{submits: true}
	var every time.Duration
	var spec string
	var once bool
	cmd := &cobra.Command{
		Use:   "anchor URL|DIRECTORY",
		Short: "Record another log's checkpoints in this cluster's chain",
		Long: `Watch another log, and regularly record its newest final checkpoint in the cluster at
--addr. Such a record is called an anchor. The other log then can't rewrite the anchored
entries unnoticed. Give the log as a URL, or as a directory with its files.

Before it records a checkpoint, the command checks the signatures against the trust file.
It also checks that the checkpoint is consistent with all earlier anchors that the log
signed.

The log misbehaves if it contradicts an anchor, or starts an epoch that its chain doesn't
declare. In that case, the command writes an evidence file, prints its path and exits with
status 1. After any other error, it retries a minute later, and repeats the error until it
succeeds. See docs/audit/TRANSPARENCY.md.`,
		Example: `  exonode trust export --addr other:7482 > other.txt
  exonode anchor http://other:7482 --trust other.txt
  exonode anchor https://log.example/2026 --trust log.txt --cron "0 3 * * *"`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			schedule, err := anchorSchedule(every, spec)
			if err != nil {
				return err
			}
			return withAnchors(cmd.Context(), a, args[0], &f, func(c *anchor.Config, log *outsideLog) error {
				if once {
					r, err := c.Once(cmd.Context()) // without a time limit: it compares all anchors
					if err != nil {
						return err
					}
					return printAnchored(&a.Printer, r)
				}
				return keepAnchoring(cmd.Context(), &a.Printer, c, log, schedule)
			})
		},
	}
	f.register(cmd)
	cmd.Flags().DurationVar(&every, "interval", time.Hour, "time between anchors, if the log grows")
	cmd.Flags().StringVar(&spec, "cron", "", "anchor on this schedule instead of --interval: `minute hour day month weekday`, in local time")
	cmd.Flags().BoolVar(&once, "once", false, "process the current checkpoint, then exit")
	cli.Exclusive(cmd, "interval", "cron", "once")
	cmd.AddCommand(anchorVerifyCommand(a))
	return cmd
}

func anchorSchedule(every time.Duration, spec string) (anchor.Schedule, error) {
	if spec == "" {
		if every <= 0 {
			return nil, cli.Usagef("--interval is %v: want more than 0", every)
		}
		return anchor.Every(every), nil
	}
	s, err := cron.ParseStandard(spec)
	if err == nil && s.Next(time.Now()).IsZero() {
		err = errors.New("no date matches")
	}
	if err != nil {
		return nil, cli.Usagef("--cron is %q: want five fields, such as \"0 3 * * *\" for every day at three: %w", spec, err)
	}
	return s, nil
}

// keepAnchoring anchors checkpoints until ctx ends.
func keepAnchoring(ctx context.Context, pr *cli.Printer, c *anchor.Config, log *outsideLog, schedule anchor.Schedule) error {
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	job := newLogJob(pr, "nothing anchored", "anchoring again")
	defer job.Stop()
	err := c.Run(ctx, schedule, func(r *anchor.Result, err error) {
		if err != nil {
			job.Record(anchorFailure(err))
			return
		}
		job.Record(log.outdated())
		if err := printAnchored(pr, r); err != nil {
			stop(err)
		}
	})
	cause := context.Cause(ctx)
	if errors.Is(err, context.Canceled) {
		if errors.Is(cause, context.Canceled) {
			return nil // interrupted, as intended
		}
		return cause // standard output failed
	}
	return err
}

func anchorVerifyCommand(a *cli.App) *cobra.Command {
	var f anchorFlags
	cmd := &cobra.Command{
		Use:   "verify URL|DIRECTORY",
		Short: "Check a log against its anchors",
		Long: `Check that a log is consistent with all the checkpoints that "exonode anchor" has recorded
for it. If it isn't, the exit status is 1. If the log has signed two checkpoints that
contradict each other, the command also writes an evidence file.

To prove that a checkpoint existed at a certain time, create a receipt for its anchor:
"exonode receipt SEQUENCE --envelope".`,
		Example: "  exonode anchor verify http://other:7482 --trust other.txt",
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return withAnchors(cmd.Context(), a, args[0], &f, func(c *anchor.Config, _ *outsideLog) error {
				note, found, err := c.Verify(cmd.Context())
				if err != nil {
					return err
				}
				return showAnchorChecks(&a.Printer, &note.Checkpoint, found, f.workspace)
			})
		},
	}
	f.register(cmd)
	return cmd
}

// showAnchorChecks prints whether a log is consistent with each of its anchors, and returns an error if it
// is not. A fork takes precedence over other errors.
func showAnchorChecks(pr *cli.Printer, now *checkpoint.Checkpoint, found []anchor.Verified, workspace string) error {
	views := make([]anchoredView, len(found))
	var failed []error
	for i := range found {
		err := found[i].Err
		ok := err == nil
		views[i] = newAnchoredView(&found[i].Anchor)
		views[i].OK = &ok
		if !ok {
			views[i].Problem = err.Error()
			failed = append(failed, err)
		}
	}
	out := map[string]any{"ok": len(failed) == 0, "origin": now.Origin, "size": now.Size, "anchors": views}
	if err := pr.Show(out, func(p *cli.Page) { printAnchors(p, views) }); err != nil {
		return err
	}
	if fork, ok := errors.AsType[*anchor.ForkError](errors.Join(failed...)); ok {
		return fork
	}
	switch {
	case len(failed) > 0:
		hint := "ask the log's operators; the anchor's entry contains the checkpoint that they signed"
		if errors.Is(errors.Join(failed...), anchor.ErrForeign) {
			hint = "if the anchor predates a rotation of the log's key, " + addLogLine + ", and verify again; otherwise the anchor is forged"
		}
		return cli.Failf(cli.CodeAnchor, hint, "%d of %s failed: %w", len(failed), plural.Of(len(found), "anchor"), failed[0])
	case len(found) == 0:
		pr.Note("no checkpoint of %s is anchored in workspace %s", now.Origin, workspace)
	default:
		pr.Note("%s, with %d entries, is consistent with all anchors", now.Origin, now.Size)
	}
	return nil
}

func printAnchors(p *cli.Page, views []anchoredView) {
	for _, v := range views {
		state := "holds"
		if !*v.OK {
			state = "FAILS"
		}
		p.Printf("%s  entry %d of %s: %d entries of %s\n", state, v.Sequence, v.Time, v.Size, v.Origin)
	}
}
