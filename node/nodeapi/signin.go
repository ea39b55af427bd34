package nodeapi

import "context"

// UserInfoSignIn is a node that can ask a provider for the claims that an ID token lacks. It isn't part of Acts,
// which other programs implement.
type UserInfoSignIn interface {
	// SignInWithAccessToken is like Acts.SignIn. The access token, which may be empty, goes only to the leader, and
	// from there to the userinfo endpoint of the ID token's issuer.
	SignInWithAccessToken(ctx context.Context, idToken, accessToken Secret) (SignedIn, error)
}
