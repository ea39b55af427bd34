package backupreports

import (
	"maps"
	"slices"

	"github.com/exonode/exonode/api"
)

// A record has only the last single backup, and a restored cluster has no record at all. So an erasure's confirmation
// keeps what was known at its time, and later backups needn't hide the earlier ones.

// maxOvertaken limits report.Overtaken. Beyond it, the oldest are forgotten.
const maxOvertaken = 1000

// Known is the part of a record that the chain keeps with an erasure's confirmation.
type Known struct {
	// Single is the last single backup, or nil.
	Single *Single `json:"single,omitempty"`
	// Locations are those of the following backups, including the unfollowed ones.
	Locations []string `json:"locations,omitempty"`
}

// Single is the report of a single backup. At is in Unix nanoseconds.
type Single struct {
	At      int64  `json:"at,string"`
	Epoch   uint64 `json:"epoch"`
	Entries uint64 `json:"entries"`
}

// Known returns what to keep with a confirmation.
func (known Record) Known() (k Known) {
	for _, location := range slices.Sorted(maps.Keys(known)) {
		if location == "" {
			r := known[location]
			k.Single = &Single{At: r.At, Epoch: r.Epoch, Entries: r.Entries}
		} else {
			k.Locations = append(k.Locations, location)
		}
	}
	return k
}

// Overtake notes that the single backup in some news had passed its last entry before a redaction. It may have that
// redaction's payload, although it was reported afterwards.
func (known Record) Overtake() {
	if r, ok := known[""]; ok {
		r.Overtaken = []uint64{r.Entries}
		known[""] = r
	}
}

func joinSizes(a, b []uint64) []uint64 {
	all := slices.Concat(a, b)
	slices.Sort(all)
	all = slices.Compact(all)
	return all[max(0, len(all)-maxOvertaken):]
}

// accountsFor reports whether the record's own reports cover all earlier backups that may have an erasure's payloads.
func (known Record) accountsFor(e Erasure) bool {
	if e.Then == nil {
		return !e.Restored
	}
	if s := e.Then.Single; s != nil {
		single := report{BackupReport: api.BackupReport{Epoch: s.Epoch, Entries: s.Entries}, At: s.At}
		if !single.endedBefore(e) && !known[""].isDeleted(s.At) {
			return false
		}
	}
	forgotten := func(location string) bool { return known[location].Location == "" }
	return !e.Restored || !slices.ContainsFunc(e.Then.Locations, forgotten)
}

// ranDuring reports whether a single backup may have read an erasure's first entry, but not its last redaction.
func (r report) ranDuring(e Erasure) bool {
	between := func(size uint64) bool { return size > e.First && size <= e.Last }
	unknown := r.Entries == 0 || !e.shares(r.Epoch)
	return unknown || between(r.Entries) || slices.ContainsFunc(r.Overtaken, between)
}
