package node

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/exonode/exonode/internal/files/reread"
	"github.com/exonode/exonode/internal/network/certfile"
	"github.com/exonode/exonode/node/cluster/authority"
	"github.com/exonode/exonode/node/upkeep/runout"
)

// This file gathers the members' certificates and rotations.

// ownNode returns what this node reports about itself.
func (u *upkeep) ownNode() runout.Node {
	node := runout.Node{Name: u.cfg.Name, GuardsOperations: true}
	node.Rotations, _ = u.checkpoints.OwnKeys()
	dates := u.cfg.Files.Dates()
	fromFiles := slices.ContainsFunc(dates, func(d reread.Dated) bool { return d.Serves })
	if issuer := u.cfg.API.Issuer; issuer != nil { // it renews the node's own certificate
		node.Authority = describeAuthority(issuer.Authority(), u.cfg.Files.Time())
	} else if c := certificate(u.cfg.API.TLS); c != nil && !fromFiles {
		dates = append(dates, certfile.ServerDates(c, "the API's certificate", "", u.faults.Now())...)
	}
	destinations := u.cfg.Forward
	if u.cfg.ForwardFile != nil {
		destinations = u.cfg.ForwardFile.Destinations()
	}
	for _, d := range destinations {
		dates = append(dates, d.Dates()...)
	}
	for _, d := range dates {
		c := runout.Certificate{What: d.What, Files: d.Path, Period: runout.Period{From: d.From, Until: d.Until}, Serves: d.Serves}
		if !slices.Contains(node.Certificates, c) { // destinations may share files
			node.Certificates = append(node.Certificates, c)
		}
	}
	return node
}

func describeAuthority(a *authority.Authority, now time.Time) *runout.Authority {
	c := a.Certificate()
	described := &runout.Authority{Name: c.Subject.CommonName, Period: runout.Validity(c)}
	for _, earlier := range a.Earlier(now) {
		described.Earlier = append(described.Earlier, runout.Validity(earlier))
	}
	return described
}

// askNodes asks the other members about themselves, unless that was done within maxAge. A member that doesn't respond
// keeps its last report.
func (u *upkeep) askNodes(ctx context.Context, maxAge time.Duration) {
	u.mu.Lock()
	recent := time.Since(u.askedAt) < maxAge
	if !recent {
		u.askedAt = time.Now()
	}
	earlier := u.reported
	u.mu.Unlock()
	if recent {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, askFor)
	defer cancel()
	others := u.members.Others()
	answers := make([]runout.Node, len(others))
	failures := make([]error, len(others))
	var wg sync.WaitGroup
	for i, id := range others {
		wg.Go(func() { answers[i], failures[i] = u.askNode(ctx, id, struct{}{}) })
	}
	wg.Wait()
	reported := make(map[string]runout.Node)
	for i, id := range others {
		reported[id] = answers[i]
		if failures[i] != nil {
			reported[id] = earlier[id]
		}
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	u.reported = reported
}

// nodes returns what is known of each member, sorted by name.
func (u *upkeep) nodes() []runout.Node {
	u.mu.Lock()
	reported := u.reported
	u.mu.Unlock()
	all := []runout.Node{u.ownNode()}
	for _, id := range u.members.Others() {
		all = append(all, reported[id])
	}
	slices.SortStableFunc(all, func(a, b runout.Node) int { return cmp.Compare(a.Name, b.Name) })
	return all
}
