package runs

import (
	"slices"

	"github.com/hashicorp/raft"
)

// Accusation is a peer's word that bars this node. A barred node stores its accusations as JSON.
type Accusation struct {
	// Server is the accuser, and Run its process. Mark is this node's mark of the accuser from before they met.
	Server raft.ServerID `json:"server"`
	Run    Mark          `json:"run"`
	Mark   Mark          `json:"mark"`
	// Moved is set if the accuser passed only because no other process answered for its node. It may be a copy.
	Moved bool `json:"moved,omitempty"`
	// Rival is the address of another process with this node's identity, or "".
	Rival string `json:"rival,omitempty"`
}

// Accusations has one accusation per accuser.
type Accusations []Accusation

// With returns a copy of the list with a new accusation, and whether the copy differs. It merges two accusations by the
// same member. The result is Moved only if both are, and has the first Rival.
func (all Accusations) With(a Accusation) (Accusations, bool) {
	i := slices.IndexFunc(all, func(old Accusation) bool { return old.Server == a.Server })
	if i < 0 {
		return append(slices.Clone(all), a), true
	}
	old := all[i]
	next := old
	next.Moved = old.Moved && a.Moved
	if old.Rival == "" {
		next.Rival = a.Rival
	}
	all = slices.Clone(all)
	all[i] = next
	return all, next != old
}

// Refutable reports whether all accusers may still turn out to be copies. It is false for an empty list, whose accusers
// are unknown.
func (all Accusations) Refutable() bool {
	final := func(a Accusation) bool { return !a.Moved || a.Mark.Addr == "" }
	return len(all) > 0 && !slices.ContainsFunc(all, final)
}

// Rival returns the address of another process with this node's identity, or "".
func (all Accusations) Rival() string {
	for _, a := range all {
		if a.Rival != "" {
			return a.Rival
		}
	}
	return ""
}

// Testimony is what a process has answered at the address at which this node last counted its member. The zero value
// is silence.
type Testimony struct {
	// Run is the ID of the process.
	Run string
	// Continues is set if its disk has what this node has seen of the member.
	Continues bool
	// FollowsAccuser is set if it is the process that has accused this node, or a later one on the same disk.
	FollowsAccuser bool
	// Accuses is set if it has seen more of this node than this node's disk has.
	Accuses bool
}

// clears reports whether the member that this node knew has nothing against it.
func (t Testimony) clears() bool { return t.Continues && !t.FollowsAccuser && !t.Accuses }

// Refuted reports whether all accusers are proven to be copies. testimonies has an entry for each accuser, and for each
// other voter.
func (all Accusations) Refuted(testimonies map[raft.ServerID]Testimony) bool {
	if !all.Refutable() {
		return false
	}
	unanimous := true
	for _, t := range testimonies {
		if t.Accuses {
			return false
		}
		unanimous = unanimous && t.clears()
	}
	for _, a := range all {
		t := testimonies[a.Server]
		if !t.clears() {
			return false
		}
		// A process that ran both before and after the accuser is proof by itself. A later one might run on an old
		// snapshot, like this node. The other voters would know that.
		outlived := t.Run == a.Mark.ID
		if !outlived && !unanimous {
			return false
		}
	}
	return true
}
