// Package backupreports says what a cluster knows from the reports of backups: their state, and when they will have lost an
// erased payload. The reports inform people, and must not decide that data is spare. It does no I/O. Decision 29 has the reasons.
package backupreports

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/api/health"
)

// maxLocations limits the record. Beyond it, the location with the oldest report is forgotten.
const maxLocations = 64

// Record has the last report for each backup, by its Location. Backups that don't follow the chain have the location "".
type Record map[string]report

type report struct {
	api.BackupReport
	// Serial orders the reports, even if a clock is set back.
	Serial uint64 `json:"serial"`
	// At is when the report arrived, in Unix nanoseconds.
	At int64 `json:"at"`
	// Path is the location as the writer names it. It is empty unless Location has a number added, as in "/backups #2".
	Path string `json:"path,omitempty"`
	// Promised has the earliest date that an erasure has given for each series, by ID.
	Promised map[string]time.Time `json:"promised,omitempty"`
	// Overtaken has the sizes of the single backups that a redaction overtook while they ran, in ascending order.
	Overtaken []uint64 `json:"overtaken,omitempty"`
	// Deleted is the time up to which an operator has deleted the location's backups, in Unix nanoseconds, or 0.
	Deleted int64 `json:"deleted,omitempty"`
	// Replicated is the time of the last report that the store replicates the location, in Unix nanoseconds, or 0.
	Replicated int64 `json:"replicated,omitempty"`
	// Checks has the last verification for each name.
	Checks checks `json:"checks,omitempty"`
	// Lost has the series that have vanished. Accepted is the Serial up to which an operator has accepted that.
	Lost     []lostSeries `json:"lost,omitempty"`
	Accepted uint64       `json:"accepted,omitempty"`
	// Confirmed is the Serial of the last piped backup that is known to be stored. Stored is the last backup before a
	// piped one that counts.
	Confirmed uint64  `json:"confirmed,omitempty"`
	Stored    *report `json:"stored,omitempty"`
}

func (r report) path() string { return cmp.Or(r.Path, r.Location) }

// series is empty for a report without findings, as releases up to 0.4.0 have stored them.
func (r report) series() []api.BackupSeries {
	if r.Findings == nil {
		return nil
	}
	return r.Findings.Series
}

func (r report) holds(id string) bool {
	return slices.ContainsFunc(r.series(), func(s api.BackupSeries) bool { return s.ID == id })
}

// age returns how long ago the backup was up to date. A report from the far future counts as old, since its age is unknown.
func (r report) age(now time.Time) time.Duration {
	silence := now.Sub(time.Unix(0, r.At))
	if silence < -time.Hour {
		silence = -silence
	}
	return max(0, silence) + seconds(r.AgeSeconds)
}

func (r report) stopped(now time.Time) bool {
	return health.BackupOverdue(r.age(now), seconds(r.EverySeconds))
}

// compare orders reports from older to newer.
func compare(a, b report) int {
	return cmp.Or(cmp.Compare(a.Serial, b.Serial), cmp.Compare(a.At, b.At), cmp.Compare(a.Location, b.Location))
}

// newer returns the newer report, with what either remembers of earlier ones.
func newer(a, b report) report {
	if compare(a, b) < 0 {
		a, b = b, a
	}
	for id, date := range b.Promised {
		a = a.promising(id, date)
	}
	a.Overtaken = joinSizes(a.Overtaken, b.Overtaken)
	a.Deleted = max(a.Deleted, b.Deleted)
	a.Replicated = max(a.Replicated, b.Replicated)
	a.Checks = a.Checks.merge(b.Checks)
	a.Accepted = max(a.Accepted, b.Accepted)
	a.Confirmed = max(a.Confirmed, b.Confirmed)
	return a
}

// promising returns a report that remembers a date, unless it has an earlier one, or shows that the series is gone.
func (r report) promising(id string, date time.Time) report {
	earlier, known := r.Promised[id]
	gone := !r.saysNothing() && !r.holds(id)
	if gone || known && !earlier.After(date) {
		return r
	}
	promised := map[string]time.Time{}
	maps.Copy(promised, r.Promised)
	promised[id] = date
	r.Promised = promised
	return r
}

// Merge is commutative, and changes neither record.
func Merge(a, b Record) Record {
	if len(b) == 0 {
		return a
	}
	merged := maps.Clone(b)
	for location, r := range a {
		merged[location] = newer(r, merged[location])
	}
	oldestFirst := slices.SortedFunc(maps.Values(merged), compare)
	for _, r := range oldestFirst[:max(0, len(merged)-maxLocations)] {
		delete(merged, r.Location)
	}
	return merged
}

// Note returns what to merge into the record for a report. The warning is for the writer.
func (known Record) Note(r api.BackupReport, now time.Time) (news Record, warning string, _ error) {
	if r.Ended && !r.DeletedBefore.IsZero() {
		news, err := known.noteDeletion(r, now)
		return news, "", err
	}
	r.DeletedBefore = time.Time{}
	var changed []report
	if r.Ended {
		changed = known.toEnd(r.Location, now)
	} else {
		var next report
		next, warning = known.place(r, now)
		changed = append(changed, next)
	}
	if len(changed) == 0 {
		return nil, "", &api.Error{
			Code: api.NotFound, Message: fmt.Sprintf("no backup has followed the chain into %q", r.Location),
			Hint: "write the location as `exonode status` shows it",
		}
	}
	news = Record{}
	for _, next := range changed {
		next.Serial = known.nextSerial()
		next.At = now.UnixNano()
		next.Ended = r.Ended
		if r.Findings != nil && r.Findings.Replicated {
			next.Replicated = next.At
		}
		if !r.Ended {
			earlier := known[next.Location]
			next.Checks = next.checksAfter(earlier, now)
			next.Lost = next.lostAfter(earlier, now)
			next.Stored = next.storedAfter(earlier)
			maps.Copy(news, known.copiedBack(next, now))
		}
		news[next.Location] = next
	}
	return news, warning, nil
}

func (known Record) nextSerial() uint64 {
	var serial uint64
	for _, r := range known {
		serial = max(serial, r.Serial)
	}
	return serial + 1
}

// Last returns the time of the last report, or zero. No backup that was reported has a later entry.
func (known Record) Last() (last time.Time) {
	for _, r := range known {
		if at := time.Unix(0, r.At); at.After(last) {
			last = at
		}
	}
	return last
}

func seconds(s float64) time.Duration { return time.Duration(s * float64(time.Second)) }
