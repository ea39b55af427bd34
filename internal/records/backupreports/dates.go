package backupreports

import (
	"maps"
	"slices"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/internal/records/erasurereport"
)

// This file says when the backups will have lost an erasure's payloads.

// maxKeep is the longest period from which a date is worked out.
const maxKeep = 100 * 366 * 24 * time.Hour

// Erasure describes payloads that every member has deleted.
type Erasure struct {
	// Epoch is the chain's. First is the first erased entry, and Last the last redaction.
	Epoch, First, Last uint64
	// Committed is the time of entry First, and Deleted when the last member had deleted the payloads.
	Committed, Deleted time.Time
}

// mayBeIn reports whether a series may have the payloads. Unknown numbers are 0.
func (e Erasure) mayBeIn(s api.BackupSeries) bool {
	if s.Epoch != e.Epoch {
		return true // its sequences mean other entries
	}
	endsEarlier := s.Entries > 0 && s.Entries <= e.First && s.Stays != ""
	return s.Base <= e.Last && !endsEarlier
}

// Promise returns the date for an erasure, if every backup has one. Someone may be told that date, so merge the news
// into the record, which then remembers it.
func (known Record) Promise(e Erasure, now time.Time) (all erasurereport.Backups, news Record) {
	reports := slices.SortedFunc(maps.Values(known), compare)
	for _, r := range reports {
		one := r.outlook(e, now)
		if one.Obstacle != "" {
			return one, nil
		}
		if one.Keep > all.Keep {
			all = one
		}
	}
	news = Record{}
	for _, r := range reports {
		for _, s := range r.series() {
			if e.mayBeIn(s) && all.Keep > 0 && !r.Ended {
				r = r.promising(s.ID, all.Until(e.Deleted))
			}
		}
		news[r.Location] = r
	}
	return all, news
}

// outlook returns the zero value for a backup that ended before the first entry.
func (r report) outlook(e Erasure, now time.Time) erasurereport.Backups {
	follows := r.Location != "" && !r.Ended
	deletes := r.KeepSeconds > 0 && r.KeepSeconds <= maxKeep.Seconds()
	switch {
	case !follows && r.endedBefore(e):
		return erasurereport.Backups{}
	case !follows || !deletes || r.Epoch != e.Epoch: // the series of an earlier epoch stay
		return erasurereport.Backups{Obstacle: erasurereport.BackupsByHand}
	case r.saysNothing():
		return erasurereport.Backups{Obstacle: erasurereport.BackupsNeedUpgrade}
	case r.Findings.Damage != "":
		return erasurereport.Backups{Obstacle: erasurereport.BackupsNeedRepair}
	}
	// The writer may have begun a series since its report. That one is gone within the period.
	due := e.Deleted.Add(seconds(r.KeepSeconds))
	pending := r.Entries <= e.Last
	for _, s := range r.series() {
		if !e.mayBeIn(s) {
			continue
		}
		if s.Stays != "" {
			return erasurereport.Backups{Obstacle: erasurereport.BackupsByHand}
		}
		if s.Due.IsZero() || r.overdue(s, now) {
			return erasurereport.Backups{Obstacle: erasurereport.BackupsNeedRepair}
		}
		pending = true
		if s.Due.After(due) {
			due = s.Due
		}
	}
	if pending && r.stopped(now) {
		return erasurereport.Backups{Obstacle: erasurereport.BackupsNeedRepair}
	}
	return erasurereport.Backups{Keep: min(due.Sub(e.Deleted), 2*maxKeep)}
}

// endedBefore reports whether a backup lacks an erasure's first entry. That entry's time may have been ahead.
func (r report) endedBefore(e Erasure) bool {
	hasEntry := r.Epoch == e.Epoch && r.Entries > e.First
	return time.Unix(0, r.At).Before(e.Committed) && !hasEntry
}

// overdue reports whether a series has outlasted its period, or a date that was given. --keep may have changed since.
func (r report) overdue(s api.BackupSeries, now time.Time) bool {
	promised, given := r.Promised[s.ID]
	return s.Overdue || given && now.After(promised)
}
