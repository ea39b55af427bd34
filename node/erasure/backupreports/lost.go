package backupreports

import (
	"maps"
	"slices"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/node/nodeapi"
)

// This file notices series that vanish before their time. Only the cluster can, since a writer keeps no state.

const (
	// A loss is reported for the period of --keep, since the location then reaches back as far as it should. Without a
	// period, it is reported for lossWithoutKeep.
	shortestLoss, lossWithoutKeep = 24 * time.Hour, 30 * 24 * time.Hour
	// maxLost limits the lost series of a location.
	maxLost = 16
	// lateReport is how much later than two intervals a running writer may report.
	lateReport = 10 * time.Second
)

// lostSeries is a series that has vanished.
type lostSeries struct {
	ID string `json:"id"`
	// Serial is that of the first report without it. LastSeen is in Unix nanoseconds.
	Serial   uint64 `json:"serial"`
	LastSeen int64  `json:"last_seen"`
	// Total is set if no intact series was left.
	Total bool `json:"total,omitempty"`
}

// vanished returns the series that a new report lacks, although neither the writer nor its operator had reason to delete them.
func (r report) vanished(earlier report, now time.Time) (lost []lostSeries) {
	if r.saysNothing() || earlier.saysNothing() || earlier.Ended {
		return nil
	}
	if earlier.Findings.OtherLedger != "" { // the remedy is to move series away
		return nil
	}
	before := earlier.series()
	anyLeft := slices.ContainsFunc(before, r.stillHas)
	for i, s := range before {
		wasUnwanted := anyLeft && (s.Damaged || s.Stays != "" || s.Overdue)
		if s.Began.IsZero() || r.holds(s.ID) || wasUnwanted || r.replacesOlder(before[i+1:], now) {
			continue
		}
		lost = append(lost, lostSeries{ID: s.ID, Serial: r.Serial, LastSeen: earlier.At, Total: !anyLeft})
	}
	return lost
}

// stillHas reports whether a series of an earlier report was usable, and is still there.
func (r report) stillHas(s api.BackupSeries) bool {
	return !s.Began.IsZero() && !s.Damaged && r.holds(s.ID)
}

// replacesOlder reports whether one of some series makes the older ones spare. The writer deletes those once it has lasted
// for half of --keep. Without --keep, that is up to the operator.
func (r report) replacesOlder(later []api.BackupSeries, now time.Time) bool {
	half := seconds(min(r.KeepSeconds, maxKeep.Seconds())) / 2
	skew := min(half/4, time.Hour)
	return slices.ContainsFunc(later, func(s api.BackupSeries) bool {
		return r.stillHas(s) && (half == 0 || now.Sub(s.Began) >= half-skew)
	})
}

// lostAfter returns the losses that a new report inherits or shows.
func (r report) lostAfter(earlier report, now time.Time) []lostSeries {
	if earlier.Ended {
		return nil
	}
	lost := slices.Concat(earlier.openLosses(now), r.vanished(earlier, now))
	lost = slices.DeleteFunc(lost, func(l lostSeries) bool { return r.holds(l.ID) })
	return lost[max(0, len(lost)-maxLost):]
}

// openLosses returns the losses that are neither accepted nor over.
func (r report) openLosses(now time.Time) []lostSeries {
	period := lossWithoutKeep
	if r.KeepSeconds > 0 {
		period = max(seconds(min(r.KeepSeconds, maxKeep.Seconds())), shortestLoss)
	}
	return slices.DeleteFunc(slices.Clone(r.Lost), func(l lostSeries) bool {
		return l.Serial <= r.Accepted || now.Sub(time.Unix(0, l.LastSeen)) > period
	})
}

// successor returns the name of the backup that has taken another's place, or "". A writer that is restarted on an emptied
// location begins a new backup at the same path, and the old one falls silent.
func (known Record) successor(old report, now time.Time) string {
	last := time.Unix(0, old.At)
	silent := now.Sub(last) > 2*seconds(old.EverySeconds)+lateReport
	hasPart := func(s api.BackupSeries) bool { return !s.Began.IsZero() }
	if old.Ended || !silent || !slices.ContainsFunc(old.series(), hasPart) {
		return ""
	}
	existedBefore := func(s api.BackupSeries) bool {
		return hasPart(s) && s.Began.Before(last.Add(-time.Second)) || old.holds(s.ID)
	}
	for _, r := range slices.Backward(known.at(old.path())) {
		if !r.Ended && compare(r, old) > 0 && slices.ContainsFunc(r.series(), hasPart) && !slices.ContainsFunc(r.series(), existedBefore) {
			return r.Location
		}
	}
	return ""
}

// copiedBack ends the backups whose series have returned to the location of their successor, which now accounts for them.
func (known Record) copiedBack(next report, now time.Time) Record {
	news := Record{}
	isBack := func(s api.BackupSeries) bool { return next.holds(s.ID) }
	for _, old := range known.at(next.path()) {
		if slices.ContainsFunc(old.series(), isBack) && known.successor(old, now) == next.Location {
			old.Serial = next.Serial
			old.Ended = true
			old.Deleted = max(old.Deleted, old.At)
			news[old.Location] = old
		}
	}
	return news
}

// loss describes what a backup has lost, including the backups whose place it has taken. It returns nil if that is nothing.
func (known Record) loss(r report, now time.Time) *nodeapi.BackupLoss {
	lost := r.openLosses(now)
	for _, old := range known {
		if r.Location == "" || old.path() != r.path() || known.successor(old, now) != r.Location {
			continue
		}
		for _, s := range old.series() {
			lost = append(lost, lostSeries{ID: s.ID, LastSeen: old.At, Total: true})
		}
	}
	if len(lost) == 0 {
		return nil
	}
	loss := new(nodeapi.BackupLoss)
	ids := make(map[string]bool)
	for _, l := range lost {
		ids[l.ID] = true
		loss.Total = loss.Total || l.Total
		if seen := time.Unix(0, l.LastSeen); seen.After(loss.LastSeen) {
			loss.LastSeen = seen
		}
	}
	loss.Series = slices.Sorted(maps.Keys(ids))
	return loss
}
