package deletion

import (
	"context"
	"slices"
	"time"

	"connectrpc.com/connect"

	"github.com/exonode/exonode/api"
	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/node/server/internal/limit"
	"github.com/exonode/exonode/node/server/internal/query"
)

// maxRedactions bounds one request, because its entries commit together.
const maxRedactions = 1000

// Redact implements exonodev1connect.RedactionServiceHandler.
func (s *Service) Redact(ctx context.Context, req *exonodev1.RedactRequest) (*exonodev1.RedactResponse, error) {
	switch n := len(req.GetSequences()); {
	case n == 0:
		return nil, &api.Error{Code: api.BadField, Field: "sequences", Message: "sequences is empty", Hint: "set the entries to redact"}
	case n > maxRedactions:
		return nil, &api.Error{Code: api.TooLarge, Field: "sequences", Message: "more than 1000 entries at once", Hint: "send several requests"}
	case req.GetReason() == "":
		return nil, query.RequiredReason("")
	}
	call, ok := connect.CallInfoForHandlerContext(ctx)
	if ok && s.Reader.RepeatsName(ctx, req.GetReason(), slices.Values(req.GetSequences())) {
		call.ResponseHeader().Add(api.WarningHeader, repeatsName)
	}
	done, err := s.Acts.Redact(ctx, s.Reader.Caller(ctx), req.GetSequences(), req.GetReason())
	if err != nil {
		return nil, err
	}
	resp := new(exonodev1.RedactResponse)
	for _, d := range done {
		resp.Redactions = append(resp.Redactions, &exonodev1.Redaction{Target: d.Target, Sequence: d.Sequence, Kept: d.Kept, Stays: d.Stays})
	}
	return resp, nil
}

// GetPurge implements exonodev1connect.RedactionServiceHandler.
func (s *Service) GetPurge(ctx context.Context, req *exonodev1.GetPurgeRequest) (*exonodev1.GetPurgeResponse, error) {
	if err := s.Reader.Unlimited(ctx, "the state of the nodes' disks"); err != nil {
		return nil, err
	}
	resp := new(exonodev1.GetPurgeResponse)
	resp.Searched = req.GetFirstErased() != 0 && s.Reader.Visibility(ctx).Docket()
	var found nodeapi.Confirmation
	var err error
	if resp.Searched {
		searching, cancel := context.WithTimeout(ctx, limit.AnswerWithin(ctx, time.Minute))
		defer cancel()
		found, err = s.Confirmer.ConfirmErasure(searching, req.GetFirstErased(), req.GetSequence(), nil)
	} else {
		found.Members, err = s.Acts.Purged(ctx, req.GetSequence())
	}
	if err != nil {
		return nil, err
	}
	for _, m := range found.Members {
		resp.Members = append(resp.Members, nodeapi.PurgeToProto(m))
	}
	resp.OutOfReach = found.OutOfReach
	for _, a := range found.Archives {
		resp.Archives = append(resp.Archives, &exonodev1.ArchivePurge{Location: a.Location, Done: a.Done, Problem: a.Problem})
	}
	return resp, nil
}
