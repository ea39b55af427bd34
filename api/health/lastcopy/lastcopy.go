// Package lastcopy decides whether a cluster can spare a member's data while its archive disagrees with the chain. It is
// pure. Rejoins, removals, the check before a stop and the status all ask it.
package lastcopy

import (
	"slices"

	"github.com/exonode/exonode/api"
)

// Member is what a member reports about itself.
type Member struct {
	ID string
	// Storage is nil if the member doesn't answer.
	Storage *api.StorageStatus
	// Leaving is set once its removal is recorded.
	Leaving bool
}

// Reason says why a node is AtRisk.
const Reason = "the archive disagrees with the chain, and no other node has all entries on its disk"

// AtRisk reports whether giving up a node's data could cost the last copy of an entry. The node needn't be in members.
//
// Any member's report of a disagreement counts. The faults that it lists don't limit the risk, since other objects may
// be wrong too. So only a member that has evicted nothing can stand in for the node.
func AtRisk(members []Member, id string) bool {
	var disagrees bool
	var evicted uint64
	for _, m := range members {
		if m.Storage != nil && m.Storage.Usage != nil {
			disagrees = disagrees || m.Storage.Usage.Archive.Disagreement() != nil
			evicted = max(evicted, m.Storage.Usage.Archived.Entries)
		}
	}
	if !disagrees || evicted == 0 {
		return false
	}
	standsIn := func(m Member) bool { return m.ID != id && !m.Leaving && HasFirst(m.Storage, evicted) }
	return !slices.ContainsFunc(members, standsIn)
}

// ArchiveOf returns what a node reports about its archive, which is empty if there is none. s may be nil.
func ArchiveOf(s *api.StorageStatus) *api.ArchiveStatus {
	if s == nil || s.Usage == nil || s.Usage.Archive == nil {
		return new(api.ArchiveStatus)
	}
	return s.Usage.Archive
}

// HasFirst reports whether a node is known to have the chain's first count entries on its own disk. s may be nil.
func HasFirst(s *api.StorageStatus, count uint64) bool {
	if s == nil || s.Usage == nil || s.Unrepaired > 0 || s.Forked != "" {
		return false
	}
	return s.Usage.Archived.Entries == 0 && s.Usage.Plain.Entries+s.Usage.Compressed.Entries >= count
}
