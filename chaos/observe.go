package chaos

import (
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/exonode/exonode/chaos/history"
)

// This file finds out the nodes' ids and states, and which of them are members.

// Names returns the names of all nodes in the lab.
func (c *Controller) Names() []string {
	var names []string
	for _, n := range c.lab.Nodes() {
		names = append(names, n.Name)
	}
	return names
}

// Members returns the names and API addresses of all nodes that weren't removed from the cluster.
func (c *Controller) Members() (names, addrs []string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, n := range c.lab.Nodes() {
		if !c.gone[n.Name] {
			names = append(names, n.Name)
			addrs = append(addrs, n.API)
		}
	}
	return names, addrs
}

// members returns the names of Members. The caller holds c.mu.
func (c *Controller) members() []string {
	return slices.DeleteFunc(c.Names(), func(n string) bool { return c.gone[n] })
}

// Gone returns the names of the nodes that were removed from the cluster.
func (c *Controller) Gone() []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Sorted(maps.Keys(c.gone))
}

// settle updates Members from the cluster's own configuration. A node with an unknown id counts as
// a member. So does a damaged node, which may be between two ids.
func (c *Controller) settle(ctx context.Context) error {
	if err := c.identify(ctx); err != nil {
		return err
	}
	c.sample(ctx) // notices new ids
	members, err := c.configuration(ctx)
	if err != nil {
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	clear(c.gone)
	for name, id := range c.ids {
		if suffrageOf(members, id) == "none" && !c.damaged(name) {
			c.gone[name] = true
		}
	}
	c.noticeCopies()
	return nil
}

// IDs returns the known node ids by the names in the lab.
func (c *Controller) IDs() map[string]string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return maps.Clone(c.ids)
}

// identify gets the ids of the nodes that answer.
func (c *Controller) identify(ctx context.Context) error {
	var names, addrs []string
	known := c.IDs()
	for _, n := range c.lab.Nodes() {
		if known[n.Name] == "" {
			names = append(names, n.Name)
			addrs = append(addrs, n.API)
		}
	}
	answers := statuses(ctx, c.client(), addrs)
	c.mu.Lock()
	defer c.mu.Unlock()
	for i, s := range answers {
		if s.NodeID != "" {
			c.ids[names[i]] = s.NodeID
		}
	}
	if len(c.ids) == 0 {
		return errors.New("no node answers")
	}
	return nil
}

// Sample returns the current state of the lab.
func (c *Controller) Sample(ctx context.Context) history.Sample {
	_ = c.identify(ctx) // the sample shows who doesn't answer
	return c.sample(ctx)
}

// sample is Sample for the nodes with known ids.
func (c *Controller) sample(ctx context.Context) history.Sample {
	nodes := c.lab.Nodes()
	s := history.Sample{Nodes: make([]history.NodeSample, len(nodes))}
	addrs := make([]string, len(nodes))
	c.mu.Lock()
	before := maps.Clone(c.ids)
	for i, n := range nodes {
		out := &s.Nodes[i]
		runs := c.lab.Running(n.Name)
		paused := c.paused(n.Name)
		out.Name = n.Name
		out.Up = runs && !paused
		out.Paused = runs && paused
		if out.Up {
			addrs[i] = n.API
		}
	}
	c.effects.Draw(&s, append(c.Names(), App))
	c.mu.Unlock()
	answers := statuses(ctx, c.client(), addrs)
	for i, answer := range answers {
		if was := before[nodes[i].Name]; was != "" && answer.NodeID != "" && answer.NodeID != was {
			c.rejoined(nodes[i].Name, was, answer.NodeID)
		}
	}
	names := make(map[string]string)
	for name, id := range c.IDs() {
		names[id] = name
	}
	for i, answer := range answers {
		if answer.State == "Leader" { // it may share its id with a clone
			names[answer.NodeID] = nodes[i].Name
		}
	}
	note(s.Nodes, answers, names)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.leader = leaderOf(s)
	return s
}
