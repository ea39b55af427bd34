// Package idtoken obtains and verifies the ID tokens of OpenID Connect providers. It doesn't decide which providers
// to trust, or what a token's claims allow. Package acts verifies tokens, and the login command obtains them.
package idtoken

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"
)

// Limits on a request to a provider.
const (
	requestTimeout = 10 * time.Second
	maxResponse    = 1 << 20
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
type transport struct{ provider string }

// RoundTrip implements http.RoundTripper.
func (t transport) RoundTrip(r *http.Request) (*http.Response, error) {
	if err := checkURL(r.URL, t.provider); err != nil {
		if r.Body != nil {
			_ = r.Body.Close() // nothing was read
		}
		return nil, err
	}
	res, err := http.DefaultTransport.RoundTrip(r)
	if err == nil {
		res.Body = http.MaxBytesReader(nil, res.Body, maxResponse)
	}
	return res, err
}

func clientFor(provider string) *http.Client {
	return &http.Client{Transport: transport{provider}, Timeout: requestTimeout}
}

// discover reads a provider's configuration.
func discover(ctx context.Context, issuer string) (*oidc.Provider, error) {
	p, err := oidc.NewProvider(oidc.ClientContext(ctx, clientFor(issuer)), issuer)
	if err != nil {
		return nil, fmt.Errorf("read the configuration of %s: %.300s", issuer, err)
	}
	return p, nil
}
