package events

import (
	"context"
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
)

// redactView is the output of redact.
type redactView struct {
	Redactions []client.Redaction `json:"redactions"`
	copiesView
}

func redactCommand(a *cli.App) *cobra.Command {
	var reason string
	var yes bool
	var wait time.Duration
	cmd := &cobra.Command{
		Use:   "redact SEQUENCE... --reason TEXT",
		Short: "Permanently delete payloads from every node",
		Long: `Permanently delete the payloads of entries. Their headers stay, including kind, source, ID
and subject, so the chain still verifies. Their verdicts stay too. A verdict can contain
facts from the payload, and the results of the policy's conditions. The command lists any
that remain.

A guarded call, such as an AI agent's tool call, has several entries: for example its
permit or denial, and its outcome. Name any one of them to delete all copies of the call's
arguments.

The command waits until the nodes have deleted the bytes. A node that is down deletes them
when it returns. Until then, the exit status is 4, and you can run the command again to
check. If people approved the content in advance, as for "exonode exec", the permit may
keep a copy. The command then names that permit, and the exit status stays 4.

The command can't reach backups, exports, other copies or the disks of removed nodes. If
you redact an event that waits for approval, its request ends. You cannot redact:
- entries of the workspace system, except those of requests and guarded calls
- entries under a legal hold
- an event that skipped approval in an emergency, until a judge has closed its review

See docs/guides/redact.md.`,
		Example: "  exonode redact 42 43 --reason 'erasure request 7'",
		Args:    cobra.MinimumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			seqs := make([]uint64, len(args))
			for i, arg := range args {
				var err error
				if seqs[i], err = cli.ParseSequence(arg); err != nil {
					return err
				}
			}
			if err := a.Confirm(yes, "Permanently delete the payloads of these entries (%d)?", len(seqs)); err != nil {
				return err
			}
			return a.WithClient(cmd, func(ctx context.Context, c *client.Client) error {
				return redact(ctx, a, cmd, c, reason, seqs, wait)
			})
		},
	}
	cli.RequireReason(cmd, &reason)
	cmd.Flags().DurationVar(&wait, "wait", 5*time.Minute, "time to wait for the nodes to delete the bytes")
	cli.YesFlag(cmd, &yes)
	return cmd
}

func redact(ctx context.Context, a *cli.App, cmd *cobra.Command, c *client.Client, reason string, seqs []uint64, wait time.Duration) error {
	done, err := c.Redact(ctx, reason, seqs...)
	if err != nil {
		return err
	}
	v := redactView{Redactions: done}
	first, newest, kept := uint64(math.MaxUint64), uint64(0), []string(nil)
	for _, r := range done {
		a.Note("entry %d is redacted by entry %d", r.Target, r.Sequence)
		first, newest = min(first, r.Target), max(newest, r.Sequence)
		if r.Kept != 0 {
			kept = append(kept, fmt.Sprintf("permit %d, which keeps the approved command and data of entry %d", r.Kept, r.Target))
		}
	}
	patience, cancelWait := context.WithTimeout(cmd.Context(), wait)
	defer cancelWait()
	if v.copiesView, err = awaitCopies(patience, a, c, first, newest, kept); err != nil {
		return err
	}
	if err := a.Show(v, v.print); err != nil || v.Complete {
		return err
	}
	return cli.WithStatus(cli.ExitPending, cli.ErrSilent)
}

func (v *redactView) print(p *cli.Page) { v.printCopies(p, staying(v.Redactions)) }

// staying says what the chain keeps of redacted events, with one line for all that keep the same.
func staying(redactions []client.Redaction) (lines []string) {
	entries := make(map[string][]string)
	for _, r := range redactions {
		if r.Stays != "" && entries[r.Stays] == nil {
			lines = append(lines, r.Stays)
		}
		entries[r.Stays] = append(entries[r.Stays], fmt.Sprint(r.Target))
	}
	for i, stays := range lines {
		noun := "entry"
		if len(entries[stays]) > 1 {
			noun = "entries"
		}
		lines[i] = fmt.Sprintf("of %s %s: %s", noun, strings.Join(entries[stays], ", "), stays)
	}
	return lines
}
