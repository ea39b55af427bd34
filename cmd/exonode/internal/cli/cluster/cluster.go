package cluster

import (
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"

	"github.com/spf13/cobra"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/cmd/exonode/internal/preflight"
	"github.com/exonode/exonode/membership"
	"github.com/exonode/exonode/node"
)

func clusterCommand(a *cli.App) *cobra.Command {
	return cli.Parent("cluster", "Manage cluster members and leadership",
		membersCommand(a), formCommand(a), joinCommand(a), leaveCommand(a), removeCommand(a), transferCommand(a), promoteCommand(a), rotateCommand(a), rotateNodeKeyCommand(a), rotateSecretCommand(a),
		rotateAuthorityCommand(a), authorityCommand(a), logLevelCommand(a), scrubCommand(a), recoverCommand(a), takeArchiveCommand(a),
		refillArchiveCommand(a), recordLossCommand(a))
}

func membersCommand(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:   "members",
		Short: "List members",
		Args:  cli.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			v, err := clusterStatus(a, cmd)
			if err != nil {
				return err
			}
			return a.Show(v.Members, func(p *cli.Page) { printMembers(p, v.Members) })
		},
	}
}

func joinCommand(a *cli.App) *cobra.Command {
	var file, data string
	var seeds []string
	cmd := &cobra.Command{
		Use:   "join",
		Short: "Check that this machine can join, and print the join command",
		Long: `Check that this machine can join a cluster, and print the "exonode serve" command that
joins it. The command checks the cluster file and the data directory. It also checks that
the nodes in --seeds respond, and have the same secret.`,
		Example: "  exonode cluster join --seeds 10.0.0.1:7480,10.0.0.2:7480",
		Args:    cli.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			ctx, cancel := a.WithTimeout(cmd)
			defer cancel()
			return join(ctx, a, file, data, seeds)
		},
	}
	flags := cmd.Flags()
	flags.StringVar(&file, "cluster", "cluster.json", "cluster `file`, copied from another node")
	cli.DataDirFlag(flags, &data, "exonode-data", "data `directory` of the new node")
	flags.StringSliceVar(&seeds, "seeds", nil, "peer `addresses` or DNS names of members, separated by commas (default: those known at --addr)")
	cli.MarkSettings(flags)
	return cmd
}

// seedCheck is the result of checking a seed.
type seedCheck struct {
	Seed string `json:"seed"`
	// Proven is set if the seed knows the cluster's secret, and accepts ours.
	Proven  bool   `json:"proven"`
	Problem string `json:"problem,omitempty"`

	err error
}

func join(ctx context.Context, a *cli.App, file, data string, seeds []string) error {
	cluster, err := node.LoadClusterFile(file)
	if errors.Is(err, os.ErrNotExist) {
		return cli.Misuse(cli.CodeClusterFile, "copy the cluster file from another node, and set --cluster to its path", err)
	}
	if err != nil {
		return err
	}
	if err := node.CheckFresh(data, cluster.Hash.String()); err != nil {
		return err
	}
	hint := "check the addresses and firewalls, and that the members don't listen on loopback only (--peer-listen)"
	if len(seeds) == 0 {
		hint = "the members announce these addresses; if they run in containers or behind NAT, start each with --advertise; otherwise, " + hint
		if seeds, err = seedsOf(ctx, a); err != nil {
			return cli.Failf("", "set --seeds to addresses of members", "%w", err)
		}
	}
	checks := make([]seedCheck, len(seeds))
	var asked sync.WaitGroup
	for i, s := range seeds {
		asked.Go(func() { checks[i] = checkSeed(ctx, cluster, s) })
	}
	asked.Wait()
	command := fmt.Sprintf("exonode serve --cluster %s --data-dir %s --seeds %s", file, data, strings.Join(seeds, ","))
	result := struct {
		Cluster string      `json:"cluster"`
		Chain   string      `json:"chain"`
		Seeds   []seedCheck `json:"seeds"`
		Command string      `json:"command"`
	}{cluster.Genesis.ClusterName, cluster.Genesis.ChainID.String(), checks, command}
	failed := noneProven(checks, hint)
	if failed == nil && slices.ContainsFunc(checks, func(c seedCheck) bool { return !c.Proven }) {
		defer a.Note("some seeds can't be used from this machine, but a node must reach every member that runs: %s", hint)
	}
	return cmp.Or(a.Show(result, func(p *cli.Page) {
		rows := [][]string{{"SEED", "IN THIS CLUSTER"}}
		for _, c := range checks {
			state := "yes"
			if !c.Proven {
				state = "no: " + c.Problem
			}
			rows = append(rows, []string{c.Seed, state})
		}
		p.Printf("cluster  %s\nchain    %s\n\n", result.Cluster, result.Chain)
		p.Table(rows)
		if failed == nil {
			p.Printf("\nTo join, run on this machine:\n\n  %s\n\nThen follow its progress with `exonode status`. At another site, add --standby.\n", command)
		}
	}), failed)
}

// noneProven returns an error if no seed can be used. hint is for seeds that don't respond.
func noneProven(checks []seedCheck, hint string) error {
	worst := error(cli.Failf(cli.CodeUnreachable, hint, "no seed is reachable from this machine"))
	for _, c := range checks {
		if c.Proven {
			return nil
		}
		if errors.Is(c.err, membership.ErrWrongSecret) || errors.Is(c.err, membership.ErrForeignCluster) || errors.Is(c.err, node.ErrConfig) {
			worst = &cli.Failure{Err: fmt.Errorf("no seed belongs to this cluster: %s: %s", c.Seed, c.Problem), Code: cli.Code(cli.CodeOf(c.err)), Hint: cli.HintOf(c.err), Usage: cli.ExitStatus(c.err) == cli.ExitUsage}
		}
	}
	return worst
}

// seedsOf asks the cluster for its members' peer addresses.
func seedsOf(ctx context.Context, a *cli.App) ([]string, error) {
	c, err := a.Connect(ctx)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	members, err := c.Members(ctx)
	if err != nil {
		return nil, err
	}
	var out []string
	for _, m := range members {
		if m.PeerAddr != "" && m.Suffrage != "none" {
			out = append(out, m.PeerAddr)
		}
	}
	if len(out) == 0 {
		return nil, errors.New("no member has a known peer address")
	}
	return out, nil
}

// checkSeed connects to a seed as a joining node does.
func checkSeed(ctx context.Context, cluster *node.ClusterFile, seed string) seedCheck {
	ctx, cancel := context.WithTimeout(ctx, cli.AskTimeout)
	defer cancel()
	err := node.CheckSeed(ctx, cluster, seed)
	c := seedCheck{Seed: seed, Proven: err == nil, err: err}
	if err != nil {
		c.Problem = preflight.SeedProblem(err)
	}
	return c
}

func leaveCommand(a *cli.App) *cobra.Command {
	var yes bool
	var cmd *cobra.Command
	cmd = &cobra.Command{
		Use:   "leave [NODE]",
		Short: "Remove a running node from the cluster and stop it",
		Long: `Remove a running node from the cluster, and stop it. Without NODE, the command removes the
node at --addr. If the policy requires approval, as in production, the command prints the
number of a request. The node leaves once that request is approved.

Afterwards, delete the node's data directory, because it contains the log's signing key.
The machine can then join as a new node.

The command refuses if the archive disagrees with the chain, and the node may have the last
copy of some entries.`,
		Args:              cobra.MaximumNArgs(1),
		ValidArgsFunction: a.CompleteOnline(cli.NodeWords),
		RunE: a.Online(func(ctx context.Context, c *client.Client, args []string) error {
			of, s, err := leavingNode(ctx, a, c, args)
			if err != nil {
				return err
			}
			defer of.Close()
			if err := a.Confirm(yes, "Permanently remove node %s at %s from the cluster, and stop it?", s.NodeID, s.Address); err != nil {
				return err
			}
			leave := func(ctx context.Context) error { return of.Leave(ctx, s.Address, s.NodeID) }
			if err := changeMember(cmd, a, c, s.NodeID, removalObstacle, leave); err != nil {
				return err
			}
			return printChange(&a.Printer, "left", s.NodeID)
		}),
	}
	cli.YesFlag(cmd, &yes)
	return cmd
}

func removeCommand(a *cli.App) *cobra.Command {
	var yes bool
	var cmd *cobra.Command
	cmd = &cobra.Command{
		Use:   "remove NODE",
		Short: "Permanently remove a node from the cluster",
		Long: `Permanently remove a node that is lost or untrusted. For a healthy node, use "exonode
cluster leave" instead. A removed node cannot rejoin under the same identity.

The disk of a removed voter still contains the log's signing key. Destroy the disk, or run
"exonode cluster rotate-log-key" after the removal.

While the archive disagrees with the chain, a node may have the last copy of some entries.
The command then refuses a node that answers. If you remove one that doesn't, keep its disk.

A running voter is removed only if a quorum of the remaining voters has caught up. The
command waits up to 15 seconds for that.

A running voter keeps voting until a final checkpoint confirms the remaining voters. That
usually takes seconds, during which "exonode status" shows the node as "removing". If
checkpoints have stalled, the cluster removes a dead voter without this wait. So don't
remove a dead voter that may come back: the cluster may need its signature for later
checkpoints.

If the policy requires approval, as in production, the command prints the number of a
request. The node is removed once that request is approved.`,
		Args:              cobra.ExactArgs(1),
		ValidArgsFunction: a.CompleteOnline(cli.NodeWords),
		RunE: a.Online(func(ctx context.Context, c *client.Client, args []string) error {
			m, err := cli.FindMember(ctx, c, args[0])
			if err != nil {
				return err
			}
			if m.Suffrage == "none" {
				return &api.Error{Code: api.Precondition, Message: fmt.Sprintf("node %s is not in the cluster", cli.NodeTitle(m)), Hint: "run `exonode cluster members` to list the members"}
			}
			if err := a.Confirm(yes, "Permanently remove node %s from the cluster?", cli.NodeTitleAndState(m)); err != nil {
				return err
			}
			remove := func(ctx context.Context) error { return c.Remove(ctx, m.NodeID) }
			err = changeMember(cmd, a, c, m.NodeID, removalObstacle, remove)
			if err == nil || api.CodeOf(err) == api.Escalated {
				a.Note("The node's disk may hold the log's signing key. Destroy the disk, or run `exonode cluster rotate-log-key` after the removal.")
			}
			if err != nil {
				return err
			}
			return printChange(&a.Printer, "removed", m.NodeID)
		}),
	}
	cli.YesFlag(cmd, &yes)
	return cmd
}

func transferCommand(a *cli.App) *cobra.Command {
	var cmd *cobra.Command
	cmd = &cobra.Command{
		Use:               "transfer [NODE]",
		Short:             "Transfer leadership to NODE, or to the most up-to-date voter",
		Args:              cobra.MaximumNArgs(1),
		ValidArgsFunction: a.CompleteOnline(cli.NodeWords),
		RunE: a.Online(func(ctx context.Context, c *client.Client, args []string) error {
			to := ""
			if len(args) > 0 {
				m, err := cli.FindMember(ctx, c, args[0])
				if err != nil {
					return err
				}
				to = m.NodeID
			}
			s, err := c.Status(ctx)
			if err != nil {
				return err
			}
			if to != "" && s.Leader == to {
				return &api.Error{Code: api.Precondition, Message: "node " + to + " is already the leader"}
			}
			transfer := func(ctx context.Context) error { return c.Transfer(ctx, to) }
			if err := changeMember(cmd, a, c, to, transferObstacle, transfer); err != nil {
				return err
			}
			return printChange(&a.Printer, "handed over to", to)
		}),
	}
	return cmd
}

// leavingNode connects to the node that should leave: the named one, or the one at --addr.
func leavingNode(ctx context.Context, a *cli.App, c *client.Client, args []string) (*client.Client, client.Status, error) {
	if len(args) > 0 {
		return a.ReachNode(ctx, c, args[0])
	}
	if len(a.Addrs) > 1 {
		return nil, client.Status{}, cli.Usagef("--addr lists several nodes: name the one to remove, as in `exonode cluster leave NODE`")
	}
	return a.ConnectNode(ctx, a.Addrs[0])
}

func rotateCommand(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:   "rotate-log-key",
		Short: "Rotate the log's signing key",
		Long: `Replace the key that signs the log's checkpoints. Do this if someone may have the old key,
for example from the disk of a removed voter.

Afterwards, give the new public key to your outside witnesses. Verifiers must update their
trust files with "exonode trust follow", or get new ones.`,
		Args: cli.NoArgs,
		RunE: a.Online(func(ctx context.Context, c *client.Client, _ []string) error {
			key, err := c.RotateLogKey(ctx)
			if err != nil {
				return err
			}
			return a.Say(map[string]string{"log_key": hex.EncodeToString(key)}, "the log's new key is %x\n", []byte(key))
		}),
	}
}

// printChange prints a change of the cluster.
func printChange(pr *cli.Printer, what, nodeID string) error {
	return pr.Say(map[string]string{"done": what, "node": nodeID}, "%s %s\n", what, cmp.Or(nodeID, "the best node"))
}
