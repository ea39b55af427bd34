package copies

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/internal/timing/wait"
	"github.com/exonode/exonode/membership"
	"github.com/exonode/exonode/node/checkpoints/signing"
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
	// maxAnnounced limits the addresses that it keeps from mDNS.
	maxAnnounced = 64
)

// twins is what a sole voter keeps for its search.
type twins struct {
	// began is the node's tree when the process began.
	began signing.Head

	mu sync.Mutex // guards addrs
	// addrs has the addresses that mDNS gives for this node's ID. Some are its own.
	addrs []string
}

// Announced notes an address that mDNS gives for this node's ID.
func (d *Detector) Announced(addr string) {
	d.twins.mu.Lock()
	defer d.twins.mu.Unlock()
	d.twins.addrs = membership.AddAddr(d.twins.addrs, addr, maxAnnounced)
}

// hasVoters reports whether the ledger has other voters, which decide who has this node's seat.
func (d *Detector) hasVoters() bool {
	isOtherVoter := func(s fsm.Server) bool { return s.Voter && fsm.NodeID(s.ID) != d.id }
	return slices.ContainsFunc(d.view().Configuration().Servers, isOtherVoter)
}

// SeeksTwins reports whether this node needs mDNS although it has a leader.
func (d *Detector) SeeksTwins() bool { return time.Since(d.cfg.Started) < askMDNSFor && !d.hasVoters() }

// mayHaveTwin reports whether this node needs no other voter, and has a way to find other hosts.
func (d *Detector) mayHaveTwin() bool {
	return !d.hasVoters() && d.cfg.CanSearch
}

// CheckAlone keeps a sole voter from adding entries before it has asked. It returns false if the node has lost its seat.
func (d *Detector) CheckAlone(ctx context.Context) bool {
	if !d.mayHaveTwin() {
		return true
	}
	if !wait.For(ctx, firstSearch) {
		return true
	}
	return d.askHosts(ctx, firstAnswers, false)
}

// RunTwins keeps asking before the cluster has formed, and while this node is its only voter. After a pause, it asks at
// once, and the node commits nothing meanwhile.
func (d *Detector) RunTwins(ctx context.Context) error {
	gate := d.cfg.Gate
	defer gate.retire()
	defer wait.Spawn(ctx, d.beat)()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-gate.paused:
		case <-time.After(twinsEvery):
		}
		woken := gate.beginCheck()
		if !d.hasVoters() {
			seated := d.askHosts(ctx, twinsEvery, woken)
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
func (d *Detector) beat(ctx context.Context) {
	for {
		d.cfg.Gate.watch(d.mayHaveTwin())
		if !wait.For(ctx, beatEvery) {
			return
		}
	}
}

// foundTwin reports another process with this node's identity.
func (d *Detector) foundTwin(addr string, stops bool) {
	d.reportCopy(api.Copy{NodeID: d.id, SeatAddress: d.book.Self().Addr, Address: addr, Stopped: stops})
}
