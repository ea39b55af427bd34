package backupreports

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/exonode/exonode/api"
)

// This file keeps the results of `exonode backup verify`.

const (
	// maxChecks limits the results for one location. Beyond it, the oldest are forgotten.
	maxChecks = 64
	// verifierAhead is how far a verifier's clock may be ahead of this node's.
	verifierAhead = time.Minute
)

// check is the result of a verification.
type check struct {
	// At is in Unix nanoseconds.
	At      int64  `json:"at"`
	Failure string `json:"failure,omitempty"`
	// Covers is the time up to which the pass of a copy vouches for its series, in Unix nanoseconds. It is otherwise 0.
	Covers int64 `json:"covers,omitempty"`
	// Void is set once the verified files are replaced or lost. A merge would undo a deletion.
	Void bool `json:"void,omitempty"`
}

func (c check) passed() bool { return c.At > 0 && !c.Void && c.Failure == "" }

// compareChecks orders results from older to newer. Of simultaneous ones, a failure comes last, and a pass first.
func compareChecks(a, b check) int {
	doubt := func(c check) int {
		if c.passed() {
			return 0
		}
		return 1
	}
	return cmp.Or(cmp.Compare(a.At, b.At), cmp.Compare(a.Failure, b.Failure), cmp.Compare(doubt(a), doubt(b)), cmp.Compare(a.Covers, b.Covers))
}

// checks has the last result for each name. Its methods never change it.
type checks map[string]check

// A series has two names, since a sound copy doesn't disprove damage in the location itself.
func inPlace(id string) string { return "series:" + id }
func inCopy(id string) string  { return "copy:" + id }

// failedCopy names the last failure of any copy. That isn't the location's damage, since a copy of a running writer's
// files may be torn.
const failedCopy = "failed copy"

func (a checks) merge(b checks) checks {
	if len(b) == 0 {
		return a
	}
	merged := maps.Clone(b)
	for name, c := range a {
		if compareChecks(c, merged[name]) > 0 {
			merged[name] = c
		}
	}
	oldestFirst := slices.SortedFunc(maps.Keys(merged), func(x, y string) int {
		return cmp.Or(compareChecks(merged[x], merged[y]), cmp.Compare(x, y))
	})
	for _, name := range oldestFirst[:max(0, len(merged)-maxChecks)] {
		delete(merged, name)
	}
	return merged
}

// with adds a result. It comes after all others, even if a clock was set back.
func (a checks) with(c check, now time.Time, names ...string) checks {
	c.At = now.UnixNano()
	for _, earlier := range a {
		c.At = max(c.At, earlier.At+1)
	}
	added := checks{}
	for _, name := range names {
		added[name] = c
	}
	return a.merge(added)
}

// voiding ends the results for some names.
func (a checks) voiding(now time.Time, names ...string) checks {
	names = slices.DeleteFunc(slices.Clone(names), func(name string) bool { return a[name].At == 0 || a[name].Void })
	return a.with(check{Void: true}, now, names...)
}

// latest returns the newest result for any of the names, or the zero value.
func (a checks) latest(names ...string) (latest check) {
	for _, name := range names {
		if c := a[name]; !c.Void && compareChecks(c, latest) > 0 {
			latest = c
		}
	}
	return latest
}

// NoteVerification returns what to merge into the record for a result. If that confirms a piped backup, it returns the
// backup's time too.
func (known Record) NoteVerification(v api.BackupVerification, now time.Time) (news Record, confirmed time.Time) {
	result := check{Failure: v.Failure}
	wasRead := func(r report) bool { return slices.Contains(v.Names, r.path()) }
	isOriginal := func(r report) bool { return wasRead(r) && r.holds(v.Series) }
	readsCopy := !slices.ContainsFunc(slices.Collect(maps.Values(known)), isOriginal)
	news = Record{}
	for location, r := range known {
		switch {
		case v.Series == "" && location == "" && (v.Failure != "" || slices.ContainsFunc(v.Names, r.knows)):
			r.Checks = r.Checks.with(result, now, r.namesFor(v)...)
			if r.unconfirmed() && r.Checks.latest(r.Names...).passed() {
				r.Confirmed = r.Serial
				confirmed = time.Unix(0, r.At)
			}
		case v.Series == "" && location != "" && wasRead(r):
			r.Checks = r.Checks.with(result, now, r.path())
		case isOriginal(r):
			r.Checks = r.Checks.voiding(now, r.path()).with(result, now, inPlace(v.Series))
			r.Checks = r.tidy(r.Checks, now)
		case readsCopy && r.holds(v.Series):
			r.Checks = r.tidy(r.Checks.withCopy(v, now), now)
		default:
			continue
		}
		news[location] = r
	}
	return news, confirmed
}

// namesFor returns the names for which a result of a single backup counts. A pass counts for a reported backup only if it
// has reached that backup's head, since the path may now hold less, or something else.
func (r report) namesFor(v api.BackupVerification) []string {
	missedHead := func(name string) bool {
		return strings.HasPrefix(name, api.BackupHeadPrefix) && !slices.Contains(v.Names, name)
	}
	names := slices.Clone(v.Names)
	for _, b := range []*report{&r, r.Stored} {
		if v.Failure == "" && b != nil && slices.ContainsFunc(b.Names, missedHead) {
			names = slices.DeleteFunc(names, func(name string) bool { return slices.Contains(b.Names, name) })
		}
	}
	return names
}

// withCopy adds the result for a copy of a series. An older copy takes nothing from the pass of a newer one.
func (a checks) withCopy(v api.BackupVerification, now time.Time) checks {
	if v.Failure != "" {
		return a.with(check{Failure: v.Failure}, now, failedCopy)
	}
	covers := now.UnixNano()
	if !v.LastPart.IsZero() && v.LastPart.Before(now) {
		covers = max(1, now.UnixNano()-int64(now.Sub(v.LastPart)))
	}
	name := inCopy(v.Series)
	return a.with(check{Covers: max(covers, a[name].Covers)}, now, name)
}

// tidy ends a copy's failure after any later pass. It then ends the passes of the series that a restore wouldn't use, so
// that they don't count after their deletion either.
func (r report) tidy(all checks, now time.Time) checks {
	isLaterPass := func(c check) bool { return c.passed() && c.At > all[failedCopy].At }
	if slices.ContainsFunc(slices.Collect(maps.Values(all)), isLaterPass) {
		all = all.voiding(now, failedCopy)
	}
	for _, s := range r.series() {
		for _, name := range []string{inPlace(s.ID), inCopy(s.ID)} {
			if (s.OtherLedger || s.Superseded) && all[name].passed() {
				all = all.voiding(now, name)
			}
		}
	}
	return all
}

// knows reports whether a name matters to the single backups. Passes of old files must not crowd out a failure.
func (r report) knows(name string) bool {
	earlier := r.Stored != nil && slices.Contains(r.Stored.Names, name)
	return slices.Contains(r.Names, name) || name == r.After || earlier || r.Checks[name].Failure != ""
}

// checksAfter returns the results that a new report inherits or brings.
func (r report) checksAfter(earlier report, now time.Time) checks {
	all := earlier.Checks
	if !r.Continues {
		all = all.voiding(now, r.Names...)
	}
	if !r.saysNothing() { // the writer has just looked at its location
		all = all.voiding(now, r.path())
	}
	for _, s := range r.series() {
		all = all.relaying(s, now)
		hidden := s.Began.IsZero() && s.Entries == 0 // as behind delete markers
		if s.Damaged || hidden {
			all = all.voiding(now, inPlace(s.ID), inCopy(s.ID))
		}
	}
	for _, s := range r.vanished(earlier, now) {
		all = all.voiding(now, inPlace(s.ID), inCopy(s.ID))
	}
	return r.tidy(all, now)
}

// relaying adds the result that a writer has found in its location. Each of its reports repeats that.
func (a checks) relaying(s api.BackupSeries, now time.Time) checks {
	name := inPlace(s.ID)
	switch {
	case s.Damaged || s.Checked.Unix() <= 0:
		return a
	case !s.Checked.After(now.Add(verifierAhead)):
		return a.merge(checks{name: {At: s.Checked.UnixNano(), Failure: s.Failure}})
	case s.Failure != "" && a[name].Failure == "": // a pass from the future would hide later failures
		return a.with(check{Failure: s.Failure}, now, name)
	}
	return a
}

// failureOf returns the damage that a verification has found in the location's own files of a series, or "".
func (r report) failureOf(id string) string { return r.Checks[inPlace(id)].Failure }

// isIntact reports whether a series is this ledger's, has a part, and has no known damage.
func (r report) isIntact(s api.BackupSeries) bool {
	return !s.OtherLedger && !s.Began.IsZero() && !s.Damaged && r.failureOf(s.ID) == ""
}

// failure returns the damage that a verification has found in what a restore would read, or "".
func (r report) failure() string {
	if r.Location == "" {
		return cmp.Or(r.Checks.latest(r.Names...).Failure, r.Checks.latest(slices.Concat(r.Names, []string{r.After})...).Failure)
	}
	newest := ""
	for _, s := range r.series() {
		if !s.OtherLedger && (s.Entries > 0 || !s.Began.IsZero()) {
			newest = s.ID
		}
	}
	return cmp.Or(r.failureOf(newest), r.Checks[r.path()].Failure)
}

// verified returns when a verification last passed, or zero. A series that --keep has deleted since still counts.
func (r report) verified() time.Time {
	names := r.Names
	if r.Location != "" {
		names = slices.Collect(maps.Keys(r.Checks))
	}
	var at int64
	for _, name := range names {
		id := strings.TrimPrefix(name, inCopy(""))
		if c := r.Checks[name]; c.passed() && r.failureOf(id) == "" {
			at = max(at, cmp.Or(c.Covers, c.At))
		}
	}
	if at == 0 || r.failure() != "" {
		return time.Time{}
	}
	return time.Unix(0, at)
}
