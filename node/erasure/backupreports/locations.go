package backupreports

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/exonode/exonode/api"
)

// This file tells apart the backups that have the same path, such as /backups on two hosts. It goes by what they hold,
// since a container's host name changes whenever it is recreated.

// at returns the reports for a path, oldest first.
func (known Record) at(path string) []report {
	all := slices.SortedFunc(maps.Values(known), compare)
	return slices.DeleteFunc(all, func(r report) bool { return r.path() != path })
}

// place returns a report under the name of the backup that it continues, or under a new one. It then warns of any others.
func (known Record) place(r api.BackupReport, now time.Time) (next report, warning string) {
	next.BackupReport = r
	others := known.at(r.Location)
	if r.Findings == nil || len(others) == 0 {
		return next, ""
	}
	for _, matches := range []func(report) bool{next.followsDirectly, next.mayFollow, next.sameWriter, report.saysNothing} {
		if i := slices.IndexFunc(others, matches); i >= 0 {
			next.Location = others[i].Location
			next.Path = others[i].Path
			if r.Entries == 0 { // a restarted writer only knows when the chain last grew
				next.AgeSeconds = min(r.AgeSeconds, others[i].age(now).Seconds())
			}
			return next, ""
		}
	}
	for number := 2; known[next.Location].Location != ""; number++ {
		next.Path = r.Location
		next.Location = fmt.Sprintf("%s #%d", r.Location, number)
	}
	if slices.ContainsFunc(others, func(r report) bool { return !r.Ended }) {
		warning = fmt.Sprintf("the cluster knows of another backup in %s, with other contents. "+
			"That is fine if another host writes it. Otherwise, check that the share is mounted.", r.Location)
	}
	return next, warning
}

// saysNothing reports whether a report has nothing by which to recognise its backup.
func (r report) saysNothing() bool { return r.Findings == nil }

// followsDirectly reports whether a report continues at the very part at which an earlier one has ended.
func (r report) followsDirectly(earlier report) bool {
	if earlier.saysNothing() {
		return false
	}
	tip := earlier.Findings.Tip
	series, _, _ := strings.Cut(tip, "/")
	return r.holds(series) && (tip == r.Findings.Earlier || tip == r.Findings.Tip)
}

// sameWriter reports whether one process has sent both reports, even if the location has lost all it had.
func (r report) sameWriter(earlier report) bool {
	if earlier.saysNothing() {
		return false
	}
	return r.Findings.Earlier != "" && r.Findings.Earlier == cmp.Or(earlier.Findings.Tip, earlier.Findings.Earlier)
}

// mayFollow reports whether a location still has all that an earlier report has named. A copy that another writer
// continues has the same series, but falls behind, or has other parts.
func (r report) mayFollow(earlier report) bool {
	if earlier.saysNothing() {
		return false
	}
	series := earlier.series()
	before, _, _ := strings.Cut(earlier.Findings.Tip, "/")
	if before == "" { // it was damaged
		return len(series) == 0 || slices.ContainsFunc(series, func(s api.BackupSeries) bool { return r.holds(s.ID) })
	}
	if now, _, _ := strings.Cut(r.Findings.Tip, "/"); now == before {
		return r.Findings.Parts > earlier.Findings.Parts
	}
	return r.holds(before)
}

// toEnd returns the backups at a path that have stopped, or else the one that has been silent for longest.
func (known Record) toEnd(path string, now time.Time) []report {
	all := known.at(path)
	if path == "" || len(all) == 0 {
		return nil
	}
	open := slices.DeleteFunc(slices.Clone(all), func(r report) bool { return r.Ended })
	if len(open) == 0 {
		return all[:1]
	}
	stopped := slices.DeleteFunc(slices.Clone(open), func(r report) bool { return !r.stopped(now) })
	if len(stopped) == 0 {
		return open[:1]
	}
	return stopped
}
