package preflight

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/exonode/exonode/discovery"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/membership"
	"github.com/exonode/exonode/node"
	"github.com/exonode/exonode/transport"
)

// Cluster checks that the data directory, the seeds and the clock fit the cluster. file is the
// path of the cluster file.
func Cluster(ctx context.Context, cfg node.Config, file string) (found []Finding) {
	data, err := cfg.CheckData()
	found = append(found, judgeData(cfg.DataDir, data, err))
	if !data.Secret.Equal(cfg.Cluster.Secret) {
		cfg.Cluster.Secret = data.Secret
		found = append(found, Warning("secrets", "replace it with the file that `exonode cluster rotate-secret` wrote", "%s has a retired secret", file))
	}
	seeds := askSeeds(ctx, cfg.Cluster, data.Identity, cfg.Discovery.Seeds)
	found = append(found, judgeSeeds(seeds, cfg.Discovery, data.Used || err != nil)...)
	found = append(found, judgeVersions(seeds, cfg.Version))
	return append(found, judgeClock(seeds, time.Now(), cfg.Cluster.Genesis.Created, data.Applied))
}

// seedAnswer is the response from one of a seed's addresses.
type seedAnswer struct {
	addr string
	node.About
	err error
}

// seedTimeout is how long a seed's name may take to resolve, and its nodes to respond.
const seedTimeout = 5 * time.Second

// askSeeds asks the nodes at all addresses of the seeds. self may be nil.
func askSeeds(ctx context.Context, cluster *node.ClusterFile, self *transport.Identity, seeds []string) []seedAnswer {
	ctx, cancel := context.WithTimeout(ctx, seedTimeout)
	defer cancel()
	answers := make([][]seedAnswer, len(seeds))
	var wg sync.WaitGroup
	for i, seed := range seeds {
		wg.Go(func() {
			addrs, err := resolveSeed(ctx, seed)
			if err != nil {
				answers[i] = []seedAnswer{{addr: seed, err: err}}
				return
			}
			answers[i] = make([]seedAnswer, len(addrs))
			for k, addr := range addrs {
				wg.Go(func() {
					about, err := node.AskSeed(ctx, cluster, self, addr)
					answers[i][k] = seedAnswer{addr, about, err}
				})
			}
		})
	}
	wg.Wait()
	return slices.Concat(answers...)
}

func resolveSeed(ctx context.Context, text string) (addrs []string, err error) {
	seed, err := discovery.ParseSeed(text, node.DefaultPeerPort)
	ips := []netip.Addr{seed.Addr}
	if err == nil && seed.Name != "" {
		ips, err = net.DefaultResolver.LookupNetIP(ctx, "ip", seed.Name)
	}
	for _, ip := range ips {
		addrs = append(addrs, netip.AddrPortFrom(ip.Unmap(), seed.Port).String())
	}
	return addrs, err
}

// judgeSeeds checks that the node can find its cluster. used says whether it was a member before.
func judgeSeeds(seeds []seedAnswer, d node.Discovery, used bool) (found []Finding) {
	const check = "peers"
	answered := false // if a seed refuses the node, that is the problem to report
	for _, s := range seeds {
		switch {
		case s.err == nil:
			found = append(found, Passed(check, "%s (%s) belongs to this cluster", s.addr, s.Name))
		case errors.Is(s.err, membership.ErrWrongSecret), errors.Is(s.err, membership.ErrForeignCluster):
			found = append(found, failed(check, "use the same cluster file as that node, or correct --seeds", "%s: %s", s.addr, SeedProblem(s.err)))
		case errors.Is(s.err, membership.ErrRemoved):
			found = append(found, failed(check, "move the data directory away, and join as a new node", "%s: this node was removed from the cluster", s.addr))
		case errors.Is(s.err, transport.ErrRetiredKey):
			found = append(found, failed(check, "use the node's current data directory, or move this one away and join as a new node",
				"%s: the data directory is a copy from before a rotation of the node's keys", s.addr))
		case errors.Is(s.err, transport.ErrVersion): // see judgeVersions
		default:
			found = append(found, Warning(check, "unless that node is this one or has yet to start, check its address and the firewalls", "%s: %s", s.addr, SeedProblem(s.err)))
			continue
		}
		answered = true
	}
	switch {
	case !answered && !used && !d.MDNS && d.Expect == 0:
		found = append(found, failed(check, "set --seeds to running nodes, or --bootstrap-expect to form a new cluster", "the node is new and has no cluster to join"))
	case len(seeds) == 0 && !used && !d.MDNS && d.Expect > 1:
		found = append(found, Warning(check, "set --seeds or --mdns", "the node knows no others, and waits until they contact it"))
	case len(seeds) == 0:
		found = append(found, Passed(check, "no seeds to ask"))
	}
	return found
}

func judgeVersions(seeds []seedAnswer, own string) Finding {
	const check, remedy = "versions", `run the same version on all nodes; see "Upgrade" in docs/OPERATIONS.md`
	var others []string
	for _, s := range seeds {
		if errors.Is(s.err, transport.ErrVersion) || s.Rules > gates.NewestRules {
			return failed(check, remedy, "%s runs a version that can't work with %s", s.addr, own)
		}
		if s.err == nil && s.Version != own {
			others = append(others, fmt.Sprintf("%s runs %s", s.Name, s.Version))
		}
	}
	if len(others) > 0 {
		return Warning(check, remedy, "this is %s, but %s", own, strings.Join(others, ", "))
	}
	return Passed(check, "this is %s, and no seed reports another version", own)
}

// A node warns if its clock is off by clockWarning, and doesn't lead if it is off by clockFailure.
const (
	clockWarning = time.Second
	clockFailure = 10 * time.Second
)

// judgeClock compares the clock with the seeds' clocks, and with two times that must have passed.
func judgeClock(seeds []seedAnswer, now, created, applied time.Time) Finding {
	const check, remedy = "clock", "synchronise the clocks of all nodes (NTP, chrony) before they start"
	var offsets []time.Duration
	for _, s := range seeds {
		if s.err == nil { // the seed read its clock between Sent and Received
			offsets = append(offsets, max(s.Sent.Sub(s.Clock), 0)+min(s.Received.Sub(s.Clock), 0))
		}
	}
	if len(offsets) == 0 {
		switch {
		case applied.Sub(now) >= clockFailure:
			return Warning(check, remedy, "the data directory was written %v in the future", applied.Sub(now).Round(time.Second))
		case created.Sub(now) >= clockFailure:
			return Warning(check, remedy, "the cluster file was created %v in the future", created.Sub(now).Round(time.Second))
		}
		return Passed(check, "%s; no seed to compare it with", now.UTC().Format(time.RFC3339))
	}
	slices.Sort(offsets)
	// Of two medians, take the smaller offset: one of two seeds may be wrong itself.
	off := min(offsets[len(offsets)/2].Abs(), offsets[(len(offsets)-1)/2].Abs()).Round(time.Millisecond)
	const text = "it differs from the seeds' clocks by %v"
	switch {
	case off >= clockFailure:
		return failed(check, remedy, text, off)
	case off >= clockWarning:
		return Warning(check, remedy, text, off)
	}
	return Passed(check, text, off)
}

// SeedProblem returns the part of a seed's error that helps people.
func SeedProblem(err error) string {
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
