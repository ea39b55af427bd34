package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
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

If the policy protects cluster.peer.keys, the command opens one request for the nodes that
it can reach, and the exit status is 6. Repeat the command once that is approved. The
approval covers one rotation of each of those nodes. If a node is down by then, repeat the
command when it is back: the others aren't rotated again. Nodes get requests of their own
if the policy has conditions that tell them apart.`,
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
			results, err := rotateNodeKeys(ctx, a, all, nodes)
			if err != nil {
				return err
			}
			return showRotations(&a.Printer, results)
		},
	}
	cmd.Flags().BoolVar(&every, "all", false, "rotate the keys of all members")
	return cmd
}

// rotateNodeKeys has one node rotate the keys of several, so that they need only one request.
func rotateNodeKeys(ctx context.Context, a *cli.App, all []answer, nodes []client.Member) ([]nodeResult, error) {
	var ids []string
	for _, m := range nodes {
		ids = append(ids, m.NodeID)
	}
	if len(nodes) > 1 {
		for _, via := range leaderFirst(all) {
			rotated, err := rotateVia(ctx, a, via, ids)
			if e := api.AsError(err); e != nil && e.Code == api.BadField && e.Field == "" {
				continue // a node of 0.5.0 can't read the request
			}
			return rotationResults(nodes, rotated), err
		}
	}
	return atNodes(ctx, a, all, nodes, func(c *client.Client, i int) error { return c.RotateNodeKey(ctx, ids[i]) }), nil
}

// leaderFirst returns the nodes that responded. The leader comes first, and those that know of none come last.
func leaderFirst(all []answer) []answer {
	rank := func(from answer) int {
		switch from.Leader {
		case from.NodeID:
			return 0
		case "":
			return 2
		}
		return 1
	}
	responded := slices.DeleteFunc(slices.Clone(all), func(from answer) bool { return from.err != nil })
	slices.SortStableFunc(responded, func(x, y answer) int { return cmp.Compare(rank(x), rank(y)) })
	return responded
}

func rotateVia(ctx context.Context, a *cli.App, via answer, ids []string) ([]api.NodeKeyResult, error) {
	c, err := a.ConnectTo(ctx, []string{via.url}, client.Config{})
	if err != nil {
		return nil, err
	}
	defer c.Close()
	return c.RotateNodeKeys(ctx, ids)
}

// rotationResults puts a node's response into the order of nodes.
func rotationResults(nodes []client.Member, rotated []api.NodeKeyResult) (results []nodeResult) {
	for _, m := range nodes {
		result := nodeResult{Node: m.NodeID, Name: m.Name, err: errors.New("the response has no result for this node")}
		if i := slices.IndexFunc(rotated, func(r api.NodeKeyResult) bool { return r.NodeID == m.NodeID }); i >= 0 {
			result.err = rotated[i].Err()
			result.Earlier = rotated[i].Earlier
		}
		if result.err != nil {
			result.Problem = cli.WhyNoAnswer(result.err)
		}
		results = append(results, result)
	}
	return results
}

// showRotations prints the results, and says which nodes wait for approval. The command to repeat names only those,
// since it would open new requests for the others.
func showRotations(pr *cli.Printer, results []nodeResult) error {
	var waiting, requests, steps []string
	for i, r := range results {
		if e := api.AsError(r.err); e != nil && e.Code == api.Escalated {
			results[i].Request = e.Sequence
			waiting = append(waiting, cmp.Or(r.Name, r.Node))
			if number := fmt.Sprint(e.Sequence); !slices.Contains(requests, number) {
				requests = append(requests, number)
			}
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
		repeat := "repeat this command"
		if len(waiting) < len(results) {
			repeat = "run `exonode cluster rotate-node-key " + cli.Visible(cli.Quoted(waiting)) + "`"
		}
		steps = append(steps, "Ask an approver to run `exonode request approve "+strings.Join(requests, " ")+"`. Then "+repeat+" within a day.")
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
