package acts

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/internal/idtoken"
	"github.com/exonode/exonode/internal/nodeapi"
)

// providerTimeout limits the wait for a provider. Clients give up on an attempt after five seconds, and would
// then blame the cluster.
const providerTimeout = 3 * time.Second

// signIn asks the leader for a session. The secret of the new token stays on the caller's node.
type signIn struct {
	IDToken   string   `json:"id_token"`
	TokenID   string   `json:"token_id"`
	TokenHash [32]byte `json:"token_hash"`
}

// SignIn implements nodeapi.Acts.
func (a *Acts) SignIn(ctx context.Context, idToken nodeapi.Secret) (nodeapi.SignedIn, error) {
	if _, err := idtoken.Issuer(string(idToken)); err != nil { // spares the leader
		return nodeapi.SignedIn{}, notSignedIn(err)
	}
	id, secret := strings.ToLower(rand.Text()[:16]), strings.ToLower(rand.Text()+rand.Text())
	in, err := a.signIn(ctx, nodeapi.Caller{}, signIn{string(idToken), id, gates.TokenHash(id, secret)})
	if err != nil {
		return nodeapi.SignedIn{}, err
	}
	in.Token = nodeapi.Secret("exo_" + id + "_" + secret)
	return in, a.chain.AwaitSize(ctx, in.Sequence+1)
}

// startSession runs on the leader. It verifies the ID token, and records the session in the leader's name.
func (a *Acts) startSession(ctx context.Context, _ nodeapi.Caller, q signIn) (nodeapi.SignedIn, error) {
	view, err := a.current(ctx) // a new leader may not have applied the newest policy yet
	if err != nil {
		return nodeapi.SignedIn{}, err
	}
	state := view.Gates()
	if state.Open() {
		return nodeapi.SignedIn{}, refusal(gates.ErrOpen)
	}
	who, err := a.identify(ctx, state.Policy(), q.IDToken)
	if ctx.Err() != nil {
		return nodeapi.SignedIn{}, ctx.Err()
	}
	if err != nil {
		return nodeapi.SignedIn{}, notSignedIn(err)
	}
	in := nodeapi.SignedIn{TokenID: q.TokenID, Principal: who.Principal, Teams: who.Teams}
	if t, ok := state.IssuedToken(who.Principal); ok && len(who.Teams) > 0 {
		in.Teams, in.Warning = nil, fmt.Sprintf(
			"this session does not add you to team %s, because %s issued token %s to %s and may have a copy: run `exonode token revoke %[3]s`, and sign in again",
			strings.Join(who.Teams, ", "), t.By, t.ID, t.Principal)
	}
	if len(who.Item.Teams) > 0 && len(who.Teams) == 0 {
		in.Warning = fmt.Sprintf("this session adds you to no team: the ID token's claim %q has no group that the policy maps to one", who.Item.GroupsIn())
	}
	ack, err := a.SealHere(ctx, nodeapi.Caller{Principal: fsm.NodePrincipal(a.cfg.NodeID)}, nodeapi.Act{Payload: catalog.GovernanceSignIn{
		Issuer: who.Item.Issuer, Subject: who.Subject, Item: fmt.Sprintf("%x", who.Item.Hash()), Principal: who.Principal,
		Teams: append([]string{}, in.Teams...), TokenID: q.TokenID, TokenHash: fmt.Sprintf("%x", q.TokenHash), TTLSecs: int64(who.Item.TTL / time.Second),
	}})
	in.Sequence, in.Expires = ack.Sequence, ack.Time+int64(who.Item.TTL)
	return in, err
}

// identify verifies an ID token. It contacts only issuers that the policy names.
func (a *Acts) identify(ctx context.Context, policy *gates.Policy, token string) (gates.Identity, error) {
	issuer, err := idtoken.Issuer(token)
	if err != nil {
		return gates.Identity{}, err
	}
	if !policy.Trusts(issuer) {
		return gates.Identity{}, fmt.Errorf("the policy does not accept ID tokens of issuer %.200q", issuer)
	}
	ctx, cancel := context.WithTimeout(ctx, providerTimeout)
	defer cancel()
	claims, err := a.verifier.Verify(ctx, token, issuer, a.cfg.Clock())
	if err != nil {
		return gates.Identity{}, err
	}
	return policy.Identify(issuer, claims)
}

func notSignedIn(err error) error {
	if errors.Is(err, idtoken.ErrUnavailable) {
		return &api.Error{Code: api.NotReady, Message: err.Error(), Hint: "retry later, and check that the nodes can reach the provider"}
	}
	return &api.Error{
		Code: api.Unauthorized, Message: err.Error(),
		Hint: "use a current ID token that an item of the policy's sign_in accepts; `exonode login --help` explains the items",
	}
}
