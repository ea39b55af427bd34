package node

import (
	"encoding/json"
	"slices"
	"strings"

	"github.com/exonode/exonode/gates/operations"
	"github.com/exonode/exonode/node/acts"
)

// This file decides which permit covers which member's rotation of keys. It does no I/O.

// keyChange is one rotation of a member's keys, as approvers see it. It names the keys that it replaces, so it
// can happen only once.
type keyChange struct {
	CosignKey string `json:"cosign_key"`
	Name      string `json:"name"`
	NodeID    string `json:"node_id"`
	Rotation  int    `json:"rotation"`
}

// keyIntent returns the operation that makes one or more changes.
func keyIntent(changes ...keyChange) acts.Intent {
	var names []string
	for _, c := range changes {
		names = append(names, c.Name)
	}
	slices.Sort(names)
	in := acts.Intent{
		Name:      operations.NodeKeys,
		Arguments: map[string]any{"action": "replace the identity and cosigning keys of " + strings.Join(names, ", ")},
		Result:    map[string]string{"cosign_proof": ""}, // the node's own entry has the new keys
	}
	if len(changes) > 1 {
		in.Subject = operations.Members(len(changes))
		in.Arguments["members"] = changes
		in.Result["node_id"] = ""
		in.Result["cosign_key"] = ""
		return in
	}
	c := changes[0]
	in.Subject = c.Name
	in.Arguments["name"] = c.Name
	in.Arguments["node_id"] = c.NodeID
	in.Arguments["rotation"] = c.Rotation
	in.Arguments["cosign_key"] = c.CosignKey
	return in
}

// keyChangesIn is the inverse of keyIntent. It returns nil for other arguments.
func keyChangesIn(arguments []byte) []keyChange {
	var read struct {
		keyChange
		Members []keyChange `json:"members"`
	}
	if json.Unmarshal(arguments, &read) != nil || read.NodeID == "" {
		return read.Members
	}
	return []keyChange{read.keyChange}
}

// keyMember is a member whose keys a caller wants replaced.
type keyMember struct {
	// change is the member's next rotation. If earlier is set, it is the one that an earlier call has begun.
	change  keyChange
	earlier bool
	// progress is unknown if err is set.
	progress keyProgress
	err      error
}

// keyRotation is what a call does under one permit.
type keyRotation struct {
	// changes are all that the permit covers. members are those of them that the caller has named.
	changes []keyChange
	members []*keyMember
}

// newRotation returns the rotation that makes the next change of each member.
func newRotation(members ...*keyMember) keyRotation {
	r := keyRotation{members: members}
	for _, m := range members {
		r.changes = append(r.changes, m.change)
	}
	return r
}

// underPermits returns the rotations that the caller's open permits cover, and the reachable members that need a new one.
//
// A permit for several members can be left half used. While the caller names a member that is still to do, the
// others count as done. So repeating a command rotates no member twice, and opens no further request.
func underPermits(members []*keyMember, permits []acts.OpenOperation) (covered []keyRotation, rest []*keyMember) {
	rest = slices.Clone(members)
	for _, permit := range slices.Backward(permits) {
		r := keyRotation{changes: keyChangesIn(permit.Arguments)}
		done := make(map[*keyMember]keyChange)
		unfinished := false
		for _, c := range r.changes {
			i := slices.IndexFunc(rest, func(m *keyMember) bool { return m.change.NodeID == c.NodeID })
			if i < 0 {
				continue
			}
			m := rest[i]
			sameKey := m.change.CosignKey == c.CosignKey
			switch {
			case m.err != nil:
				unfinished = unfinished || sameKey
			case sameKey && m.change.Rotation == c.Rotation:
				unfinished = true
				r.members = append(r.members, m)
			case permit.Started && m.progress.Rotations >= c.Rotation:
				done[m] = c
				r.members = append(r.members, m)
			}
		}
		if !unfinished || r.members == nil {
			continue
		}
		for m, c := range done {
			m.change = c
			m.earlier = true
		}
		covered = append(covered, r)
		rest = slices.DeleteFunc(rest, func(m *keyMember) bool { return slices.Contains(r.members, m) })
	}
	return covered, slices.DeleteFunc(rest, func(m *keyMember) bool { return m.err != nil })
}
