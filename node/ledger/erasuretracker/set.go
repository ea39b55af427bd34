package erasuretracker

import (
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/node/ledger/segments"
)

// Set is a set of envelopes. A nil set is empty.
type Set map[segments.Place]struct{}

// With adds a redaction's envelope, and returns the set.
func (set Set) With(r chain.Redaction) Set {
	if set == nil {
		set = Set{}
	}
	set[PlaceOf(r)] = struct{}{}
	return set
}

// Has reports whether the set has an envelope.
func (set Set) Has(p segments.Place) bool {
	_, ok := set[p]
	return ok
}

// PlaceOf returns the envelope that a redaction erases.
func PlaceOf(r chain.Redaction) segments.Place {
	if r.Beside {
		return segments.Place{Sequence: r.Sequence, Part: segments.Beside}
	}
	return segments.Place{Sequence: r.Sequence, Part: segments.Envelope}
}
