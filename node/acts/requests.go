package acts

import (
	"cmp"
	"context"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/gates/about"
	"github.com/exonode/exonode/gates/facts"
	"github.com/exonode/exonode/node/nodeapi"
)

// request returns the pending request that a caller decides with a payload of some type. If it is not
// pending, the attempt is recorded.
func (a *Acts) request(ctx context.Context, caller nodeapi.Caller, payload any, seq uint64) (*fsm.View, gates.Request, error) {
	view, err := a.current(ctx)
	r, ok := view.Gates().Request(seq)
	if err != nil || ok {
		return view, r, err
	}
	_, how, err := a.Ended(ctx, seq)
	if err == nil {
		err = &api.Error{Code: api.NotFound, Message: fmt.Sprintf("request %d %s", seq, how)}
	}
	return view, r, a.refuse(caller, payload, fmt.Sprint(seq), err)
}

// Decide implements nodeapi.Acts.
func (a *Acts) Decide(ctx context.Context, caller nodeapi.Caller, d nodeapi.Decision) (uint64, bool, error) {
	word := gates.Reject
	kind := any(catalog.GovernanceReject{})
	if d.Approve {
		word = gates.Approve
		kind = catalog.GovernanceApprove{}
	}
	view, r, err := a.request(ctx, caller, kind, d.Request)
	if err != nil {
		return 0, false, err
	}
	id := fmt.Sprint(r.Sequence)
	policy := view.Gates().PolicyHash()
	if d.Message != "" {
		if err := refusal(view.Gates().CheckSigned(d.Message, string(view.DecisionMessage(&r, word)), d.KeyID, d.Signature)); err != nil {
			return 0, false, a.refuse(caller, kind, id, err)
		}
	}
	if d.Approve {
		if err := a.stillLost(ctx, &r); err != nil {
			return 0, false, a.refuse(caller, kind, id, err)
		}
	}
	// An approval has the payload of a rejection, since approvers can give a reason too.
	ack, err := a.Seal(ctx, caller, nodeapi.Act{ID: word + "/" + id + "/" + CallID(), Kind: catalog.KindOf(kind), Payload: catalog.GovernanceReject{
		RequestID: id, Approver: caller.Principal, Branch: d.Branch, Reason: d.Reason,
		RequestSeq: int64(r.Sequence), RequestHash: hex.EncodeToString(r.Hash[:]), Digest: r.Digest,
		PolicyHash: hex.EncodeToString(policy[:]), Decision: word, ExpiresAt: r.Expires,
		KeyID: d.KeyID, Signature: hex.EncodeToString(d.Signature),
	}})
	if err != nil {
		return 0, false, err
	}
	_, waits := a.chain.View().Gates().Request(r.Sequence)
	return ack.Sequence, !waits, nil
}

// checkApproval returns an error if an act approves the removal of a node that the cluster can't spare now. It runs on
// the leader. The last approval records the removal, so no later check could stop it.
func (a *Acts) checkApproval(ctx context.Context, act encoded) error {
	if act.Kind != catalog.KindGovernanceApprove {
		return nil
	}
	var approval catalog.GovernanceApprove
	if err := json.Unmarshal(act.Payload, &approval); err != nil {
		return err
	}
	r, pending := a.chain.View().Gates().Request(uint64(approval.RequestSeq))
	if !pending || r.Workspace != catalog.SystemWorkspace || r.Kind != catalog.KindClusterPeerRemove {
		return nil
	}
	return a.CheckRemoval(ctx, r.Subject)
}

// Withdraw implements nodeapi.Acts.
func (a *Acts) Withdraw(ctx context.Context, caller nodeapi.Caller, seq uint64, reason string) (uint64, error) {
	if _, err := a.current(ctx); err != nil {
		return 0, err
	}
	rejection, err := a.ownRejection(ctx, caller, seq)
	if err != nil {
		return 0, err
	}
	if rejection != 0 {
		return a.retract(ctx, caller, seq, rejection, reason)
	}
	return a.end(ctx, caller, "withdraw", seq, catalog.GovernanceWithdraw{RequestID: fmt.Sprint(seq), RequestSeq: int64(seq), Reason: reason})
}

// Veto implements nodeapi.Acts.
func (a *Acts) Veto(ctx context.Context, caller nodeapi.Caller, seq uint64, reason string) (uint64, bool, error) {
	veto, err := a.end(ctx, caller, "veto", seq, catalog.GovernanceVeto{Target: fmt.Sprint(seq), Judge: caller.Principal, Reason: reason})
	if api.CodeOf(err) == api.Escalated {
		return api.AsError(err).Sequence, false, nil // the veto's own request blocks the other one until it is decided
	}
	return veto, err == nil, err
}

// end seals an act that ends a pending request.
func (a *Acts) end(ctx context.Context, caller nodeapi.Caller, verb string, seq uint64, payload any) (uint64, error) {
	if _, _, err := a.request(ctx, caller, payload, seq); err != nil {
		return 0, err
	}
	ack, err := a.Seal(ctx, caller, nodeapi.Act{ID: fmt.Sprintf("%s/%d/%s", verb, seq, CallID()), Payload: payload})
	return ack.Sequence, err
}

// Ended implements nodeapi.Acts.
func (a *Acts) Ended(ctx context.Context, request uint64) (r gates.Request, how string, err error) {
	e, err := a.entry(ctx, request)
	if api.CodeOf(err) == api.NotFound || err == nil && !about.IsRequest(&e.Header) {
		err = nodeapi.NoRequest(request)
	}
	if err != nil {
		return r, "", err
	}
	var asked catalog.GovernanceEscalate
	if err := json.Unmarshal(e.Envelope.Payload, &asked); err != nil {
		return r, "", err
	}
	slot, _, err := a.chain.Slot(chain.Key{Workspace: asked.Workspace, Source: asked.Source, ID: asked.ID})
	if err != nil || slot.State == chain.SlotPending { // the request was opened just now
		return r, "", cmp.Or(err, nodeapi.NoRequest(request))
	}
	how, err = a.became(ctx, slot, &asked)
	return gates.Request{
		Sequence: request, Workspace: asked.Workspace, Source: asked.Source, ID: asked.ID, Kind: asked.Kind, Subject: e.Header.Subject,
		Gate: asked.Gate, Actor: e.Header.Principal, Facts: facts.Of(e.Header.Verdict),
	}, how, err
}

// became returns the outcome of an event that no longer waits, as a phrase. asked is its
// request, or nil for a permit. The requester gets the outcome even without permission to read
// the entry.
func (a *Acts) became(ctx context.Context, slot chain.Slot, asked *catalog.GovernanceEscalate) (string, error) {
	if slot.State == chain.SlotSealed {
		return fmt.Sprintf("was approved: its event is entry %d", slot.Sequence), nil
	}
	e, err := a.entry(ctx, slot.Sequence)
	if err != nil {
		return "", err
	}
	h := &e.Header
	if h.Kind == catalog.KindGovernanceExpire {
		switch {
		case asked == nil || h.Time >= asked.ExpiresAt:
			return "has expired", nil
		case gates.IsVeto(asked.Workspace, asked.Kind):
			return "has ended, together with the request that it blocked", nil
		}
		return "has lapsed, because the policy was amended", nil
	}
	how, err := gates.Ending(h.Kind, h.Principal, e.Envelope.Payload)
	switch {
	case how != "":
		return "was " + how, err
	case h.Verdict == nil || h.Verdict.Request == 0:
		return "was denied by policy", nil
	case slices.Contains(h.Verdict.Reasons, "refused"):
		return "was approved, but could not take effect", nil
	}
	return "was approved, but denied by the policy in force at that time", nil
}
