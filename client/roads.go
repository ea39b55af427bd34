package client

import (
	"slices"
	"sync"
)

// A node answers a stream in order, so a call waits for all earlier calls on its lane. This file keeps senders that would
// delay others off the shared lanes.

const (
	// sharedCalls is the most calls that one workspace may have on the shared lanes. A call counts once more per callBytes.
	sharedCalls = 64
	callBytes   = 2 << 10
	// maxRoads limits the roads beside the shared one. Further senders share them.
	maxRoads = 32
)

// road has one lane, or one per address with Config.Spread. A lane connects when it is first used.
type road struct {
	lanes []*lane
	// owner is the workspace whose calls use the road, or "". users counts the calls, pumps and queues on it. roads.mu
	// guards both.
	owner string
	users int
}

// pick returns the lane with the fewest pending calls.
func (r *road) pick() *lane {
	best := r.lanes[0]
	for _, l := range r.lanes[1:] {
		if l.load.Load() < best.load.Load() {
			best = l
		}
	}
	return best
}

// demand is 0 for an unused road. A node may still be working through the events of callers who have given up.
func (r *road) demand() int {
	if r.users == 0 && slices.ContainsFunc(r.lanes, (*lane).hasCalls) {
		return 1
	}
	return r.users
}

// roads has all lanes of a client. It is safe for concurrent use.
type roads struct {
	c *Client
	// shared carries separate calls of Append. Nodes refuse its events above a workspace's rate, instead of slowing it down.
	shared *road

	mu      sync.Mutex // guards the fields below
	others  []*road
	owned   map[string]*road
	sharing map[string]int // the calls on the shared road, by workspace
	closed  bool
}

func newRoads(c *Client) *roads {
	all := &roads{c: c, owned: make(map[string]*road), sharing: make(map[string]int)}
	all.shared = all.newRoad()
	for _, l := range all.shared.lanes {
		l.shared = true
	}
	return all
}

func (all *roads) newRoad() *road {
	lanes := 1
	if all.c.cfg.Spread {
		lanes = len(all.c.endpoints)
	}
	r := new(road)
	for i := range lanes {
		start := (len(all.others) + i) % lanes
		r.lanes = append(r.lanes, &lane{c: all.c, start: start, wake: make(chan struct{}, 1), closed: all.closed})
	}
	return r
}

// ticket is one use of a road. Pass it to roads.leave afterwards.
type ticket struct {
	*road
	// workspace and calls say how a use of the shared road is counted.
	workspace string
	calls     int
}

// forCall returns the road for a separate call.
func (all *roads) forCall(k *call) ticket {
	workspace := workspaceOf(k)
	calls := 1 + len(k.frame)/callBytes
	all.mu.Lock()
	defer all.mu.Unlock()
	if all.owned[workspace] != nil || all.sharing[workspace] >= sharedCalls {
		return ticket{road: all.enter(workspace)}
	}
	all.sharing[workspace] += calls
	return ticket{all.shared, workspace, calls}
}

// own returns a workspace's own road, or one for the caller alone if workspace is "".
func (all *roads) own(workspace string) ticket {
	all.mu.Lock()
	defer all.mu.Unlock()
	return ticket{road: all.enter(workspace)}
}

// enter is own for a caller that holds all.mu. A workspace keeps its road until another sender finds it unused.
func (all *roads) enter(workspace string) *road {
	r := all.owned[workspace]
	if r == nil {
		r = all.leastUsed()
	}
	if r.demand() == 0 {
		delete(all.owned, r.owner)
		r.owner = workspace
		if workspace != "" {
			all.owned[workspace] = r
		}
	}
	r.users++
	return r
}

// leastUsed returns an unused road, unless there are maxRoads and all are in use.
func (all *roads) leastUsed() *road {
	unused := slices.ContainsFunc(all.others, func(r *road) bool { return r.demand() == 0 })
	if !unused && len(all.others) < maxRoads {
		all.others = append(all.others, all.newRoad())
	}
	return slices.MinFunc(all.others, func(a, b *road) int { return a.demand() - b.demand() })
}

// leave ends a use of a road.
func (all *roads) leave(t ticket) {
	all.mu.Lock()
	defer all.mu.Unlock()
	if t.road != all.shared {
		t.users--
		return
	}
	all.sharing[t.workspace] -= t.calls
	if all.sharing[t.workspace] == 0 {
		delete(all.sharing, t.workspace)
	}
}

// close refuses new calls on all lanes.
func (all *roads) close() {
	all.mu.Lock()
	defer all.mu.Unlock()
	all.closed = true
	for _, r := range append([]*road{all.shared}, all.others...) {
		for _, l := range r.lanes {
			l.close()
		}
	}
}
