package backupreports

import (
	"time"

	"github.com/exonode/exonode/api"
)

// A program can't tell whether the other end of its pipe has stored anything. So the status doesn't count a piped backup
// until it is verified or confirmed. Erasures count it at once, since it may have their payloads.

func (r report) unconfirmed() bool { return r.Unconfirmed && r.Confirmed != r.Serial }

// storedAfter returns the backup that counts while a new report is unconfirmed, or nil.
func (r report) storedAfter(earlier report) *report {
	switch {
	case !r.Unconfirmed || earlier.At == 0:
		return nil
	case earlier.unconfirmed():
		return earlier.Stored
	}
	stored := report{BackupReport: earlier.BackupReport, Serial: earlier.Serial, At: earlier.At}
	stored.Unconfirmed = false
	return &stored
}

// confirmWithin limits the age of a backup that can be confirmed.
const confirmWithin = 24 * time.Hour

// confirm returns what to merge into the record for a confirmation, and the backup's time. A job that confirms without
// a new backup must fail.
func (known Record) confirm(now time.Time) (Record, time.Time, error) {
	r := known[""]
	if r.At == 0 || now.Sub(time.Unix(0, r.At)) > confirmWithin {
		return nil, time.Time{}, &api.Error{
			Code: api.NotFound, Message: "no single backup was reported in the last 24 hours",
			Hint: "make a new backup, or check an older one with `exonode backup verify`",
		}
	}
	if !r.unconfirmed() {
		return nil, time.Time{}, &api.Error{
			Code: api.NotFound, Message: "no backup awaits confirmation: the last single backup already counts as stored",
			Hint: "if you have just made one, read its output; only a backup that went to a pipe needs confirmation",
		}
	}
	r.Confirmed = r.Serial
	return Record{"": r}, time.Unix(0, r.At), nil
}
