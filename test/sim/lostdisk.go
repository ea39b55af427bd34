package sim

import (
	"context"
	"fmt"
	"os"
	"time"

	"github.com/exonode/exonode/node/nodeapi"
)

// wipe gives a machine that is down a new disk. Its next node has the same name and address, but
// another identity.
func (m *machine) wipe() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.disk = newDisk(newSource(m.c.cfg.Seed, 1000*uint64(m.lives)+uint64(m.at)), m.c.cfg.Bug)
	m.ready = true
	must(os.RemoveAll(m.dirOf(m.lives + 1)))
}

// diskLost is the situation that loseDisk counts.
const diskLost = "disks lost"

// loseDisk crashes a node, and restarts it with an empty disk, as a supervisor does. It does so
// only if all voters run: a cluster can't survive the loss of more disks than it has replaced.
func (c *cluster) loseDisk(f fault) {
	m := c.one(f)
	l := m.running()
	if l == nil || c.unwhole() != "" {
		return
	}
	c.tell(f, []*machine{m}, "%s loses its disk, and is back after %v", m.name, f.down())
	m.crash(l)
	m.wipe()
	c.seen.add(diskLost)
	time.Sleep(f.down())
	m.start()
}

// unwhole says why the cluster can't afford to lose a disk. It returns "" if any single node may fail.
func (c *cluster) unwhole() string {
	if m := c.patient.Load(); m != nil {
		return m.name + " is damaged"
	}
	return c.unmatched()
}

// unmatched says why the voters and standbys aren't exactly the running nodes, or returns "".
func (c *cluster) unmatched() string {
	runs := make(map[string]bool)
	for _, m := range c.members() {
		if l := m.running(); l != nil {
			runs[l.node.NodeID()] = true
		}
	}
	s, ok := c.keyed()
	if !ok {
		return "no node leads and has a final checkpoint"
	}
	for _, member := range configured(s.Members) {
		hasRole := member.Suffrage == "voter" || member.Standby
		if !hasRole || !runs[member.NodeID] {
			return fmt.Sprintf("%s (%s) is a %s, running: %v", member.Name, member.NodeID, member.Suffrage, runs[member.NodeID])
		}
		delete(runs, member.NodeID)
	}
	if len(runs) > 0 {
		return fmt.Sprintf("%d running nodes are no members", len(runs))
	}
	return ""
}

// keyed returns the leader's status once a checkpoint is final. Until then, the only copy of the
// log's key may be on a single disk, which must be neither lost nor removed.
func (c *cluster) keyed() (nodeapi.Status, bool) {
	m := c.leading()
	if m == nil {
		return nodeapi.Status{}, false
	}
	l := m.running()
	if l == nil {
		return nodeapi.Status{}, false
	}
	s, err := l.node.Status(context.Background())
	return s, err == nil && s.Checkpoint.Size > 0
}

// configured returns the members in raft's configuration, without those that only gossip knows.
func configured(all []nodeapi.Member) (members []nodeapi.Member) {
	for _, m := range all {
		if m.Suffrage != "none" {
			members = append(members, m)
		}
	}
	return members
}

// becomeWhole waits until unwhole returns "". It returns the last reason if that takes too long.
func (c *cluster) becomeWhole(within time.Duration) (why string) {
	for end := time.Now().Add(within); time.Now().Before(end); time.Sleep(time.Second) {
		why = c.unwhole()
		if why == "" {
			return ""
		}
	}
	return why
}
