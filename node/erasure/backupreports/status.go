package backupreports

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/node/nodeapi"
)

// Status returns the backups of a chain, newest first. One from another epoch may have another history, so it is
// listed only if it should follow the chain, and without its entries.
func (known Record) Status(epoch uint64, now time.Time) (list []nodeapi.Backup) {
	for _, r := range known.listed() {
		if r.Ended || r.isDeleted(r.At) || r.Epoch != epoch && r.Location == "" {
			continue
		}
		if known.successor(r, now) != "" { // its successor has the loss
			continue
		}
		b := r.describe(now)
		b.Loss = known.loss(r, now)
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

// listed returns all reports. An unconfirmed backup doesn't displace the previous single one.
func (known Record) listed() (all []report) {
	for _, r := range known {
		all = append(all, r)
		if r.unconfirmed() && r.Stored != nil {
			stored := *r.Stored
			stored.Checks = r.Checks
			stored.Deleted = r.Deleted
			all = append(all, stored)
		}
	}
	return all
}

func (r report) describe(now time.Time) nodeapi.Backup {
	b := nodeapi.Backup{
		Location:    r.path(),
		Age:         r.age(now),
		Every:       seconds(r.EverySeconds),
		Problem:     r.Problem,
		Ephemeral:   r.Ephemeral,
		Verified:    r.verified(),
		Failure:     r.failure(),
		Unconfirmed: r.unconfirmed(),
	}
	if r.Findings == nil {
		return b
	}
	b.Findings = new(*r.Findings)
	b.Findings.Series = slices.Clone(r.series())
	if failure := r.Checks[failedCopy].Failure; failure != "" {
		b.Findings.Risk = strings.TrimPrefix(b.Findings.Risk+"; "+api.BackupCopyFailed+failure, "; ")
	}
	for i, s := range r.series() {
		b.Findings.Series[i].Overdue = r.overdue(s, now)
		if r.isIntact(s) && (b.ReachesBackTo.IsZero() || s.Began.Before(b.ReachesBackTo)) {
			b.ReachesBackTo = s.Began
		}
	}
	return b
}
