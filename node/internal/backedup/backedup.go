// Package backedup remembers the backups that callers have reported to any member. The reports inform operators, and
// must not decide that data is spare. Package node calls it.
package backedup

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/internal/nodeapi"
	"github.com/exonode/exonode/node/shared"
)

// maxLocations limits the record. Beyond it, the location with the oldest report is forgotten.
const maxLocations = 64

// Record has the last report for each location. Backups that don't follow the chain have the location "".
type Record map[string]report

type report struct {
	api.BackupReport
	// Serial orders the reports, even if a clock is set back.
	Serial uint64 `json:"serial"`
	// At is when the report arrived, in Unix nanoseconds.
	At int64 `json:"at"`
}

func compare(a, b report) int {
	return cmp.Or(cmp.Compare(a.Serial, b.Serial), cmp.Compare(a.At, b.At), cmp.Compare(a.Location, b.Location))
}

func merge(a, b Record) Record {
	if len(b) == 0 {
		return a
	}
	merged := maps.Clone(b)
	for location, r := range a {
		if compare(r, merged[location]) > 0 {
			merged[location] = r
		}
	}
	oldestFirst := slices.SortedFunc(maps.Values(merged), compare)
	for _, r := range oldestFirst[:max(0, len(merged)-maxLocations)] {
		delete(merged, r.Location)
	}
	return merged
}

// Tracker is safe for concurrent use.
type Tracker struct {
	*shared.Value[Record]
	now func() time.Time
}

// Open reads what this node has recorded. The caller then calls Run.
func Open(cfg shared.Config[Record], now func() time.Time) *Tracker {
	return &Tracker{shared.Open(cfg, merge), now}
}

// Note records a report on this node's disk, and passes it on to the members that respond.
func (t *Tracker) Note(ctx context.Context, r api.BackupReport) error {
	t.Sync(ctx)
	known := t.Get()
	if r.Ended && known[r.Location].Location == "" {
		return &api.Error{
			Code: api.NotFound, Message: fmt.Sprintf("no backup has followed the chain into %q", r.Location),
			Hint: "write the location as `exonode status` shows it",
		}
	}
	next := report{BackupReport: r, At: t.now().UnixNano()}
	for _, earlier := range known {
		next.Serial = max(next.Serial, earlier.Serial)
	}
	next.Serial++
	if _, err := t.Keep(Record{r.Location: next}); err != nil {
		return fmt.Errorf("save the report of a backup: %w", err)
	}
	t.Sync(ctx)
	return nil
}

// Last returns the time of the last report, or zero. No backup that was reported has a later entry.
func (t *Tracker) Last() (last time.Time) {
	for _, r := range t.Get() {
		if at := time.Unix(0, r.At); at.After(last) {
			last = at
		}
	}
	return last
}

// maxKeep is the longest period from which a date is worked out.
const maxKeep = 100 * 366 * 24 * time.Hour

// Period returns the longest period for which the reported backups keep a deleted payload that was committed at a time. It
// returns 0 if there is no backup, or if one of them may keep the payload for ever.
func (t *Tracker) Period(committed time.Time) (longest time.Duration) {
	for _, r := range t.Get() {
		at := time.Unix(0, r.At)
		follows := r.Location != "" && !r.Ended
		if !follows && at.Before(committed) {
			continue
		}
		stopped := t.now().Sub(at) > 3*seconds(r.EverySeconds)+time.Hour
		deletes := r.KeepSeconds > 0 && r.KeepSeconds <= maxKeep.Seconds() && r.Problem == ""
		if !follows || stopped || !deletes {
			return 0
		}
		longest = max(longest, seconds(r.KeepSeconds))
	}
	return longest
}

// Status returns the backups of a chain, newest first. One from another epoch may have another history, so it is
// listed only if it should follow the chain, and without its entries.
func (t *Tracker) Status(epoch uint64) (list []nodeapi.Backup) {
	now := t.now()
	for _, r := range t.Get() {
		if r.Ended || r.Epoch != epoch && r.Location == "" {
			continue
		}
		b := nodeapi.Backup{
			Location: r.Location,
			Age:      max(0, now.Sub(time.Unix(0, r.At))) + seconds(r.AgeSeconds),
			Every:    seconds(r.EverySeconds),
			Problem:  r.Problem,
		}
		if r.Epoch == epoch {
			b.Entries = r.Entries
		}
		list = append(list, b)
	}
	slices.SortFunc(list, func(a, b nodeapi.Backup) int {
		return cmp.Or(cmp.Compare(a.Age, b.Age), cmp.Compare(a.Location, b.Location))
	})
	return list
}

func seconds(s float64) time.Duration { return time.Duration(s * float64(time.Second)) }
