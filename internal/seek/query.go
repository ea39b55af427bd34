// Package seek describes the searches that a server asks of a ledger's index.
package seek

import (
	"context"
	"fmt"

	"github.com/exonode/exonode/chain"
)

// Query selects the entries of [From, To) that match a filter. Its functions spare the ledger from reading entries that
// the caller would drop. The ledger may yield an entry without asking them, so the caller must check each one again.
type Query struct {
	// Filter's conditions on payloads are ignored.
	Filter   chain.Filter
	From, To uint64
	Reverse  bool
	// Call selects guarded calls by those of its fields that are set. It can't be used with Tally.
	Call Call

	// Admits judges the entries that match the filter. Nil admits all. It is asked once for entries that have the same
	// topic, unless they are acts or calls. If AdmitsEvents is set, it is asked only about acts and calls.
	Admits       func(*Topic) Answer
	AdmitsEvents bool
	// Workspaces, unless it is nil, has the workspaces of all entries that Admits may admit.
	Workspaces []string

	// Payload reports whether an admitted entry may be wanted. It may get a record without a header, and several at
	// once. Nil wants all.
	Payload func(*chain.Record) bool
	// Tally, if set, gets the admitted entries, which are then neither read nor yielded. An entry is counted only
	// after those before it have been yielded.
	Tally Tally
	// EventClock makes Tally get the times of events, instead of those of entries.
	EventClock bool
	// Enough reports whether the caller only wants to know if another entry follows. The search is then interrupted
	// before an admitted entry that is only in the archive. It may be nil.
	Enough func() bool
}

// ErrEnough is the cause of an interruption by Query.Enough.
var ErrEnough = fmt.Errorf("the next entry is in the archive: %w", context.Canceled)

// Answer says whether an entry is admitted.
type Answer byte

// For Unsure, the entry is read and yielded.
const (
	Unsure Answer = iota
	No
	Yes
)

// Only returns a Query.Admits that is sure of a test.
func Only(test func(*Topic) bool) func(*Topic) Answer {
	return func(t *Topic) Answer {
		if test(t) {
			return Yes
		}
		return No
	}
}

// Tally counts times in intervals. Times are in Unix nanoseconds.
type Tally interface {
	// Together reports whether two times are in the same interval, and will stay so.
	Together(first, last int64) bool
	Add(time int64, n uint64)
}
