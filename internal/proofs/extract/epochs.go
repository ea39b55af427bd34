package extract

import (
	"path"
	"slices"
	"strconv"

	"github.com/exonode/exonode/chain/checkpoint"
)

// restoredWarning is said of an extract, and of errors, if the log has begun a new epoch.
const restoredWarning = "the log was restored or recovered, so events may have been lost"

// A new or restored ledger begins at a multiple of epochsPerLedger. Only a recovery gives another epoch.
const epochsPerLedger = 10_000

// restored reports whether the extract itself shows that an epoch has begun since its start.
func (t *review) restored(origin string) bool {
	epoch, err := strconv.ParseUint(path.Base(origin), 10, 64)
	if err != nil || t.firstEpoch == nil {
		return false
	}
	startsWithLog := t.census != nil && t.census.Start == nil
	return epoch > *t.firstEpoch || startsWithLog && epoch%epochsPerLedger != 0
}

// otherEpoch reports whether two origins are those of one log in different epochs.
func otherEpoch(a, b string) bool { return a != b && path.Dir(a) == path.Dir(b) }

// adviceOnTrust says why a trust file may not fit a checkpoint.
func adviceOnTrust(trust *checkpoint.Policy, origin string) string {
	known := slices.ContainsFunc(trust.Logs, func(l checkpoint.PolicyLog) bool { return l.Key.Name == origin })
	related := slices.ContainsFunc(trust.Logs, func(l checkpoint.PolicyLog) bool { return otherEpoch(l.Key.Name, origin) })
	if related && !known {
		return "the trust file is from another epoch: " + restoredWarning + "; ask the provider what happened, and for the trust file from the time of this extract"
	}
	return "if the cluster's keys or nodes have changed, ask for an extract from `exonode export --steps`, or use the trust file from the time of this one"
}
