package preflight

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/exonode/exonode/discovery"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/membership"
	"github.com/exonode/exonode/node"
	"github.com/exonode/exonode/transport"
)

// Cluster checks that the data directory, the other nodes and the clock fit the cluster. file is the
// path of the cluster file.
func Cluster(ctx context.Context, cfg node.Config, file string) (found []Finding) {
	data, err := cfg.CheckData()
	found = append(found, judgeData(cfg.DataDir, data, err))
	if !data.Secret.Equal(cfg.Cluster.Secret) {
		cfg.Cluster.Secret = data.Secret
		found = append(found, Warning("secrets", "replace it with the file that `exonode cluster rotate-secret` wrote", "%s has a retired secret", file))
	}
	used := data.Used || err != nil
	seeds := askSeeds(ctx, cfg.Cluster, data.Identity, cfg.Discovery.Seeds)
	if d := cfg.Discovery; d.MDNS {
		survey, err := discovery.SurveyMDNS(ctx, cfg.Cluster.Hash)
		first := (d.Expect == 1 || d.Expect > 1 && !data.Used) && !slices.ContainsFunc(seeds, seedAnswer.accepts)
		found = append(found, judgeMDNS(survey, err, first))
		seeds = append(seeds, askAnnounced(ctx, cfg.Cluster, data.Identity, survey.Nodes)...)
	}
	found = append(found, judgeSeeds(seeds, cfg.Discovery, used)...)
	if !data.Used && cfg.Discovery.Expect > 0 && !cfg.Standby {
		found = append(found, judgeForming(cfg.Cluster.Doubt(time.Now()), seeds)...)
	}
	found = append(found, judgeLoopback(ctx, cfg.Listen, seeds, cfg.Discovery.MDNS)...)
	found = append(found, judgeVersions(seeds, cfg.Version))
	return append(found, judgeClock(seeds, time.Now(), cfg.Cluster.Genesis.Created, data.Applied))
}

func (s seedAnswer) accepts() bool { return s.err == nil }

// judgeSeeds checks that the node can find its cluster. used says whether it was a member before.
func judgeSeeds(seeds []seedAnswer, d node.Discovery, used bool) (found []Finding) {
	const check = "peers"
	answered := false // if a seed refuses the node, that is the problem to report
	for _, s := range seeds {
		via := ""
		if s.via != "" {
			via = "; found by " + s.via
		}
		switch {
		case s.err == nil:
			found = append(found, Passed(check, "%s (%s) belongs to this cluster%s", s.addr, s.Name, via))
		case errors.Is(s.err, membership.ErrWrongSecret), errors.Is(s.err, membership.ErrForeignCluster):
			judge := failed
			remedy := "use the same cluster file as that node, or correct --seeds"
			if s.via == viaMDNS {
				remedy = "use the same cluster file as that node"
				if slices.ContainsFunc(seeds, seedAnswer.accepts) { // any host can announce itself
					judge = Warning
					remedy = "give that node the current cluster file, or stop it"
				}
			}
			found = append(found, judge(check, remedy, "%s: %s%s", s.addr, SeedProblem(s.err), via))
		case errors.Is(s.err, membership.ErrRemoved):
			found = append(found, failed(check, "move the data directory away, and join as a new node", "%s: this node was removed from the cluster", s.addr))
		case errors.Is(s.err, transport.ErrRetiredKey):
			found = append(found, failed(check, "use the node's current data directory, or move this one away and join as a new node",
				"%s: the data directory is a copy from before a rotation of the node's keys", s.addr))
		case errors.Is(s.err, transport.ErrVersion): // see judgeVersions
		default:
			found = append(found, Warning(check, unreachableRemedy(s), "%s: %s%s", s.addr, SeedProblem(s.err), via))
			continue
		}
		answered = true
	}
	switch {
	case !answered && !used && d.Expect == 0:
		found = append(found, failed(check, "let it find running nodes by --seeds or --mdns, or set --bootstrap-expect to form a new cluster", "the node is new and has no cluster to join"))
	case len(seeds) == 0 && !used && !d.MDNS && d.Expect > 1:
		found = append(found, Warning(check, "set --seeds or --mdns", "the node knows no others, and waits until they contact it"))
	case len(seeds) == 0:
		found = append(found, Passed(check, "no seeds to ask"))
	}
	return found
}

// judgeForming warns if a new node would wait for `exonode cluster form`. doubt is that of the cluster file.
func judgeForming(doubt string, seeds []seedAnswer) []Finding {
	// A node of 0.5.0 doesn't say whether it is a member, but only a member has a rules version above the first.
	isMember := func(s seedAnswer) bool { return s.err == nil && (s.Member || s.Rules > gates.FirstRules) }
	if doubt == "" || slices.ContainsFunc(seeds, isMember) {
		return nil
	}
	remedy := node.RestoreInstead + ". To begin a new ledger, start all its nodes, and then run `exonode cluster form` on one of their hosts"
	return []Finding{Warning("forming", remedy, "the node finds no cluster to join, and waits for an operator to confirm a new ledger, because %s", doubt)}
}

// judgeLoopback warns if only this host could reach the node, although it looks for nodes elsewhere.
func judgeLoopback(ctx context.Context, listen node.Listen, seeds []seedAnswer, mdns bool) (found []Finding) {
	but := "--mdns looks for nodes on other hosts"
	if i := slices.IndexFunc(seeds, func(s seedAnswer) bool { return !isLoopback(s.addr) }); i >= 0 {
		but = "the seed " + seeds[i].addr + " is elsewhere"
	} else if !mdns {
		return nil
	}
	for _, l := range []struct{ flag, addr string }{{"--peer-listen", listen.Peer}, {"--gossip-listen", listen.Gossip}} {
		// A host's own name may stand for a loopback address, as in Debian's /etc/hosts.
		if _, addrs, _ := resolveSeed(ctx, l.addr); isLoopback(l.addr) || len(addrs) > 0 && isLoopback(addrs[0]) {
			found = append(found, Warning("listen", "set "+l.flag+" to an address that the other hosts reach, or leave its default",
				"%s %s listens only on loopback, but %s", l.flag, l.addr, but))
		}
	}
	if isLoopback(listen.Advertise) {
		found = append(found, Warning("listen", "set --advertise to an address that the other hosts reach",
			"--advertise %s is a loopback address, but %s", listen.Advertise, but))
	}
	return found
}

// isLoopback reports whether an address, with or without a port, is a loopback one. It resolves no name.
func isLoopback(addr string) bool {
	if host, _, err := net.SplitHostPort(addr); err == nil {
		addr = host
	}
	return addr == "localhost" || net.ParseIP(addr).IsLoopback()
}

func judgeVersions(seeds []seedAnswer, own string) Finding {
	const check, remedy = "versions", "run the same version on all nodes; see docs/run/upgrade.md"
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
