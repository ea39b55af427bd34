package chaos

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/exonode/exonode/chaos/history"
	"github.com/exonode/exonode/internal/timing/wait"
)

// resolve finds the nodes that an action's selectors currently mean, and rejects actions that would
// have no effect on them. leader is the current leader, if a selector needs it. The caller holds
// c.mu.
func (c *Controller) resolve(a *Action, leader string) (groups [][]string, err error) {
	if err := c.divide(a); err != nil {
		return nil, err
	}
	for _, g := range a.Groups {
		var names []string
		for _, selector := range g {
			picked, err := c.pick(selector, leader, append(slices.Concat(groups...), names...))
			if err != nil {
				return nil, err
			}
			names = append(names, picked...)
		}
		groups = append(groups, names)
	}
	switch a.Verb {
	case "partition":
		err = overlap(groups, false)
	case "isolate":
		if others := without(c.members(), groups[0]); len(others) == 0 {
			err = errNoOthers
		}
	case "oneway", "slow", "drop", "reorder", "throttle":
		if len(groups) == 2 && len(nodesOf(groups)) < 2 {
			err = errToItself
		}
	}
	if err != nil {
		return nil, fmt.Errorf("%w: %s: %w", ErrAction, a, err)
	}
	return groups, nil
}

// divide selects a minority if an action needs one, or needs a majority and there was no minority
// before. It never does so for start, which refers to the last minority.
func (c *Controller) divide(a *Action) error {
	selectors := slices.Concat(a.Groups...)
	anew := slices.Contains(selectors, Minority)
	if !anew && !slices.Contains(selectors, Majority) {
		return nil
	}
	all := c.members()
	kept := len(all) - len(without(all, c.minority))
	drawn := kept > 0 && 2*kept < len(all)
	switch most := (len(all) - 1) / 2; {
	case a.Verb == "start" && c.minority == nil:
		return fmt.Errorf("%w: no minority was selected before; name the nodes to start, or use all", ErrAction)
	case a.Verb == "start", drawn && !anew:
	case most == 0 && anew:
		return fmt.Errorf("%w: %d nodes have no minority", ErrAction, len(all))
	case most == 0:
		c.minority = nil // with two nodes, the majority is both
	default:
		c.rand.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
		sound := without(all, c.damagedNodes())
		all = append(without(all, sound), sound...) // a damaged node counts as down already
		c.minority = all[:1+c.rand.IntN(most)]
	}
	return nil
}

// without returns the elements of all that aren't in some.
func without(all, some []string) []string {
	return slices.DeleteFunc(slices.Clone(all), func(n string) bool { return slices.Contains(some, n) })
}

// pick resolves one selector. A random selector never picks a node that the action
// has already taken.
func (c *Controller) pick(selector, leader string, taken []string) ([]string, error) {
	all := c.members()
	free := without(all, taken)
	one := func(from []string) ([]string, error) {
		if len(from) == 0 {
			return nil, fmt.Errorf("%w: no node is left for %s", ErrAction, selector)
		}
		return []string{from[c.rand.IntN(len(from))]}, nil
	}
	switch selector {
	case Leader:
		return []string{leader}, nil
	case Follower:
		return one(without(free, []string{leader}))
	case Any:
		return one(free)
	case All:
		return all, nil
	case App:
		return []string{App}, nil
	case Minority:
		return c.minority, nil
	case Majority:
		return without(all, c.minority), nil
	}
	if !slices.Contains(all, selector) {
		return nil, fmt.Errorf("%w: there is no node %q; use %s, or %s", ErrAction, selector, strings.Join(all, ", "), strings.Join(selectors, ", "))
	}
	return []string{selector}, nil
}

// leaderFor returns the leader if an action needs it. If there is none, it calls begun and waits
// for one.
func (c *Controller) leaderFor(ctx context.Context, a *Action, begun func()) (string, error) {
	if all := slices.Concat(a.Groups...); !slices.Contains(all, Leader) && !slices.Contains(all, Follower) {
		return "", nil
	}
	if leader := leaderOf(c.sample(ctx)); leader != "" {
		return leader, nil
	}
	begun()
	return c.waitLeader(ctx)
}

// waitLeader waits until there is a leader.
func (c *Controller) waitLeader(ctx context.Context) (string, error) {
	if leader := c.awaitLeader(ctx); leader.Leads {
		return leader.Name, nil
	}
	return "", errNoLeader
}

// awaitLeader returns the leader's sample, or the zero value if there is none within leaderLimit.
func (c *Controller) awaitLeader(ctx context.Context) history.NodeSample {
	ctx, cancel := context.WithTimeout(ctx, leaderLimit)
	defer cancel()
	for {
		if leader := leaderIn(c.sample(ctx)); leader.Leads || !wait.For(ctx, leaderEvery) {
			return leader
		}
	}
}

// leaderOf returns the name of the node that claims to lead in the newest term, or "".
func leaderOf(s history.Sample) string { return leaderIn(s).Name }

func leaderIn(s history.Sample) (best history.NodeSample) {
	for _, n := range s.Nodes {
		if n.Leads && n.Term >= best.Term {
			best = n
		}
	}
	return best
}
