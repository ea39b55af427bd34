package forward

import (
	"context"
	"strings"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates/about"
)

// Received reports whether the destination with a name and settings may have payloads that were erased by entry to, among
// the entries [from, to). confirmed is false if only a batch that it didn't confirm could have had them. If this node
// doesn't know the settings, or can't read the entries, the position alone decides.
//
// names is set if subjects and actors may have been erased too, which even a
// destination without payloads gets.
func (f *Forwarder) Received(ctx context.Context, name, settings string, from, to uint64, names bool) (may, confirmed bool) {
	next, err := f.Get()[name].resume(ctx, f.chain)
	if err != nil {
		next = to
	}
	return f.received(ctx, name, settings, erasure{from, to, names}, next)
}

// SelectsErased is like Received for a destination whose position is lost, as after a restore. It may have got every
// entry that its settings select.
func (f *Forwarder) SelectsErased(ctx context.Context, name, settings string, from, to uint64, names bool) bool {
	may, _ := f.received(ctx, name, settings, erasure{from, to, names}, to)
	return may
}

// erasure has the first erased entry and the last redaction. names is as in Received.
type erasure struct {
	first, last uint64
	names       bool
}

// end returns the end of the entries that a destination may have got, if it has confirmed those before next.
func (e erasure) end(next uint64) uint64 {
	return min(e.last, next+objectWindow) // no unconfirmed batch reaches further
}

// received is Received for a destination that has confirmed the entries before next.
func (f *Forwarder) received(ctx context.Context, name, settings string, e erasure, next uint64) (may, confirmed bool) {
	if e.end(next) <= e.first {
		return false, false
	}
	for _, s := range f.allStreams() {
		d, _ := s.destination()
		if d == nil || d.Name != name || !sameEntries(d.Settings, settings) {
			continue
		}
		if !d.format.payloads && !e.names {
			return false, false
		}
		filter := d.selection.Filter()
		if e.names { // an erased entry no longer matches these
			filter.Subject = ""
			filter.Actor = ""
		}
		return f.erasedAmong(ctx, filter, e, next)
	}
	return true, e.first < next
}

// sameEntries reports whether two digests of settings select the same payloads.
func sameEntries(a, b string) bool {
	return strings.TrimSuffix(a, withRedactions) == strings.TrimSuffix(b, withRedactions)
}

// erasedAmong is received for a destination with a filter.
func (f *Forwarder) erasedAmong(ctx context.Context, filter chain.Filter, e erasure, next uint64) (may, confirmed bool) {
	for r, err := range f.chain.Scan(ctx, filter, e.first, e.end(next), false) {
		if err != nil {
			return true, e.first < next
		}
		if mayBeErased(&r) && !f.goneOtherwise(&r, e.last) {
			return true, r.Sequence < next
		}
	}
	cutShort := ctx.Err() != nil
	return cutShort, e.first < next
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

// mayBeErased reports whether an entry lacks its payload, or that of the event that it requests. It also reports true
// if the entry doesn't decode.
func mayBeErased(r *chain.Record) bool {
	e, err := r.Decode()
	if err != nil || e.Envelope == nil {
		return true
	}
	return about.IsRequest(&e.Header) && e.Beside == nil
}
