package acts

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/internal/network/idtoken"
	"github.com/exonode/exonode/node/nodeapi"
)

// providerTimeout limits the wait for a provider. Clients give up on an attempt after five seconds, and would
// then blame the cluster.
const providerTimeout = 3 * time.Second

// signIn asks the leader for a session. The secret of the new token stays on the caller's node.
type signIn struct {
	IDToken     string   `json:"id_token"`
	AccessToken string   `json:"access_token,omitempty"`
	TokenID     string   `json:"token_id"`
	TokenHash   [32]byte `json:"token_hash"`
}

var _ nodeapi.UserInfoSignIn = (*Acts)(nil)

// SignIn implements nodeapi.UserInfoSignIn.
func (a *Acts) SignIn(ctx context.Context, idToken, accessToken nodeapi.Secret) (nodeapi.SignedIn, error) {
	if err := (idtoken.Tokens{ID: string(idToken), Access: string(accessToken)}).Check(); err != nil { // spares the leader
		return nodeapi.SignedIn{}, notSignedIn(err)
	}
	id := strings.ToLower(rand.Text()[:16])
	secret := strings.ToLower(rand.Text() + rand.Text())
	in, err := a.signIn(ctx, nodeapi.Caller{}, signIn{string(idToken), string(accessToken), id, gates.TokenHash(id, secret)})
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
	who, noTeam, err := a.identify(ctx, state.Policy(), idtoken.Tokens{ID: q.IDToken, Access: q.AccessToken})
	if ctx.Err() != nil {
		return nodeapi.SignedIn{}, ctx.Err()
	}
	if err != nil {
		return nodeapi.SignedIn{}, notSignedIn(err)
	}
	in := nodeapi.SignedIn{TokenID: q.TokenID, Principal: who.Principal, Teams: who.Teams, Warning: warnings(noTeam, keptTeams(state.Grants(), who, a.cfg.Clock()))}
	if t, ok := state.IssuedToken(who.Principal); ok && len(who.Teams) > 0 {
		in.Teams = nil
		in.Warning = fmt.Sprintf(
			"this session does not add you to team %s, because %s issued token %s to %s and may have a copy: run `exonode token revoke %[3]s`, and sign in again",
			strings.Join(who.Teams, ", "), t.By, t.ID, t.Principal)
	}
	ack, err := a.SealHere(ctx, nodeapi.Caller{Principal: fsm.NodePrincipal(a.cfg.NodeID)}, nodeapi.Act{Payload: catalog.GovernanceSignIn{
		Issuer: who.Item.Issuer, Subject: who.Subject, Item: fmt.Sprintf("%x", who.Item.Hash()), Principal: who.Principal,
		Teams: append([]string{}, in.Teams...), TokenID: q.TokenID, TokenHash: fmt.Sprintf("%x", q.TokenHash), TTLSecs: int64(who.Item.TTL / time.Second),
	}})
	in.Sequence = ack.Sequence
	in.Expires = ack.Time + int64(who.Item.TTL)
	return in, err
}

// identify verifies an ID token, and asks the provider for the claims that it lacks. It contacts only issuers that
// the policy names. If the item maps groups to teams, and none applies, noTeam says why.
func (a *Acts) identify(ctx context.Context, policy *gates.Policy, tokens idtoken.Tokens) (who gates.Identity, noTeam string, err error) {
	issuer, err := idtoken.Issuer(tokens.ID)
	if err != nil {
		return who, "", err
	}
	if !policy.Trusts(issuer) {
		return who, "", notAccepted{fmt.Errorf("the policy does not accept ID tokens of issuer %.200q", issuer)}
	}
	ctx, cancel := context.WithTimeout(ctx, providerTimeout)
	defer cancel()
	now := a.cfg.Clock()
	claims, err := a.verifier.Verify(ctx, tokens.ID, issuer, now)
	if err != nil {
		return who, "", err
	}
	var unasked string // why the userinfo endpoint has added nothing
	switch missing := policy.MissingClaims(issuer, claims); {
	case len(missing) == 0:
	case tokens.Access == "":
		unasked = "; with the access token, the leader would ask the provider's userinfo endpoint for missing claims"
	default:
		completed, err := a.verifier.Complete(ctx, tokens, issuer, now, missing)
		switch {
		case err == nil:
			claims = completed
		case (errors.Is(err, idtoken.ErrAccessRefused) || errors.Is(err, idtoken.ErrUnavailable)) && lacksOnlyGroups(policy, issuer, claims, missing):
			unasked = ", and the leader failed to " + err.Error()
		default:
			return who, "", notAccepted{fmt.Errorf("the ID token lacks %.200s: %w", strings.Join(missing, ", "), err)}
		}
	}
	if who, err = policy.Identify(issuer, claims); err != nil {
		return who, "", notAccepted{fmt.Errorf("%w%s", err, unasked)}
	}
	name := who.Item.GroupsIn()
	switch {
	case len(who.Item.Teams) == 0 || len(who.Teams) > 0:
	case len(claims[name]) == 0:
		noTeam = fmt.Sprintf("this session adds you to no team: the provider sent no groups in the claim %q%s", name, unasked)
	default:
		noTeam = fmt.Sprintf("this session adds you to no team: the policy maps no group in the claim %q to one: %.300q", name, strings.Join(claims[name], ", "))
	}
	return who, noTeam, nil
}

// lacksOnlyGroups reports whether missing claims could change only the teams. Providers leave the claim out for
// people without groups. They can sign in even if the userinfo endpoint is down, or refuses their access tokens.
func lacksOnlyGroups(policy *gates.Policy, issuer string, claims idtoken.Claims, missing []string) bool {
	who, err := policy.Identify(issuer, claims)
	if err != nil || !slices.Equal(missing, []string{who.Item.GroupsIn()}) {
		return false
	}
	return !slices.ContainsFunc(policy.SignIn, func(in gates.SignIn) bool {
		return in.Issuer == issuer && slices.ContainsFunc(in.Match, func(m gates.Pair) bool { return m.Key == missing[0] })
	})
}

// keptTeams returns a warning if earlier sessions keep a principal in teams that its groups don't map to any more.
func keptTeams(grants []gates.Grant, who gates.Identity, now time.Time) string {
	var kept []string
	for _, g := range grants {
		if g.Principal == who.Principal && g.By == who.Item.Issuer && g.Expires > now.UnixNano() && !slices.Contains(who.Teams, g.Role.Team()) {
			kept = append(kept, fmt.Sprintf("%s until %s", g.Role.Team(), time.Unix(0, g.Expires).UTC().Format(time.RFC3339)))
		}
	}
	if kept == nil {
		return ""
	}
	return "an earlier session keeps you in team " + strings.Join(kept, ", and ") + ", unless its token is revoked"
}

// warnings joins the texts that aren't empty.
func warnings(texts ...string) string {
	return strings.Join(slices.DeleteFunc(texts, func(text string) bool { return text == "" }), "; ")
}

// notAccepted is the error for an ID token whose issuer or claims the policy doesn't accept.
type notAccepted struct{ error }

func (e notAccepted) Unwrap() error { return e.error }

func notSignedIn(err error) error {
	if errors.Is(err, idtoken.ErrUnavailable) {
		return &api.Error{Code: api.NotReady, Message: err.Error(), Hint: "retry later, and check that the nodes can reach the provider"}
	}
	reason := api.IDTokenInvalid
	if errors.As(err, new(notAccepted)) {
		reason = api.IdentityNotAccepted
	}
	return &api.Error{
		Code: api.Unauthorized, Reason: reason, Message: err.Error(),
		Hint: "use a current ID token that an item of the policy's sign_in accepts; `exonode login --help` explains the items",
	}
}
