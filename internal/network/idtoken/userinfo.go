package idtoken

import (
	"context"
	"errors"
	"fmt"
	"io"
	"mime"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"time"
)

// ErrAccessRefused means that the userinfo endpoint doesn't accept the access token. A retry won't help.
var ErrAccessRefused = errors.New("it refused the access token")

// Complete is like Verify, and adds the missing claims that the provider's userinfo endpoint has (OpenID Connect
// Core, section 5.3). A claim of the ID token is never replaced. Errors quote neither token, nor the endpoint's
// response, which might repeat one.
func (v *Verifier) Complete(ctx context.Context, tokens Tokens, issuer string, now time.Time, missing []string) (Claims, error) {
	p, err := v.provider(ctx, issuer, now)
	if err != nil {
		return nil, err
	}
	verified, claims, err := p.verify(ctx, tokens.ID, issuer, now)
	if err != nil || p.UserInfoEndpoint() == "" {
		return claims, err
	}
	// The same person's token for another client would get that client's claims, which its owner may choose.
	if verified.AccessTokenHash != "" && verified.VerifyAccessToken(tokens.Access) != nil {
		return nil, errors.New("the access token was not issued with the ID token: it contradicts the claim at_hash")
	}
	info, err := p.userInfo(ctx, tokens.Access, issuer, verified.Audience)
	if err == nil {
		err = claims.add(info, missing)
	}
	if err != nil {
		return nil, fmt.Errorf("ask the userinfo endpoint of %s: %w", issuer, err)
	}
	return claims, nil
}

// add copies some claims from userinfo, if that describes the same person.
func (c Claims) add(info Claims, names []string) error {
	if len(c["sub"]) != 1 || !slices.Equal(c["sub"], info["sub"]) {
		return errors.New("its claim sub differs from the ID token's")
	}
	// A verification holds only for the address that came with it.
	if len(c["email"]) == 0 && slices.Contains(names, "email") {
		delete(c, "email_verified")
		delete(c, "xms_edov")
		names = append(slices.Clip(names), "email_verified")
	} else if slices.Contains(names, "email_verified") && len(info["email_verified"]) > 0 && !slices.EqualFunc(c["email"], info["email"], sameAddress) {
		return errors.New("its claim email differs from the ID token's")
	}
	for _, name := range names {
		if values, ok := info[name]; ok && len(c[name]) == 0 {
			c[name] = values
		}
	}
	if elsewhere := info["_claim_names"]; len(elsewhere) > 0 {
		c["_claim_names"] = append(c["_claim_names"], elsewhere...)
	}
	return nil
}

// sameAddress ignores case, but tells the Kelvin sign from the letter k.
func sameAddress(a, b string) bool { return len(a) == len(b) && strings.EqualFold(a, b) }

// bearerError matches the error codes of RFC 6750, section 3.1.
var bearerError = regexp.MustCompile(`invalid_request|invalid_token|insufficient_scope`)

func (p cached) userInfo(ctx context.Context, accessToken, issuer string, audiences []string) (Claims, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, p.UserInfoEndpoint(), nil)
	if err != nil {
		return nil, err
	}
	req.Header.Set("Authorization", "Bearer "+accessToken)
	res, err := p.client.Do(req)
	if failed, ok := errors.AsType[*url.Error](err); ok {
		err = failed.Err // without the URL, which a redirect may have chosen
	}
	if err != nil {
		return nil, fmt.Errorf("%w: %s", ErrUnavailable, explain(err))
	}
	defer res.Body.Close()
	switch status := res.StatusCode; {
	case status >= http.StatusInternalServerError || status == http.StatusTooManyRequests:
		return nil, fmt.Errorf("%w: status %d", ErrUnavailable, status)
	case status != http.StatusOK:
		reason := strings.TrimSpace(fmt.Sprint(status, " ", bearerError.FindString(res.Header.Get("WWW-Authenticate"))))
		return nil, fmt.Errorf("%w with status %s (it may have expired, or be a lightweight token of Keycloak: see docs/run/SIGN-IN.md)", ErrAccessRefused, reason)
	}
	body, err := io.ReadAll(res.Body)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrUnavailable, err)
	}
	if kind, _, _ := mime.ParseMediaType(res.Header.Get("Content-Type")); kind == "application/jwt" {
		return p.signedUserInfo(ctx, strings.TrimSpace(string(body)), issuer, audiences)
	}
	info, err := readClaims(body)
	if err != nil {
		return nil, errors.New("its response is not a JSON object")
	}
	return info, nil
}

// signedUserInfo verifies a response in the form of a JWT (section 5.3.2).
func (p cached) signedUserInfo(ctx context.Context, jwt, issuer string, audiences []string) (Claims, error) {
	if strings.Count(jwt, ".") == 4 {
		return nil, errors.New("its response is encrypted: turn that off at the provider")
	}
	payload, err := p.keys.VerifySignature(ctx, jwt)
	if keysFailed(err) {
		return nil, fmt.Errorf("%w: %s", ErrUnavailable, explain(err))
	}
	if err != nil {
		return nil, errors.New("its response has no valid signature by one of the provider's public keys")
	}
	info, err := readClaims(payload)
	switch {
	case err != nil:
		return nil, errors.New("its response is not a JSON object")
	case len(info["iss"]) > 0 && !slices.Equal(info["iss"], []string{issuer}):
		return nil, errors.New("its response names another issuer")
	case len(info["aud"]) > 0 && !slices.ContainsFunc(info["aud"], func(aud string) bool { return slices.Contains(audiences, aud) }):
		return nil, errors.New("its response is for another client")
	}
	return info, nil
}
