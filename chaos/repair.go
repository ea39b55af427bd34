package chaos

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/client"
)

// This file follows damaged nodes until they are whole. Nodes repair themselves: the lab only asks them
// to scrub, and restarts those that have given up.

// patient is what the lab knows about the damage to a node. Controller.mu guards it.
type patient struct {
	// hits counts the files that the lab has damaged.
	hits int
	// episode counts the times that the node was damaged or has rejoined. cured is the last episode
	// after which it was whole.
	episode, cured int
	// formerID is the node's id before the episode, if it has rejoined.
	formerID string
	// asked is the node's state when it was asked to scrub, or nil.
	asked *api.StorageStatus
	// lastRepair is the time of the node's newest repair when it was last whole.
	lastRepair time.Time
	// failed is when the lab noticed that the node had ended for its damage, or zero.
	failed time.Time
	// reported is set once Hooks.Ended has heard of that.
	reported bool
}

// admit notes new damage to a node. The caller holds c.mu.
func (c *Controller) admit(name string) *patient {
	p := c.patients[name]
	if p == nil {
		p = new(patient)
		c.patients[name] = p
	}
	p.episode++
	p.asked = nil
	return p
}

// damaged reports whether a member has damage that isn't known to be repaired. The caller holds c.mu.
func (c *Controller) damaged(name string) bool {
	p := c.patients[name]
	return p != nil && p.cured < p.episode && !c.gone[name]
}

// damagedNodes is Damaged for a caller that holds c.mu.
func (c *Controller) damagedNodes() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(c.patients)), func(name string) bool { return !c.damaged(name) })
}

// Damaged returns the names of the members with damage that isn't known to be repaired.
func (c *Controller) Damaged() []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.damagedNodes()
}

// rejoined notes that a node has a new id.
func (c *Controller) rejoined(name, was, id string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.ids[name] != was { // another sample was faster, or the lab has replaced the node's disk
		return
	}
	c.ids[name] = id
	c.admit(name).formerID = was
}

// retryRepairAfter is the time between a node's failure to repair its data and its next start.
const retryRepairAfter = 3 * time.Second

// waitsForPeers reports whether a node has ended for its damage, and shouldn't be started yet: it has just
// tried, or the running nodes are no quorum. The caller holds c.mu.
func (c *Controller) waitsForPeers(name string, now time.Time) bool {
	if !c.lab.Damaged(name) || c.lab.Blank(name) {
		return false
	}
	p := c.patientOf(name)
	if p.failed.IsZero() {
		p.failed = now
	}
	members := c.members()
	up := slices.DeleteFunc(slices.Clone(members), func(n string) bool { return !c.lab.Running(n) || c.paused(n) })
	if now.Sub(p.failed) < retryRepairAfter || 2*len(up) <= len(members) {
		return true
	}
	p.failed = time.Time{}
	return false
}

// patientOf returns the record of a node that has ended for its damage, which the lab may not have
// caused. The caller holds c.mu.
func (c *Controller) patientOf(name string) *patient {
	if c.damaged(name) {
		return c.patients[name]
	}
	return c.admit(name)
}

// failedAgain reports whether a node has ended for its damage, and has done so before without being
// whole in between.
func (c *Controller) failedAgain(name string) (again bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.lab.Damaged(name) {
		p := c.patientOf(name)
		again = p.reported
		p.reported = true
	}
	return again
}

// scrub asks a damaged node to check all its files. If the node doesn't answer, examine asks again.
func (c *Controller) scrub(ctx context.Context, name string) {
	c.mu.Lock()
	p := c.patients[name]
	episode := p.episode
	c.mu.Unlock()
	n, err := c.lab.Node(name)
	if err != nil || !c.lab.Running(name) {
		return
	}
	cfg := c.config()
	cfg.Addresses = []string{n.API}
	node, err := client.New(cfg)
	if err != nil {
		return
	}
	defer func() { _ = node.Close() }() // nothing is in flight
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	state, err := node.Scrub(ctx, "")
	c.mu.Lock()
	defer c.mu.Unlock()
	if err == nil && p.episode == episode {
		p.asked = state
	}
}

// cure describes a node that has become whole.
type cure struct{ name, text string }

// examine asks the damaged nodes for their state, and returns those that have become whole.
func (c *Controller) examine(ctx context.Context) (cures []cure) {
	for _, name := range c.Damaged() {
		n, err := c.lab.Node(name)
		if err != nil || !c.lab.Running(name) {
			continue
		}
		c.mu.Lock()
		was := *c.patients[name]
		id := c.ids[name]
		c.mu.Unlock()
		s := statuses(ctx, c.client(), []string{n.API})[0]
		switch now := s.Storage; {
		case now == nil || !s.Ready:
		case was.asked == nil || !now.Started.Equal(was.asked.Started) || now.At.Before(was.asked.At): // its clock may go back
			c.scrub(ctx, name)
		case s.NodeID == id && whole(&s, &was):
			c.mu.Lock()
			if p := c.patients[name]; p.episode == was.episode && p.cured < p.episode {
				*p = patient{hits: p.hits, episode: p.episode, cured: p.episode, lastRepair: now.LastRepairAt}
				cures = append(cures, cure{name, cureText(name, now, &was)})
			}
			c.mu.Unlock()
		}
	}
	return cures
}

// whole reports whether a node has completed the scrub that it was asked for, has nothing left to repair,
// and has replaced its former self as a voter.
func whole(s *client.Status, p *patient) bool {
	now := s.Storage
	scrubbed := now.ScrubbedSince(p.asked.At) && !now.ScrubBegan.Equal(p.asked.ScrubBegan)
	return scrubbed && now.Unrepaired == 0 && !now.Rejoining && now.Forked == "" &&
		hasRole(s.Members, s.NodeID) && suffrageOf(s.Members, p.formerID) == "none"
}

func cureText(name string, now *api.StorageStatus, p *patient) string {
	switch {
	case p.formerID != "":
		return name + " is whole again: it has rejoined under a new ID"
	case now.Repairs > 0 && !now.LastRepairAt.Equal(p.lastRepair):
		return fmt.Sprintf("%s is whole again: %s", name, now.LastRepair)
	}
	return name + " is whole: its scrub found nothing to repair"
}
