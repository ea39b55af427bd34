package chaos

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"
)

// This file tracks the faults that are in effect, and heals them.

// Active is an action that was carried out.
type Active struct {
	Action
	// ID identifies a fault that lasts. It is 0 for other actions.
	ID int
	// Text describes the action for people, with the names of the selected nodes.
	Text string
	// Nodes are the affected nodes.
	Nodes []string
	// Until is when Expire heals the fault. It is zero if the action has no duration.
	Until time.Time

	groups  [][]string // the resolved groups of the action
	leader  string     // the node that led when the action began, or "" if that isn't certain
	since   time.Time
	objects []*spoiled // of a fault that changes or removes objects of the archive
	copy    *snapshot  // of a fault that runs one
}

// Active returns the actions that are still in effect, in their current state: they no longer
// include nodes that were started again.
func (c *Controller) Active() []Active {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.notice()
	var list []Active
	for _, act := range c.active {
		a := *act
		if down := c.crashed[a.ID]; len(down) > 0 {
			a.Text = crashedText(&a, down)
		}
		list = append(list, a)
	}
	return list
}

// include extends the faults that name all nodes, or the majority, to a new node. It doesn't kill or pause that node.
// The caller holds c.mu, and then writes the plans.
func (c *Controller) include(name string) {
	c.untold = true
	for i, act := range c.active {
		if act.Verb == "kill" || act.Verb == "pause" || act.runsCopy() {
			continue
		}
		wider := *act
		wider.groups = slices.Clone(act.groups)
		for k, selectors := range act.Groups[:len(act.groups)] {
			if slices.Contains(selectors, All) || slices.Contains(selectors, Majority) {
				wider.groups[k] = append(slices.Clone(act.groups[k]), name)
			}
		}
		wider.Nodes = nodesOf(wider.groups)
		if len(wider.Nodes) > len(act.Nodes) {
			wider.Text = wider.say(c.members())
			c.active[i] = &wider
		}
	}
}

// isActive reports whether a fault hasn't been healed. The caller holds c.mu.
func (c *Controller) isActive(id int) bool {
	return slices.ContainsFunc(c.active, func(a *Active) bool { return a.ID == id })
}

// Crashed returns the nodes that crashed at the point of an action, even if the action was undone
// since.
func (c *Controller) Crashed(act *Active) []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.notice()
	return slices.Clone(c.crashed[act.ID])
}

// notice finds nodes that have ended as copies, or crashed at the point of an action. The caller holds c.mu.
func (c *Controller) notice() {
	c.noticeCopies()
	for _, act := range c.active {
		if act.Verb != "crash" {
			continue
		}
		for _, name := range act.Nodes {
			if !slices.Contains(c.crashed[act.ID], name) && c.lab.Crashed(name).After(act.since) {
				c.crashed[act.ID] = append(c.crashed[act.ID], name)
			}
		}
	}
}

// wrongClocks returns the nodes with a wrong clock. The caller holds c.mu.
func (c *Controller) wrongClocks() []string {
	var groups [][]string
	for _, a := range c.active {
		if a.Verb == "clock" {
			groups = append(groups, a.Nodes)
		}
	}
	return nodesOf(groups)
}

// Timeless reports whether the clocks of a quorum were ever wrong at the same time. The cluster
// can't detect that, so later entries may have times in the future.
func (c *Controller) Timeless() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.timeless
}

// heal removes the faults that a heal action names. The caller holds c.mu.
func (c *Controller) heal(act *Active) error {
	c.notice()
	if act.Fault == 0 {
		c.active = nil
		return nil
	}
	i := slices.IndexFunc(c.active, func(a *Active) bool { return a.ID == act.Fault })
	if i < 0 {
		return fmt.Errorf("%w: there is no fault %d, or it has been healed; status lists the current ones", ErrAction, act.Fault)
	}
	act.Text = "healed: " + c.active[i].Text
	act.Nodes = c.active[i].Nodes
	c.active = slices.Delete(c.active, i, i+1)
	return nil
}

// Undo undoes an action. Faults from other actions stay.
func (c *Controller) Undo(ctx context.Context, act *Active) error {
	c.mu.Lock()
	c.notice()
	c.active = slices.DeleteFunc(c.active, func(a *Active) bool { return a.ID == act.ID })
	started, err := c.arrange()
	c.mu.Unlock()
	return errors.Join(err, c.tell(ctx, started))
}

// Expire heals the faults whose duration is over at a time, and returns them.
func (c *Controller) Expire(ctx context.Context, now time.Time) (healed []Active, err error) {
	for _, act := range c.Active() {
		if !act.Until.IsZero() && !now.Before(act.Until) {
			healed = append(healed, act)
			err = errors.Join(err, c.Undo(ctx, &act))
		}
	}
	return healed, err
}
