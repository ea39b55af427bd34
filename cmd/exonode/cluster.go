package main

import (
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"os"
	"strings"
	"sync"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/membership"
	"github.com/exonode/exonode/node"
)

func (a *app) clusterCommand() *cobra.Command {
	return group("cluster", "Manage cluster members and leadership",
		a.membersCommand(), a.joinCommand(), a.leaveCommand(), a.removeCommand(), a.transferCommand(), a.rotateCommand(), a.rotateNodeKeyCommand(), a.rotateSecretCommand(), a.logLevelCommand(), a.scrubCommand(), a.recoverCommand())
}

func (a *app) membersCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "members",
		Short: "List members",
		Args:  noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			v, err := a.clusterStatus(cmd)
			if err != nil {
				return err
			}
			return a.show(v.Members, func(p *page) { printMembers(p, v.Members) })
		},
	}
}

func (a *app) joinCommand() *cobra.Command {
	var file, data string
	var seeds []string
	cmd := &cobra.Command{
		Use:   "join",
		Short: "Check that this machine can join, and print the join command",
		Long: `Check the cluster file, the data directory, and whether the seeds respond and have the
cluster's secret. Then print the command with which this machine joins.`,
		Example: "  exonode cluster join --seeds 10.0.0.1:7480,10.0.0.2:7480",
		Args:    noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			ctx, cancel := a.request(cmd)
			defer cancel()
			return a.join(ctx, file, data, seeds)
		},
	}
	flags := cmd.Flags()
	flags.StringVar(&file, "cluster", "cluster.json", "cluster `file`, copied from another node")
	flags.StringVar(&data, "data", "exonode-data", "data `directory` of the new node")
	flags.StringSliceVar(&seeds, "seeds", nil, "peer `addresses` or DNS names of members, separated by commas (default: those known at --addr)")
	settings(flags)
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

func (a *app) join(ctx context.Context, file, data string, seeds []string) error {
	cluster, err := node.LoadClusterFile(file)
	if errors.Is(err, os.ErrNotExist) {
		return misuse(codeClusterFile, "copy the cluster file from another node, and set --cluster to its path", err)
	}
	if err != nil {
		return err
	}
	if err := node.CheckFresh(data, cluster.Hash.String()); err != nil {
		return err
	}
	if len(seeds) == 0 {
		if seeds, err = a.seedsOf(ctx); err != nil {
			return failf("", "set --seeds to addresses of members", "%w", err)
		}
	}
	checks := make([]seedCheck, len(seeds))
	var asked sync.WaitGroup
	for i, s := range seeds {
		asked.Go(func() { checks[i] = checkSeed(ctx, cluster, s) })
	}
	asked.Wait()
	command := fmt.Sprintf("exonode serve --cluster %s --data %s --seeds %s", file, data, strings.Join(seeds, ","))
	result := struct {
		Cluster string      `json:"cluster"`
		Chain   string      `json:"chain"`
		Seeds   []seedCheck `json:"seeds"`
		Command string      `json:"command"`
	}{cluster.Genesis.ClusterName, cluster.Genesis.ChainID.String(), checks, command}
	failed := noneProven(checks)
	return cmp.Or(a.show(result, func(p *page) {
		rows := [][]string{{"SEED", "IN THIS CLUSTER"}}
		for _, c := range checks {
			state := "yes"
			if !c.Proven {
				state = "no: " + c.Problem
			}
			rows = append(rows, []string{c.Seed, state})
		}
		p.printf("cluster  %s\nchain    %s\n\n", result.Cluster, result.Chain)
		p.table(rows)
		if failed == nil {
			p.printf("\nTo join, run on this machine:\n\n  %s\n\nThen follow its progress with `exonode status`.\n", command)
		}
	}), failed)
}

// noneProven returns an error if no seed can be used.
func noneProven(checks []seedCheck) error {
	worst := error(failf(codeUnreachable, "check the addresses and firewalls, and that the members don't listen on loopback only (--peer-listen)", "no seed is reachable from this machine"))
	for _, c := range checks {
		if c.Proven {
			return nil
		}
		if errors.Is(c.err, membership.ErrWrongSecret) || errors.Is(c.err, membership.ErrForeignCluster) || errors.Is(c.err, node.ErrConfig) {
			worst = &failure{err: fmt.Errorf("no seed belongs to this cluster: %s: %s", c.Seed, c.Problem), code: code(codeOf(c.err)), hint: hintOf(c.err), usage: exitStatus(c.err) == exitUsage}
		}
	}
	return worst
}

// seedsOf asks the cluster for its members' peer addresses.
func (a *app) seedsOf(ctx context.Context) ([]string, error) {
	c, err := a.connect(ctx)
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
	ctx, cancel := context.WithTimeout(ctx, askFor)
	defer cancel()
	err := node.CheckSeed(ctx, cluster, seed)
	c := seedCheck{Seed: seed, Proven: err == nil, err: err}
	if err != nil {
		c.Problem = seedProblem(err)
	}
	return c
}

// seedProblem returns the part of a seed's error that helps people.
func seedProblem(err error) string {
	var errno syscall.Errno
	switch {
	case errors.Is(err, membership.ErrForeignCluster):
		return "it belongs to another cluster"
	case errors.Is(err, membership.ErrWrongSecret):
		return "it rejects this cluster file's secret"
	case errors.Is(err, context.DeadlineExceeded):
		return "no response"
	case errors.As(err, &errno):
		return errno.Error()
	}
	return err.Error()
}

func (a *app) leaveCommand() *cobra.Command {
	var yes bool
	cmd := &cobra.Command{
		Use:   "leave [NODE]",
		Short: "Remove a running node from the cluster and stop it",
		Long: `Remove a running node from the cluster and stop it: NODE, or the node at --addr. If
policy requires approval, as in production, the command prints a request ID, and the
node leaves once that request is approved.

Delete the node's data directory, which holds the log's signing key. The machine can
then join as a new node.`,
		Args:              cobra.MaximumNArgs(1),
		ValidArgsFunction: a.completeOnline(nodeWords),
		RunE: a.online(func(ctx context.Context, c *client.Client, args []string) error {
			of, s, err := a.leaving(ctx, c, args)
			if err != nil {
				return err
			}
			defer of.Close()
			if err := a.confirm(yes, "Permanently remove node %s at %s from the cluster, and stop it?", s.NodeID, s.Address); err != nil {
				return err
			}
			if err := of.Leave(ctx, s.Address, s.NodeID); err != nil {
				return err
			}
			return a.changed("left", s.NodeID)
		}),
	}
	yesFlag(cmd, &yes)
	return cmd
}

func (a *app) removeCommand() *cobra.Command {
	var yes bool
	cmd := &cobra.Command{
		Use:   "remove NODE",
		Short: "Permanently remove a node from the cluster",
		Long: `Permanently remove a node that is lost or untrusted. For a healthy node, use "exonode
cluster leave" instead. A removed node cannot rejoin under the same identity.

If policy requires approval, as in production, the command prints a request ID. The node
is removed once that request is approved.

A running voter keeps voting until a final checkpoint confirms the remaining voters,
usually for seconds. Until then, "exonode status" shows it as "removing". If checkpoints
have stalled, a dead voter is removed without this wait. Do not remove one that may come
back: the cluster may need its signature for later checkpoints.

The disk of a removed voter still holds the log's signing key. Destroy the disk, or run
"exonode cluster rotate-log-key" after the removal.`,
		Args:              cobra.ExactArgs(1),
		ValidArgsFunction: a.completeOnline(nodeWords),
		RunE: a.online(func(ctx context.Context, c *client.Client, args []string) error {
			m, err := findMember(ctx, c, args[0])
			if err != nil {
				return err
			}
			if m.Suffrage == "none" {
				return &api.Error{Code: api.Precondition, Message: fmt.Sprintf("node %s is not in the cluster", title(m)), Hint: "run `exonode cluster members` to list the members"}
			}
			if err := a.confirm(yes, "Permanently remove node %s from the cluster?", titleAndState(m)); err != nil {
				return err
			}
			err = c.Remove(ctx, m.NodeID)
			if err == nil || api.CodeOf(err) == api.Escalated {
				a.note("The node's disk may hold the log's signing key. Destroy the disk, or run `exonode cluster rotate-log-key` after the removal.")
			}
			if err != nil {
				return err
			}
			return a.changed("removed", m.NodeID)
		}),
	}
	yesFlag(cmd, &yes)
	return cmd
}

func (a *app) transferCommand() *cobra.Command {
	return &cobra.Command{
		Use:               "transfer [NODE]",
		Short:             "Transfer leadership to NODE, or to the most up-to-date voter",
		Args:              cobra.MaximumNArgs(1),
		ValidArgsFunction: a.completeOnline(nodeWords),
		RunE: a.online(func(ctx context.Context, c *client.Client, args []string) error {
			to := ""
			if len(args) > 0 {
				m, err := findMember(ctx, c, args[0])
				if err != nil {
					return err
				}
				to = m.NodeID
			}
			id, err := leaderOf(ctx, c)
			if err != nil {
				return err
			}
			if id == to {
				return &api.Error{Code: api.Precondition, Message: "node " + to + " is already the leader"}
			}
			if err := c.Transfer(ctx, to); err != nil {
				return err
			}
			return a.changed("handed over to", to)
		}),
	}
}

// leaving connects to the node that should leave: the named one, or the one at --addr.
func (a *app) leaving(ctx context.Context, c *client.Client, args []string) (*client.Client, client.Status, error) {
	if len(args) > 0 {
		return a.reach(ctx, c, args[0])
	}
	if len(a.addrs) > 1 {
		return nil, client.Status{}, usagef("--addr lists several nodes: name the one to remove, as in `exonode cluster leave NODE`")
	}
	return a.connectNode(ctx, a.addrs[0])
}

func (a *app) rotateCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "rotate-log-key",
		Short: "Rotate the log's signing key",
		Long: `Replace the key that signs the log's checkpoints, for example after a voter was removed
whose disk others may read. Then give the new key to outside witnesses. Verifiers update
their policies with "exonode trust follow", or get new ones.`,
		Args: noArgs,
		RunE: a.online(func(ctx context.Context, c *client.Client, _ []string) error {
			key, err := c.RotateLogKey(ctx)
			if err != nil {
				return err
			}
			return a.say(map[string]string{"log_key": hex.EncodeToString(key)}, "the log's new key is %x\n", []byte(key))
		}),
	}
}

// leaderOf returns the leader's node ID.
func leaderOf(ctx context.Context, c *client.Client) (string, error) {
	s, err := c.Status(ctx)
	if err == nil && s.Leader == "" {
		err = &api.Error{Code: api.NoLeader, Message: "no leader is known", Hint: "retry once a leader is elected"}
	}
	return s.Leader, err
}

// changed prints a change of the cluster.
func (a *app) changed(what, nodeID string) error {
	return a.say(map[string]string{"done": what, "node": nodeID}, "%s %s\n", what, cmp.Or(nodeID, "the best node"))
}
