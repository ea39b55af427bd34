package cluster

import (
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
)

// nodeResult is the outcome of a request for one node.
type nodeResult struct {
	Node    string `json:"node"`
	Name    string `json:"name"`
	Problem string `json:"problem,omitempty"`
	// Request is set if the node's operation waits for approval.
	Request uint64 `json:"request,omitempty"`
	// Earlier is set if an earlier run has done the node's operation, under the same approval.
	Earlier bool `json:"earlier,omitempty"`

	err error
}

// surveyNodes returns the responses of a cluster's nodes, of which the first one is without an error.
func surveyNodes(ctx context.Context, a *cli.App) ([]answer, error) {
	all, err := surveyProcesses(ctx, a)
	seen := make(map[string]bool)
	return slices.DeleteFunc(all, func(from answer) bool {
		clone := from.err == nil && seen[from.NodeID]
		seen[from.NodeID] = true
		return clone
	}), err
}

// surveyProcesses is like surveyNodes, but keeps the responses of clones. If the nodes have different chains, it returns
// the responses together with the error.
func surveyProcesses(ctx context.Context, a *cli.App) ([]answer, error) {
	if len(a.Addrs) == 0 {
		_, err := a.Connect(ctx)
		return nil, err
	}
	all := survey(ctx, a.Addrs, a.WithScheme, statusAsker(a))
	return all, surveyed(ctx, all)
}

// knownNodes returns the nodes that responded, and the members that any of them knows.
func knownNodes(all []answer) (nodes []client.Member) {
	for _, from := range all {
		for _, m := range from.Members {
			listed := slices.ContainsFunc(nodes, func(other client.Member) bool { return other.NodeID == m.NodeID })
			if !listed && (m.Suffrage != "none" || m.NodeID == from.NodeID) {
				nodes = append(nodes, m)
			}
		}
	}
	return nodes
}

// atNodes calls do for several nodes at once; i is the index in nodes. A node that responded to the survey gets
// the request itself. For the others, the first node that responded relays it.
func atNodes(ctx context.Context, a *cli.App, all []answer, nodes []client.Member, do func(c *client.Client, i int) error) []nodeResult {
	results := make([]nodeResult, len(nodes))
	var wg sync.WaitGroup
	for i, m := range nodes {
		via := all[max(0, slices.IndexFunc(all, func(from answer) bool { return from.err == nil && from.NodeID == m.NodeID }))]
		wg.Go(func() {
			c, err := a.ConnectTo(ctx, []string{via.url}, client.Config{})
			if err == nil {
				err = errors.Join(do(c, i), c.Close())
			}
			results[i] = nodeResult{Node: m.NodeID, Name: m.Name, err: err}
			if err != nil {
				results[i].Problem = cli.WhyNoAnswer(err)
			}
		})
	}
	wg.Wait()
	return results
}

// noNode returns an error if a request failed for every node. It prefers a refusal, which explains most.
func noNode(results []nodeResult) (err error) {
	for _, r := range results {
		if r.err == nil {
			return nil
		}
		if api.CodeOf(err) != api.Unauthorized {
			err = r.err
		}
	}
	return err
}

// showNodes prints v, or a table of the results and a last line. done is the text for a node without a problem.
// If a node has another problem than waiting for approval, the exit status is cli.ExitPending.
func showNodes(pr *cli.Printer, v any, results []nodeResult, done, last string) error {
	var missing, waiting bool
	rows := [][]string{{"NODE", "NAME", "RESULT"}}
	for _, r := range results {
		text := done
		switch {
		case r.Request != 0:
			text = "waits: " + r.Problem
			waiting = true
		case r.Problem != "":
			text = "missing: " + r.Problem
			missing = true
		case r.Earlier:
			text += " by an earlier run, under the same approval"
		}
		rows = append(rows, []string{r.Node, cli.OrDash(r.Name), text})
	}
	err := pr.Show(v, func(p *cli.Page) { p.Table(rows); p.Printf("\n%s\n", last) })
	if err == nil && missing {
		return cli.WithStatus(cli.ExitPending, cli.ErrSilent)
	}
	return cli.WaitingIf(waiting, err)
}
