package backupreports

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/node/erasure/erasurereport"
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
	// Epochs are the chain's other epochs from entry Last on. Their histories have the redactions too.
	Epochs []uint64
	// Then is what the cluster knew when the members confirmed the erasure, or nil.
	Then *Known
	// Restored is set if the cluster was restored since entry First, and so has forgotten its earlier reports.
	Restored bool
}

// shares reports whether the sequences of an epoch mean the erasure's entries.
func (e Erasure) shares(epoch uint64) bool {
	return epoch == e.Epoch || slices.Contains(e.Epochs, epoch)
}

// mayBeIn reports whether a series may have the payloads. Unknown numbers are 0.
func (e Erasure) mayBeIn(s api.BackupSeries) bool {
	if !e.shares(s.Epoch) {
		return true
	}
	endsEarlier := s.Entries > 0 && s.Entries <= e.First && s.Stays != ""
	return s.Base <= e.Last && !endsEarlier
}

// Promise returns the date for an erasure, if every backup has one. Someone may be told that date, so merge the news
// into the record, which then remembers it.
func (known Record) Promise(e Erasure, now time.Time) (all erasurereport.Backups, news Record) {
	reports := slices.SortedFunc(maps.Values(known), compare)
	if !known.accountsFor(e) {
		return erasurereport.Backups{Obstacle: erasurereport.BackupsByHand}, nil
	}
	var later time.Duration // the period of a backup that never had the payloads serves only if there is no other
	for _, r := range reports {
		one := r.outlook(e, now)
		switch {
		case one.Obstacle != "":
			return one, nil
		case r.isPast(e) && e.Then != nil && !slices.Contains(e.Then.Locations, r.Location):
			later = cmp.Or(later, one.Keep)
		default:
			all.Keep = max(all.Keep, one.Keep)
		}
	}
	all.Keep = cmp.Or(all.Keep, later)
	if all.Keep == 0 && slices.ContainsFunc(reports, func(r report) bool { return r.Deleted > e.Committed.UnixNano() }) {
		all.Obstacle = erasurereport.BackupsDeleted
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
	case !follows && r.isDeleted(r.At):
		return erasurereport.Backups{}
	case r.mayBeReplicated(e):
		return erasurereport.Backups{Obstacle: erasurereport.BackupsReplicated}
	case !follows && r.endedBefore(e), r.Location == "" && e.Then != nil && !r.ranDuring(e):
		return erasurereport.Backups{}
	case r.isPast(e) && deletes:
		return erasurereport.Backups{Keep: seconds(r.KeepSeconds)}
	case r.isPast(e):
		return erasurereport.Backups{}
	case !follows || !deletes || r.Epoch != e.Epoch: // the series of an earlier epoch stay
		return erasurereport.Backups{Obstacle: erasurereport.BackupsByHand}
	case r.saysNothing():
		return erasurereport.Backups{Obstacle: erasurereport.BackupsNeedUpgrade}
	case r.Findings.Damage != "" || r.failure() != "":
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

// mayBeReplicated reports whether a replica of the location may have an erasure's payloads. It keeps what the writer deletes.
func (r report) mayBeReplicated(e Erasure) bool {
	beganLater := e.Then != nil && !slices.Contains(e.Then.Locations, r.Location) && r.isPast(e)
	return r.Replicated >= e.Committed.UnixNano() && r.Replicated > 0 && !beganLater
}

// isPast reports whether a location has no series with the payloads, and its writer has passed their redaction.
func (r report) isPast(e Erasure) bool {
	beganLater := func(s api.BackupSeries) bool { return s.Base > e.Last }
	return slices.ContainsFunc(r.series(), beganLater) && !slices.ContainsFunc(r.series(), e.mayBeIn)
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
