package backupreports

import (
	"fmt"
	"time"

	"github.com/exonode/exonode/api"
)

// This file takes an operator's word that backups are deleted, which no writer would ever report.

// noteDeletion returns what to merge into the record for a report with DeletedBefore.
func (known Record) noteDeletion(r api.BackupReport, now time.Time) (Record, error) {
	before := r.DeletedBefore
	if before.After(now) { // it must not cover a later backup
		before = now
	}
	if before.Year() < 1971 { // nanoseconds might overflow
		before = time.Unix(0, 0)
	}
	concerned := []report{known[""]}
	if r.Location != "" {
		concerned = known.at(r.Location)
	}
	news := Record{}
	for _, one := range concerned {
		switch {
		case r.Location == "" || one.Ended:
			one.Deleted = max(one.Deleted, before.UnixNano())
		case known.successor(one, now) != "":
			one.Deleted = max(one.Deleted, before.UnixNano())
			one.Ended = true
			one.Serial = known.nextSerial()
		case len(one.openLosses(now)) > 0:
			one.Accepted = one.Serial
		default:
			continue
		}
		news[one.Location] = one
	}
	if len(news) == 0 {
		return nil, &api.Error{
			Code: api.NotFound, Message: fmt.Sprintf("%q is not the location of a backup that has been unfollowed, or that has lost a series", r.Location),
			Hint: "run `exonode backup unfollow` first; for single backups, name no location",
		}
	}
	return news, nil
}

// isDeleted reports whether an operator has deleted what was reported at a time, in Unix nanoseconds.
func (r report) isDeleted(at int64) bool { return r.Deleted > 0 && at <= r.Deleted }
