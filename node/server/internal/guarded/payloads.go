package guarded

import (
	"bytes"
	"context"

	"github.com/exonode/exonode/api"
	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
)

// Expired reports whether a record's payload has expired, and wasn't lost before. For a request, that is the payload
// of the event beside it.
func (g *Reader) Expired(r *chain.Record) bool {
	return g.View().Expiry().CoversRecord(r) && g.LostBy(r) == 0
}

// LostBy returns the entry that records the loss of a record's payload, or 0. For a request, that is the payload of
// the event beside it.
func (g *Reader) LostBy(r *chain.Record) uint64 { return g.node.LostBy(r) }

// EntryOf returns a record as a message in the requested form. Every entry that the server sends comes from here.
func (g *Reader) EntryOf(r chain.Record, form exonodev1.EntryForm) (*exonodev1.Entry, error) {
	p, err := api.RecordToProto(r, form)
	if err == nil && (r.Envelope == nil || bytes.Contains(r.Header, []byte(catalog.KindGovernanceEscalate))) { // faster than decoding
		p.Expired = g.Expired(&r)
		p.Lost = g.LostBy(&r)
		if p.Lost != 0 && p.Readable != nil {
			p.Readable.Redacted = false
		}
	}
	return p, err
}

// WhyUnreadable returns the error that nodeapi.WithHeaderFallback has hidden for a record without an envelope. It returns nil
// if the payload was deleted.
func (g *Reader) WhyUnreadable(ctx context.Context, r *chain.Record) error {
	_, err := g.node.Record(ctx, r.Sequence)
	return err
}
