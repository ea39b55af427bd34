//level:full

package lastcopy

import (
	"fmt"
	"testing"

	"github.com/exonode/exonode/api"
)

// TestAtRisk describes each member by a letter, and asks about the first.
func TestAtRisk(t *testing.T) {
	report := func(local, evicted uint64, problem string) *api.StorageStatus {
		return &api.StorageStatus{Usage: &api.DiskUsage{
			Plain: api.Tier{Entries: local}, Archived: api.Tier{Entries: evicted},
			Archive: &api.ArchiveStatus{Problems: []api.ArchiveProblem{{Kind: problem}}},
		}}
	}
	whole := report(100, 0, "")
	kinds := map[rune]Member{
		'w': {Storage: whole},
		'W': {Storage: report(100, 0, api.ArchiveObject)},
		'e': {Storage: report(40, 60, "")},
		'E': {Storage: report(40, 60, api.ArchiveObject)},
		'H': {Storage: report(40, 60, api.ArchiveHistory)},
		'u': {Storage: report(40, 60, api.ArchiveUnavailable)},
		'o': {Storage: report(40, 60, api.ArchiveOwner)},
		'b': {Storage: report(10, 0, "")}, // behind
		'l': {Storage: whole, Leaving: true},
		'd': {Storage: &api.StorageStatus{Usage: whole.Usage, Unrepaired: 1}},
		'f': {Storage: &api.StorageStatus{Usage: whole.Usage, Forked: "why"}},
		'?': {Storage: new(api.StorageStatus)}, // an older build
		'-': {},
	}
	for members, want := range map[string]bool{
		"wee": false, "wuu": false, "woo": false, "W": false, "WWW": false, "-WW": false, "EEw": false, "wEW": false,
		"E": true, "wEe": true, "Wee": true, "eeH": true, "-Ee": true,
		"wEb": true, "wEl": true, "wEd": true, "wEf": true, "wE?": true, "wE-": true,
	} {
		var list []Member
		for i, kind := range members {
			list = append(list, kinds[kind])
			list[i].ID = fmt.Sprint(i)
		}
		if got := AtRisk(list, "0"); got != want {
			t.Errorf("%s: got %t, want %t", members, got, want)
		}
	}
}
