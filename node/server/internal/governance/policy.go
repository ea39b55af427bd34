package governance

import (
	"cmp"
	"context"

	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/node/server/internal/query"
)

// GetPolicy implements exonodev1connect.PolicyServiceHandler.
func (s *Service) GetPolicy(ctx context.Context, req *exonodev1.GetPolicyRequest) (*exonodev1.GetPolicyResponse, error) {
	size, err := s.Reader.AwaitConsistency(ctx, req.GetConsistency())
	if err = cmp.Or(err, s.Reader.MayReadPolicy(ctx)); err != nil {
		return nil, err
	}
	if req.At != nil {
		if req.GetAt() >= size {
			return nil, query.Beyond("at", req.GetAt(), size)
		}
		size = req.GetAt() + 1
	}
	p, err := s.Node.PolicyAt(ctx, size)
	return &exonodev1.GetPolicyResponse{Policy: string(p.Document), Hash: p.Hash[:], Revision: p.Revision, Sequence: p.Sequence}, err
}

// Amend implements exonodev1connect.PolicyServiceHandler.
func (s *Service) Amend(ctx context.Context, req *exonodev1.AmendRequest) (*exonodev1.AmendResponse, error) {
	if err := cmp.Or(
		query.Required("id", req.GetId(), "use a random id, and reuse it when you retry"),
		query.Required("policy", req.GetPolicy(), "run `exonode policy check FILE -o json` to convert a document"),
		query.Required("from_revision", req.GetFromRevision(), "use the revision that GetPolicy returns"),
		query.RequiredReason(req.GetReason()),
	); err != nil {
		return nil, err
	}
	seq, err := s.Node.Amend(ctx, s.Reader.Caller(ctx), nodeapi.Amendment{
		ID: req.GetId(), Document: []byte(req.GetPolicy()), From: req.GetFromRevision(), Reason: req.GetReason(), Supersede: req.GetSupersede(),
	})
	return &exonodev1.AmendResponse{Sequence: seq}, err
}
