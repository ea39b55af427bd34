package chaos

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/exonode/exonode/chaos/history"
)

// This file reads what a step expects, and notes it during a run. Package check decides whether it happened.

// Expected lists what must happen during a step's fault, such as "new leader" or "no writes on n1,n2".
type Expected []string

// UnmarshalYAML implements yaml.Unmarshaler. A single expectation needs no list.
func (e *Expected) UnmarshalYAML(n *yaml.Node) error {
	if n.Kind == yaml.ScalarNode {
		*e = Expected{n.Value}
		return nil
	}
	return n.Decode((*[]string)(e))
}

// expected is one parsed expectation.
type expected struct {
	want history.Want
	// on has the names of nodes. If the expectation repeats a group of its action, group is that one's position, from 1.
	on    []string
	group int
}

// needsTime reports whether a fault may be too short for the expectation.
func (e expected) needsTime() bool {
	return e.want == history.WantWrites || e.want == history.WantNewLeader
}

// parse parses the expectations of an action in a cluster of some nodes.
func (e Expected) parse(a *Action, nodes int) (list []expected, err error) {
	if len(e) > 0 && (!a.lasts() || a.killsApp()) {
		return nil, fmt.Errorf("an expectation needs a fault of the cluster that lasts, but %q is none", a)
	}
	for _, text := range e {
		words, on, limited := strings.Cut(strings.Join(strings.Fields(text), " "), " on ")
		one := expected{want: history.Want(words)}
		known := slices.Contains([]history.Want{history.WantWrites, history.WantNoWrites, history.WantNewLeader, history.WantSameLeader}, one.want)
		if !known || limited && one.want != history.WantNoWrites {
			return nil, fmt.Errorf("%q is invalid; use writes, no writes, no writes on NODES, new leader or same leader", text)
		}
		if limited {
			one.on = strings.Split(strings.ReplaceAll(on, ", ", ","), ",")
			one.group = 1 + slices.IndexFunc(a.Groups, func(g []string) bool { return slices.Equal(g, one.on) && !slices.Contains(g, App) })
		}
		if one.group == 0 && slices.ContainsFunc(one.on, func(name string) bool { return !isNode(name, nodes) }) {
			return nil, fmt.Errorf("%q: name nodes of the cluster, such as n1,n2, or repeat a group of nodes from do", text)
		}
		list = append(list, one)
	}
	return list, nil
}

// isNode reports whether a name is that of one of n nodes.
func isNode(name string, n int) bool {
	number := nodeNumber(name)
	return number > 0 && number <= n
}

// awaited is an expectation about the controller's fault with an ID. That is 0 if the fault didn't happen.
type awaited struct {
	history.Expectation
	active int
}

// leadership returns the leader before a step, if the step expects something of it. Like an action, it calls begun if it
// has to wait for one.
func (r *run) leadership(ctx context.Context, p Planned, begun func()) history.NodeSample {
	aboutLeader := func(e expected) bool { return e.want == history.WantNewLeader || e.want == history.WantSameLeader }
	if !slices.ContainsFunc(p.expected, aboutLeader) {
		return history.NodeSample{}
	}
	if leader := leaderIn(r.control.Sample(ctx)); leader.Leads {
		return leader
	}
	begun()
	return r.control.awaitLeader(ctx)
}

// expect notes a step's expectations. act is nil if its fault didn't happen.
func (r *run) expect(p Planned, act *Active, before history.NodeSample) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, e := range p.expected {
		a := awaited{Expectation: history.Expectation{Want: e.want, On: e.on, Fault: p.Action.String(), Leader: before.Name, Term: before.Term}}
		if act != nil {
			a.active = act.ID
			a.Fault = act.Text
			if e.group > 0 {
				a.On = act.groups[e.group-1]
			}
		}
		r.awaited = append(r.awaited, a)
	}
}
