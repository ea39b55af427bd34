package idtoken

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"

	"github.com/coreos/go-oidc/v3/oidc"
	"golang.org/x/oauth2"
)

// Login obtains a person's tokens from a provider.
type Login struct {
	Issuer, ClientID string
	// ClientSecret is for providers that require one even with PKCE, such as Google. It may be empty.
	ClientSecret string
	// Groups asks for the person's groups, if the provider has a scope for them.
	Groups bool
	// Visit tells the person to open a page. If code isn't empty, the page asks for it or shows it.
	Visit func(page, code string)
}

// flow is one sign-in at a provider. A provider's configuration doesn't say what it demands of each client, so a
// flow adapts to refusals.
type flow struct {
	Login
	provider *provider
	cfg      oauth2.Config
	// fewer has the scopes to try if the provider refuses those in cfg.
	fewer [][]string
	// basic is set once the secret goes into a header instead of the form.
	basic bool
}

// start discovers the provider's endpoints. Calls of the flow's cfg must use the returned context.
func (l Login) start(ctx context.Context) (context.Context, *flow, error) {
	p, err := discover(ctx, l.Issuer, network)
	if err != nil {
		return nil, nil, err
	}
	f := &flow{Login: l, provider: p, cfg: oauth2.Config{ClientID: l.ClientID, ClientSecret: l.ClientSecret, Endpoint: p.Endpoint()}}
	f.cfg.Endpoint.AuthStyle = oauth2.AuthStyleInParams
	f.fewer = [][]string{{"profile"}, nil}
	if l.Groups && slices.Contains(p.metadata.Scopes, "groups") { // others refuse unknown scopes
		f.fewer = [][]string{{"profile", "groups"}, {"groups"}, {"profile"}, nil}
	}
	f.nextScopes()
	return oidc.ClientContext(ctx, clientFor(l.Issuer, f)), f, nil
}

// nextScopes switches to the next scopes, and reports whether there were any. For example, Keycloak lists the scopes
// of all its clients, and refuses those of the others.
func (f *flow) nextScopes() bool {
	if len(f.fewer) == 0 {
		return false
	}
	f.cfg.Scopes = append([]string{oidc.ScopeOpenID, "email"}, f.fewer[0]...)
	f.fewer = f.fewer[1:]
	return true
}

// switchToBasic moves the secret into a header if the provider has refused it in the form, and reports whether it
// did. RFC 6749, section 2.3.1 has both methods, and some providers allow each client only one.
func (f *flow) switchToBasic(err error) bool {
	if f.cfg.ClientSecret == "" || !refusesClient(err) {
		return false
	}
	f.cfg.ClientSecret = ""
	f.basic = true
	return true
}

func refusesClient(err error) bool {
	refusal, ok := errors.AsType[*oauth2.RetrieveError](err)
	return ok && (refusal.ErrorCode == "invalid_client" || refusal.Response.StatusCode == http.StatusUnauthorized)
}

// RoundTrip implements http.RoundTripper. The library can't set the header when it starts the device flow.
func (f *flow) RoundTrip(r *http.Request) (*http.Response, error) {
	if f.basic {
		r = r.Clone(r.Context())
		r.SetBasicAuth(url.QueryEscape(f.ClientID), url.QueryEscape(f.ClientSecret))
	}
	return network.RoundTrip(r)
}

// visit calls Visit, unless the provider named something other than a secure web page.
func (l Login) visit(page, code string) error {
	u, err := url.Parse(page)
	if err == nil {
		err = checkURL(u, l.Issuer)
	}
	if err != nil {
		return fmt.Errorf("the provider's sign-in page: %w", err)
	}
	l.Visit(page, code)
	return nil
}

// redeem returns the tokens that a call of the token endpoint gets.
func (f *flow) redeem(call func() (*oauth2.Token, error)) (Tokens, error) {
	response, err := call()
	if f.switchToBasic(err) {
		response, err = call()
	}
	if err != nil {
		return Tokens{}, fmt.Errorf("get the ID token: %w", f.describe(err))
	}
	id, _ := response.Extra("id_token").(string)
	if id == "" {
		return Tokens{}, errors.New("the provider's response has no ID token")
	}
	return Tokens{ID: id, Access: response.AccessToken}, nil
}

// describe shortens and quotes a provider's refusal. It returns other errors as they are.
func (f *flow) describe(err error) error {
	refusal, ok := errors.AsType[*oauth2.RetrieveError](err)
	switch {
	case !ok:
		return err
	case refusal.ErrorCode == "":
		return refused(refusal.Response.Status, string(refusal.Body))
	case refusesClient(err) && f.ClientSecret == "":
		return fmt.Errorf("%w; client %s is unknown, may not use this flow, or needs a secret", refused(refusal.ErrorCode, refusal.ErrorDescription), f.ClientID)
	}
	return refused(refusal.ErrorCode, refusal.ErrorDescription)
}

func refused(code, description string) error {
	return fmt.Errorf("the provider refused: %.80q %.300q", code, description)
}
