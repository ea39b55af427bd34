package forward

import (
	"context"
	"strings"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/internal/records/about"
)

// Received reports whether the destination with a name and settings may have payloads that are now erased, among the
// entries [from, to). confirmed is false if only a batch that it didn't confirm could have had them. If this node
// doesn't know the settings, or can't read the entries, the position alone decides.
func (f *Forwarder) Received(ctx context.Context, name, settings string, from, to uint64) (may, confirmed bool) {
	return f.ReceivedErased(ctx, name, settings, from, to, false)
}

// ReceivedErased is like Received. names is set if subjects and actors may have been erased too, which even a
// destination without payloads gets.
func (f *Forwarder) ReceivedErased(ctx context.Context, name, settings string, from, to uint64, names bool) (may, confirmed bool) {
	next, err := f.Get()[name].resume(ctx, f.chain)
	if err != nil {
		next = to
	}
	to = min(to, next+objectWindow) // no unconfirmed batch reaches further
	if to <= from {
		return false, false
	}
	for _, s := range f.allStreams() {
		d, _ := s.destination()
		if d == nil || d.Name != name || !sameEntries(d.Settings, settings) {
			continue
		}
		if !d.format.payloads && !names {
			return false, false
		}
		filter := d.selection.Filter()
		if names { // an erased entry no longer matches these
			filter.Subject = ""
			filter.Actor = ""
		}
		return f.erasedAmong(ctx, filter, from, to, next)
	}
	return true, from < next
}

// sameEntries reports whether two digests of settings select the same payloads.
func sameEntries(a, b string) bool {
	return strings.TrimSuffix(a, withRedactions) == strings.TrimSuffix(b, withRedactions)
}

// erasedAmong is Received for a destination with a filter. It has confirmed the entries before next.
func (f *Forwarder) erasedAmong(ctx context.Context, filter chain.Filter, from, to, next uint64) (may, confirmed bool) {
	for r, err := range f.chain.Scan(ctx, filter, from, to, false) {
		if err != nil {
			return true, from < next
		}
		if mayBeErased(&r) {
			return true, r.Sequence < next
		}
	}
	cutShort := ctx.Err() != nil
	return cutShort, from < next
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
