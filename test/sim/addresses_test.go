package sim

import (
	"encoding/json"
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/exonode/exonode/api/health"
	"github.com/exonode/exonode/node"
	"github.com/exonode/exonode/node/nodeapi"
)

// These tests check that a node gives out only the addresses of the processes that it counts.

// misplaced describes a machine that a node lists under another name or at another address, or returns "".
func (m *machine) misplaced() string {
	status, ok := m.status()
	if !ok {
		return m.name + " gives no status"
	}
	for _, other := range m.c.all() {
		listed := slices.ContainsFunc(status.Members, func(l nodeapi.Member) bool {
			hasVersion := l.State == "" || l.Version != ""
			return hasVersion && l.Name == other.name && l.APIAddr == net.JoinHostPort(other.host, apiPort) && l.PeerAddr == net.JoinHostPort(other.host, peerPort)
		})
		if !listed {
			members, _ := json.Marshal(status.Members)
			return fmt.Sprintf("%s doesn't list %s at %s: %s", m.name, other.name, other.host, members)
		}
	}
	return ""
}

// expectPlaces waits until each of some nodes lists all machines at their addresses.
func expectPlaces(when string, limit time.Duration, ms ...*machine) {
	for _, m := range ms {
		why := ""
		placed := m.c.within(limit, func() bool {
			why = m.misplaced()
			return why == ""
		})
		if !placed {
			m.c.problem("%s, %s", when, why)
		}
	}
}

// stopAndWait stops a node, and returns once the machine can start another.
func (m *machine) stopAndWait() {
	l := m.running()
	m.stop()
	<-l.over
}

func (m *machine) restartElsewhere() {
	m.stopAndWait()
	m.host = m.c.net.move(m.at, false)
	m.start()
}

func TestAddressesFollowMembers(t *testing.T) {
	if testing.Short() {
		t.Skip("make test-full runs it; TestSeeds covers changes of the members")
	}
	tellStory(t, func(_ *story, c *cluster) {
		all := c.all()
		expectPlaces("at first", 0, all...)
		leads := func(m *machine) bool {
			status, _ := m.status()
			return status.State == "Leader"
		}
		at := slices.IndexFunc(all, leads)
		leader, near, far := all[at], all[(at+1)%3], all[(at+2)%3]

		// Only the chain tells one follower of the other's move.
		wall := &wrong{cut: both([]*machine{near}, []*machine{far})}
		c.net.begin(wall)
		far.restartElsewhere()
		expectPlaces("after a move behind a partition", 15*time.Second, all...)
		for range 10 { // the follower dials the old and the new address in turn
			time.Sleep(time.Second)
			expectPlaces("while the partition lasts", 0, near)
		}
		c.net.end(wall)

		far.stopAndWait()
		near.stopAndWait()
		near.start()
		expectPlaces("while a node is down", 5*time.Second, near, leader)
		far.start()

		// The chain can't record this move, since two of four voters are no quorum.
		added := c.addMachine()
		added.start()
		if why := c.becomeWhole(time.Minute); why != "" {
			c.giveUp("after a join, %s", why)
			return
		}
		expectPlaces("after a join", 0, c.all()...)
		far.stopAndWait()
		added.stopAndWait()
		leader.restartElsewhere()
		expectPlaces("after a move without a quorum", 10*time.Second, near, leader)
		far.start()
		added.start()
	})
}

func TestAddressesIgnoreRefusedClone(t *testing.T) {
	if testing.Short() {
		t.Skip("make test-full runs it; TestCopiesOfClusters covers clones")
	}
	tellStory(t, func(s *story, c *cluster) {
		w := &staging{story: s, clonePlan: clonePlan{nodes: 3}, production: c}
		w.addClone()
		defer w.clone.stopAll()
		w.clone.cfg.adapt = func(l *life, cfg *node.Config) {
			w.configureClone(l, cfg)
			cfg.Name = "staging-" + cfg.Name
		}
		all := c.all()
		clones := w.clone.all()
		wall := &wrong{cut: both(all, clones)}
		c.net.begin(wall)
		w.copyDisks()
		w.growApart()

		// Production loses power. Afterwards, its discovery finds the clone too.
		for _, m := range all {
			m.stopAndWait()
		}
		c.net.end(wall)
		c.cfg.adapt = func(_ *life, cfg *node.Config) { cfg.Discovery.Seeds = peerAddrs(slices.Concat(all, clones)...) }
		watch := func(when string, ms ...*machine) {
			for range 5 {
				time.Sleep(2 * time.Second)
				expectPlaces(when, 0, ms...)
			}
		}
		all[0].start()
		watch("without a quorum", all[0])

		status, _ := all[0].status()
		if status.Storage.Refusals == nil {
			c.problem("production has refused no clone")
		}
		for _, m := range status.Members {
			if m.NodeID != status.NodeID && m.Gossip == "alive" {
				c.problem("%s is down, but is listed as alive", m.Name)
			}
		}
		report, _ := statusOf(all[:1])
		for _, p := range report.Problems {
			namesClone := slices.ContainsFunc(clones, func(m *machine) bool { return strings.Contains(p.Text+p.Remedy, m.host+":") })
			if namesClone && p.Code != health.CodeCloneRefused {
				c.problem("status takes a clone for a member: %+v", p)
			}
		}

		all[1].start()
		all[2].start()
		watch("with a quorum", all...)
	})
}
