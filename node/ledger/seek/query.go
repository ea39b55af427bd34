// Package seek describes the searches that a server asks of a ledger's index. "How a search finds an entry" in
// docs/ARCHITECTURE.md has the whole path.
package seek

import (
	"context"
	"fmt"
	"math"

	"github.com/exonode/exonode/chain"
)

// Query selects the entries of [From, To) that match a filter.
//
// Its other fields are optional, and only save work. With them, the ledger calls back at four points, in this order:
//
//	Admits    after the index has matched an entry    don't read it, since the caller would drop it
//	Counter   once an entry is admitted               don't read it, since the caller only counts
//	Enough    before a read from the archive          don't wait for it, since the caller's page is full
//	Payload   after a read, on all cores              don't decode and yield it, since its payload doesn't match
//
// The ledger may yield an entry without asking any of them. So the caller must check each entry that it gets.
//
// Want and Brief tell the ledger what to download from the archive. It may ignore them too.
type Query struct {
	// Filter's conditions on payloads are ignored.
	Filter   chain.Filter
	From, To uint64
	Reverse  bool
	// Call selects guarded calls by those of its fields that are set. It can't be used with Counter.
	Call Call

	// Admits says whether the caller wants an entry that matches the filter. Nil admits all. Entries with the same workspace,
	// kind and source share one answer, unless they are acts or calls.
	Admits func(*Topic) Answer
	// AdmitsEvents promises that Admits would admit every ordinary event. It is then asked only about acts and calls.
	AdmitsEvents bool
	// Workspaces, unless it is nil, promises that Admits would admit no entry of another workspace.
	Workspaces []string

	// Counter, if set, gets the admitted entries, which are then neither read nor yielded. An entry is counted only
	// after those before it have been yielded.
	Counter Counter
	// EventClock makes Counter get the times of events, instead of those of entries.
	EventClock bool
	// Names, if set, gets the kinds and workspaces of the entries that Counter gets.
	Names NameCounter

	// Enough reports whether the caller only wants to know if another entry follows. The search is then interrupted
	// before an admitted entry that is only in the archive. It may be nil.
	Enough func() bool

	// Payload reports whether an admitted entry may be wanted. Nil wants all. It is called concurrently, and the record may lack
	// its header.
	Payload func(*chain.Record) bool

	// Want is about how many of the admitted entries the caller will need, or All. The ledger downloads so many in advance.
	// If it is 0, the ledger starts with a few.
	Want int
	// Brief allows the ledger to yield only the header of an entry outside workspace system. It can't be used with Payload.
	// An entry still has its envelope if the filter tests a subject or an actor that is in there.
	Brief bool
}

// All is the Query.Want of a caller that will probably read to the end.
const All = math.MaxInt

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

// Counter counts times in intervals. Times are in Unix nanoseconds.
type Counter interface {
	// Together reports whether two times are in the same interval, and will stay so.
	Together(first, last int64) bool
	Add(time int64, n uint64)
}

// NameCounter counts entries by kind and by workspace. It must not keep the slices that it gets.
type NameCounter interface {
	// Wanted is asked before each batch of entries. If it returns false, their names are neither read nor added.
	Wanted() bool
	AddKind(name []byte, n uint64)
	AddWorkspace(name []byte, n uint64)
}
