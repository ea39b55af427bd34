package node

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/internal/wait"
	"github.com/exonode/exonode/membership"
)

// A node that needs no other voter never has to meet one. So it asks the hosts that discovery finds. One may be a
// twin: another process with its identity. Or they may know this node from after its disk was copied.

const (
	// twinsEvery is the interval at which such a node asks.
	twinsEvery = 3 * time.Second
	// Before Raft starts, it gives discovery firstSearch, and the hosts firstAnswers.
	firstSearch  = 200 * time.Millisecond
	firstAnswers = time.Second
	// askMDNSFor is how long after its start a sole voter keeps using mDNS. Its network may come up late.
	askMDNSFor = 2 * time.Minute
)

// twins has the addresses that mDNS gives for this node's ID. Some are its own. The zero value is usable.
type twins struct {
	mu    sync.Mutex // guards addrs
	addrs []string
}

// announced implements discovery.MDNS.Own.
func (t *twins) announced(addr string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.addrs = membership.AddAddr(t.addrs, addr, maxTold)
}

// hasVoters reports whether the ledger has other voters, which decide who has this node's seat.
func (n *network) hasVoters() bool {
	return slices.ContainsFunc(n.store.view().Configuration().Servers, func(s fsm.Server) bool { return s.Voter && fsm.NodeID(s.ID) != n.id })
}

// seeksTwins reports whether this node needs mDNS although it has a leader.
func (n *network) seeksTwins() bool { return time.Since(n.started) < askMDNSFor && !n.hasVoters() }

// checkAlone keeps a sole voter from adding entries before it has asked. It returns false if the node has lost its seat.
func (n *network) checkAlone(ctx context.Context) bool {
	if d := n.cfg.Discovery; !n.hasVoters() && (len(d.Seeds) > 0 || d.MDNS) && wait.For(ctx, firstSearch) {
		return n.askHosts(ctx, firstAnswers)
	}
	return true
}

// runTwins keeps asking before the cluster has formed, and while this node is its only voter.
func (n *network) runTwins(ctx context.Context) error {
	for wait.For(ctx, twinsEvery) {
		if !n.hasVoters() && !n.askHosts(ctx, twinsEvery) {
			break
		}
	}
	return nil
}

// askHosts challenges all known addresses. It returns false if this node has lost its seat.
func (n *network) askHosts(ctx context.Context, patience time.Duration) (seated bool) {
	n.twins.mu.Lock()
	addrs := slices.Clone(n.twins.addrs)
	n.twins.mu.Unlock()
	if addrs = append(addrs, n.candidates()...); len(addrs) == 0 || n.cfg.Platform.Without.Runs {
		return true
	}
	// A transport refuses a peer with its own key.
	trans, err := strangerTransport(n.secret.current(), n.cfg.Cluster.Hash, nil, n.cfg.Platform.Dial)
	if err != nil {
		n.log.Warn("failed to look for copies of this node", "error", err)
		return true
	}
	defer trans.Close()
	ask := func(addr string, c challenge) challenged {
		ctx, cancel := context.WithTimeout(ctx, patience)
		defer cancel()
		c.Server = n.host.id
		answer, _ := challengeAt(ctx, trans, "", addr, c) // the next round asks again
		return answer
	}
	answers := make([]challenged, len(addrs))
	var wg sync.WaitGroup
	for i, addr := range addrs {
		wg.Go(func() { answers[i] = ask(addr, challenge{Seen: n.runs.Previous()}) })
	}
	wg.Wait()
	self, config := n.runs.Self(), n.store.view().Configuration()
	formed := len(config.Servers) > 0
	for i, twin := range answers {
		if twin.Server != n.host.id || twin.Self.ID == self.ID || n.hasVoters() {
			continue
		}
		// A twin keeps the seat if other voters have joined it since, if this disk was copied from it, or if it has
		// everything that this disk has, and started first.
		first := twin.Started && twin.Covers && n.host.get() == nil
		if formed && (twin.VotersAt > config.RaftIndex || n.runs.Follows(twin.Self) || first) {
			defer n.unseat("", addrs[i])()
			ask(addrs[i], challenge{Twin: self, Stops: true})
			return false
		}
		n.foundTwin(addrs[i], false)
		ask(addrs[i], challenge{Twin: self})
	}
	for _, peer := range answers {
		if formed && !n.runs.Covers(peer.Seen) {
			n.unseat(fsm.NodeID(string(peer.Server)), "")()
			return false
		}
	}
	return true
}

// foundTwin reports another process with this node's identity.
func (n *network) foundTwin(addr string, stops bool) {
	n.reportCopy(api.Copy{NodeID: n.id, SeatAddress: n.runs.Self().Addr, Address: addr, Stopped: stops})
}
