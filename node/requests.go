package node

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/node/pipeline"
	"github.com/exonode/exonode/server"
)

// Docket implements server.Governor.
func (n *Node) Docket(context.Context) (server.Docket, error) {
	view := n.fsm.View()
	state := view.Gates()
	var d server.Docket
	for _, r := range state.Requests() {
		d.Requests = append(d.Requests, requestOf(view, *r))
	}
	for _, p := range state.Permits() {
		d.Permits = append(d.Permits, server.Permit{
			Sequence: p.Sequence, Principal: p.Principal, Workspace: p.Workspace, Kind: p.Kind, Subject: p.Subject,
			Expires: p.Expires, Dangling: p.Expires <= n.clock.Now().UnixNano(), Emergency: p.Emergency,
		})
	}
	for _, r := range state.Reviews() {
		d.Reviews = append(d.Reviews, server.Review{
			Sequence: r.Sequence, ID: r.ID, Principal: r.Principal, Operation: r.Operation, Deadline: r.Deadline, Overdue: r.Overdue,
		})
	}
	return d, nil
}

func requestOf(view *fsm.View, r gates.Request) server.Request {
	state := view.Gates()
	missing := state.Missing(&r)
	out := server.Request{
		Sequence: r.Sequence, Key: chain.Key{Workspace: r.Workspace, Source: r.Source, ID: r.ID},
		Kind: r.Kind, Subject: r.Subject, Gate: r.Gate, Actor: r.Actor, OnBehalfOf: r.OnBehalfOf, Digest: r.Digest,
		Opened: r.Opened, Expires: r.Expires, State: "open", Missing: missing.Approvals,
		ApproveMessage: string(view.DecisionMessage(&r, gates.Approve)), RejectMessage: string(view.DecisionMessage(&r, gates.Reject)),
		Branch: func(principal string) (string, bool) {
			b, err := state.BranchFor(&r, principal)
			return string(b), err == nil
		},
	}
	for _, b := range missing.Branches {
		out.MissingBranches = append(out.MissingBranches, string(b))
	}
	for _, role := range missing.Roles {
		out.Roles = append(out.Roles, string(role))
	}
	for i := range r.Approvals {
		a := &r.Approvals[i]
		out.Approvals = append(out.Approvals, server.Approval{Sequence: a.Sequence, Principal: a.Principal, Branch: string(a.Branch), KeyID: a.Key, Void: !state.ApprovalCounts(&r, a)})
	}
	switch err := state.Granted(r.Sequence); {
	case err == nil:
		out.State = "ready"
	case errors.Is(err, gates.ErrWaiting):
		out.State, out.Commits = "waiting", state.Commits(&r)
	case errors.Is(err, gates.ErrStayed):
		out.State = "stayed"
	case !errors.Is(err, gates.ErrUnapproved):
		out.State = "over"
	}
	return out
}

// request finds the request that a caller decides with an event of the given kind. If it is not
// pending, the attempt is recorded.
func (n *Node) request(ctx context.Context, caller server.Caller, kind string, seq uint64) (gates.Request, error) {
	if _, err := n.reader.Await(ctx, server.Consistency{Level: server.Linearizable}); err != nil {
		return gates.Request{}, err
	}
	r, ok := n.fsm.View().Gates().Request(seq)
	if ok {
		return r, nil
	}
	_, how, err := n.Ended(ctx, seq)
	if err == nil {
		err = &api.Error{Code: api.NotFound, Message: fmt.Sprintf("request %d %s", seq, how)}
	}
	n.access.refusedAct(caller, kind, strconv.FormatUint(seq, 10), err)
	return r, err
}

// Decide implements server.Governor.
func (n *Node) Decide(ctx context.Context, caller server.Caller, d server.Decision) (uint64, bool, error) {
	word, kind := gates.Reject, catalog.KindGovernanceReject
	if d.Approve {
		word, kind = gates.Approve, catalog.KindGovernanceApprove
	}
	r, err := n.request(ctx, caller, kind, d.Request)
	if err != nil {
		return 0, false, err
	}
	view := n.fsm.View()
	policy := view.Gates().PolicyHash()
	if d.Message != "" {
		if err := view.Gates().CheckSigned(d.Message, string(view.DecisionMessage(&r, word)), d.KeyID, d.Signature); err != nil {
			n.access.refusedAct(caller, kind, strconv.FormatUint(r.Sequence, 10), pipeline.Refusal(err))
			return 0, false, pipeline.Refusal(err)
		}
	}
	payload := catalog.GovernanceReject{
		RequestID: strconv.FormatUint(r.Sequence, 10), Approver: caller.Principal, Branch: d.Branch, Reason: d.Reason,
		RequestSeq: int64(r.Sequence), RequestHash: hex.EncodeToString(r.Hash[:]), Digest: r.Digest,
		PolicyHash: hex.EncodeToString(policy[:]), Decision: word, ExpiresAt: r.Expires,
		KeyID: d.KeyID, Signature: hex.EncodeToString(d.Signature),
	}
	id := fmt.Sprintf("%s/%d/%s", word, r.Sequence, callID())
	ack, err := n.govern(ctx, caller, kind, id, payload.RequestID, payload, nil)
	if err != nil {
		return 0, false, err
	}
	_, waits := n.fsm.View().Gates().Request(r.Sequence)
	return ack.Sequence, !waits, nil
}

// Withdraw implements server.Governor.
func (n *Node) Withdraw(ctx context.Context, caller server.Caller, seq uint64, reason string) (uint64, error) {
	if _, err := n.request(ctx, caller, catalog.KindGovernanceWithdraw, seq); err != nil {
		return 0, err
	}
	id := strconv.FormatUint(seq, 10)
	ack, err := n.govern(ctx, caller, catalog.KindGovernanceWithdraw, "withdraw/"+id+"/"+callID(), id, catalog.GovernanceWithdraw{
		RequestID: id, RequestSeq: int64(seq), Reason: reason,
	}, nil)
	return ack.Sequence, err
}

// Veto implements server.Governor.
func (n *Node) Veto(ctx context.Context, caller server.Caller, seq uint64, reason string) (uint64, bool, error) {
	if _, err := n.request(ctx, caller, catalog.KindGovernanceVeto, seq); err != nil {
		return 0, false, err
	}
	target := strconv.FormatUint(seq, 10)
	ack, err := n.govern(ctx, caller, catalog.KindGovernanceVeto, "veto/"+target+"/"+callID(), target, catalog.GovernanceVeto{
		Target: target, Judge: caller.Principal, Reason: reason,
	}, nil)
	var e *api.Error
	if errors.As(err, &e) && e.Code == api.Escalated {
		return e.Sequence, false, nil // the veto's own request blocks the other one until it is decided
	}
	return ack.Sequence, err == nil, err
}

// Authorize implements server.Governor.
func (n *Node) Authorize(ctx context.Context, caller server.Caller, a server.Authorization) (server.Ack, server.Permit, error) {
	if !gates.ValidWorkspace(a.Workspace) {
		return server.Ack{}, server.Permit{}, &api.Error{Code: api.BadField, Field: "workspace", Message: fmt.Sprintf("%.80q is not a valid workspace name", a.Workspace), Hint: "use the workspace of the event that will report the operation"}
	}
	view := n.fsm.View()
	state := view.Gates()
	gate := state.GateIn(a.Workspace, a.Kind)
	if gate == "" || a.Workspace == pipeline.SystemWorkspace {
		return server.Ack{}, server.Permit{}, &api.Error{
			Code: api.BadField, Field: "kind", Message: fmt.Sprintf("kind %q has no gate in workspace %q, so it needs no permit", a.Kind, a.Workspace),
			Hint: "run `exonode catalog list` to see the gate of each kind",
		}
	}
	id := a.ID
	if id == "" {
		id = callID()
	}
	id = "permit/" + caller.Principal + "/" + id
	known, _ := catalog.LookupGate(gate) // an unknown gate's effect is zero, and the gate denies
	effect := chain.Effect(known.Effect)
	if a.Effect != nil {
		effect = effect.Max(*a.Effect)
	}
	expires := n.clock.Now().Add(a.TTL)
	payload := catalog.GovernancePermit{
		Gate: gate, Action: a.Kind, Actor: caller.Principal, Effect: gates.AppendEffect(nil, effect, false), PolicyRevision: int64(state.Revision()), Rules: nil,
		Kind: a.Kind, Subject: a.Subject, Workspace: a.Workspace, ArgsHash: a.ArgsHash, ExpiresAt: expires.UnixNano(),
		Source: a.Source, Command: a.Command, Data: a.Data, Call: a.Call,
	}
	key := chain.Key{Workspace: pipeline.SystemWorkspace, Source: sourceGovern, ID: id}
	if found, err := n.reader.Lookup(ctx, key); err == nil {
		return n.authorized(ctx, found, a)
	}
	ack, err := n.govern(ctx, caller, catalog.KindGovernancePermit, id, gates.PermitSubject(a.Workspace, a.Kind, a.Source, a.Subject), payload, a.Effect)
	if err != nil {
		if e := api.AsError(err); e.Code == api.Conflict && n.growth.await(ctx, e.Sequence+1) == nil {
			// Another call used the same ID first, on another node or just now.
			if found, lerr := n.reader.Lookup(ctx, key); lerr == nil {
				return n.authorized(ctx, found, a)
			}
		}
		return ack, server.Permit{}, err
	}
	return ack, server.Permit{Sequence: ack.Sequence, Expires: payload.ExpiresAt}, nil
}

// authorized returns the answer for an ID that was used before.
func (n *Node) authorized(ctx context.Context, found server.Lookup, a server.Authorization) (server.Ack, server.Permit, error) {
	about := func(code api.Code, message, hint string) (server.Ack, server.Permit, error) {
		return server.Ack{}, server.Permit{}, &api.Error{Code: code, Message: message, Hint: hint, Sequence: found.Sequence, HasSequence: true}
	}
	if err := n.growth.await(ctx, found.Sequence+1); err != nil { // the store has the entry slightly earlier than the view
		return server.Ack{}, server.Permit{}, err
	}
	pending := found.State == chain.SlotPending.String()
	if !pending && found.State != chain.SlotSealed.String() {
		how, err := n.became(ctx, found, nil)
		if err != nil {
			return server.Ack{}, server.Permit{}, err
		}
		return about(api.GateDenied, a.Kind+" "+how, "fix the cause, then retry with a new id")
	}
	record, err := n.reader.Record(ctx, found.Sequence)
	if err != nil {
		return server.Ack{}, server.Permit{}, err
	}
	e, err := record.Decode()
	if err != nil {
		return server.Ack{}, server.Permit{}, err
	}
	envelope := e.Envelope
	if pending {
		envelope = e.Beside
	}
	if envelope != nil { // otherwise, it was decided just now, and the caller retries
		var by catalog.GovernancePermit // governance.warn has the same fields
		if err := json.Unmarshal(envelope.Payload, &by); err != nil {
			return server.Ack{}, server.Permit{}, err
		}
		switch {
		case by.Workspace != a.Workspace || by.Kind != a.Kind || by.Subject != a.Subject || by.Source != a.Source || by.ArgsHash != a.ArgsHash:
			return about(api.Conflict, "this id is already used by a permit for a different operation", "use a new id")
		case by.Call != a.Call && pending:
			return about(api.Taken, "another call is waiting for this permit", fmt.Sprintf("if that call has ended, run `exonode request withdraw %d` and retry with a new id", found.Sequence))
		case by.Call != a.Call:
			return about(api.Taken, "another call has this permit and may have performed the operation", "check whether the operation was performed, and report it; to perform it again, use a new id")
		}
	}
	if pending {
		return about(api.Escalated, fmt.Sprintf("%s is waiting for approval", a.Kind), fmt.Sprintf("run `exonode request show %d` to see the missing approvals", found.Sequence))
	}
	h := &e.Header
	ack := server.Ack{Sequence: h.Sequence, Hash: chain.HeaderHash(record.Header), Time: h.Time, Duplicate: true, Verdict: h.Verdict}
	for _, p := range n.fsm.View().Gates().Permits() {
		if p.Sequence == found.Sequence {
			return ack, server.Permit{Sequence: p.Sequence, Expires: p.Expires}, nil
		}
	}
	return about(api.Taken, "the permit was already used, or a suspension ended it", "use a new id to perform the operation again")
}

// Ended implements server.Governor.
func (n *Node) Ended(ctx context.Context, request uint64) (server.Request, string, error) {
	record, err := n.reader.Record(ctx, request)
	if api.CodeOf(err) == api.NotFound {
		return server.Request{}, "", server.NoRequest(request)
	} else if err != nil {
		return server.Request{}, "", err
	}
	e, err := record.Decode()
	if err != nil {
		return server.Request{}, "", err
	}
	h := &e.Header
	if h.Workspace != pipeline.SystemWorkspace || h.Kind != catalog.KindGovernanceEscalate {
		return server.Request{}, "", server.NoRequest(request)
	}
	var asked catalog.GovernanceEscalate
	if err := json.Unmarshal(e.Envelope.Payload, &asked); err != nil {
		return server.Request{}, "", err
	}
	r := server.Request{
		Sequence: request, Key: chain.Key{Workspace: asked.Workspace, Source: asked.Source, ID: asked.ID},
		Kind: asked.Kind, Actor: h.Principal, OnBehalfOf: h.OnBehalfOf,
	}
	found, err := n.reader.Lookup(ctx, r.Key)
	if err != nil {
		return server.Request{}, "", err
	}
	if found.State == chain.SlotPending.String() { // the request was opened just now
		return server.Request{}, "", server.NoRequest(request)
	}
	how, err := n.became(ctx, found, &asked)
	return r, how, err
}

// became returns the outcome of an event that no longer waits, as a phrase. asked is its
// request, or nil for a permit. The requester gets the outcome even without permission to read
// the entry.
func (n *Node) became(ctx context.Context, found server.Lookup, asked *catalog.GovernanceEscalate) (string, error) {
	if found.State == chain.SlotSealed.String() {
		return fmt.Sprintf("was approved: its event is entry %d", found.Sequence), nil
	}
	record, err := n.reader.Record(ctx, found.Sequence)
	if err != nil {
		return "", err
	}
	e, err := record.Decode()
	if err != nil {
		return "", err
	}
	h := &e.Header
	if h.Kind == catalog.KindGovernanceExpire {
		switch {
		case asked == nil || h.Time >= asked.ExpiresAt:
			return "has expired", nil
		case asked.Kind == catalog.KindGovernanceVeto:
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

// DeclareEmergency implements server.Governor.
func (n *Node) DeclareEmergency(ctx context.Context, caller server.Caller, e server.Emergency) (uint64, string, error) {
	if _, err := n.reader.Await(ctx, server.Consistency{Level: server.Linearizable}); err != nil {
		return 0, "", err
	}
	ev, key, view := &e.Event, e.Event.Key(), n.fsm.View()
	if view.Gates().GateIn(key.Workspace, ev.Kind) == "" && key.Workspace != pipeline.SystemWorkspace && !catalog.Reserved(ev.Kind) {
		return 0, "", nil // the event needs no approval
	}
	if err := view.Gates().CheckEmergency(caller.Principal, key.Workspace, ev.Kind); err != nil {
		n.access.refusedAct(caller, catalog.KindChainEmergency, ev.Kind, pipeline.Refusal(err))
		return 0, "", pipeline.Refusal(err)
	}
	if found, err := n.reader.Lookup(ctx, key); err == nil {
		if found.State == chain.SlotSealed.String() {
			return 0, "", nil // submitting the event again tells the caller whether it is the same one
		}
		hint := "use a new id"
		if found.State == chain.SlotPending.String() {
			hint = fmt.Sprintf("run `exonode request withdraw %d`, since the event could still be approved and commit as well; then declare the emergency with a new id", found.Sequence)
		}
		return 0, "", &api.Error{
			Code: api.Conflict, Field: "id", Message: fmt.Sprintf("id %q is already used: its event is %s", key.ID, found.State), Hint: hint,
			Sequence: found.Sequence, HasSequence: true,
		}
	}
	// Skip the review if the event would be rejected, or does not require approval.
	if v, err := n.pipeline.Weigh(caller, ev); err != nil || v == nil || v.Decision != chain.Escalate {
		return 0, "", err
	}
	ev.SetDefaults()
	digest, err := view.EmergencyDigest(ev)
	if err != nil {
		return 0, "", err
	}
	// The ID is derived from the event, so that a repeated declaration, such as after a lost
	// response, is recorded once.
	id := fmt.Sprintf("emergency-%.16s", digest)
	before, review, again := view.Gates().Declared(caller.Principal, key.Workspace, key.Source, key.ID)
	if again {
		if before.Args == digest.String() && !view.Gates().Lapsed(&before) {
			return before.Sequence, review.ID, nil
		}
		id += fmt.Sprintf("-%d", before.Sequence)
	}
	name := cmp.Or(review.ID, id)
	ack, err := n.govern(ctx, caller, catalog.KindChainEmergency, id, ev.Kind, catalog.ChainEmergency{
		Operation: ev.Kind, Reason: e.Reason, ReviewID: name, ReviewDeadline: n.clock.Now().Add(e.Review).UnixNano(),
		Workspace: key.Workspace, Source: key.Source, ID: key.ID, Kind: ev.Kind, Digest: digest.String(),
	}, nil)
	if e := api.AsError(err); e != nil && e.Code == api.Conflict && n.growth.await(ctx, e.Sequence+1) == nil {
		// Another call declared the emergency just before, or its review was closed before the
		// event arrived.
		if p, v, ok := n.fsm.View().Gates().Declared(caller.Principal, key.Workspace, key.Source, key.ID); ok && p.Args == digest.String() {
			return p.Sequence, v.ID, nil
		}
	}
	return ack.Sequence, name, err
}

// CloseReview implements server.Governor.
func (n *Node) CloseReview(ctx context.Context, caller server.Caller, id, verdict, reason string) (uint64, error) {
	ack, err := n.govern(ctx, caller, catalog.KindGovernanceReviewClose, "close/"+id+"/"+callID(), id, catalog.GovernanceReviewClose{
		ReviewID: id, Verdict: verdict, Reviewer: caller.Principal, Reason: reason,
	}, nil)
	return ack.Sequence, err
}

// callID returns a random ID for one call.
func callID() string {
	var b [8]byte
	rand.Read(b[:]) // never fails
	return hex.EncodeToString(b[:])
}
