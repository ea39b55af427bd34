package client

import (
	"context"
	"fmt"

	"connectrpc.com/connect"

	"github.com/exonode/exonode/api"
	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/checkpoint"
	"github.com/exonode/exonode/chain/receipt"
)

// Checkpoint returns a final checkpoint that covers at least minSize entries, and waits for one
// until ctx ends. If minSize is 0, it returns the newest one. If no quorum of the voters cosigns,
// the error is an [*api.Error] with the code api.NotFinal.
//
// Checkpoint doesn't verify the signatures. Use checkpoint.Policy.Verify with a policy that you
// trust.
func (r Reader) Checkpoint(ctx context.Context, minSize uint64) (*checkpoint.Note, error) {
	req := &exonodev1.GetCheckpointRequest{MinSize: minSize, Witnessed: r.witnessed}
	return fetch(ctx, r, preferCurrent(r, (*services).GetCheckpoint), req, func(res *exonodev1.GetCheckpointResponse, address string) (*checkpoint.Note, error) {
		n, err := checkpoint.ParseNote(res.GetNote())
		if err != nil {
			return nil, &VerifyError{address, minSize, err.Error()}
		}
		if n.Checkpoint.Size < minSize {
			return nil, &VerifyError{address, minSize, fmt.Sprintf("its checkpoint covers %d entries, but %d were requested", n.Checkpoint.Size, minSize)}
		}
		r.c.observe(n.Checkpoint.Size) // later session reads see the entries it covers
		return n, nil
	})
}

// preferCurrent returns a method for one call. It passes over the first answers of stale nodes, since a load balancer
// may have a current one.
func preferCurrent[Req, Res any](r Reader, method func(*services, context.Context, *Req) (*Res, error)) func(*services, context.Context, *Req) (*Res, error) {
	passed := 0
	return func(node *services, ctx context.Context, req *Req) (*Res, error) {
		ctx, call := connect.NewClientContext(ctx)
		res, err := method(node, ctx, req)
		stale := err == nil && call.ResponseHeader().Get(api.StaleHeader) != ""
		mayPass := r.level != Stale && len(r.c.endpoints) == 1 && passed < 3
		if stale && mayPass {
			passed++
			return nil, &api.Error{Code: api.NoLeader, Message: "the node may be missing new entries"}
		}
		return res, err
	}
}

// TrustPolicy returns the policy that defines which checkpoints of the cluster are final now. The
// caller trusts the node that answers, unless it verifies the policy by other means.
func (r Reader) TrustPolicy(ctx context.Context) (*checkpoint.Policy, error) {
	page, err := r.trustPage(ctx, 0)
	if err != nil {
		return nil, err
	}
	return page.Claimed, nil
}

// Receipt returns a proof that an entry is covered by a final checkpoint, and waits for such a
// checkpoint until ctx ends. If the entry is final already, any node can serve the proof, even
// without a quorum. If envelope is set, the receipt includes the envelope, unless it was redacted.
// A receipt without it doesn't prove the subject and the actor if the policy has made those erasable.
//
// Receipt checks that the proof leads to the checkpoint's root. It doesn't verify the checkpoint's
// signatures: use receipt.Receipt.Verify.
func (r Reader) Receipt(ctx context.Context, sequence uint64, envelope bool) (*receipt.Receipt, error) {
	note, err := r.Checkpoint(ctx, 0)
	if err == nil && note.Checkpoint.Size <= sequence {
		if _, err = r.Get(ctx, sequence); err == nil { // don't wait for an entry that doesn't exist
			note, err = r.Checkpoint(ctx, sequence+1)
		}
	}
	if err != nil {
		return nil, err
	}
	c := &note.Checkpoint
	// Final entries never change, so the remaining reads need no leader.
	r = r.At(Session)
	e, err := r.Get(ctx, sequence)
	if err != nil {
		return nil, err
	}
	proof, err := r.InclusionProof(ctx, sequence, c.Size)
	if err != nil {
		return nil, err
	}
	if err := chain.VerifyInclusion(chain.LeafHash(e.Record.Header), sequence, c.Size, c.Root, proof.Hashes); err != nil {
		return nil, &VerifyError{"the cluster", sequence, err.Error()}
	}
	out := &receipt.Receipt{Index: sequence, Header: e.Record.Header, Proof: proof.Hashes, Note: note}
	if envelope {
		out.Include(&e.Record)
	}
	return out, nil
}
