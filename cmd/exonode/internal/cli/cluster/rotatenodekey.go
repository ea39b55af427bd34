package cluster

import (
	"cmp"
	"strings"

	"github.com/spf13/cobra"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
)

func rotateNodeKeyCommand(a *cli.App) *cobra.Command {
	var every bool
	cmd := &cobra.Command{
		Use:   "rotate-node-key {NODE... | --all}",
		Short: "Rotate the identity and cosigning keys of running nodes",
		Long: `Give nodes new keys, and delete the old ones. Each node keeps its ID, its data and its
vote. From then on, the members refuse the old keys. Verifiers must update their trust
files with "exonode trust follow".

You need the operator role, and the cluster needs a quorum. If the command can't reach
some nodes, the exit status is 4.

If the policy protects cluster.peer.keys, the command opens a request for each node.
Repeat it once they are approved.`,
		Example:           "  exonode cluster rotate-node-key --all",
		ValidArgsFunction: a.CompleteOnline(cli.NodeWords),
		RunE: func(cmd *cobra.Command, args []string) error {
			if every == (len(args) > 0) {
				return cli.Usagef("name the nodes, or pass --all")
			}
			ctx, cancel := a.WithTimeout(cmd)
			defer cancel()
			all, err := surveyNodes(ctx, a)
			if err != nil {
				return err
			}
			nodes := knownNodes(all)
			if !every {
				if nodes, err = pickMembers(nodes, args); err != nil {
					return err
				}
			}
			results := atNodes(ctx, a, all, nodes, func(c *client.Client, i int) error { return c.RotateNodeKey(ctx, nodes[i].NodeID) })
			return showRotations(&a.Printer, results)
		},
	}
	cmd.Flags().BoolVar(&every, "all", false, "rotate the keys of all members")
	return cmd
}

// showRotations prints the results, and says which nodes wait for approval. The command to repeat names only those,
// since it would open new requests for the others.
func showRotations(pr *cli.Printer, results []nodeResult) error {
	var waiting, steps []string
	for i, r := range results {
		if e := api.AsError(r.err); e != nil && e.Code == api.Escalated {
			results[i].Request = e.Sequence
			results[i].Problem = e.Message
			waiting = append(waiting, cmp.Or(r.Name, r.Node))
		}
	}
	failure := noNode(results)
	if failure != nil && (waiting == nil || len(results) == 1) {
		return failure
	}
	if failure == nil {
		steps = append(steps, "Verifiers must now run `exonode trust follow`. Monitors need no restart.")
	}
	if waiting != nil {
		steps = append(steps, "Once the requests are approved, run `exonode cluster rotate-node-key "+cli.Visible(strings.Join(waiting, " "))+"` within a day.")
	}
	return showNodes(pr, map[string]any{"nodes": results}, results, "rotated", strings.Join(steps, "\n"))
}

// pickMembers returns the members that some names stand for, each once.
func pickMembers(members []client.Member, names []string) (picked []client.Member, err error) {
	seen := make(map[string]bool)
	for _, name := range names {
		m, err := cli.PickMember(members, name)
		if err != nil {
			return nil, err
		}
		if !seen[m.NodeID] {
			seen[m.NodeID] = true
			picked = append(picked, m)
		}
	}
	return picked, nil
}
