// Package idtoken obtains and verifies the ID tokens of OpenID Connect providers. It doesn't decide which providers
// to trust, or what a token's claims allow. Package acts verifies tokens, and the login command obtains them.
package idtoken

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"

	"github.com/exonode/exonode/internal/network/outbound"
)

// Limits on a request to a provider.
const (
	requestTimeout = 10 * time.Second
	maxResponse    = 1 << 20
	maxRedirects   = 10
)

// checkURL returns an error unless a URL uses https. A provider that itself uses plain HTTP may also
// name plain URLs on loopback.
func checkURL(u *url.URL, provider string) error {
	host := u.Hostname()
	loopback := host == "localhost" || host == "127.0.0.1" || host == "::1"
	if u.Scheme == "https" || u.Scheme == "http" && loopback && strings.HasPrefix(provider, "http:") {
		return nil
	}
	return fmt.Errorf("%s://%s does not use https", u.Scheme, u.Host)
}

// transport applies checkURL to all requests for a provider, including redirects, and limits the size of responses.
type transport struct {
	provider string
	next     http.RoundTripper
}

// RoundTrip implements http.RoundTripper.
func (t transport) RoundTrip(r *http.Request) (*http.Response, error) {
	if err := checkURL(r.URL, t.provider); err != nil {
		if r.Body != nil {
			_ = r.Body.Close() // nothing was read
		}
		return nil, err
	}
	res, err := t.next.RoundTrip(r)
	if err == nil {
		res.Body = limited{http.MaxBytesReader(nil, res.Body, maxResponse)}
	}
	return res, err
}

// limited rewords the error of http.MaxBytesReader, which is meant for requests.
type limited struct{ io.ReadCloser }

// Read implements io.Reader.
func (l limited) Read(b []byte) (int, error) {
	n, err := l.ReadCloser.Read(b)
	if _, ok := errors.AsType[*http.MaxBytesError](err); ok {
		err = fmt.Errorf("the response is larger than %d bytes", maxResponse)
	}
	return n, err
}

// checkRedirect keeps tokens, codes and secrets at the host and port that the provider named for them.
func checkRedirect(r *http.Request, via []*http.Request) error {
	first := via[0]
	if (first.Method != http.MethodGet || first.Header.Get("Authorization") != "") && r.URL.Host != first.URL.Host {
		return fmt.Errorf("%s redirects a request with credentials to another host", first.URL.Host)
	}
	if len(via) >= maxRedirects {
		return fmt.Errorf("%s redirects %d times", first.URL.Host, maxRedirects)
	}
	return nil
}

// network carries the requests to all providers, except those with a Kubernetes account.
var network = outbound.New(nil)

func clientFor(provider string, next http.RoundTripper) *http.Client {
	return &http.Client{Transport: transport{provider, next}, CheckRedirect: checkRedirect, Timeout: requestTimeout}
}

// provider is a provider with its configuration.
type provider struct {
	*oidc.Provider
	client   *http.Client
	metadata struct {
		Keys   string   `json:"jwks_uri"`
		Scopes []string `json:"scopes_supported"`
		// NamesItself is set if redirects have the parameter "iss" (RFC 9207).
		NamesItself bool `json:"authorization_response_iss_parameter_supported"`
	}
}

// discover reads a provider's configuration.
func discover(ctx context.Context, issuer string, next http.RoundTripper) (p *provider, err error) {
	p = &provider{client: clientFor(issuer, next)}
	if p.Provider, err = oidc.NewProvider(oidc.ClientContext(ctx, p.client), issuer); err != nil {
		return nil, fmt.Errorf("read the configuration of %s: %s", issuer, explain(err))
	}
	_ = p.Claims(&p.metadata) // a member of the wrong type counts as absent
	return p, nil
}

// refusedStatus matches the library's errors for statuses 401 and 403, which have no type.
var refusedStatus = regexp.MustCompile(`(^|get keys failed: )40[13]\b`)

// explain describes a failure to read a provider's configuration or keys, with the remedy if there is a usual one.
func explain(err error) string {
	text := strings.Join(strings.Fields(err.Error()), " ") // it may quote a whole page
	switch {
	case strings.Contains(text, "certificate signed by unknown authority"):
		return fmt.Sprintf("%.300s; add the provider's authority to this machine's certificates, or name its file in SSL_CERT_FILE", text)
	case refusedStatus.MatchString(text):
		return fmt.Sprintf("%.300s; the provider requires authentication for it: for Kubernetes, see docs/run/SIGN-IN.md", text)
	}
	return fmt.Sprintf("%.300s", text)
}
