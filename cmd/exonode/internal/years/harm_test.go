package years

import (
	"fmt"
	"time"
)

// These are the sorts of harm. A refused event and a failed handshake also name what has expired.
const (
	refusedEvent = "a refused event:"
	failedTLS    = "a failed handshake:"
	lockOut      = "a lock-out"
	blockedTeam  = "a team that can't approve"
	fullLimit    = "a full limit"
)

// harm is something that has really gone wrong. The part that meets it knows the cause from its own model, and not from the status.
type harm struct {
	sort  string
	cause error
	// at is when it began.
	at time.Time
	// foretold reports whether an item of the status is about this harm.
	foretold func(item) bool
	// sender is the principal whose event was refused, or "".
	sender string
	// repair, if not nil, ends a harm that keeps the operator from reading the status.
	repair func()
}

func (h harm) Error() string {
	return fmt.Sprintf("%s, since %s: %v", h.sort, h.at.UTC().Format(time.DateOnly), h.cause)
}
