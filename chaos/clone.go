package chaos

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// This file copies the disks of single nodes, to clone them or to roll them back. Neither can be healed: the cluster decides
// which process keeps an identity, and the lab follows.

const verbClone = "clone"

func parseRollback(a *Action, w []string) error {
	if len(w) == 0 {
		return wholeCluster(a, w)
	}
	a.revertsNode = true
	if a.For > 0 {
		return errors.New("the rollback of one node leaves nothing to heal, so it takes no duration")
	}
	return oneNode(a, w)
}

// clone adds a node to the lab, and starts it on a copy of another node's disk.
func (c *Controller) clone(original string) (string, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	n, err := c.lab.Add()
	if err != nil {
		return "", err
	}
	err = c.whilePaused([]string{original}, func() error { return c.lab.ReplaceDisk(n.Name, c.lab.DataDir(original)) })
	if err != nil {
		c.gone[n.Name] = true
		return "", err
	}
	c.ids[n.Name] = c.ids[original]
	c.include(n.Name)
	connectErr := c.connect()
	writeErr := c.write()
	startErr := c.lab.Start(n.Name)
	return fmt.Sprintf("%s started on a copy of %s's disk", n.Name, original), errors.Join(connectErr, writeErr, startErr)
}

// noticeCopies counts the nodes as gone that have ended as copies. The caller holds c.mu.
func (c *Controller) noticeCopies() {
	for _, name := range c.members() {
		if c.lab.Copied(name) {
			c.gone[name] = true
		}
	}
}

// twins returns the other members that have a node's id. The caller holds c.mu.
func (c *Controller) twins(name string) []string {
	return slices.DeleteFunc(c.members(), func(n string) bool { return n == name || c.ids[n] == "" || c.ids[n] != c.ids[name] })
}

// sharedIdentity returns an error if two members have the same id.
func (c *Controller) sharedIdentity() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, name := range c.members() {
		if twins := c.twins(name); len(twins) > 0 {
			return fmt.Errorf("%s and %s have the same identity, and neither has ended as a copy", name, twins[0])
		}
	}
	return nil
}

// snapshotNodes copies the disks of the nodes that an action names.
func (c *Controller) snapshotNodes(ctx context.Context, a Action, begun func()) (string, error) {
	leader, err := c.leaderFor(ctx, &a, begun)
	if err != nil {
		return "", err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	groups, err := c.resolve(&a, leader)
	if err != nil {
		return "", err
	}
	names := nodesOf(groups)
	err = c.whilePaused(names, func() error {
		disks, err := c.lab.CopyDisks(names)
		if err != nil {
			return err
		}
		c.snapshots = append(c.snapshots, &snapshot{Lab: disks})
		return nil
	})
	return "a snapshot of " + strings.Join(names, ", ") + " is taken", err
}

// revert kills a node, and gives it the disk of its newest snapshot. It starts the node unless a fault keeps it down.
func (c *Controller) revert(name string) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, s := range slices.Backward(c.snapshots) {
		if s.fault != 0 || s.Blank(name) {
			continue
		}
		if c.paused(name) {
			return fmt.Errorf("%w: %s is paused: start it first", ErrAction, name)
		}
		killErr := ignoreDown(c.lab, name, c.lab.Kill(name))
		replaceErr := c.lab.ReplaceDisk(name, s.DataDir(name))
		if err := errors.Join(killErr, replaceErr); err != nil {
			return err
		}
		c.admit(name).hits++
		_, err := c.arrange()
		return err
	}
	return fmt.Errorf("%w: there is no snapshot of %s: take one with the action `snapshot %[2]s`", ErrAction, name)
}
