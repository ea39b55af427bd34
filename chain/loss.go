package chain

import "fmt"

// Loss is a range of entries whose data is recorded as lost for good. A loss permits data to be absent, but erases
// nothing: a node that still has the data keeps it, and returns it.
type Loss struct {
	First, Last uint64
	// Headers is set if the entries' headers may be absent too, and not only their envelopes.
	Headers bool
	// Entry is the sequence of the entry that records the loss.
	Entry uint64
}

// Losses has a chain's losses, in the order in which they were recorded. It is immutable.
type Losses []Loss

// Of returns the first loss that covers an entry's envelopes, or its header.
func (list Losses) Of(seq uint64, header bool) (Loss, bool) {
	for _, l := range list {
		if l.First <= seq && seq <= l.Last && (l.Headers || !header) {
			return l, true
		}
	}
	return Loss{}, false
}

// LostError means that an entry can't be read, because its header or an envelope that can't be erased is lost.
// Trying again is useless.
type LostError struct {
	Sequence uint64
	Loss     Loss
}

// Error implements error.
func (e *LostError) Error() string {
	what := "the payloads of entries"
	if e.Loss.Headers {
		what = "entries"
	}
	return fmt.Sprintf("%s %d to %d are lost, as entry %d records", what, e.Loss.First, e.Loss.Last, e.Loss.Entry)
}
