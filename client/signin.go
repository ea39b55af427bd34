package client

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/exonode/exonode/api"
	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
)

// Provider is an OpenID Connect provider at which people can sign in.
type Provider struct {
	// Issuer is its URL, and Audience the client ID to use there.
	Issuer, Audience string
	// Groups is set if the policy reads the claim "groups".
	Groups bool
}

// Providers returns the providers that the policy names for people. It needs no token.
func (c *Client) Providers(ctx context.Context) ([]Provider, error) {
	res, err := invoke(ctx, c.Reader, repeatable, (*services).ListProviders, &exonodev1.ListProvidersRequest{})
	var providers []Provider
	for _, p := range res.GetProviders() {
		providers = append(providers, Provider{Issuer: p.GetIssuer(), Audience: p.GetAudience(), Groups: p.GetGroups()})
	}
	return providers, err
}

// SignedIn is the result of [Client.SignIn].
type SignedIn struct {
	// Token is the secret for [Config.Token], and TokenID its ID for [Client.RevokeToken].
	Token, TokenID string
	Principal      string
	// Teams are the teams that the provider's groups map to. The memberships end with the token.
	Teams   []string
	Expires time.Time
	// Sequence is that of the entry that records the sign-in.
	Sequence uint64
	// Warning says why the principal's teams may not be as expected, or is empty.
	Warning string
}

// SignIn exchanges an OpenID Connect ID token for a short-lived token of the principal that the
// policy maps it to. It needs no token, and doesn't change the one that c uses. If the policy
// doesn't accept the ID token, the error is an [*api.Error] with the code api.Unauthorized. If the
// provider stays unavailable despite retries, the code is api.NotReady.
func (c *Client) SignIn(ctx context.Context, idToken string) (SignedIn, error) {
	return c.SignInWithAccessToken(ctx, idToken, "")
}

// SignInWithAccessToken is like [Client.SignIn], and also passes the access token that the provider issued with
// the ID token. If the ID token lacks claims that the policy reads, as Okta's do, the cluster asks the provider's
// userinfo endpoint for them. It records neither token.
func (c *Client) SignInWithAccessToken(ctx context.Context, idToken, accessToken string) (SignedIn, error) {
	// A retry may leave an unused token behind. Its secret is lost, and it expires.
	var notReady error
	res, err := try(ctx, c.Reader, repeatable, func(ctx context.Context, ep *endpoint) (*exonodev1.SignInResponse, error) {
		res, err := ep.rpc().SignIn(ctx, &exonodev1.SignInRequest{IdToken: idToken, AccessToken: accessToken})
		if err != nil && api.CodeOf(fromConnect(err)) == api.NotReady {
			notReady = fromConnect(err)
		}
		return res, err
	})
	if notReady != nil && errors.Is(err, context.DeadlineExceeded) {
		// A slow provider also makes the last attempt time out, which says less about the cause.
		err = fmt.Errorf("%w; last failure: %w", context.DeadlineExceeded, notReady)
	}
	if err != nil {
		return SignedIn{}, err
	}
	return SignedIn{
		Token: res.GetToken(), TokenID: res.GetTokenId(), Principal: res.GetPrincipal(), Teams: res.GetTeams(),
		Expires: time.Unix(0, res.GetExpiresUnixNano()).UTC(), Sequence: res.GetSequence(), Warning: res.GetWarning(),
	}, nil
}
