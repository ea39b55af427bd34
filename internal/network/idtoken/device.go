package idtoken

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"golang.org/x/oauth2"
)

// Device uses the device flow (RFC 8628), for machines without a browser.
func (l Login) Device(ctx context.Context) (Tokens, error) {
	ctx, f, err := l.start(ctx)
	if err != nil {
		return Tokens{}, err
	}
	if f.cfg.Endpoint.DeviceAuthURL == "" {
		return Tokens{}, fmt.Errorf("%s does not offer the device flow", l.Issuer)
	}
	device, proof, err := f.deviceCode(ctx)
	if err != nil {
		return Tokens{}, fmt.Errorf("start the device flow: %w", f.describe(err))
	}
	if err := l.visit(device.VerificationURI, device.UserCode); err != nil {
		return Tokens{}, err
	}
	tokens, err := f.redeem(func() (*oauth2.Token, error) { return f.cfg.DeviceAccessToken(ctx, device, proof...) })
	if errors.Is(err, context.DeadlineExceeded) && !device.Expiry.IsZero() && !time.Now().Before(device.Expiry) {
		err = errors.New("the code expired before anyone entered it")
	}
	return tokens, err
}

// deviceCode starts the device flow, and returns the options for redeeming the code. RFC 8628 has no PKCE, so the
// flow adds it only after a refusal. Keycloak requires it of clients that must use it in the browser.
func (f *flow) deviceCode(ctx context.Context) (_ *oauth2.DeviceAuthResponse, proof []oauth2.AuthCodeOption, _ error) {
	verifier := oauth2.GenerateVerifier()
	for {
		var options []oauth2.AuthCodeOption
		if f.cfg.ClientSecret != "" { // the library leaves it out, but section 3.1 requires it
			options = append(options, oauth2.SetAuthURLParam("client_secret", f.cfg.ClientSecret))
		}
		if proof != nil {
			options = append(options, oauth2.S256ChallengeOption(verifier))
		}
		device, err := f.cfg.DeviceAuth(ctx, options...)
		refusal, isRefusal := errors.AsType[*oauth2.RetrieveError](err)
		switch {
		case !isRefusal:
			return device, proof, err
		case refusal.ErrorCode == "invalid_scope" && f.nextScopes():
		case f.switchToBasic(err):
		case refusal.Response.StatusCode == http.StatusBadRequest && proof == nil:
			proof = []oauth2.AuthCodeOption{oauth2.VerifierOption(verifier)}
		default:
			return nil, nil, err
		}
	}
}
