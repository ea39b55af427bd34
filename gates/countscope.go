package gates

import (
	"strings"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
)

// WorkspaceCountRules makes a policy that comes into force under it count each workspace's events apart. A verdict records
// the counts that rules read, and a customer must not learn from them what other customers did.
const WorkspaceCountRules = 7

// countScope has the keys of the counters that rules read for an event.
type countScope struct {
	// own is the key for rate and first_time, and all that for rate_all. The key "" counts everything at the gate.
	own, all string
	gate     string
}

// countScopeOf is part of the fold, so it is frozen.
func (s *State) countScopeOf(workspace, principal, gate string) countScope {
	if !s.countsPerWorkspace || workspace == catalog.SystemWorkspace {
		return countScope{own: principal, gate: gate}
	}
	scope := countScope{own: s.meter.last.keyOf(workspace, principal), gate: gate}
	// rate_all is how a policy's author asks for all workspaces. But at these gates, the built-in policies read it.
	switch gate {
	case catalog.GateMeshConnect, catalog.GateMeshDisconnect, catalog.GateGovernanceAmend, catalog.GateChainEmergency:
		scope.all = workspace + "\x00"
	}
	return scope
}

// lastCounter identifies the counter of the newest event that was counted per workspace. Each event needs its key and shard
// several times, and usually has those of its predecessor.
type lastCounter struct {
	workspace, principal string
	key, gate            string
	shard                int
}

// keyOf returns the key of a principal in a workspace.
func (l *lastCounter) keyOf(workspace, principal string) string {
	if l.key != "" && l.workspace == workspace && l.principal == principal {
		return l.key
	}
	return workspace + "\x00" + principal // no principal has that character
}

func (l *lastCounter) is(key, gate string) bool { return l.key != "" && l.key == key && l.gate == gate }

func (l *lastCounter) shardOf(key, gate string) int {
	if l.is(key, gate) {
		return l.shard
	}
	return shardOf(key, gate)
}

// remember copies the gate, and takes the other strings from the key, since the caller's may be parts of a large request.
func (l *lastCounter) remember(key, gate string) {
	if l.is(key, gate) {
		return
	}
	workspace, principal, found := strings.Cut(key, "\x00")
	if !found {
		return
	}
	l.workspace = workspace
	l.principal = principal
	l.key = key
	if l.gate != gate {
		l.gate = strings.Clone(gate)
	}
	l.shard = shardOf(key, gate)
}

// CountingPerWorkspace returns a trial's state that counts as an amendment would from WorkspaceCountRules on.
func (s State) CountingPerWorkspace() State {
	s.countsPerWorkspace = true
	return s
}

// SplitsCounts reports whether the policy in force counts all workspaces together, but an amendment would count them apart.
func (s State) SplitsCounts() bool {
	return s.Rules() >= WorkspaceCountRules && s.Counts() && !s.countsPerWorkspace
}

// CountIn counts a principal's event that has reached a gate. For a permit, the workspace is that of its operation.
// owner may be nil, and time must not go back.
func (s *State) CountIn(owner *Owner, workspace, principal, gate string, time int64) {
	if !s.Counts() {
		return
	}
	scope := s.countScopeOf(workspace, principal, gate)
	s.meter.last.remember(scope.own, gate)
	s.meter.count(owner, scope, minuteOf(time))
}

// StandsIn reports whether a count in a verdict is still correct for an event of a principal that
// comes to a gate now. It accepts counts that this version doesn't know: they are checked when
// the chain is replayed.
func (s *State) StandsIn(c chain.Count, workspace, principal, gate string, time int64) bool {
	v, known := s.meter.value(c.Name, s.countScopeOf(workspace, principal, gate), minuteOf(time))
	return !known || v == c.Value
}
