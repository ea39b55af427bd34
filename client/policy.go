package client

import (
	"context"
	"fmt"

	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
	"github.com/exonode/exonode/chain"
)

// Policy is a policy in the chain, as reported by a node.
type Policy struct {
	// Document is the policy in canonical form, a JSON object, as recorded in the chain.
	Document string
	// Hash identifies the policy in verdicts.
	Hash chain.Hash
	// Revision numbers the chain's policies, starting at 1.
	Revision uint64
	// Sequence is that of the entry that put the policy in force.
	Sequence uint64
}

// Policy returns the policy in force.
func (r Reader) Policy(ctx context.Context) (Policy, error) {
	return r.policy(ctx, &exonodev1.GetPolicyRequest{Consistency: r.consistency()})
}

// PolicyAt returns the policy that was in force after an entry.
func (r Reader) PolicyAt(ctx context.Context, sequence uint64) (Policy, error) {
	return r.policy(ctx, &exonodev1.GetPolicyRequest{At: &sequence, Consistency: r.consistency()})
}

func (r Reader) policy(ctx context.Context, req *exonodev1.GetPolicyRequest) (Policy, error) {
	return fetch(ctx, r, (*services).GetPolicy, req, func(res *exonodev1.GetPolicyResponse, address string) (Policy, error) {
		p := Policy{Document: res.GetPolicy(), Revision: res.GetRevision(), Sequence: res.GetSequence()}
		if len(res.GetHash()) != len(p.Hash) || chain.PolicyHash([]byte(p.Document)) != chain.Hash(res.GetHash()) {
			return p, &VerifyError{address, p.Sequence, fmt.Sprintf("its policy does not match the hash %x", res.GetHash())}
		}
		p.Hash = chain.Hash(res.GetHash())
		return p, nil
	})
}

// Amendment is a request to replace the policy in force.
type Amendment struct {
	// ID identifies the amendment permanently. Sending the same amendment again has no effect.
	ID string
	// Document is the complete new policy in canonical form.
	Document string
	// From is the revision that the new policy is based on.
	From uint64
	// Reason is recorded in the chain.
	Reason string
	// Supersede requests the approval of all three branches.
	Supersede bool
}

// Amend requests an amendment, and returns the sequence of the entry that put it in force. If the
// amendment needs approval, the error is an [*api.Error] with the code api.Escalated, whose
// Sequence identifies the request.
func (c *Client) Amend(ctx context.Context, a Amendment) (uint64, error) {
	return sequenceOf(invoke(ctx, c.Reader, idempotent, (*services).Amend, &exonodev1.AmendRequest{
		Id: a.ID, Policy: a.Document, FromRevision: a.From, Reason: a.Reason, Supersede: a.Supersede,
	}))
}
