package events

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
)

// askPurgeEvery is the interval for asking the members about their progress.
const askPurgeEvery = 200 * time.Millisecond

// redactView is the output of redact.
type redactView struct {
	Redactions []client.Redaction `json:"redactions"`
	Members    []client.Purge     `json:"members"`
	// Complete is set if no member's disk and no permit still has the payloads.
	Complete bool `json:"complete"`
	// OutOfReach lists where the payloads may still exist.
	OutOfReach []string `json:"out_of_reach"`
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
	newest := uint64(0)
	for _, r := range done {
		a.Note("entry %d is redacted by entry %d", r.Target, r.Sequence)
		newest = max(newest, r.Sequence)
		if r.Kept != 0 {
			v.OutOfReach = append(v.OutOfReach, fmt.Sprintf("permit %d, which keeps the approved command and data of entry %d", r.Kept, r.Target))
		}
	}
	patience, cancelWait := context.WithTimeout(cmd.Context(), wait)
	defer cancelWait()
	if v.Members, err = awaitPurge(patience, a, c, newest); err != nil {
		return err
	}
	v.Complete = len(v.OutOfReach) == 0 && !slices.ContainsFunc(v.Members, func(m client.Purge) bool { return m.Gone.IsZero() })
	v.OutOfReach = append(v.OutOfReach, outOfReach(v.Members)...)
	if err := a.Show(v, v.print); err != nil || v.Complete {
		return err
	}
	return cli.WithStatus(cli.ExitPending, cli.ErrSilent)
}

// outOfReach lists where the payloads may still exist, given the progress of the members.
func outOfReach(members []client.Purge) []string {
	var places []string
	for _, m := range members {
		which := " made before it is done"
		if !m.Gone.IsZero() {
			which = " made before " + wholeSecond(m.Gone)
		}
		places = append(places, "backups, exports and copies of the disk of "+orNode(m)+which)
	}
	return append(places, "the disks of nodes that were removed from the cluster", "copies that clients keep")
}

// wholeSecond formats a time, rounded up to a whole second.
func wholeSecond(t time.Time) string {
	return t.Add(time.Second - 1).UTC().Truncate(time.Second).Format(time.RFC3339)
}

// awaitPurge returns the members' progress once all that respond are done, or ctx ends.
func awaitPurge(ctx context.Context, a *cli.App, c *client.Client, sequence uint64) ([]client.Purge, error) {
	told := make(map[string]bool)
	for {
		ask, cancel := context.WithTimeout(context.WithoutCancel(ctx), a.Timeout)
		members, err := c.Purged(ask, sequence)
		cancel()
		if err != nil {
			return nil, err
		}
		busy := false
		for _, m := range members {
			busy = busy || m.Answers && m.Gone.IsZero()
			if !m.Gone.IsZero() && !told[m.NodeID] {
				told[m.NodeID] = true
				a.Note("%d of %d: deleted from the disk of %s", len(told), len(members), orNode(m))
			}
		}
		if !busy {
			return members, nil
		}
		select {
		case <-ctx.Done():
			return members, nil
		case <-time.After(askPurgeEvery):
		}
	}
}

func orNode(m client.Purge) string { return cmp.Or(m.Name, m.NodeID) }

func (v *redactView) print(p *cli.Page) {
	rows := [][]string{{"NODE", "NAME", "DELETED"}}
	for _, m := range v.Members {
		gone := "pending: the node is down, and will delete them when it returns"
		switch {
		case !m.Gone.IsZero():
			gone = wholeSecond(m.Gone)
		case m.Problem != "":
			gone = "pending: " + m.Problem
		case m.Answers:
			gone = "pending: in progress"
		}
		rows = append(rows, []string{m.NodeID, cli.OrDash(m.Name), gone})
	}
	p.Table(rows)
	if lines := staying(v.Redactions); len(lines) > 0 {
		p.Printf("stays in the chain:\n  %s\n", strings.Join(lines, "\n  "))
	}
	p.Printf("out of reach:\n  %s\n", strings.Join(v.OutOfReach, "\n  "))
}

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
