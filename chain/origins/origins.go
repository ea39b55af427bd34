// Package origins says what the origins of checkpoints show about their logs. An origin is a ledger's name, which never
// changes, and then a slash and an epoch.
package origins

import (
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/exonode/exonode/chain/checkpoint"
)

// epochsPerLedger is fsm.EpochsPerLedger, which a verifier can't import.
const epochsPerLedger = 10_000

// Base returns the epoch with which a ledger began, or was last restored, before an epoch. The epochs in between are those
// of recoveries.
func Base(epoch uint64) uint64 { return epoch - epoch%epochsPerLedger }

// Split returns the parts of an origin. ok is false if it doesn't end with an epoch.
func Split(origin string) (name string, epoch uint64, ok bool) {
	start := strings.LastIndexByte(origin, '/') + 1
	digits := origin[start:]
	epoch, err := strconv.ParseUint(digits, 10, 64)
	if err != nil || len(digits) > 20 {
		return origin, 0, false
	}
	return origin[:start], epoch, true
}

// Fit says how a trust file's logs relate to an origin.
type Fit int

const (
	// Same means that the file has a log with that origin, or no log at all.
	Same Fit = iota
	// OtherEpoch means that the file has a log with that name. A ledger that has replaced another may have its name too.
	OtherEpoch
	// OtherLedger means that all its logs have other names.
	OtherLedger
)

// Compare says how a trust file fits an origin. With OtherEpoch, it also returns the file's newest epoch for that name.
func Compare(trust *checkpoint.Policy, origin string) (fit Fit, epoch uint64) {
	if len(trust.Logs) == 0 {
		return Same, 0
	}
	name, _, _ := Split(origin)
	fit = OtherLedger
	for _, l := range trust.Logs {
		if l.Key.Name == origin {
			return Same, 0
		}
		if known, at, ok := Split(l.Key.Name); ok && known == name {
			fit = OtherEpoch
			epoch = max(epoch, at)
		}
	}
	return fit, epoch
}

// Explain adds the Mismatch, if there is one, to the error of a checkpoint that lacks the trust file's signatures.
func Explain(err error, trust *checkpoint.Policy, origin string) error {
	why := Mismatch(trust, origin)
	if why == "" || !errors.Is(err, checkpoint.ErrQuorum) {
		return err
	}
	return fmt.Errorf("%w; %s", err, why)
}

// Mismatch says why a trust file has no log with an origin. It returns "" if the file has one.
func Mismatch(trust *checkpoint.Policy, origin string) string {
	_, signed, _ := Split(origin)
	switch fit, trusted := Compare(trust, origin); {
	case fit == Same:
		return ""
	case fit == OtherLedger:
		return "the trust file is for another ledger"
	case Base(trusted) == Base(signed):
		return "the trust file is from another epoch: the log was recovered in between"
	}
	return "the trust file is from another epoch: the log was restored in between, or replaced by another ledger"
}
