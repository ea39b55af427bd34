package reads

import (
	"context"
	"encoding/json"
	"fmt"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/node/pipeline"
)

// policyKinds are the kinds whose entries put a policy in force.
var policyKinds = [...]string{catalog.KindGovernanceAmend, catalog.KindGovernanceSupersede, catalog.KindGovernanceGenesis}

// PolicyAt implements nodeapi.Reader. The chain contains every policy, so a past one can be
// read without folding the entries again.
func (r *Reader) PolicyAt(ctx context.Context, size uint64) (nodeapi.Policy, error) {
	var newest *chain.Record
	from := uint64(0)
	for _, kind := range policyKinds {
		for rec, err := range r.Scan(ctx, chain.Filter{Workspace: pipeline.SystemWorkspace, Kind: kind}, from, size, true) {
			// If the entry is lost, the folded state still has the policy in force. Without it, no one could amend it.
			if s := r.view().Gates(); api.ReasonOf(err) == api.EntryLost && s.PolicySequence() < size {
				return nodeapi.Policy{Document: s.Policy().Encode(), Hash: s.PolicyHash(), Revision: s.PolicyRevision(), Sequence: s.PolicySequence()}, nil
			} else if err != nil {
				return nodeapi.Policy{}, err
			}
			newest = &rec
			from = rec.Sequence + 1
			break
		}
	}
	if newest == nil {
		return nodeapi.Policy{}, &api.Error{Code: api.NotFound, Field: "at", Message: "no policy was in force yet", Hint: "use entry 2 or a later one: entry 2, governance.genesis, contains the first policy"}
	}
	// All policyKinds have these fields, except that the first policy has no revision.
	p := struct {
		Policy     json.RawMessage `json:"policy"`
		ToRevision uint64          `json:"to_revision"`
	}{ToRevision: 1}
	err := DecodePayload(newest, &p)
	return nodeapi.Policy{Document: p.Policy, Hash: chain.PolicyHash(p.Policy), Revision: p.ToRevision, Sequence: newest.Sequence}, err
}

// DecodePayload decodes the payload of an entry of workspace system, which is never redacted.
func DecodePayload(rec *chain.Record, into any) error {
	e, err := chain.DecodeEnvelope(rec.Envelope)
	if err == nil {
		err = json.Unmarshal(e.Payload, into)
	}
	if err != nil {
		return fmt.Errorf("entry %d: %w", rec.Sequence, err)
	}
	return nil
}
