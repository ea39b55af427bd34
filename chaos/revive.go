package chaos

import (
	"context"
	"errors"
	"slices"
	"time"
)

// This file starts the nodes that no fault keeps down.

// startAgain removes everything that stops nodes from running. The caller holds c.mu. An action
// without any remaining nodes ends.
func (c *Controller) startAgain(names []string) {
	c.notice()
	var left []*Active
	for _, act := range c.active {
		started := func(n string) bool {
			awaitsCrash := act.Verb == "crash" && !slices.Contains(c.crashed[act.ID], n)
			return slices.Contains(names, n) && !awaitsCrash
		}
		stops := act.Verb == "kill" || act.Verb == "pause" || act.Verb == "crash"
		if stops && slices.ContainsFunc(act.Nodes, started) {
			rest := *act
			rest.Nodes = slices.DeleteFunc(slices.Clone(act.Nodes), started)
			rest.groups = [][]string{rest.Nodes}
			rest.Text = rest.say(c.members())
			act = &rest
		}
		if len(act.Nodes) > 0 {
			left = append(left, act)
		}
	}
	c.active = left
}

// Revive starts the nodes that have ended without an action that keeps them down. They crashed at a
// point, gave up because of their disk, or couldn't repair their data. Revive returns the names of
// the started nodes. It also sends plans that nodes have missed.
func (c *Controller) Revive(ctx context.Context) ([]string, error) {
	c.mu.Lock()
	c.notice()
	ended := slices.DeleteFunc(c.Names(), func(name string) bool {
		return c.lab.Running(name) || c.held(name) || c.removed(name) || c.waitsForPeers(name, time.Now())
	})
	if len(ended) == 0 {
		untold := c.untold
		c.mu.Unlock()
		if untold {
			return nil, c.tell(ctx, nil)
		}
		return nil, nil
	}
	started, err := c.arrange()
	c.mu.Unlock()
	return ended, errors.Join(err, c.tell(ctx, started))
}

// held reports whether an action keeps a node from running, or would end it again immediately.
func (c *Controller) held(name string) bool {
	return c.takingOver || slices.ContainsFunc(c.active, func(a *Active) bool {
		diskFails := a.Verb == "disk" && a.Disk != "slow"
		// If the node is down for another reason, it starts with its crash point set.
		hasCrashed := a.Verb == "crash" && slices.Contains(c.crashed[a.ID], name)
		stops := a.Verb == "kill" || a.runsCopy() || diskFails || hasCrashed
		return stops && slices.Contains(a.Nodes, name)
	})
}

// arrange starts every node that no action stops, with its current faults. It returns the started
// nodes; the others still have to get their plans. The caller holds c.mu. Plans are written before
// any node starts, since the old plan could make it crash.
func (c *Controller) arrange() (started []string, err error) {
	errs := []error{c.write(), c.stopCopies(), c.restoreObjects()}
	for _, name := range c.Names() {
		switch {
		case !c.lab.Running(name):
			if !c.held(name) && !c.removed(name) {
				if c.lab.Blank(name) { // it starts as a new node
					delete(c.ids, name)
					delete(c.gone, name)
				}
				errs = append(errs, c.lab.Start(name))
				started = append(started, name)
			}
		case !c.paused(name):
			errs = append(errs, ignoreDown(c.lab, name, c.lab.Resume(name)))
		}
	}
	return started, errors.Join(errs...)
}

// removed reports whether a node must not be started again: it was removed from the cluster, or its
// log says so and it would end again. Without its data, it can join as a new node.
func (c *Controller) removed(name string) bool {
	out := c.gone[name] || c.lab.Removed(name)
	return out && !c.lab.Blank(name)
}
