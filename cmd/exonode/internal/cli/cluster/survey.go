package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/api/health"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
)

// answer is one node's response about the state of the cluster.
type answer struct {
	health.Answer
	client.Status
	url   string // Address with its scheme, if it has one
	named bool   // by --addr
	err   error
}

// grace is how long the other nodes may take once one has answered. A node asks its peers
// for up to a second before it answers.
const grace = 3 * time.Second

// patience is how long a node may take to answer.
const patience = 8 * time.Second

var errCopyAnswers = errors.New("a copy of the node answers there, which the cluster doesn't count")

// survey asks every node for the state of the cluster: first the nodes at addrs, and then the
// members that they know, at their announced addresses. reach adds the scheme to such an address.
// The answers are in the order of addrs, followed by those of the discovered nodes. Each process answers once, but
// clones have the same node ID. If a copy of a member answers at that member's address, the address counts as silent.
func survey(ctx context.Context, addrs []string, reach func(string) string, ask func(ctx context.Context, addr string) answer) (all []answer) {
	asked := make(map[string]bool) // by address
	// namedBy has the answer in which each announced address was found.
	namedBy := make(map[string]health.Answer)
	// known reports whether a node has answered. If its storage shows when it started, that must have been the same process.
	known := func(id string, storage *api.StorageStatus) bool {
		return slices.ContainsFunc(all, func(a answer) bool {
			sameStart := storage == nil || a.Storage == nil || storage.Started.Equal(a.Storage.Started)
			return a.err == nil && a.NodeID == id && sameStart
		})
	}
	for named := true; len(addrs) > 0; named = false {
		for _, a := range askAll(ctx, addrs, !named, ask) {
			a.named = named
			asked[a.Answer.Address] = true
			if a.err == nil {
				// Seen from here, a member's announced address may belong to another machine.
				stranger := !named && a.Head.Chain != all[0].Head.Chain
				if stranger || known(a.NodeID, a.Storage) {
					continue
				}
				if health.Disowns(namedBy[a.Answer.Address], a.Answer) {
					a = answer{url: a.url, err: errCopyAnswers, Answer: health.Answer{Address: a.Answer.Address, Err: errCopyAnswers.Error()}}
				}
			}
			all = append(all, a)
		}
		// Put the nodes that answered first: all others are compared with the first one.
		slices.SortStableFunc(all, func(a, b answer) int { return cmp.Compare(order(a), order(b)) })
		addrs = nil
		for _, a := range all {
			for _, m := range a.Members {
				if m.APIAddr != "" && m.Suffrage != "none" && !known(m.NodeID, m.Storage) && !asked[m.APIAddr] {
					asked[m.APIAddr] = true
					namedBy[m.APIAddr] = a.Answer
					addrs = append(addrs, reach(m.APIAddr))
				}
			}
		}
	}
	return all
}

func order(a answer) int {
	if a.err == nil {
		return 0
	}
	return 1
}

// askAll asks several nodes at once. After the first answer, here or in an earlier call, the others
// only have the time of grace left.
func askAll(ctx context.Context, addrs []string, answered bool, ask func(ctx context.Context, addr string) answer) []answer {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var once sync.Once
	hurry := func() { time.AfterFunc(grace, func() { cancel(context.DeadlineExceeded) }) }
	if answered {
		once.Do(hurry)
	}
	all := make([]answer, len(addrs))
	var wg sync.WaitGroup
	for i, addr := range addrs {
		wg.Go(func() {
			all[i] = ask(ctx, addr)
			if all[i].err == nil {
				once.Do(hurry)
			}
		})
	}
	wg.Wait()
	return all
}

// statusAsker returns a function that asks the node at an address. It doesn't wait for a cluster that is still
// forming.
func statusAsker(a *cli.App) func(context.Context, string) answer {
	return func(ctx context.Context, addr string) answer {
		ctx, cancel := context.WithTimeout(ctx, patience)
		defer cancel()
		out := answer{url: addr, Answer: health.Answer{Address: bare(addr)}}
		c, err := a.ConnectTo(ctx, []string{addr}, client.Config{})
		if err == nil {
			out.Status, out.Answer.Status, err = c.ClusterAnswer(ctx)
			err = errors.Join(err, c.Close())
		}
		if err != nil {
			out.err = err
			out.Answer.Status = nil
			out.Answer.Err = cli.WhyNoAnswer(err)
			out.Answer.NotReady = api.CodeOf(err) == api.NotReady
		}
		return out
	}
}

// surveyed returns an error if no node responded, or if the nodes belong to several clusters.
func surveyed(ctx context.Context, all []answer) error {
	var tried []client.Attempt
	chains := make(map[string][]string) // to addresses
	for _, a := range all {
		if a.err == nil {
			id := a.Head.Chain.String()
			chains[id] = append(chains[id], a.Answer.Address)
			continue
		}
		if cli.ExitStatus(a.err) == cli.ExitUsage {
			return a.err
		}
		if e, ok := errors.AsType[*client.UnreachableError](a.err); ok {
			tried = append(tried, e.Tried...)
		} else {
			tried = append(tried, client.Attempt{Address: a.Answer.Address, Err: a.err})
		}
	}
	switch {
	case len(chains) == 1:
		return nil
	case len(chains) > 1:
		var texts []string
		for _, id := range slices.Sorted(maps.Keys(chains)) {
			texts = append(texts, fmt.Sprintf("%s has chain %s", strings.Join(chains[id], ", "), id))
		}
		return cli.Misuse(cli.CodeOtherCluster, "set --addr to nodes of a single cluster", fmt.Errorf("--addr names nodes of %d clusters: %s", len(chains), strings.Join(texts, "; ")))
	}
	for _, a := range all {
		if api.CodeOf(a.err) != "" {
			return a.err // more helpful than a connection error
		}
	}
	return &client.UnreachableError{Tried: tried, Cause: ctx.Err()}
}

// bare returns an address without its scheme, as members announce it.
func bare(addr string) string {
	_, host, found := strings.Cut(addr, "://")
	if !found {
		return addr
	}
	return strings.TrimSuffix(host, "/")
}
