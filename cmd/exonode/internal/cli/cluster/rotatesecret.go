package cluster

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"os"
	"slices"

	"github.com/spf13/cobra"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/node"
	"github.com/exonode/exonode/node/cluster/authority"
)

func rotateSecretCommand(a *cli.App) *cobra.Command {
	var file, out string
	var switched bool
	cmd := &cobra.Command{
		Use:   "rotate-secret",
		Short: "Rotate the cluster's secret",
		Long: `Write a cluster file with a new secret, and switch the running nodes to that secret. Nodes
can then no longer join with the old file. Every member gets the new secret, so first
remove any member that you don't trust.

The new file also has a new certificate authority, since the old file has its key. Nodes
use that once you have copied the file to their hosts.

You need the operator role and the current cluster file, and the cluster needs a quorum.

If some members are down, the exit status is 4. They get the new secret when they return.
If the command is interrupted, repeat it with the same --out.

If the policy protects cluster.secret.rotate, the command opens a request, and keeps no
file. Repeat it once the request is approved.`,
		Example: "  exonode cluster rotate-secret --cluster cluster.json --out cluster-new.json",
		Args:    cli.NoArgs,
		RunE: a.Online(func(ctx context.Context, c *client.Client, _ []string) error {
			return rotateSecret(ctx, a, c, file, out, switched)
		}),
	}
	flags := cmd.Flags()
	flags.StringVar(&file, "cluster", "cluster.json", "current cluster `file`")
	cli.MarkSettings(flags)
	flags.StringVar(&out, "out", "cluster-new.json", "new cluster `file`")
	clientsSwitchedFlag(cmd, &switched)
	return cmd
}

func rotateSecret(ctx context.Context, a *cli.App, c *client.Client, file, out string, switched bool) error {
	current, err := loadCurrentFile(file)
	if err != nil {
		return err
	}
	members, err := c.Members(ctx)
	if err != nil {
		return err
	}
	if _, err := os.Stat(out); err != nil { // or else this is a repeat, and the hosts may have that file by now
		if err := checkServedAuthority(ctx, a, c, current, file); err != nil {
			return err
		}
	}
	// The file is on disk before any node uses its secret.
	next, created, err := nextClusterFile(a, current, out, switched)
	if errors.Is(err, authority.ErrTooManyEarlier) {
		return err
	} else if err != nil {
		return cli.Misuse(cli.CodeClusterFile, "set --out to a new file", err)
	}
	missing, err := c.RotateSecret(ctx, current.Secret.Reveal(), next.Secret.Reveal())
	if created && noNodeHasSecret(err) {
		return cmp.Or(os.Remove(out), err)
	}
	if err != nil {
		return err
	}
	var results []nodeResult
	for _, m := range members {
		r := nodeResult{Node: m.NodeID, Name: m.Name}
		if slices.Contains(missing, m.NodeID) {
			r.Problem = "it gets the new secret when it returns"
		}
		if m.Suffrage != "none" {
			results = append(results, r)
		}
	}
	a.WarnOfGit(out)
	last := "The old file admits no new nodes. Replace it with " + out + " on every host; no restart is needed."
	if !created { // the caller may have meant to retire that file's secret
		last += "\n" + out + " already existed, and its secret is the one in force. To retire it, pass that file with --cluster, and a new name with --out."
	}
	if next.Authority != nil {
		last += "\n" + afterNewAuthority(out)
	}
	return showNodes(&a.Printer, map[string]any{"file": out, "created": created, "nodes": results}, results, "has the new secret", last)
}

// noNodeHasSecret reports whether a rotation was refused before it began.
func noNodeHasSecret(err error) bool {
	refused := slices.Contains([]api.Code{api.Unauthorized, api.BadField, api.Escalated, api.GateDenied}, api.CodeOf(err))
	return refused || api.ReasonOf(err) == api.OlderRules
}

// nextClusterFile creates a cluster file with a new secret, or reads the one that an earlier attempt created.
func nextClusterFile(a *cli.App, current *node.ClusterFile, path string, switched bool) (next *node.ClusterFile, created bool, err error) {
	next, err = node.LoadClusterFile(path)
	if err == nil && next.Hash != current.Hash {
		return nil, false, errors.New(path + " belongs to another cluster")
	}
	if !errors.Is(err, fs.ErrNotExist) {
		return next, false, err
	}
	if next, err = node.RenewClusterFile(current.Document); err != nil {
		return nil, false, err
	}
	if current.Authority != nil {
		if next.Authority, err = replaceAuthority(a, current.Authority, nil, switched); err != nil {
			return nil, false, err
		}
	}
	return next, true, node.CreateClusterFile(path, next)
}
