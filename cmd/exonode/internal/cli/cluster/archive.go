package cluster

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/cmd/exonode/internal/nodeuser"
	"github.com/exonode/exonode/internal/bucket"
	"github.com/exonode/exonode/node/ledger/archive"
)

func takeArchiveCommand(a *cli.App) *cobra.Command {
	var yes bool
	cmd := &cobra.Command{
		Use:   "take-archive LOCATION",
		Short: "Hand an archive over to this cluster",
		Long: `Let the cluster at --addr change the archive at LOCATION, which another history of the same
chain has used. You need this in two cases:

- After a restore or a recovery, the archive belongs to the previous epoch. The new cluster
  only reads it, since the old one may still be using it.
- A clone of the cluster has used the archive, or the cluster has gone back to a snapshot.
  The archive then has checkpoints that aren't in the chain. The command retires them.

After the handover, the other cluster changes nothing in the archive. This cluster uploads
to it, and removes the payloads that it has redacted or let expire. So never run the command
for a clone, or for a restore that is only a drill.

The command writes one small object, with this machine's credentials for the bucket, and
deletes nothing. See docs/run/archive.md.`,
		Example: "  exonode cluster take-archive s3://audit/exonode",
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			b, err := bucket.Open(args[0])
			if err != nil {
				return cli.Usagef("%v", err)
			}
			a.WritesBeside(nodeuser.Archive(args[0]))
			return takeArchive(a, cmd, b, yes)
		},
	}
	cli.YesFlag(cmd, &yes)
	return cmd
}

func takeArchive(a *cli.App, cmd *cobra.Command, location bucket.Bucket, yes bool) error {
	var head client.Head
	readHead := func(ctx context.Context, c *client.Client) (err error) {
		head, err = c.At(client.Linearizable).Head(ctx)
		return err
	}
	if err := a.WithClient(cmd, readHead); err != nil {
		return err
	}
	b := archive.Bucket{Bucket: location, ChainID: head.Chain.String()}
	listing, err := b.Read(cmd.Context())
	if err != nil {
		return err
	}
	if listing.Owners == 0 && len(listing.Checkpoints) == 0 {
		return fmt.Errorf("%v has no archive of chain %s: give the location that the nodes have in --archive", b, b.ChainID)
	}
	// The head must be newer than the listing, or the cluster's own checkpoints could seem foreign. A checkpoint that
	// can't be compared stops the leader too.
	var judge archive.Judge
	var foreign error
	compare := func(ctx context.Context, c *client.Client) error {
		if err := readHead(ctx, c); err != nil {
			return err
		}
		root := func(ctx context.Context, size uint64) (chain.Hash, error) {
			proof, err := c.At(client.Linearizable).ConsistencyProof(ctx, size, head.Size)
			return proof.FromRoot, err
		}
		_, foreign = judge.Compare(ctx, b, listing, archive.Chain{Epoch: head.Epoch, Size: head.Size, Root: root})
		return nil
	}
	if err := a.WithClient(cmd, compare); err != nil {
		return err
	}
	text := fmt.Sprintf("%v already belongs to this cluster, in epoch %d.", b, head.Epoch)
	owner := judge.Owner(listing, head.Epoch)
	if listing.Owners == 0 || owner != head.Epoch || foreign != nil {
		from := fmt.Sprint("epoch ", owner)
		if listing.Owners == 0 {
			from = "any other history"
			a.Note("%v has lost its owner's claim.", b)
		}
		if foreign != nil {
			from = "another history"
			a.Note("%s", cli.Visible(foreign.Error()))
		}
		if err := a.Confirm(yes, "take %v from %s, whose cluster can then no longer archive?", b, from); err != nil {
			return err
		}
		if err := b.Take(cmd.Context(), listing, head.Epoch, head.Size, head.Root); err != nil {
			return err
		}
		text = fmt.Sprintf("%v now belongs to this cluster, in epoch %d. The nodes notice within a minute.", b, head.Epoch)
	}
	result := map[string]any{"archive": b.String(), "chain": b.ChainID, "epoch": head.Epoch, "previous_epoch": owner}
	return a.Show(result, func(p *cli.Page) { p.Printf("%s\n", text) })
}
