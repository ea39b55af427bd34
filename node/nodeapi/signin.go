package nodeapi

import "context"

// UserInfoSignIn signs people in. It can ask a provider for the claims that an ID token lacks.
type UserInfoSignIn interface {
	// SignIn starts a session for the holder of an ID token. The error is api.Unauthorized if the policy
	// doesn't accept the token. The calling code must record that refusal.
	//
	// The access token may be empty. It goes only to the leader, and from there to the userinfo endpoint of the ID token's issuer.
	SignIn(ctx context.Context, idToken, accessToken Secret) (SignedIn, error)
}
