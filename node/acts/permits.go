package acts

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/node/calls"
	"github.com/exonode/exonode/node/nodeapi"
)

// permitFor returns the payload that asks for a permit, or an error if the operation can't have one.
func (a *Acts) permitFor(caller nodeapi.Caller, q *nodeapi.Authorization) (none catalog.GovernancePermit, err error) {
	if !gates.ValidWorkspace(q.Workspace) {
		return none, &api.Error{Code: api.BadField, Field: "workspace", Message: fmt.Sprintf("%.80q is not a valid workspace name", q.Workspace), Hint: "use the workspace of the event that will report the operation"}
	}
	if !catalog.ValidName(q.Kind) { // a pattern has a gate, but lacks the approvals of the kinds under it
		return none, &api.Error{Code: api.BadField, Field: "kind", Message: fmt.Sprintf("%.140q is not a valid kind", q.Kind), Hint: "use the kind of the event that will report the operation"}
	}
	state := a.chain.View().Gates()
	gate := state.GateIn(q.Workspace, q.Kind)
	if gate == "" || q.Workspace == catalog.SystemWorkspace || catalog.Reserved(q.Kind) {
		return none, &api.Error{
			Code: api.BadField, Field: "kind", Message: fmt.Sprintf("kind %q has no gate in workspace %q, so it needs no permit", q.Kind, q.Workspace),
			Hint: "name the kind in the policy, under protect; `exonode catalog list --all` shows the gate of each kind",
		}
	}
	known, _ := catalog.LookupGate(gate) // an unknown gate's effect is zero, and the gate denies
	effect := chain.Effect(known.Effect)
	if q.Effect != nil {
		effect = effect.Max(*q.Effect)
	}
	return catalog.GovernancePermit{
		Gate: gate, Action: q.Kind, Actor: caller.Principal, Effect: gates.AppendEffect(nil, effect, false), PolicyRevision: int64(state.Revision()),
		Kind: q.Kind, Subject: q.Subject, Workspace: q.Workspace, ArgsHash: q.ArgsHash, ExpiresAt: a.chain.Now().Add(q.TTL).UnixNano(),
		Source: q.Source, Command: q.Command, Data: q.Data, Call: q.Call,
	}, nil
}

// Authorize implements nodeapi.Acts.
func (a *Acts) Authorize(ctx context.Context, caller nodeapi.Caller, q nodeapi.Authorization) (ack nodeapi.Ack, expires int64, err error) {
	if _, link := gates.CallOf(q.ArgsHash); link {
		return ack, 0, &api.Error{Code: api.BadField, Field: "args_hash", Message: "args_hash names an entry, which only the cluster may do", Hint: "use a hash"}
	}
	permit, err := a.permitFor(caller, &q)
	if err != nil {
		return ack, 0, err
	}
	name := cmp.Or(q.ID, CallID())
	key := calls.PermitKey(1, caller.Principal, name)
	if slot, used, _ := a.chain.Slot(key); used { // if the store fails, sealing reports it
		return a.authorized(ctx, slot, q)
	}
	if q.Arguments == nil && hasContent(&q) {
		if q.Arguments, err = a.argumentsIfWaiting(ctx, caller, key.ID, &permit, &q); err != nil {
			return ack, 0, err
		}
	}
	if q.Arguments == nil {
		ack, err = a.Seal(ctx, caller, nodeapi.Act{ID: key.ID, Effect: q.Effect, Payload: permit})
	} else {
		permit.Command = nil
		permit.Data = ""
		ack, err = throughLeader(ctx, a, a.linked, caller, linkedPermit{Permit: permit, Effect: q.Effect, Round: 1, Name: name, Arguments: q.Arguments}, sequenceOf)
	}
	if api.CodeOf(err) == api.Conflict { // another call used the ID first, on another node or just now
		if slot, used, _ := a.chain.Slot(key); used {
			return a.authorized(ctx, slot, q)
		}
	}
	return ack, permit.ExpiresAt, err
}

// hasContent reports whether an Authorization has a command or data.
func hasContent(q *nodeapi.Authorization) bool { return len(q.Command) > 0 || q.Data != "" }

// argumentsIfWaiting returns contentOf if a permit needs approval, and otherwise nil. An approved permit is permanent,
// whereas any other permit, and a denial, keep nothing of the command and data.
func (a *Acts) argumentsIfWaiting(ctx context.Context, caller nodeapi.Caller, id string, permit *catalog.GovernancePermit, q *nodeapi.Authorization) ([]byte, error) {
	view, err := a.current(ctx)
	if err != nil {
		return nil, err
	}
	waits := func(arguments []byte) bool {
		p := permitProposal(caller, id, permit, q.Effect, arguments)
		v := view.Evaluate(&p, a.cfg.Clock().UnixNano())
		return v != nil && v.Decision == chain.Escalate
	}
	if !waits(nil) {
		return nil, nil
	}
	arguments, err := contentOf(q)
	if err != nil || !waits(arguments) { // a condition that can't be decided without data must still apply
		return nil, err
	}
	return arguments, nil
}

// contentOf returns the command and data of an Authorization as the arguments of a call. Conditions read the same
// members as they do in the data.
func contentOf(q *nodeapi.Authorization) ([]byte, error) {
	data, err := readObject("data", []byte(q.Data))
	if err = cmp.Or(err, data.reserved("data", api.PermitCommand)); err != nil || len(q.Command) == 0 {
		return data.text, err
	}
	command, err := json.Marshal(map[string][]string{api.PermitCommand: q.Command})
	return joined(command, data.text), err
}

// sealLinked is sealCall for the arguments of an Authorization.
func (a *Acts) sealLinked(ctx context.Context, caller nodeapi.Caller, l linkedPermit) (nodeapi.Ack, error) {
	arguments, err := readObject("arguments", l.Arguments)
	if err = cmp.Or(err, arguments.reserved("arguments")); err != nil {
		return nodeapi.Ack{}, err
	}
	l.Arguments = arguments.text
	return a.sealCall(ctx, caller, l, arguments)
}

// sameArgs reports whether a permit with an args_hash is for the arguments of an Authorization.
func (a *Acts) sameArgs(ctx context.Context, argsHash string, q *nodeapi.Authorization) (bool, error) {
	seq, link := gates.CallOf(argsHash)
	if !link {
		return argsHash == q.ArgsHash, nil
	}
	call, err := a.entry(ctx, seq)
	if err != nil {
		return false, err
	}
	text := q.Arguments
	if text == nil {
		text, _ = contentOf(q) // invalid data gives no arguments
	}
	arguments, invalid := readObject("arguments", text)
	return invalid == nil && call.Envelope != nil && arguments.sameArguments(call.Envelope.Payload), nil
}

// authorized returns the answer for an ID that was used before.
func (a *Acts) authorized(ctx context.Context, slot chain.Slot, q nodeapi.Authorization) (none nodeapi.Ack, expires int64, err error) {
	seq := slot.Sequence
	if err := a.chain.AwaitSize(ctx, seq+1); err != nil { // the store has the entry slightly earlier than the view
		return none, 0, err
	}
	pending := slot.State == chain.SlotPending
	if !pending && slot.State != chain.SlotSealed {
		how, err := a.became(ctx, slot, nil)
		return none, 0, cmp.Or[error](err, errorAt(seq, api.GateDenied, q.Kind+" "+how, "fix the cause, then retry with a new id"))
	}
	e, err := a.entry(ctx, seq)
	if err != nil {
		return none, 0, err
	}
	envelope := e.Envelope
	if pending {
		envelope = e.Beside
	}
	if envelope != nil { // otherwise, it was decided just now, and the caller retries
		var by catalog.GovernancePermit // governance.warn has the same fields
		err := json.Unmarshal(envelope.Payload, &by)
		same := by.Workspace == q.Workspace && by.Kind == q.Kind && by.Subject == q.Subject && by.Source == q.Source
		if err == nil && same {
			same, err = a.sameArgs(ctx, by.ArgsHash, &q)
		}
		switch {
		case err != nil:
			return none, 0, err
		case !same:
			return none, 0, errorAt(seq, api.Conflict, "this id is already used by a permit for a different operation", "use a new id")
		case by.Call != q.Call && pending:
			return none, 0, errorAt(seq, api.Taken, "another call is waiting for this permit", fmt.Sprintf("if that call has ended, run `exonode request withdraw %d` and retry with a new id", seq))
		case by.Call != q.Call:
			return none, 0, errorAt(seq, api.Taken, "another call has this permit and may have performed the operation", "check whether the operation was performed, and report it; to perform it again, use a new id")
		}
	}
	if pending {
		return none, 0, errorAt(seq, api.Escalated, q.Kind+" is waiting for approval", fmt.Sprintf("run `exonode request show %d` to see the missing approvals", seq))
	}
	for _, p := range a.chain.View().Gates().Permits() {
		if p.Sequence == seq {
			return nodeapi.Ack{Sequence: seq, Duplicate: true, Verdict: e.Header.Verdict}, p.Expires, nil
		}
	}
	return none, 0, errorAt(seq, api.Taken, "the permit was already used, or a suspension ended it", "use a new id to perform the operation again")
}

// DeclareEmergency implements nodeapi.Acts.
func (a *Acts) DeclareEmergency(ctx context.Context, caller nodeapi.Caller, e nodeapi.Emergency) (uint64, string, error) {
	view, err := a.current(ctx)
	if err != nil {
		return 0, "", err
	}
	ev := &e.Event
	key := e.Event.Key()
	state := view.Gates()
	if state.GateIn(key.Workspace, ev.Kind) == "" && key.Workspace != catalog.SystemWorkspace && !catalog.Reserved(ev.Kind) {
		return 0, "", nil // the event needs no approval
	}
	if err := refusal(state.CheckEmergency(caller.Principal, key.Workspace, ev.Kind)); err != nil {
		return 0, "", a.refuse(caller, catalog.ChainEmergency{}, ev.Kind, err)
	}
	switch slot, used, err := a.chain.Slot(key); {
	case err != nil || slot.State == chain.SlotSealed:
		return 0, "", err // submitting the event again tells the caller whether it is the same one
	case used:
		conflict := errorAt(slot.Sequence, api.Conflict, fmt.Sprintf("id %q is already used: its event is %s", key.ID, slot.State), "use a new id")
		conflict.Field = "id"
		if slot.State == chain.SlotPending {
			conflict.Hint = fmt.Sprintf("run `exonode request withdraw %d`, since the event could still be approved and commit as well; then declare the emergency with a new id", slot.Sequence)
		}
		return 0, "", conflict
	}
	// Skip the review if the event would be rejected, or does not require approval.
	if v, err := a.cfg.Pipeline.Weigh(caller, ev); err != nil || v == nil || v.Decision != chain.Escalate {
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
	before, review, again := state.Declared(caller.Principal, key.Workspace, key.Source, key.ID)
	if again {
		if before.Args == digest.String() && !state.Lapsed(&before) {
			return before.Sequence, review.ID, nil
		}
		id += fmt.Sprintf("-%d", before.Sequence)
	}
	name := cmp.Or(review.ID, id)
	ack, err := a.Seal(ctx, caller, nodeapi.Act{ID: id, Payload: catalog.ChainEmergency{
		Operation: ev.Kind, Reason: e.Reason, ReviewID: name, ReviewDeadline: a.chain.Now().Add(e.Review).UnixNano(),
		Workspace: key.Workspace, Source: key.Source, ID: key.ID, Kind: ev.Kind, Digest: digest.String(),
	}})
	if api.CodeOf(err) == api.Conflict {
		// Another call declared the emergency just before, or its review was closed before the
		// event arrived.
		if p, v, ok := a.chain.View().Gates().Declared(caller.Principal, key.Workspace, key.Source, key.ID); ok && p.Args == digest.String() {
			return p.Sequence, v.ID, nil
		}
	}
	return ack.Sequence, name, err
}

// CloseReview implements nodeapi.Acts.
func (a *Acts) CloseReview(ctx context.Context, caller nodeapi.Caller, id, verdict, reason string) (uint64, error) {
	ack, err := a.Seal(ctx, caller, nodeapi.Act{ID: "close/" + id + "/" + CallID(), Payload: catalog.GovernanceReviewClose{
		ReviewID: id, Verdict: verdict, Reviewer: caller.Principal, Reason: reason,
	}})
	return ack.Sequence, err
}
