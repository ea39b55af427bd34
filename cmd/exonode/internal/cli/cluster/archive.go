package cluster

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/internal/archive"
	"github.com/exonode/exonode/internal/bucket"
)

func takeArchiveCommand(a *cli.App) *cobra.Command {
	var yes bool
	cmd := &cobra.Command{
		Use:   "take-archive LOCATION",
		Short: "Hand an archive over to a restored or recovered cluster",
		Long: `Let the cluster at --addr change the archive at LOCATION, which belongs to another epoch of
the same chain. A restore or a recovery begins a new epoch. The cluster then only reads the
archive, since the old cluster may still be using it.

After the handover, the old cluster changes nothing in the archive. This cluster uploads to
it, and removes the payloads that it has redacted or let expire. So don't run the command
for a restore that is only a drill.

The command writes one small object, with this machine's credentials for the bucket. See
docs/guides/archive.md.`,
		Example: "  exonode cluster take-archive s3://audit/exonode",
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			b, err := bucket.Open(args[0])
			if err != nil {
				return cli.Usagef("%v", err)
			}
			var head client.Head
			if err := a.WithClient(cmd, func(ctx context.Context, c *client.Client) error {
				status, err := c.Status(ctx)
				head = status.Head
				return err
			}); err != nil {
				return err
			}
			return takeArchive(cmd.Context(), a, archive.Bucket{Bucket: b, ChainID: head.Chain.String()}, head.Epoch, yes)
		},
	}
	cli.YesFlag(cmd, &yes)
	return cmd
}

func takeArchive(ctx context.Context, a *cli.App, b archive.Bucket, epoch uint64, yes bool) error {
	listing, err := b.Read(ctx)
	if err != nil {
		return err
	}
	if listing.Owners == 0 {
		return fmt.Errorf("%v has no archive of chain %s: give the location that the nodes have in --archive", b, b.ChainID)
	}
	text := fmt.Sprintf("%v already belongs to this cluster, in epoch %d.", b, epoch)
	if listing.Owner != epoch {
		if err := a.Confirm(yes, "take %v from epoch %d, whose cluster can then no longer archive?", b, listing.Owner); err != nil {
			return err
		}
		if err := b.Claim(ctx, listing, epoch); err != nil {
			return err
		}
		text = fmt.Sprintf("%v now belongs to this cluster, in epoch %d. The nodes notice within a minute.", b, epoch)
	}
	result := map[string]any{"archive": b.String(), "chain": b.ChainID, "epoch": epoch, "previous_epoch": listing.Owner}
	return a.Show(result, func(p *cli.Page) { p.Printf("%s\n", text) })
}
