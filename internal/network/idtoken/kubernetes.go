package idtoken

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net/http"
	"path/filepath"
	"strings"

	"github.com/exonode/exonode/internal/files/smallfile"
	"github.com/exonode/exonode/internal/network/outbound"
)

// account is the directory of a Kubernetes service account, with the files token and ca.crt. An API server has its
// own authority, and by default shows its keys only to service accounts. Each request reads the files again, since
// Kubernetes replaces them.
type account string

// transportFor returns the account if it belongs to an issuer. Otherwise, or with an error, it returns the default.
func (a account) transportFor(issuer string) (http.RoundTripper, error) {
	if a == "" {
		return network, nil
	}
	token, err := a.read("token")
	if err != nil {
		return network, err
	}
	if own, _ := Issuer(token); own != issuer {
		return network, fmt.Errorf("the node's Kubernetes account is for issuer %.200q", own)
	}
	return a, nil
}

func (a account) read(name string) (string, error) {
	b, err := smallfile.Text(filepath.Join(string(a), name), smallfile.Secret)
	if err != nil {
		return "", fmt.Errorf("read the node's Kubernetes account: %w", err)
	}
	return strings.TrimSpace(string(b)), nil
}

// RoundTrip implements http.RoundTripper for requests without a body. It trusts only the account's authority, so
// the token can't reach a server outside the Kubernetes cluster.
func (a account) RoundTrip(r *http.Request) (*http.Response, error) {
	token, err := a.read("token")
	if err != nil {
		return nil, err
	}
	authority, err := a.read("ca.crt")
	if err != nil {
		return nil, err
	}
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM([]byte(authority)) {
		return nil, fmt.Errorf("%s has no certificate", filepath.Join(string(a), "ca.crt"))
	}
	r = r.Clone(r.Context())
	r.Header.Set("Authorization", "Bearer "+token)
	once := outbound.New(func(s *http.Transport) {
		s.Proxy = nil
		s.TLSClientConfig = &tls.Config{RootCAs: roots}
		s.ForceAttemptHTTP2 = false
		s.DisableKeepAlives = true
	})
	return once.RoundTrip(r)
}
