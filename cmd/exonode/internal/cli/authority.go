package cli

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"os"

	"github.com/exonode/exonode/node/cluster/authority"
)

// AuthorityFile is the name of the authority's certificate in the directory of credentials.
const AuthorityFile = "ca.crt"

// NewAuthority creates a cluster's first certificate authority. hosts is the value of --hosts.
func (a *App) NewAuthority(cluster string, hosts []string) (*authority.Authority, error) {
	thisHost, _ := os.Hostname() // or else the authority doesn't cover it
	created, err := authority.New(cluster, hosts, thisHost, a.Files.Time())
	if err != nil {
		return nil, Usagef("--hosts: %w", err)
	}
	return created, nil
}

// ErrNoAuthority returns the error for a cluster file without a certificate authority.
func ErrNoAuthority(path string) error {
	return Misuse(CodeClusterFile, "add one with `exonode cluster rotate-authority --hosts HOST,…`", fmt.Errorf("%s has no certificate authority", path))
}

// wrongCertificate reports whether a node has answered with a certificate that this client refuses.
func wrongCertificate(err error) bool { return Is[*tls.CertificateVerificationError](err) }

// certificateHint says what to do about such a certificate.
func certificateHint(err error) string {
	if Is[x509.HostnameError](err) {
		return "use one of the certificate's names; if the node issues its own certificate, you can add a name with `exonode cluster rotate-authority --hosts NAME`"
	}
	if Is[x509.UnknownAuthorityError](err) {
		return "set --tls-ca to the authority's certificate; `exonode init` wrote the cluster's own to credentials/" + AuthorityFile + ", and `exonode cluster authority` prints it again"
	}
	return ""
}
