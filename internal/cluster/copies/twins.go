package node

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/internal/helpers/wait"
	"github.com/exonode/exonode/membership"
	"github.com/exonode/exonode/node/signing"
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

// twins is what a sole voter keeps for its search.
type twins struct {
	// began is the node's tree when the process began.
	began signing.Head

	mu sync.Mutex // guards addrs
	// addrs has the addresses that mDNS gives for this node's ID. Some are its own.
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
	isOtherVoter := func(s fsm.Server) bool { return s.Voter && fsm.NodeID(s.ID) != n.id }
	return slices.ContainsFunc(n.store.view().Configuration().Servers, isOtherVoter)
}

// seeksTwins reports whether this node needs mDNS although it has a leader.
func (n *network) seeksTwins() bool { return time.Since(n.started) < askMDNSFor && !n.hasVoters() }

// mayHaveTwin reports whether this node needs no other voter, and has a way to find other hosts.
func (n *network) mayHaveTwin() bool {
	d := n.cfg.Discovery
	canSearch := len(d.Seeds) > 0 || d.MDNS
	return !n.hasVoters() && canSearch
}

// checkAlone keeps a sole voter from adding entries before it has asked. It returns false if the node has lost its seat.
func (n *network) checkAlone(ctx context.Context) bool {
	if !n.mayHaveTwin() {
		return true
	}
	if !wait.For(ctx, firstSearch) {
		return true
	}
	return n.askHosts(ctx, firstAnswers, false)
}

// runTwins keeps asking before the cluster has formed, and while this node is its only voter. After a pause, it asks at
// once, and the node commits nothing meanwhile.
func (n *network) runTwins(ctx context.Context) error {
	gate := n.host.gate
	defer gate.retire()
	defer spawn(ctx, n.beat)()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-gate.paused:
		case <-time.After(twinsEvery):
		}
		woken := gate.beginCheck()
		if !n.hasVoters() {
			seated := n.askHosts(ctx, twinsEvery, woken)
			if !seated {
				return nil
			}
		}
		if woken {
			gate.open()
		}
	}
}

// beat lets the gate notice a pause of this process.
func (n *network) beat(ctx context.Context) {
	for {
		n.host.gate.watch(n.mayHaveTwin())
		if !wait.For(ctx, beatEvery) {
			return
		}
	}
}

// foundTwin reports another process with this node's identity.
func (n *network) foundTwin(addr string, stops bool) {
	n.reportCopy(api.Copy{NodeID: n.id, SeatAddress: n.runs.Self().Addr, Address: addr, Stopped: stops})
}
