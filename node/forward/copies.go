package forward

import (
	"context"
	"strings"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates/about"
)

// Erasure describes erased payloads among the entries [First, Last).
type Erasure struct {
	// First is the first erased entry, and Last the newest redaction.
	First, Last uint64
	// Names is set if subjects and actors may have been erased too, which even a destination without payloads gets.
	Names bool
	Scope Scope
}

// Scope tells the entries of an erasure from those of other erasures in the same range.
type Scope interface {
	// Includes reports whether an erased entry is in the scope.
	Includes(*chain.Entry) bool
	// Reaches reports whether the scope is known to have entries in a workspace.
	Reaches(workspace string) bool
	// Partial reports whether the erasure may have had entries outside the scope.
	Partial() bool
}

// Delivery says what a destination may have got of an erasure's entries. The values are in order of certainty.
type Delivery int

const (
	// NotSent means that it got none of them.
	NotSent Delivery = iota
	// Unattributed means that it may have erased entries, which aren't known to be this erasure's. It may belong to another
	// customer, so a result must not name it.
	Unattributed
	// Unconfirmed means that only a batch that it didn't confirm could have had them.
	Unconfirmed
	// Confirmed means that it has confirmed them.
	Confirmed
)

// deliveryOf returns the delivery of an entry to a destination that has confirmed the entries before next.
func deliveryOf(seq, next uint64) Delivery {
	if seq < next {
		return Confirmed
	}
	return Unconfirmed
}

// Received says whether the destination with a name and settings may have an erasure's payloads. If this node doesn't
// know the settings, the position alone decides.
func (f *Forwarder) Received(ctx context.Context, name, settings string, e Erasure) Delivery {
	next, err := f.Get()[name].resume(ctx, f.chain)
	if err != nil {
		next = e.Last
	}
	return f.received(ctx, name, settings, e, next)
}

// SelectsErased is like Received for a destination whose position is lost, as after a restore. It may have got every
// entry that its settings select.
func (f *Forwarder) SelectsErased(ctx context.Context, name, settings string, e Erasure) Delivery {
	return min(f.received(ctx, name, settings, e, e.Last), Unconfirmed)
}

// MayHaveSelected is like SelectsErased if the records of the destination's settings may be lost too.
func (f *Forwarder) MayHaveSelected(name, settings string, e Erasure) Delivery {
	if d := f.destinationWith(name, settings); d != nil && e.isForOthers(d.selection.Filter()) {
		return Unattributed
	}
	return Unconfirmed
}

// end returns the end of the entries that a destination may have got, if it has confirmed those before next.
func (e Erasure) end(next uint64) uint64 {
	return min(e.Last, next+objectWindow) // no unconfirmed batch reaches further
}

// isForOthers reports whether a filter is limited to a workspace that the erasure isn't known to reach.
func (e Erasure) isForOthers(filter chain.Filter) bool {
	return filter.Workspace != "" && !e.Scope.Reaches(filter.Workspace)
}

// received is Received for a destination that has confirmed the entries before next.
func (f *Forwarder) received(ctx context.Context, name, settings string, e Erasure, next uint64) Delivery {
	if e.end(next) <= e.First {
		return NotSent
	}
	d := f.destinationWith(name, settings)
	if d == nil {
		return deliveryOf(e.First, next)
	}
	if !d.format.payloads && !e.Names {
		return NotSent
	}
	filter := d.selection.Filter()
	if e.Names { // an erased entry no longer matches these
		filter.Subject = ""
		filter.Actor = ""
	}
	return f.erasedAmong(ctx, filter, e, next)
}

// destinationWith returns the destination with a name and settings, or nil.
func (f *Forwarder) destinationWith(name, settings string) *Destination {
	for _, s := range f.allStreams() {
		if d, _ := s.destination(); d != nil && d.Name == name && sameEntries(d.Settings, settings) {
			return d
		}
	}
	return nil
}

// sameEntries reports whether two digests of settings select the same payloads.
func sameEntries(a, b string) bool {
	digest := func(s string) string {
		return strings.TrimSuffix(strings.TrimSuffix(s, withRedactions), withoutRedactions)
	}
	return digest(a) == digest(b)
}

// erasedAmong is received for a destination with a filter.
func (f *Forwarder) erasedAmong(ctx context.Context, filter chain.Filter, e Erasure, next uint64) Delivery {
	unread := deliveryOf(e.First, next)
	if e.isForOthers(filter) {
		unread = Unattributed
	}
	found := NotSent
	for r, err := range f.chain.Scan(ctx, filter, e.First, e.end(next), false) {
		if err != nil {
			return unread
		}
		entry, err := r.Decode()
		if err != nil {
			return unread
		}
		if !mayBeErased(&entry) || f.goneOtherwise(&r, e.Last) {
			continue
		}
		if e.Scope.Includes(&entry) {
			return deliveryOf(r.Sequence, next)
		}
		if e.Scope.Partial() {
			found = Unattributed
		}
	}
	if ctx.Err() != nil { // it may have ended the scan
		return unread
	}
	return found
}

// goneOtherwise reports whether an entry is known to have no redaction up to entry last, since it has a later one, or has only
// expired. Neither may change the verdict on an earlier erasure.
func (f *Forwarder) goneOtherwise(r *chain.Record, last uint64) bool {
	by, err := f.chain.RedactedBy(r.Sequence)
	if err != nil {
		return false
	}
	return by > last || by == 0 && f.expired(r)
}

// mayBeErased reports whether an entry lacks its payload, or that of the event that it requests.
func mayBeErased(e *chain.Entry) bool {
	return e.Envelope == nil || about.IsRequest(&e.Header) && e.Beside == nil
}
