package idtoken

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"sync"

	"github.com/coreos/go-oidc/v3/oidc"
	"golang.org/x/oauth2"
)

// ParseRedirect reads a redirect URI on loopback (RFC 8252, section 7.3). A port other than 0 replaces its own.
func ParseRedirect(text string, port uint16) (url.URL, error) {
	u, err := url.Parse(text)
	if err != nil || u.Scheme != "http" || checkURL(u, text) != nil || u.User != nil || u.Fragment != "" {
		return url.URL{}, fmt.Errorf("%.200q is not an http URI on 127.0.0.1, [::1] or localhost", text)
	}
	if port != 0 {
		u.Host = net.JoinHostPort(u.Hostname(), strconv.Itoa(int(port)))
	}
	return *u, nil
}

// listen listens for a redirect URI, and returns it with its port. It picks a free one if the URI has none.
func listen(ctx context.Context, redirect url.URL) (net.Listener, string, error) {
	host := redirect.Hostname()
	if host == "localhost" { // the name may resolve to anything
		host = "127.0.0.1"
	}
	listener, err := new(net.ListenConfig).Listen(ctx, "tcp", net.JoinHostPort(host, cmp.Or(redirect.Port(), "0")))
	if err != nil {
		return nil, "", fmt.Errorf("listen for the provider's redirect: %w", err)
	}
	_, port, _ := net.SplitHostPort(listener.Addr().String()) // a TCP address has one
	redirect.Host = net.JoinHostPort(redirect.Hostname(), port)
	return listener, redirect.String(), nil
}

// Browser uses the authorization code flow with PKCE (RFC 8252). The provider sends the browser to redirect, which
// must come from ParseRedirect.
func (l Login) Browser(ctx context.Context, redirect url.URL) (Tokens, error) {
	ctx, f, err := l.start(ctx)
	if err != nil {
		return Tokens{}, err
	}
	if f.cfg.Endpoint.AuthURL == "" {
		return Tokens{}, fmt.Errorf("%s has no sign-in page", l.Issuer)
	}
	var listener net.Listener
	if listener, f.cfg.RedirectURL, err = listen(ctx, redirect); err != nil {
		return Tokens{}, err
	}
	state := rand.Text()
	nonce := rand.Text()
	verifier := oauth2.GenerateVerifier()
	answers := make(chan url.Values, 1)
	var pages []string
	for more := true; more; more = f.nextScopes() {
		pages = append(pages, f.cfg.AuthCodeURL(state, oidc.Nonce(nonce), oauth2.S256ChallengeOption(verifier)))
	}
	server := &http.Server{Handler: retryScopes(state, pages[1:], callback(state, answers)), ReadHeaderTimeout: requestTimeout}
	go server.Serve(listener) //nolint:errcheck // it ends with Close
	defer server.Close()

	if err := l.visit(pages[0], ""); err != nil {
		return Tokens{}, err
	}
	var answer url.Values
	select {
	case <-ctx.Done():
		return Tokens{}, fmt.Errorf("wait for the browser at %s, which the provider must allow as a redirect URI: %w", f.cfg.RedirectURL, ctx.Err())
	case answer = <-answers:
	}
	if err := f.checkAnswer(answer); err != nil {
		return Tokens{}, err
	}
	tokens, err := f.redeem(func() (*oauth2.Token, error) {
		return f.cfg.Exchange(ctx, answer.Get("code"), oauth2.VerifierOption(verifier))
	})
	if err != nil {
		return Tokens{}, err
	}
	// The token came straight from the provider, and the leader checks its signature.
	claims, err := peek(tokens.ID)
	if err == nil && claims.Nonce != nonce {
		err = errors.New("the ID token does not belong to this sign-in: it lacks the nonce that was sent")
	}
	return tokens, err
}

// checkAnswer returns an error unless a redirect has a code of the right provider (RFC 9207, section 2.4).
func (f *flow) checkAnswer(answer url.Values) error {
	switch {
	case answer.Has("iss") && answer.Get("iss") != f.Issuer:
		return fmt.Errorf("the browser returned from issuer %.200q, not from %s", answer.Get("iss"), f.Issuer)
	case answer.Has("error"):
		return refused(answer.Get("error"), answer.Get("error_description"))
	case !answer.Has("iss") && f.provider.metadata.NamesItself:
		return fmt.Errorf("the browser returned without the parameter iss, which the configuration of %s promises", f.Issuer)
	case answer.Get("code") == "":
		return errors.New("the browser returned without a code")
	}
	return nil
}

// retryScopes sends the browser to the next page if the provider refuses the scopes of one.
func retryScopes(state string, pages []string, next http.Handler) http.HandlerFunc {
	var mu sync.Mutex
	return func(w http.ResponseWriter, r *http.Request) {
		mu.Lock()
		defer mu.Unlock()
		if query := r.URL.Query(); query.Get("state") != state || query.Get("error") != "invalid_scope" || len(pages) == 0 {
			next.ServeHTTP(w, r)
			return
		}
		http.Redirect(w, r, pages[0], http.StatusSeeOther)
		pages = pages[1:]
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
