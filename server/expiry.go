package server

import (
	"bytes"
	"context"

	"github.com/exonode/exonode/api"
	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/server/internal/query"
)

// ResumeExpiry implements exonodev1connect.RedactionServiceHandler.
func (s *service) ResumeExpiry(ctx context.Context, req *exonodev1.ResumeExpiryRequest) (*exonodev1.ResumeExpiryResponse, error) {
	if err := query.RequiredReason(req.GetReason()); err != nil {
		return nil, err
	}
	if _, err := s.node.Await(ctx, Consistency{Level: Linearizable}); err != nil {
		return nil, err
	}
	jump, paused := s.node.View().Gates().Jump()
	if !paused {
		return nil, notPaused()
	}
	seq, err := s.seal(ctx, catalog.ChainExpireResume{JumpSeq: int64(jump.Sequence), Reason: req.GetReason()})
	return &exonodev1.ResumeExpiryResponse{Sequence: seq}, err
}

func notPaused() error {
	return &api.Error{Code: api.Precondition, Message: "expiry is not paused", Hint: "do nothing: `exonode status` reports when it is"}
}

// expired reports whether a record's payload has expired, and wasn't lost before. For a request, that is the payload
// of the event beside it.
func (g *guarded) expired(r *chain.Record) bool {
	return g.View().Expiry().CoversRecord(r) && g.lostBy(r) == 0
}

// entryOf returns a record as a message in the requested form. Every entry that the server sends comes from here.
func entryOf(node *guarded, r chain.Record, form exonodev1.EntryForm) (*exonodev1.Entry, error) {
	p, err := api.RecordToProto(r, form)
	if err == nil && (r.Envelope == nil || bytes.Contains(r.Header, []byte(catalog.KindGovernanceEscalate))) { // faster than decoding
		p.Expired = node.expired(&r)
		p.Lost = node.lostBy(&r)
		if p.Lost != 0 && p.Readable != nil {
			p.Readable.Redacted = false
		}
	}
	return p, err
}
