package node

import (
	"context"
	"encoding/json"
	"fmt"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/node/acts"
	"github.com/exonode/exonode/node/journal"
	"github.com/exonode/exonode/node/nodeapi"
)

// RevokeExpired implements nodeapi.Upkeeper. The token already has no rights, so this needs no approval: it only stops
// the token from identifying its sender.
func (u *upkeep) RevokeExpired(ctx context.Context, caller nodeapi.Caller, id string) (uint64, error) {
	state := u.store.view().Gates()
	token, known := u.tokens.Lookup(state, id)
	_, listed := state.Token(id)
	dropped := !listed || token.Expires != 0 && token.Expires <= state.Covered()
	if !known || !dropped || !mayRevokeExpired(state, caller.Principal, &token) {
		return 0, nil
	}
	subject := gates.TokenSubject(id)
	payload, err := json.Marshal(catalog.AuthDecision{
		Principal: caller.Principal, Method: catalog.KindAuthTokenRevoke, Resource: subject, Allowed: true, Reason: "the token had expired",
	})
	if err != nil {
		return 0, err
	}
	note := journal.Note{
		Kind: catalog.KindAuthDecision, ID: u.journal.ID("revoke/" + acts.CallID()), Subject: caller.Principal, Time: u.journal.Clock().UnixNano(), Payload: payload,
	}
	acks, err := journal.Submit(ctx, u.pipeline, []fsm.Proposal{note.Proposal(u.id)})
	if err != nil {
		return 0, err
	}
	if acks[0].Err != nil {
		return 0, acks[0].Err
	}
	if err := u.tokens.expired.Revoke(ctx, token); err != nil {
		return 0, fmt.Errorf("save the revocation of %s: %w", subject, err)
	}
	return acks[0].Sequence, nil
}

// mayRevokeExpired is true for a token's owner, the operator who issued it, and operators and judges without a scope.
func mayRevokeExpired(state gates.State, principal string, token *gates.Token) bool {
	issuer := token.By == principal && state.Has(principal, gates.Operator) && !state.Suspended(principal, catalog.SystemWorkspace, catalog.GateAuthRevoke)
	governs := state.Holds(principal, gates.Operator, "", "", "") || state.Holds(principal, gates.Judge, "", "", "")
	return token.Principal == principal || issuer || governs
}
