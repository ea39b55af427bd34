package chaos

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/exonode/exonode/chaos/lab"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/internal/faults"
)

// This file carries out actions.

// errNoLeader means that an action needs the leader, but there was none for leaderLimit.
var errNoLeader = errors.New("there is no leader")

const (
	// leaderLimit is how long an action waits for a leader.
	leaderLimit = 10 * time.Second
	// leaderEvery is the interval for checking whether there is a leader.
	leaderEvery = 50 * time.Millisecond
)

// Do carries out an action. The result can be passed to Undo, unless the action was a repair (heal
// or start). For instantaneous actions it is nil. If both the result and the error aren't nil, some
// nodes don't know about the fault.
func (c *Controller) Do(ctx context.Context, a Action) (*Active, string, error) {
	return c.do(ctx, a, func() {})
}

// do is Do. It calls begun when it has finished all immediate work, or has to wait for the cluster.
// The caller can then start the next action in its sequence. begun may be called twice.
func (c *Controller) do(ctx context.Context, a Action, begun func()) (*Active, string, error) {
	defer begun()
	if a.killsApp() {
		return nil, "", fmt.Errorf("%w: only `exonode chaos test --restart` runs a program that it can kill", ErrAction)
	}
	if changesMembers(a.Verb) {
		begun()
		text, err := c.change(ctx, a)
		return nil, text, err
	}
	if a.damages() {
		_, text, err := c.corrupt(ctx, a, begun)
		return nil, text, err
	}
	if a.Verb == verbSnapshot && len(a.Groups) > 0 {
		text, err := c.snapshotNodes(ctx, a, begun)
		return nil, text, err
	}
	if a.Verb == verbSnapshot {
		text, err := c.takeSnapshot(ctx)
		return nil, text, err
	}
	if err := c.identify(ctx); err != nil {
		return nil, "", err
	}
	leader, err := c.leaderFor(ctx, &a, begun)
	if err != nil {
		return nil, "", err
	}
	if a.disk().Error == faults.NoFiles {
		c.round(ctx) // opens the connections for measuring, while the nodes still accept them
	}
	act, started, err := c.begin(&a, leader)
	if act == nil {
		return nil, "", err
	}
	begun()
	switch a.Verb {
	case "transfer":
		return nil, act.Text, c.transfer(ctx, leader, act.Nodes[0])
	case verbCloneCluster:
		c.confirm(act)
		return act, act.Text, errors.Join(err, act.copy.redactInCopy(ctx))
	case "heal", "start":
		return act, act.Text, errors.Join(err, c.tell(ctx, started))
	}
	err = errors.Join(err, c.tell(ctx, nil))
	if err == nil {
		c.confirm(act)
	}
	return act, act.Text, err
}

// changesMembers reports whether a verb changes the cluster's members.
func changesMembers(verb string) bool {
	return slices.Contains([]string{"join", "remove", "leave", "replace", loseDisk, verbClone, verbStandby, verbLoseSite}, verb)
}

// begin resolves an action, and carries out everything that needs no request to a node. It returns
// the nodes that it started. If it did nothing, act is nil.
func (c *Controller) begin(a *Action, leader string) (act *Active, started []string, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	groups, err := c.resolve(a, leader)
	if err != nil {
		return nil, nil, err
	}
	nodes := nodesOf(groups)
	if was := c.inTheWay(a.Verb, nodes); was != nil {
		return nil, nil, fmt.Errorf("%w: %s", errOneEach, was.Text)
	}
	stops := a.Verb == "kill" || a.Verb == "pause"
	if stops && !slices.ContainsFunc(nodes, c.lab.Running) {
		return nil, nil, fmt.Errorf("%w: %s", errDown, strings.Join(nodes, ", "))
	}
	act = &Active{Action: *a, groups: groups, Nodes: nodes, leader: cmp.Or(leader, c.steadyLeader()), since: time.Now()}
	if a.Verb == verbArchive {
		err = c.breakArchive(act)
	} else if a.runsCopy() {
		act.copy, err = c.unusedSnapshot()
	}
	if err != nil {
		return nil, nil, err
	}
	act.Text = act.say(c.members())
	switch a.Verb {
	case "heal":
		if err := c.heal(act); err != nil {
			return nil, nil, err
		}
		started, err = c.arrange()
		return act, started, err
	case "start":
		c.startAgain(act.Nodes)
		started, err = c.arrange()
		return act, started, err
	case "transfer":
		return act, nil, nil
	}
	return act, nil, c.activate(act)
}

// activate puts a fault that lasts into effect. The caller holds c.mu, and then sends the nodes their plans.
func (c *Controller) activate(act *Active) error {
	c.last++
	act.ID = c.last
	if act.For > 0 {
		act.Until = act.since.Add(act.For)
	}
	c.active = append(c.active, act)
	if act.Verb == "clock" && 2*len(c.wrongClocks()) > len(c.members()) {
		c.timeless = true
	}
	var err error
	for _, name := range act.Nodes {
		switch act.Verb {
		case "kill", verbRollback, verbCloneCluster:
			err = errors.Join(err, ignoreDown(c.lab, name, c.lab.Kill(name)))
		case "pause":
			err = errors.Join(err, ignoreDown(c.lab, name, c.lab.Pause(name)))
		}
	}
	if act.copy != nil {
		err = errors.Join(err, act.copy.start(act.ID))
	}
	return errors.Join(err, c.write())
}

// errOneEach means that a node can only have one disk fault, one clock fault, one crash point and one
// kind of refusal at a time.
var errOneEach = errors.New("a node can have only one fault of this kind at a time; heal the existing one first")

// errDown means that a node can't be killed or paused because it isn't running.
var errDown = errors.New("already down")

// inTheWay returns the existing fault that a new one would replace on some of the nodes, or nil.
// The caller holds c.mu.
func (c *Controller) inTheWay(verb string, nodes []string) *Active {
	if !slices.Contains([]string{"disk", "clock", "crash", verbRefuse}, verb) {
		return nil
	}
	i := slices.IndexFunc(c.active, func(a *Active) bool {
		return a.Verb == verb && slices.ContainsFunc(a.Nodes, func(n string) bool { return slices.Contains(nodes, n) })
	})
	if i < 0 {
		return nil
	}
	return c.active[i]
}

// nodesOf returns the nodes of all groups, sorted and without duplicates.
func nodesOf(groups [][]string) []string {
	return slices.Compact(slices.Sorted(slices.Values(slices.Concat(groups...))))
}

// transfer asks the leader to transfer leadership.
func (c *Controller) transfer(ctx context.Context, leader, to string) error {
	if leader == "" {
		var err error
		if leader, err = c.waitLeader(ctx); err != nil {
			return err
		}
	}
	first, err := c.lab.Node(leader)
	if err != nil {
		return err
	}
	cfg := c.lab.OwnConfig()
	cfg.Addresses = append([]string{first.API}, without(cfg.Addresses, []string{first.API})...)
	cfg.RetryFor = 5 * time.Second
	asker, err := client.New(cfg)
	if err != nil {
		return err
	}
	return errors.Join(asker.Transfer(ctx, c.IDs()[to]), asker.Close())
}

// ignoreDown ignores the error if the node isn't running, since another action may have crashed it.
func ignoreDown(l *lab.Lab, name string, err error) error {
	if err != nil && !l.Running(name) {
		return nil
	}
	return err
}
