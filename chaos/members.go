package chaos

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"time"

	"github.com/exonode/exonode/chaos/lab"
	"github.com/exonode/exonode/client"
)

// errChanging rejects a membership change while another one is in progress.
var errChanging = errors.New("another membership change is in progress")

const (
	// changeLimit is the time limit for a membership change under faults.
	changeLimit = time.Minute
	// changeEvery is the interval for checking and retrying the change.
	changeEvery = 250 * time.Millisecond
)

// change adds a node to the cluster, permanently removes one, or does both in this order. It waits
// until the change is complete. Other actions can run at the same time.
func (c *Controller) change(ctx context.Context, a Action) (string, error) {
	if !c.changing.TryLock() {
		return "", errChanging
	}
	defer c.changing.Unlock()
	if damaged := c.Damaged(); c.careful && len(damaged) > 0 {
		return "", fmt.Errorf("%w: %s may have to rejoin", errChanging, damaged[0])
	}
	ctx, cancel := context.WithTimeout(ctx, changeLimit)
	defer cancel()
	old, err := c.target(ctx, a)
	if err != nil {
		return "", err
	}
	switch a.Verb {
	case loseDisk:
		return old + " lost its disk, and was back at once", c.loseDisk(ctx, old)
	case verbClone:
		return c.clone(old)
	case verbStandby:
		return c.addStandby(ctx)
	case verbLoseSite:
		return c.loseSite(ctx, func() {})
	}
	text := ""
	if a.Verb == "join" || a.Verb == "replace" {
		n, err := c.add(c.lab.Add)
		if err != nil {
			return "", err
		}
		text = n.Name + " joined"
		if err := c.awaitRole(ctx, n); err != nil {
			return text, fmt.Errorf("%s did not become a voter: %w", n.Name, err)
		}
	}
	if old == "" {
		return text, nil
	}
	if text != "" {
		text += ", "
	}
	if a.Verb == "leave" {
		return text + old + " left", c.takeOut(ctx, old, true)
	}
	return text + old + " was removed", c.takeOut(ctx, old, false)
}

// loseDisk is the verb for a machine that loses its disk and is back immediately.
const loseDisk = "lose-disk"

// loseDisk gives a node an empty disk. It waits until the new node votes and the lost one is
// removed, so that the cluster can survive another failure.
func (c *Controller) loseDisk(ctx context.Context, name string) error {
	c.mu.Lock()
	lost := c.ids[name]
	delete(c.ids, name)
	err := c.lab.LoseDisk(name)
	c.mu.Unlock()
	if err != nil {
		return err
	}
	if err := c.awaitRole(ctx, lab.Node{Name: name}); err != nil {
		return fmt.Errorf("%s did not become a voter again: %w", name, err)
	}
	return until(ctx, func() (bool, error) {
		suffrage, err := c.suffrage(ctx, lost)
		if err == nil && suffrage != "none" {
			err = fmt.Errorf("%s is still a %s with its old identity %s", name, suffrage, lost)
		}
		return err == nil, err
	})
}

// target returns the node that a change removes or clones, or "".
func (c *Controller) target(ctx context.Context, a Action) (string, error) {
	if err := c.identify(ctx); err != nil {
		return "", err
	}
	leader, err := c.leaderFor(ctx, &a, func() {})
	if err != nil {
		return "", err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	groups, err := c.resolve(&a, leader)
	switch {
	case err != nil || len(groups) == 0:
		return "", err
	case len(groups[0]) != 1:
		return "", fmt.Errorf("%w: %s takes one node at a time", ErrAction, a.Verb)
	case c.ids[groups[0][0]] == "":
		return "", fmt.Errorf("the id of %s is unknown, since it has not answered yet", groups[0][0])
	}
	return groups[0][0], nil
}

// add starts an additional node, subject to the current faults.
func (c *Controller) add(create func() (lab.Node, error)) (lab.Node, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	n, err := create()
	if err != nil {
		return n, err
	}
	c.include(n.Name)
	connectErr := c.connect()
	writeErr := c.write()
	return n, errors.Join(connectErr, writeErr, c.lab.Start(n.Name))
}

// awaitRole waits until a node is a voter or a standby.
func (c *Controller) awaitRole(ctx context.Context, n lab.Node) error {
	return until(ctx, func() (bool, error) {
		err := c.identify(ctx)
		id := c.IDs()[n.Name]
		if err != nil || id == "" {
			return false, err
		}
		members, err := c.configuration(ctx)
		return err == nil && hasRole(members, id), err
	})
}

// suffrage returns a node's role in the cluster, or "none".
func (c *Controller) suffrage(ctx context.Context, id string) (string, error) {
	members, err := c.configuration(ctx)
	if err != nil {
		return "", err
	}
	return suffrageOf(members, id), nil
}

// configuration returns the members according to the cluster.
func (c *Controller) configuration(ctx context.Context) ([]client.Member, error) {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	members, err := c.client().Members(ctx)
	if err == nil && !slices.ContainsFunc(members, func(m client.Member) bool { return m.Leader }) {
		err = errNoLeader // the node has just started, and knows no leader or only an old one
	}
	return members, err
}

// hasRole reports whether a node has finished joining: it is a voter or a standby.
func hasRole(members []client.Member, id string) bool {
	return slices.ContainsFunc(members, func(m client.Member) bool { return m.NodeID == id && (m.Suffrage == "voter" || m.Standby) })
}

func suffrageOf(members []client.Member, id string) string {
	i := slices.IndexFunc(members, func(m client.Member) bool { return m.NodeID == id })
	if i < 0 {
		return "none"
	}
	return members[i].Suffrage
}

// takeOut permanently removes a node from the cluster: with leave it asks the node to leave,
// otherwise it removes it. If policy requires approval, the approver approves the request.
func (c *Controller) takeOut(ctx context.Context, name string, leave bool) error {
	node, err := c.lab.Node(name)
	if err != nil {
		return err
	}
	c.mu.Lock()
	id := c.ids[name]
	admin := &connection{cfg: c.config()}
	admin.Client, err = client.New(admin.cfg)
	// From now on the node may be removed at any time, so don't start it again.
	c.gone[name] = true
	c.mu.Unlock()
	if err != nil {
		return err
	}
	defer func() { _ = admin.Close() }() // nothing is in flight
	if admin.people, err = readPeople(c.lab.Credentials()); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return until(ctx, func() (bool, error) {
		if leave {
			err = admin.Leave(ctx, node.API, id)
		} else {
			err = admin.Remove(ctx, id)
		}
		if err == nil {
			return true, nil
		}
		if request, waits := waitsFor(err); waits {
			return false, admin.decide(ctx, approverName, request, true)
		}
		// The change may have happened despite the error.
		s, serr := c.suffrage(ctx, id)
		return serr == nil && s == "none", err
	})
}
