package lab

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"

	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/internal/faults"
)

// Access is what a client needs besides the nodes' addresses. The paths are absolute.
type Access struct {
	// CA is the file with the certificate of the API's authority, or "" without TLS.
	CA string `json:"tls_ca,omitempty"`
	// TokenFile is the file with the operator's token, or "" if the nodes require no token.
	TokenFile string `json:"token_file,omitempty"`
}

// URL returns the URL of an API address.
func (a Access) URL(addr string) string {
	if a.CA != "" {
		return "https://" + addr
	}
	return "http://" + addr
}

// Token returns the operator's token, or "" if the nodes require none.
func (a Access) Token() (string, error) {
	if a.TokenFile == "" {
		return "", nil
	}
	b, err := os.ReadFile(a.TokenFile)
	if err != nil {
		return "", fmt.Errorf("read the operator's token: %w", err)
	}
	return strings.TrimSpace(string(b)), nil
}

// access is the lab's own access to its nodes.
type access struct {
	Access
	tls   *tls.Config // nil without TLS
	token string
	// plain speaks HTTP/1, and rpc HTTP/2.
	plain, rpc *http.Transport
}

// secure prepares TLS and the token, if the configuration asks for them.
func (l *Lab) secure() (err error) {
	a := &l.access
	dir := canonical(l.cfg.Dir)
	if l.cfg.TLS {
		a.CA = filepath.Join(dir, caFile)
		if a.tls, err = certify(dir); err != nil {
			return fmt.Errorf("create the lab's certificate: %w", err)
		}
	}
	if l.cfg.Tokens {
		a.TokenFile = filepath.Join(canonical(l.Credentials()), "operator.token")
		if a.token, err = a.Token(); errors.Is(err, os.ErrNotExist) {
			return fmt.Errorf("the cluster in %s can't require tokens: %w", l.cfg.Dir, err)
		} else if err != nil {
			return err
		}
	}
	h2 := new(http.Protocols)
	h2.SetHTTP2(true)
	h2.SetUnencryptedHTTP2(true)
	a.plain.TLSClientConfig = a.tls.Clone()
	a.rpc.TLSClientConfig = a.tls.Clone()
	a.rpc.Protocols = h2
	return nil
}

// Access returns what clients need to reach the nodes.
func (l *Lab) Access() Access { return l.access.Access }

// AppConfig returns the configuration for a client of all nodes that acts as the operator. It is
// subject to the faults of the application's links.
func (l *Lab) AppConfig() client.Config {
	cfg := client.Config{Addresses: l.Addrs(), TLS: l.access.tls.Clone()}
	if token := l.access.token; token != "" {
		cfg.Token = func(context.Context) (string, error) { return token, nil }
	}
	return cfg
}

// OwnConfig is AppConfig for the lab itself, which those faults spare.
func (l *Lab) OwnConfig() client.Config {
	cfg := l.AppConfig()
	cfg.Transport = spared{l.access.rpc, ""}
	return cfg
}

// HTTP returns a client for the lab's own plain requests, as the operator.
func (l *Lab) HTTP() *http.Client {
	return &http.Client{Transport: spared{l.access.plain, l.access.token}}
}

// spared marks requests as the lab's own, and adds a token unless it is "".
type spared struct {
	next  http.RoundTripper
	token string
}

func (s spared) RoundTrip(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	r.Header.Set(faults.SpareHeader, "1")
	if s.token != "" {
		r.Header.Set("Authorization", "Bearer "+s.token)
	}
	return s.next.RoundTrip(r)
}
