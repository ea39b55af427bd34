package chaos

import (
	"slices"
	"time"

	"github.com/exonode/exonode/chaos/history"
)

// Live is the answer to GET /v1/lab: what the console's Lab view shows.
type Live struct {
	// Now is the time on the supervisor's clock, which no fault shifts.
	Now time.Time `json:"now"`
	// Command is the start of this lab's shell commands, such as `exonode chaos`.
	Command string `json:"command"`
	// Nodes are the nodes that weren't removed from the cluster.
	Nodes []LiveNode `json:"nodes"`
	// Cut and Bad are those of history.Sample.
	Cut map[string][]string `json:"cut,omitempty"`
	Bad map[string][]string `json:"bad,omitempty"`
	// Faults are in effect, and Timeline is what happened. Both start with the oldest.
	Faults   []LiveFault `json:"faults"`
	Timeline []Moment    `json:"timeline"`
	Probes   Probes      `json:"probes"`
	// Recorded is the number of faults in the scenario.
	Recorded int `json:"recorded"`
}

// LiveNode is a node in Live.
type LiveNode struct {
	Name string `json:"name"`
	API  string `json:"api"`
	// State is leads, follows, leaderless, paused, down or silent (it runs, but doesn't answer).
	State  string `json:"state"`
	Leader string `json:"leader,omitempty"`
	Term   uint64 `json:"term,omitempty"`
	// Size is the number of entries in the node's chain.
	Size uint64 `json:"size,omitempty"`
	// Damaged reports that the node has damage that isn't known to be repaired.
	Damaged bool `json:"damaged,omitempty"`
	// States are the node's states during the last minute, starting with the oldest.
	States []StateSince `json:"states"`
}

// StateSince is a node's state, and when it began.
type StateSince struct {
	State string    `json:"state"`
	Since time.Time `json:"since"`
}

// LiveFault is a fault in effect.
type LiveFault struct {
	// ID is the argument of `heal` for this fault.
	ID int `json:"id"`
	// Action injects the fault again. Like Groups, it names nodes in place of selectors.
	Action string     `json:"action"`
	Verb   string     `json:"verb"`
	Groups [][]string `json:"groups"`
	Text   string     `json:"text"`
	Since  time.Time  `json:"since"`
	// Until is when the fault heals by itself, if it does.
	Until time.Time `json:"until,omitzero"`
	// Effect is that of LabFault.
	Effect *history.Effect `json:"effect,omitempty"`
}

// Moment is an item of the timeline.
type Moment struct {
	At time.Time `json:"at"`
	// Kind is fault, heal, election, node or writes.
	Kind string `json:"kind"`
	Text string `json:"text"`
	// Action is set for faults.
	Action string `json:"action,omitempty"`

	// nodes and did are the subject and the predicate of a moment of kind node.
	nodes []string
	did   string
}

// Kinds of moments.
const (
	momentFault    = "fault"
	momentHeal     = "heal"
	momentElection = "election"
	momentNode     = "node"
	momentWrites   = "writes"
)

// Probes describes the probe writes.
type Probes struct {
	On        bool   `json:"on"`
	Workspace string `json:"workspace"`
	// Unwatched reports that the probes were on, and stopped because no client was watching.
	Unwatched bool `json:"unwatched,omitempty"`
	// Problem says why probes have stopped, or why they can't be read back.
	Problem string `json:"problem,omitempty"`
	// Nodes counts the writes through each node that began after Since: the last fault or repair.
	Since time.Time         `json:"since,omitzero"`
	Nodes map[string]Counts `json:"nodes"`
	// Seconds counts the answers in each second of the last minute that had any.
	Seconds []Second `json:"seconds"`
	// Acknowledged counts all acknowledged writes since the lab started. Found of them were read
	// back from the chain, and Lost weren't in it. The others haven't been checked.
	Acknowledged int `json:"acknowledged"`
	Found        int `json:"found"`
	Lost         int `json:"lost"`
}

// Counts are the outcomes of probe writes.
type Counts struct {
	Acknowledged int `json:"acknowledged"`
	// Refused writes aren't in the chain. Unconfirmed ones got no answer in time, and may be.
	Refused     int `json:"refused"`
	Unconfirmed int `json:"unconfirmed"`
}

// Second is the Counts of one second.
type Second struct {
	At time.Time `json:"at"`
	Counts
}

// shown is how much of the past Live has.
const shown = time.Minute

// live returns the current state, and notes that a client is watching.
func (s *session) live() Live {
	s.notice()
	now := time.Now()
	out := Live{Now: now, Nodes: []LiveNode{}, Faults: []LiveFault{}, Probes: s.probes.report(now)}
	for _, a := range s.control.Active() {
		out.Faults = append(out.Faults, LiveFault{
			ID: a.ID, Action: a.resolved().String(), Verb: a.Verb, Groups: a.groups, Text: a.Text, Since: a.since, Until: a.Until,
			Effect: s.control.effects.Effect(a.ID),
		})
	}
	names, addrs := s.control.Members()
	damaged := s.control.Damaged()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.watch()
	out.Command = s.command
	out.Recorded = len(s.script.steps)
	out.Cut = s.timeline.last.Cut
	out.Bad = s.timeline.last.Bad
	out.Timeline = append([]Moment{}, s.timeline.moments...)
	for _, n := range s.timeline.last.Nodes {
		if i := slices.Index(names, n.Name); i >= 0 {
			out.Nodes = append(out.Nodes, LiveNode{
				Name: n.Name, API: addrs[i], State: stateOf(n), Leader: n.Leader, Term: n.Term, Size: n.Size, States: slices.Clone(s.timeline.states[n.Name]),
				Damaged: slices.Contains(damaged, n.Name),
			})
		}
	}
	return out
}
