package cluster

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/cmd/exonode/internal/preflight"
	"github.com/exonode/exonode/internal/timing/wait"
	"github.com/exonode/exonode/membership"
	"github.com/exonode/exonode/node"
)

func formCommand(a *cli.App) *cobra.Command {
	var file string
	var seeds []string
	cmd := &cobra.Command{
		Use:   "form [CODE]",
		Short: "Let waiting nodes begin a new ledger from an old cluster file",
		Long: `Let the waiting nodes of a production cluster begin a new, empty ledger. They need this if
their cluster file is a week old, or if its date is in the future.

Don't run this if the cluster has run before. The new ledger would have none of the old
entries, and the founders' revoked tokens would work again. Let the nodes find a member,
or restore a backup instead. Neither needs this command.

Start all the nodes that --bootstrap-expect asks for, and run the command once, on one of
their hosts. It needs the cluster file, but no token. A waiting node prints the whole
command in its log, and in its answer to "exonode status" and "exonode ready".

CODE identifies a waiting process, and changes when that restarts. So a service's
configuration can't contain it. Without CODE, the command only prints it.`,
		Example: `  exonode cluster form --cluster /etc/exonode/cluster.json
  exonode cluster form 7f3a9c21 --cluster /etc/exonode/cluster.json`,
		Args: cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			cluster, err := node.LoadClusterFile(file)
			if errors.Is(err, os.ErrNotExist) {
				return cli.Misuse(cli.CodeClusterFile, "set --cluster to the path of the nodes' cluster file", err)
			}
			if err != nil {
				return err
			}
			ctx, cancel := a.WithTimeout(cmd)
			defer cancel()
			if len(seeds) == 0 {
				seeds = []string{node.LocalPeer}
			}
			founders, err := chooseFounders(surveyPeers(ctx, cluster, seeds), strings.Join(args, ""))
			if err != nil {
				return err
			}
			return form(ctx, &a.Printer, cluster, founders)
		},
	}
	flags := cmd.Flags()
	flags.StringVar(&file, "cluster", "cluster.json", "cluster `file` of the nodes")
	flags.StringSliceVar(&seeds, "seeds", nil, "peer `addresses` of waiting nodes, separated by commas; one is enough (default: "+node.LocalPeer+")")
	cli.MarkSettings(flags)
	return cmd
}

// peer is the answer from a peer address.
type peer struct {
	addr string
	node.About
	err error
}

const (
	// peerPatience is how long an address may take to answer.
	peerPatience = 5 * time.Second
	// maxPeers limits the addresses of a survey.
	maxPeers = 256
)

// surveyPeers asks the nodes at the seeds, and then at the addresses that those know.
func surveyPeers(ctx context.Context, cluster *node.ClusterFile, seeds []string) (all []peer) {
	known := slices.Clone(seeds)
	for len(all) < len(known) {
		round := make([]peer, len(known)-len(all))
		var asked sync.WaitGroup
		for i, addr := range known[len(all):] {
			asked.Go(func() { round[i] = askPeer(ctx, cluster, addr) })
		}
		asked.Wait()
		for _, p := range round {
			if p.Founding == nil {
				continue
			}
			for _, addr := range p.Founding.Peers {
				known = membership.AddAddr(known, addr, maxPeers)
			}
		}
		all = append(all, round...)
	}
	return all
}

func askPeer(ctx context.Context, cluster *node.ClusterFile, addr string) peer {
	ctx, cancel := context.WithTimeout(ctx, peerPatience)
	defer cancel()
	about, err := node.AskSeed(ctx, cluster, nil, addr)
	return peer{addr, about, err}
}

// chooseFounders returns the processes to confirm, each once, or the reason to confirm none. code is the user's, or "".
func chooseFounders(peers []peer, code string) ([]peer, error) {
	const precondition = cli.Code(api.Precondition)
	var founders []peer
	var problems []string
	for _, p := range peers {
		switch {
		case errors.Is(p.err, node.ErrConfig):
			return nil, cli.Usagef("--seeds: %w", p.err)
		case errors.Is(p.err, membership.ErrWrongSecret):
			return nil, cli.Failf(cli.Code(cli.CodeOf(p.err)), "if the secret was rotated, the cluster exists: give the waiting nodes its current cluster file, and they join it",
				"the node at %s has another secret", p.addr)
		case p.err != nil:
			problems = append(problems, p.addr+": "+preflight.SeedProblem(p.err))
		case p.Member:
			return nil, cli.Failf(precondition, "nothing is left to do: new nodes join it by themselves", "the cluster exists already: %s at %s is a member", p.Name, p.addr)
		case p.Founding == nil:
			problems = append(problems, fmt.Sprintf("%s: %s isn't forming a cluster, or runs an older version", p.addr, p.Name))
		case withCode(founders, p.Founding.Code) < 0:
			founders = append(founders, p)
		}
	}
	if len(founders) == 0 {
		return nil, cli.Failf(precondition, "start the nodes first, and run this on one of their hosts, or set --seeds to a node's peer address",
			"found no waiting node: %s", strings.Join(problems, "; "))
	}
	named := withCode(founders, code)
	if named < 0 {
		return nil, errNoCode(founders, code)
	}
	expect := founders[named].Founding.Expect
	founders = slices.DeleteFunc(founders, func(p peer) bool { return p.Founding.Expect != expect })
	if len(founders) < expect {
		found := fmt.Sprintf("found only %d of %d nodes, so nothing was confirmed", len(founders), expect)
		return nil, cli.Failf(precondition, "start the others with the same cluster file and --bootstrap-expect, and repeat the command",
			"%s", strings.Join(append([]string{found}, problems...), "; "))
	}
	return founders, nil
}

// withCode returns the index of the founder with a code, or -1.
func withCode(founders []peer, code string) int {
	return slices.IndexFunc(founders, func(p peer) bool { return p.Founding.Code == code })
}

// errNoCode tells a user who has named no founder's code what the founders wait for.
func errNoCode(founders []peer, code string) error {
	i := slices.IndexFunc(founders, func(p peer) bool { return p.Founding.Doubt != "" })
	if i < 0 {
		return cli.Failf(cli.Code(api.Precondition), "they form the cluster once they have found each other; their logs say what they wait for",
			"the nodes need no confirmation")
	}
	p := founders[i]
	if code != "" {
		return cli.Failf(cli.Code(api.Precondition), p.Founding.Advice(), "no waiting node has the code %.40q, which changes at each start; %s is waiting", code, p.Name)
	}
	return cli.Misuse(cli.CodeUsage, p.Founding.Advice(), fmt.Errorf("%s is waiting for a confirmation with its code, because %s", p.Name, p.Founding.Doubt))
}

// form confirms all founders, and waits until the first of them is a member.
func form(ctx context.Context, pr *cli.Printer, cluster *node.ClusterFile, founders []peer) error {
	var names []string
	for _, p := range founders {
		names = append(names, p.Name)
		err := node.ConfirmForming(ctx, cluster, p.addr, p.Founding.Code)
		// With more nodes than expected, the cluster may have formed already.
		if err != nil && !askPeer(ctx, cluster, founders[0].addr).Member {
			return cli.Failf("", "check that the node runs, and repeat the command", "confirm %s at %s: %w", p.Name, p.addr, err)
		}
	}
	for !askPeer(ctx, cluster, founders[0].addr).Member {
		if !wait.For(ctx, 200*time.Millisecond) {
			return cli.Failf("", "they keep trying, and their logs say what they wait for", "the nodes are confirmed, but haven't formed the cluster yet: %w", ctx.Err())
		}
	}
	return pr.Say(map[string]any{"formed": true, "nodes": names}, "began a new ledger on %s\n", cli.Visible(strings.Join(names, ", ")))
}
