package acts

import (
	"context"
	"errors"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/gates/operations"
	"github.com/exonode/exonode/node/calls"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/node/pipeline"
)

// Amend implements nodeapi.Acts. If an amendment can't take effect, it is refused before
// anyone is asked to approve it.
func (a *Acts) Amend(ctx context.Context, caller nodeapi.Caller, m nodeapi.Amendment) (uint64, error) {
	view, err := a.current(ctx) // this node must have the revision that the caller amends
	if err != nil {
		return 0, err
	}
	p, err := gates.DecodePolicy(m.Document)
	if err != nil {
		return 0, &api.Error{Code: api.BadField, Field: "policy", Message: err.Error(), Hint: "run `exonode policy check FILE -o json` to convert the document to its canonical form"}
	}
	p.KindsWait = true // older clients don't know this field
	operations.Mark(&p)
	state := view.Gates()
	act := nodeapi.Act{ID: m.ID}
	if m.Supersede {
		s := state.SupersedePayload(&p, m.Reason)
		s.FromRevision = int64(m.From)
		s.ToRevision = int64(m.From) + 1
		act.Payload = s
	} else {
		s := state.AmendPayload(&p, m.Reason)
		s.FromRevision = int64(m.From)
		s.ToRevision = int64(m.From) + 1
		act.Payload = s
	}
	b, err := a.encode(calls.Source, act)
	if err != nil {
		return 0, err
	}
	// An amendment that is sent again after it took effect is a duplicate. Don't check it
	// against the policy that it put in force.
	if _, known, err := a.chain.Slot(calls.ActKey(m.ID)); err != nil {
		return 0, err
	} else if !known {
		if err := state.CheckAmendment(b.Acts[0].Kind, caller.Principal, b.Acts[0].Payload); err != nil {
			return 0, amendError(err)
		}
	}
	ack, err := a.Seal(ctx, caller, act)
	return ack.Sequence, err
}

// amendError tells the caller how to correct an amendment.
func amendError(err error) error {
	e := &api.Error{Code: api.Precondition, Message: err.Error()}
	switch {
	case errors.Is(err, gates.ErrPolicyRevision):
		e.Field = "from_revision"
		e.Hint = "run `exonode policy diff FILE` to compare with the policy in force, then amend that one"
	case errors.Is(err, gates.ErrSamePolicy):
		e.Field = "policy"
		e.Hint = "change the document, or keep the policy as it is"
	case errors.Is(err, gates.ErrNotAllowed):
		e.Code = api.Unauthorized
		e.Hint = "ask a legislator to amend the policy"
	case errors.Is(err, gates.ErrOpen):
		e.Field = "policy"
		e.Hint = "remove `signed`, `protect` and `teams`: they need a cluster that was created with `exonode init --people ann,bob,cho`"
	case errors.Is(err, gates.ErrKeyless):
		e.Field = "policy"
		e.Hint = pipeline.KeylessHint
	case errors.Is(err, gates.ErrSeparation):
		e.Field = "policy"
		e.Hint = "revoke one of these roles, or add `separation: dynamic`; to try the policy on a new cluster, run `exonode dev --policy FILE`"
	case errors.Is(err, gates.ErrHolders):
		e.Field = "policy"
		e.Hint = "grant the roles first, to principals with registered keys, or require fewer approvals"
	case errors.Is(err, gates.ErrUntried):
		e.Field = "policy"
		e.Hint = "amend with `shadow: true` first, check its effect with `exonode policy try`, then amend again"
	default:
		e.Code = api.BadField
		e.Field = "policy"
		e.Hint = "run `exonode policy check FILE` to see everything that is wrong with the document"
	}
	return e
}
