package chaos

import (
	"cmp"
	"context"
	"slices"
	"time"
)

// This file lets a saved scenario hit the same roles again. A person who cuts off n3 while it leads means the
// leader, and one who cuts off n2 means a follower. Another run has another leader, so the names must move.

// steadyFor is how long a fault of the leader makes it uncertain who leads.
const steadyFor = 2 * time.Second

// steadyLeader returns the leader at the last sample, or "" if a new fault may be deposing it. The caller holds c.mu.
func (c *Controller) steadyLeader() string {
	deposes := func(a *Active) bool {
		harsh := a.link().Cut || a.Verb == "kill" || a.Verb == "pause"
		return harsh && time.Since(a.since) < steadyFor && slices.Contains(a.Nodes, c.leader)
	}
	if slices.ContainsFunc(c.active, deposes) {
		return ""
	}
	return c.leader
}

// currentLeader is steadyLeader after a new sample.
func (c *Controller) currentLeader(ctx context.Context) string {
	c.sample(ctx)
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.steadyLeader()
}

// renamed returns an action with other words for its nodes.
func (a Action) renamed(name func(string) string) Action {
	a.Groups = slices.Clone(a.Groups)
	for i, group := range a.Groups {
		a.Groups[i] = renameAll(group, name)
	}
	return a
}

func renameAll(names []string, name func(string) string) (renamed []string) {
	for _, n := range names {
		renamed = append(renamed, name(n))
	}
	return renamed
}

// byRole returns an action that says "leader" if it concerns the leader alone. Beside other names, the leader keeps
// its name, so that the groups can't overlap in a replay.
func byRole(a Action, leader string) Action {
	alone := slices.Equal(without(slices.Concat(a.Groups...), []string{App, All}), []string{leader})
	return a.renamed(func(name string) string {
		if alone && name == leader {
			return Leader
		}
		return name
	})
}

// recasting maps the names in a scenario to the nodes of a run. The zero value maps each name to itself.
type recasting struct{ nodes map[string]string }

func (r *recasting) node(name string) string { return cmp.Or(r.nodes[name], name) }

// apply returns a step with the nodes that its names stand for. leader is the node that leads now, or "".
func (r *recasting) apply(c *Controller, p Planned, leader string) Planned {
	if p.leader != "" && leader != "" && c.alike(r.node(p.leader), leader) {
		r.swap(p.leader, leader, c.Names())
	}
	p.Action = p.renamed(r.node)
	p.expected = slices.Clone(p.expected)
	for i := range p.expected {
		p.expected[i].on = renameAll(p.expected[i].on, r.node)
	}
	return p
}

// swap makes a name stand for a node. The name that stood for that node gets the other one.
func (r *recasting) swap(name, node string, all []string) {
	if r.nodes == nil {
		r.nodes = make(map[string]string)
	}
	other := all[slices.IndexFunc(all, func(n string) bool { return r.node(n) == node })]
	r.nodes[other], r.nodes[name] = r.node(name), node
}

// alike reports whether two members have the same part in all current faults and snapshots. Otherwise they can't swap their
// names, or a later step would miss the node that an earlier one has hit.
func (c *Controller) alike(a, b string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	differ := func(group []string) bool { return slices.Contains(group, a) != slices.Contains(group, b) }
	inFault := func(act *Active) bool { return slices.ContainsFunc(act.groups, differ) }
	inSnapshot := func(s *snapshot) bool { return s.Blank(a) != s.Blank(b) }
	return !differ(c.members()) && !slices.ContainsFunc(c.active, inFault) && !slices.ContainsFunc(c.snapshots, inSnapshot)
}
