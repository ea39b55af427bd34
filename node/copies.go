package node

import (
	"context"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/internal/runs"
	"github.com/exonode/exonode/internal/wait"
	"github.com/exonode/exonode/membership"
	"github.com/exonode/exonode/node/acts"
)

const (
	// twinsEvery is the interval at which a node without peers looks for a twin: another process with its identity.
	twinsEvery = 3 * time.Second
	// copyShown is how long the status reports a copy that has stopped, and twinShown a twin that no longer answers.
	copyShown = 10 * time.Minute
	twinShown = 3 * twinsEvery
)

// copies has the processes that this node has recently found to share an identity. The zero value is usable, and safe
// for concurrent use.
type copies struct {
	mu    sync.Mutex // guards the fields below
	until map[api.Copy]time.Time
	// announced has the addresses that mDNS gives for this node's ID. Some are its own.
	announced []string
}

// add reports whether a copy is news.
func (c *copies) add(found api.Copy) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.until == nil {
		c.until = make(map[api.Copy]time.Time)
	}
	news := time.Now().After(c.until[found])
	if c.until[found] = time.Now().Add(twinShown); found.Stopped {
		c.until[found] = time.Now().Add(copyShown)
	}
	return news
}

// currentCopies returns the copies for the status. A copy is over once its host has joined as a new node.
func (n *network) currentCopies() []api.Copy {
	n.copies.mu.Lock()
	defer n.copies.mu.Unlock()
	maps.DeleteFunc(n.copies.until, func(c api.Copy, until time.Time) bool {
		return time.Now().After(until) || slices.ContainsFunc(n.members.others(), func(id string) bool {
			addr, _ := n.members.resolve(id)
			return id != c.NodeID && addr == c.Address
		})
	})
	return slices.SortedFunc(maps.Keys(n.copies.until), func(a, b api.Copy) int { return strings.Compare(a.Address, b.Address) })
}

// foundCopy implements runs.Config.Found.
func (n *network) foundCopy(c runs.Copy) {
	n.reportCopy(api.Copy{NodeID: c.NodeID, SeatAddress: c.Seat, Address: c.Addr, Stopped: true})
}

// reportCopy shows a copy in the log and the status. The chain records it, once the cluster has formed.
func (n *network) reportCopy(c api.Copy) {
	if !n.copies.add(c) {
		return
	}
	n.log.Error("two hosts use the same identity, so one runs on a copy of a data directory", "member", n.nameOf(c.NodeID),
		"address", c.SeatAddress, "other_address", c.Address, "hint", "start the second host with an empty data directory")
	if n.store.view().Rules() < gates.RunRules {
		return
	}
	record := catalog.ClusterCopy{NodeID: c.NodeID, SeatAddr: c.SeatAddress, CopyAddr: c.Address, Stopped: c.Stopped}
	if err := n.journal.record("copy/"+acts.CallID(), c.NodeID, record); err != nil {
		n.log.Error("failed to record a copy of a node", "error", err)
	}
}

// hasPeers reports whether other members decide who has this node's seat.
func (n *network) hasPeers() bool { return n.host.get() != nil && len(n.members.others()) > 0 }

// foundTwin reports a run with this node's identity, unless it is this run.
func (n *network) foundTwin(run runs.Mark, addr string, stops bool) {
	self := n.runs.Self()
	if found := (api.Copy{NodeID: n.id, SeatAddress: self.Addr, Address: addr, Stopped: stops}); run.ID != self.ID && !n.hasPeers() {
		n.reportCopy(found)
	}
}

// announcedAsSelf implements discovery.MDNS.Own.
func (c *copies) announcedAsSelf(addr string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.announced = membership.AddAddr(c.announced, addr, maxTold)
}

// runTwins looks for twins before the cluster has formed, and while this node is its only member.
func (n *network) runTwins(ctx context.Context) error {
	for wait.For(ctx, twinsEvery) {
		if n.hasPeers() {
			continue
		}
		n.copies.mu.Lock()
		addrs := slices.Clone(n.copies.announced)
		n.copies.mu.Unlock()
		if addrs = append(addrs, n.candidates()...); len(addrs) > 0 {
			if err := n.findTwins(ctx, addrs); err != nil {
				return err
			}
		}
	}
	return nil
}

// findTwins uses a temporary key, since a transport refuses a peer with its own.
func (n *network) findTwins(ctx context.Context, addrs []string) error {
	trans, err := strangerTransport(n.secret.current(), n.cfg.Cluster.Hash, nil, n.cfg.Platform.Dial)
	if err != nil {
		return err
	}
	defer trans.Close()
	ctx, cancel := context.WithTimeout(ctx, twinsEvery)
	defer cancel()
	var wg sync.WaitGroup
	for _, addr := range addrs {
		wg.Go(func() {
			answer, err := challengeAt(ctx, trans, n.id, addr, challenge{})
			if err != nil {
				return
			}
			// No peer decides between twins. So a twin stops only if its disk shows that it was copied from the other.
			stops := n.host.get() != nil && n.runs.Follows(answer.Self)
			if stops {
				defer n.unseat("", addr)()
			} else {
				n.foundTwin(answer.Self, addr, false)
			}
			_, _ = challengeAt(ctx, trans, n.id, addr, challenge{NodeID: n.id, Self: n.runs.Self(), Stops: stops}) // so that it reports this too
		})
	}
	wg.Wait()
	return nil
}
