package idtoken

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strconv"

	"github.com/coreos/go-oidc/v3/oidc"
	"golang.org/x/oauth2"
)

// Login obtains a person's ID token from a provider.
type Login struct {
	Issuer, ClientID string
	// ClientSecret is for providers that require one even with PKCE, such as Google. It may be empty.
	ClientSecret string
	// Groups asks for the person's groups, if the provider has a scope for them.
	Groups bool
	// Visit tells the person to open a page. If code isn't empty, the page asks for it or shows it.
	Visit func(page, code string)
}

// config discovers the provider's endpoints. Calls of the result must use the returned context.
func (l Login) config(ctx context.Context) (context.Context, *oauth2.Config, error) {
	p, err := discover(ctx, l.Issuer)
	if err != nil {
		return nil, nil, err
	}
	cfg := &oauth2.Config{ClientID: l.ClientID, ClientSecret: l.ClientSecret, Endpoint: p.Endpoint(), Scopes: []string{oidc.ScopeOpenID, "email", "profile"}}
	cfg.Endpoint.AuthStyle = oauth2.AuthStyleInParams
	var offers struct {
		Scopes []string `json:"scopes_supported"`
	}
	if l.Groups && p.Claims(&offers) == nil && slices.Contains(offers.Scopes, "groups") { // others refuse unknown scopes
		cfg.Scopes = append(cfg.Scopes, "groups")
	}
	return oidc.ClientContext(ctx, clientFor(l.Issuer)), cfg, nil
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

// Browser uses the authorization code flow with PKCE (RFC 8252). The provider redirects the browser to
// http://127.0.0.1:PORT/callback. Port 0 picks a free one.
func (l Login) Browser(ctx context.Context, port uint16) (string, error) {
	ctx, cfg, err := l.config(ctx)
	if err != nil {
		return "", err
	}
	listener, err := new(net.ListenConfig).Listen(ctx, "tcp", "127.0.0.1:"+strconv.Itoa(int(port)))
	if err != nil {
		return "", fmt.Errorf("listen for the provider's redirect: %w", err)
	}
	cfg.RedirectURL = "http://" + listener.Addr().String() + "/callback"
	state, verifier, answers := rand.Text(), oauth2.GenerateVerifier(), make(chan url.Values, 1)
	server := &http.Server{Handler: callback(state, answers), ReadHeaderTimeout: requestTimeout}
	go server.Serve(listener) //nolint:errcheck // it ends with Close
	defer server.Close()

	if err := l.visit(cfg.AuthCodeURL(state, oauth2.S256ChallengeOption(verifier)), ""); err != nil {
		return "", err
	}
	select {
	case <-ctx.Done():
		return "", fmt.Errorf("wait for the browser: %w", ctx.Err())
	case answer := <-answers:
		if answer.Has("error") {
			return "", fmt.Errorf("the provider refused: %.80q %.300q", answer.Get("error"), answer.Get("error_description"))
		}
		return idToken(cfg.Exchange(ctx, answer.Get("code"), oauth2.VerifierOption(verifier)))
	}
}

// callback passes on the first redirect with the right state. Any web page can send other requests to this port.
func callback(state string, answers chan<- url.Values) http.HandlerFunc {
	const text = "You can close this page and return to the terminal.\n"
	return func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Query().Get("state") != state {
			http.Error(w, "This page does not belong to the current sign-in.", http.StatusBadRequest)
			return
		}
		// Send the whole page first: the server may close as soon as it has the answer.
		w.Header().Set("Content-Length", strconv.Itoa(len(text)))
		fmt.Fprint(w, text)
		_ = http.NewResponseController(w).Flush() // fails only if the browser is gone
		select {
		case answers <- r.URL.Query():
		default:
		}
	}
}

// Device uses the device flow (RFC 8628), for machines without a browser.
func (l Login) Device(ctx context.Context) (string, error) {
	ctx, cfg, err := l.config(ctx)
	if err != nil {
		return "", err
	}
	if cfg.Endpoint.DeviceAuthURL == "" {
		return "", fmt.Errorf("%s does not offer the device flow", l.Issuer)
	}
	device, err := cfg.DeviceAuth(ctx)
	if err != nil {
		return "", fmt.Errorf("start the device flow: %w", err)
	}
	if err := l.visit(device.VerificationURI, device.UserCode); err != nil {
		return "", err
	}
	return idToken(cfg.DeviceAccessToken(ctx, device))
}

// idToken returns the ID token in a provider's response.
func idToken(response *oauth2.Token, err error) (string, error) {
	if err != nil {
		return "", fmt.Errorf("get the ID token: %w", err)
	}
	token, _ := response.Extra("id_token").(string)
	if token == "" {
		return "", errors.New("the provider's response has no ID token")
	}
	return token, nil
}
