package node

import (
	"context"
	"encoding/json"
	"fmt"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/node/pipeline"
	"github.com/exonode/exonode/server"
)

// policyKinds are the kinds whose entries put a policy in force.
var policyKinds = [...]string{catalog.KindGovernanceAmend, catalog.KindGovernanceSupersede, catalog.KindGovernanceGenesis}

// PolicyAt implements server.Reader. The chain contains every policy, so a past one can be
// read without folding the entries again.
func (r *reader) PolicyAt(ctx context.Context, size uint64) (server.Policy, error) {
	var newest *chain.Record
	from := uint64(0)
	for _, kind := range policyKinds {
		for rec, err := range r.Scan(ctx, chain.Filter{Workspace: pipeline.SystemWorkspace, Kind: kind}, from, size, true) {
			if err != nil {
				return server.Policy{}, err
			}
			newest, from = &rec, rec.Sequence+1
			break
		}
	}
	if newest == nil {
		return server.Policy{}, &api.Error{Code: api.NotFound, Field: "at", Message: "no policy was in force yet", Hint: "use entry 2 or a later one: entry 2, governance.genesis, contains the first policy"}
	}
	p, err := policyOf(newest)
	if err != nil {
		return p, fmt.Errorf("read the policy in entry %d: %w", newest.Sequence, err)
	}
	return p, nil
}

func policyOf(rec *chain.Record) (server.Policy, error) {
	e, err := chain.DecodeEnvelope(rec.Envelope)
	if err != nil {
		return server.Policy{}, err
	}
	// All policyKinds have these fields, except that the first policy has no revision.
	payload := struct {
		Policy     json.RawMessage `json:"policy"`
		ToRevision uint64          `json:"to_revision"`
	}{ToRevision: 1}
	if err := json.Unmarshal(e.Payload, &payload); err != nil {
		return server.Policy{}, err
	}
	return server.Policy{
		Document: payload.Policy, Hash: chain.PolicyHash(payload.Policy), Revision: payload.ToRevision, Sequence: rec.Sequence,
	}, nil
}
