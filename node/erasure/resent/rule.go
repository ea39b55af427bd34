// Package resent decides whether an event that a sender restores may bring its payload back. For that, erasures after a
// recovery remember their selectors for some days. Decision 41 has the reasons. Package acts calls this one.
package resent

import (
	"github.com/exonode/exonode/api"
)

// findings is what is known about a resent event.
type findings struct {
	// hold is the entry of the oldest hold that covers the event, and erasure that of the oldest erasure. Each may be 0.
	hold, erasure uint64
	// requested is set if a pending request for an erasure matches the event.
	requested bool
	// due is set if the event is past its retention period, and expiryWaits if the leader would make no sweep now.
	due, expiryWaits bool
	// These are set if an erasure may match, but its selector can't be read: for now, or for good.
	keyMissing, forgotten bool
}

// decide reports whether to record an event without its payload and names. An error refuses the event.
func decide(f findings) (strip bool, _ *api.Error) {
	switch {
	case f.erasure != 0 && (f.hold == 0 || f.erasure < f.hold): // a later hold comes too late, as it does for entries
		return true, nil
	case f.hold != 0:
		return false, nil
	case f.due && !f.expiryWaits:
		return true, nil
	case f.requested:
		return false, later("it matches an erasure that waits for approval", "`exonode request list` shows that request")
	case f.due:
		return false, later("it is past its retention period, and expiry is paused or waits for an amendment", "`exonode status` says how to resume expiry")
	case f.keyMissing:
		return false, later("the leader lacks the key to an erasure's selector", "start the members that are down")
	case f.forgotten:
		return false, &api.Error{
			Code: api.Precondition, Reason: api.SelectorGone,
			Message: "the event returns too late: the ledger no longer knows whether an erasure since the recovery covers it",
			Hint:    "if none of the erasures since then does, submit it without the extension exonoderesent",
		}
	}
	return false, nil
}

func later(why, remedy string) *api.Error {
	return &api.Error{
		Code: api.Precondition, Reason: api.ResendLater,
		Message: "the resent event must wait: " + why, Hint: "its sender keeps it, and tries again; " + remedy,
	}
}
