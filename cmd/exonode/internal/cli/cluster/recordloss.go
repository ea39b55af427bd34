package cluster

import (
	"cmp"
	"context"
	"slices"

	"github.com/spf13/cobra"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/node/ledger/losses"
)

func recordLossCommand(a *cli.App) *cobra.Command {
	var reason string
	var yes bool
	cmd := &cobra.Command{
		Use:   "record-loss [FIRST-LAST...] --reason TEXT",
		Short: "Record that archived data is lost for good",
		Long: `Record in the chain that the data of some archived entries is lost for good. The nodes then
stop reporting those entries as a fault of the archive, and continue to evict. Verifiers
report them as lost. Try "exonode cluster refill-archive" first, since you can't take the
record back.

Without ranges, the command takes all entries that the archive fails to supply, and that
no node has on its disk. The nodes refuse any other entries. You need the same role and
approval as for a redaction. The command erases nothing, so legal holds don't prevent it.

If the loss includes a header, or a payload of the workspace system, the chain can't be
replayed from its start. Then you can't make a full backup or export, or add a node, and
"exonode verify" always fails. See docs/run/archive.md.`,
		Example: `  exonode cluster record-loss --reason 'a lifecycle rule emptied the bucket'
  exonode cluster record-loss 1200-1455 --reason 'damaged object, no backup'`,
		RunE: func(cmd *cobra.Command, args []string) error {
			return recordLoss(a, cmd, args, reason, yes)
		},
	}
	cli.RequireReason(cmd, &reason)
	cli.YesFlag(cmd, &yes)
	return cmd
}

func recordLoss(a *cli.App, cmd *cobra.Command, args []string, reason string, yes bool) error {
	asked, err := parseRanges(args)
	if err != nil {
		return err
	}
	var ranges chain.Losses
	err = a.WithClient(cmd, func(ctx context.Context, c *client.Client) error {
		status, err := c.ClusterStatus(ctx)
		if err != nil {
			return err
		}
		ranges, err = lostRanges(&a.Printer, status.Members, asked)
		return err
	})
	if err != nil {
		return err
	}
	for _, r := range ranges {
		a.Note("lost: %s", losses.Describe(r))
	}
	preview, err := a.PreviewDeletion(cmd.Context(), api.DeletionRequest{Loss: ranges})
	a.NoteDeletion(preview)
	if err != nil {
		a.Note("%s", losses.Consequences(ranges))
	}
	a.Note("If you have a backup with these entries, run `exonode cluster refill-archive --from BACKUP` instead.")
	if err := a.Confirm(yes, "Permanently record this data as lost?"); err != nil {
		return err
	}
	return a.WithClient(cmd, func(ctx context.Context, c *client.Client) error {
		seq, err := c.RecordLoss(ctx, reason, ranges...)
		if err != nil {
			return err
		}
		for i := range ranges {
			ranges[i].Entry = seq
		}
		return a.Say(preview.AddTo(map[string]any{"done": "recorded", "sequence": seq, "losses": ranges}), "recorded the loss in entry %d\n", seq)
	})
}

// parseRanges returns the ranges that arguments name, in ascending order.
func parseRanges(args []string) (list chain.Losses, _ error) {
	for _, arg := range args {
		first, last, err := cli.ParseRange(arg)
		if err != nil {
			return nil, err
		}
		list = append(list, chain.Loss{First: first, Last: last})
	}
	slices.SortFunc(list, func(a, b chain.Loss) int { return cmp.Compare(a.First, b.First) })
	return list, nil
}

// lostRanges returns what the members report as lost, within the ranges that the user has asked for, if any.
func lostRanges(pr *cli.Printer, members []client.Member, asked chain.Losses) (ranges chain.Losses, _ error) {
	const hint = "run `exonode status` to see the archive's faults; `exonode cluster refill-archive` uploads what the nodes still have"
	var leader *api.StorageStatus
	var reports []*api.StorageStatus
	for _, m := range members {
		if m.Leader {
			leader = m.Storage
		}
		reports = append(reports, m.Storage)
		if m.Storage == nil && m.Suffrage != "none" {
			pr.Note("warning: %s does not answer, and may still have the data", cli.Visible(cmp.Or(m.Name, m.NodeID)))
		}
	}
	all := losses.Of(leader, reports)
	for _, r := range asked {
		parts, err := losses.Within(all, r.First, r.Last)
		if err != nil {
			return nil, cli.Failf(cli.Code(api.Precondition), hint, "%w", err)
		}
		ranges = append(ranges, parts...)
	}
	if asked == nil {
		ranges = all
	}
	if len(ranges) == 0 {
		return nil, cli.Failf(cli.Code(api.Precondition), hint, "nothing is lost: the archive lacks no entry that isn't on some node's disk")
	}
	if n := len(ranges); n > chain.MaxLossRanges {
		pr.Note("warning: one entry records at most %d ranges: run the command again for the other %d", chain.MaxLossRanges, n-chain.MaxLossRanges)
	}
	return ranges[:min(len(ranges), chain.MaxLossRanges)], nil
}
