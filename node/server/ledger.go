package server

import (
	"cmp"
	"context"
	"strings"

	"github.com/exonode/exonode/api"
	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/node/server/internal/guarded"
	"github.com/exonode/exonode/node/server/internal/query"
)

// Get implements exonodev1connect.LedgerServiceHandler.
func (s *service) Get(ctx context.Context, req *exonodev1.GetRequest) (*exonodev1.GetResponse, error) {
	if _, err := s.node.AwaitConsistency(ctx, req.GetConsistency()); err != nil {
		return nil, err
	}
	entry, err := s.entry(ctx, req.GetSequence(), req.GetForm())
	return &exonodev1.GetResponse{Entry: entry}, err
}

func (s *service) entry(ctx context.Context, seq uint64, form exonodev1.EntryForm) (*exonodev1.Entry, error) {
	record, err := s.node.Record(ctx, seq)
	if err != nil {
		return nil, err
	}
	return s.node.EntryOf(record, form)
}

// Lookup implements exonodev1connect.LedgerServiceHandler.
func (s *service) Lookup(ctx context.Context, req *exonodev1.LookupRequest) (*exonodev1.LookupResponse, error) {
	key := chain.Key{Workspace: cmp.Or(req.GetWorkspace(), api.DefaultWorkspace), Source: req.GetSource(), ID: req.GetId()}
	if err := cmp.Or(query.Required("source", key.Source, ""), query.Required("id", key.ID, "")); err != nil {
		return nil, err
	}
	if _, err := s.node.AwaitConsistency(ctx, req.GetConsistency()); err != nil {
		return nil, err
	}
	found, err := s.node.Lookup(ctx, key)
	if err != nil {
		return nil, err
	}
	entry, err := s.entry(ctx, found.Sequence, req.GetForm())
	state := exonodev1.LookupState_value[lookupPrefix+strings.ToUpper(found.State)]
	return &exonodev1.LookupResponse{State: exonodev1.LookupState(state), Entry: entry}, err
}

// lookupPrefix precedes a Lookup.State in the names of exonodev1.LookupState.
const lookupPrefix = "LOOKUP_STATE_"

// Head implements exonodev1connect.LedgerServiceHandler.
func (s *service) Head(ctx context.Context, req *exonodev1.HeadRequest) (*exonodev1.HeadResponse, error) {
	if req.Epoch != nil && s.cfg.Rehearsal { // a writer would conclude that its cluster has lost events
		return nil, errRehearsal
	}
	if _, err := s.node.AwaitConsistency(ctx, req.GetConsistency()); err != nil {
		return nil, err
	}
	if req.Epoch != nil {
		if err := s.node.CheckPosition(ctx, "epoch", guarded.Position{Size: req.GetSize(), Epoch: req.GetEpoch()}); err != nil {
			return nil, err
		}
	}
	head, err := s.node.Head(ctx)
	res := &exonodev1.HeadResponse{Head: nodeapi.HeadToProto(head)}
	if err == nil && req.ErasedSince != nil {
		res.Erased, res.ErasedUntil, err = s.node.ErasedOf(ctx, callerOf(ctx).Principal, req.GetErasedFrom(), req.GetErasedSince())
	}
	return res, err
}

// GetInclusionProof implements exonodev1connect.LedgerServiceHandler.
func (s *service) GetInclusionProof(ctx context.Context, req *exonodev1.GetInclusionProofRequest) (*exonodev1.GetInclusionProofResponse, error) {
	size, err := s.treeSize(ctx, "tree_size", req.GetTreeSize(), req.GetConsistency())
	if err != nil {
		return nil, err
	}
	if req.GetSequence() >= size {
		return nil, query.Beyond("sequence", req.GetSequence(), size)
	}
	hashes, err := s.node.ProverFor(ctx).InclusionProof(req.GetSequence(), size)
	root, rootErr := s.node.ProverFor(ctx).RootAt(size)
	return &exonodev1.GetInclusionProofResponse{
		Sequence: req.GetSequence(), TreeSize: size, Root: root[:], Hashes: hashesToProto(hashes),
	}, nodeapi.StoreError(cmp.Or(err, rootErr))
}

// GetConsistencyProof implements exonodev1connect.LedgerServiceHandler.
func (s *service) GetConsistencyProof(ctx context.Context, req *exonodev1.GetConsistencyProofRequest) (*exonodev1.GetConsistencyProofResponse, error) {
	to, err := s.treeSize(ctx, "size_to", req.GetSizeTo(), req.GetConsistency())
	if err != nil {
		return nil, err
	}
	from := req.GetSizeFrom()
	if from > to {
		return nil, query.Beyond("size_from", from, to)
	}
	hashes, err := s.node.ProverFor(ctx).ConsistencyProof(from, to)
	rootFrom, fromErr := s.node.ProverFor(ctx).RootAt(from)
	rootTo, toErr := s.node.ProverFor(ctx).RootAt(to)
	return &exonodev1.GetConsistencyProofResponse{
		SizeFrom: from, SizeTo: to, RootFrom: rootFrom[:], RootTo: rootTo[:], Hashes: hashesToProto(hashes),
	}, nodeapi.StoreError(cmp.Or(err, fromErr, toErr))
}

// GetCheckpoint implements exonodev1connect.LedgerServiceHandler.
func (s *service) GetCheckpoint(ctx context.Context, req *exonodev1.GetCheckpointRequest) (*exonodev1.GetCheckpointResponse, error) {
	c, err := s.node.FinalCheckpoint(ctx, req.GetMinSize(), req.GetWitnessed())
	return &exonodev1.GetCheckpointResponse{Note: c.Note, Size: c.Size, Root: c.Root[:]}, err
}

// treeSize returns the tree size for a proof: the requested one, or the newest.
func (s *service) treeSize(ctx context.Context, field string, want uint64, c *exonodev1.Consistency) (uint64, error) {
	size, err := s.node.AwaitConsistency(ctx, c)
	if err != nil {
		return 0, err
	}
	if want > size {
		return 0, query.Beyond(field, want, size)
	}
	return cmp.Or(want, size), nil
}

// List implements exonodev1connect.LedgerServiceHandler.
func (s *service) List(ctx context.Context, req *exonodev1.ListRequest) (*exonodev1.ListResponse, error) {
	return s.search.List(ctx, req, false)
}
