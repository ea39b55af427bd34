// Package authority is the cluster's own certificate authority, from which nodes issue the certificates of their API.
// The cluster file stores it. docs/decisions/0044-authority.md explains the design.
package authority

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
)

const (
	day      = 24 * time.Hour
	lifetime = 20 * 365 * day
	// skew is how far behind a client's clock may be.
	skew = day
	// MaxEarlier is the number of replaced authorities whose clients keep working. Java refuses longer chains.
	MaxEarlier = 6
	// namePrefix begins the common name of every authority.
	namePrefix = "Exonode authority "
)

// ErrTooManyEarlier means that a further replacement would lock out the clients of the oldest authority. Once they
// have the current one, replace the result of WithoutEarlier.
var ErrTooManyEarlier = errors.New("the cluster file already serves the clients of six earlier authorities, which is the limit")

// Authority is a certificate authority with its key, and the authorities that it has replaced. It never changes.
type Authority struct {
	// hosts are in every node's certificate, except for networks.
	hosts       []string
	certificate *x509.Certificate
	key         *ecdsa.PrivateKey
	// earlier begins with the oldest.
	earlier []replaced
}

// replaced is an authority that some clients may still trust.
type replaced struct {
	certificate *x509.Certificate
	// cross is the next authority's certificate, signed by this one.
	cross *x509.Certificate
}

// New creates a cluster's first authority. hosts are the names and addresses by which clients reach the nodes. If
// there are none, it covers the domains for private use, and thisHost unless that is unfit.
func New(cluster string, hosts []string, thisHost string, now time.Time) (*Authority, error) {
	hosts, err := CleanHosts(hosts)
	if err != nil {
		return nil, err
	}
	template := newTemplate(fmt.Sprintf("%.64s", cluster), now)
	permit(template, alwaysPermitted)
	permit(template, hosts)
	if len(hosts) == 0 {
		permit(template, privateDomains)
		permit(template, fitNames([]string{thisHost}))
	}
	return create(template, hosts)
}

// Replace returns a new authority that covers the same names, and also hosts. Clients of a keep working with it,
// although it doesn't have a's key.
func (a *Authority) Replace(hosts []string, now time.Time) (*Authority, error) {
	if len(a.trustedAt(now)) >= MaxEarlier {
		return nil, ErrTooManyEarlier
	}
	hosts, err := CleanHosts(slices.Concat(a.hosts, hosts))
	if err != nil {
		return nil, err
	}
	template := newTemplate(a.certificate.Subject.Organization[0], now)
	template.PermittedDNSDomains = slices.Clone(a.certificate.PermittedDNSDomains)
	template.PermittedIPRanges = slices.Clone(a.certificate.PermittedIPRanges)
	permit(template, hosts)
	next, err := create(template, hosts)
	if err != nil {
		return nil, err
	}
	cross, err := sign(template, a.certificate, next.key, a.key)
	if err != nil {
		return nil, err
	}
	next.earlier = append(slices.Clone(a.trustedAt(now)), replaced{a.certificate, cross})
	return next, nil
}

// newTemplate returns an authority's certificate, without the hosts that it may vouch for.
func newTemplate(cluster string, now time.Time) *x509.Certificate {
	return &x509.Certificate{
		// Clients find an issuer by its name, so each authority needs another.
		Subject:   pkix.Name{Organization: []string{cluster}, CommonName: namePrefix + rand.Text()[:8]},
		NotBefore: now.Add(-skew),
		NotAfter:  now.Add(lifetime),

		IsCA:                  true,
		BasicConstraintsValid: true,
		KeyUsage:              x509.KeyUsageCertSign,
		ExtKeyUsage:           []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth},

		// A type of name without a constraint would be allowed in full.
		PermittedDNSDomainsCritical: true,
		PermittedEmailAddresses:     []string{"invalid"},
		PermittedURIDomains:         []string{"invalid"},
	}
}

func create(template *x509.Certificate, hosts []string) (*Authority, error) {
	key, err := newKey()
	if err != nil {
		return nil, err
	}
	certificate, err := sign(template, template, key, key)
	if err != nil {
		return nil, err
	}
	return &Authority{hosts: hosts, certificate: certificate, key: key}, nil
}

// newKey returns a key for P-256, since browsers don't accept Ed25519.
func newKey() (*ecdsa.PrivateKey, error) { return ecdsa.GenerateKey(elliptic.P256(), rand.Reader) }

func sign(template, issuer *x509.Certificate, key, issuerKey *ecdsa.PrivateKey) (*x509.Certificate, error) {
	der, err := x509.CreateCertificate(rand.Reader, template, issuer, key.Public(), issuerKey)
	if err != nil {
		return nil, fmt.Errorf("sign a certificate: %w", err)
	}
	return x509.ParseCertificate(der)
}

// trustedAt returns the earlier authorities that haven't expired.
func (a *Authority) trustedAt(now time.Time) []replaced {
	i := len(a.earlier)
	for i > 0 && now.Before(a.earlier[i-1].certificate.NotAfter) {
		i--
	}
	return a.earlier[i:]
}

// Certificate returns the certificate that clients should trust. Don't change it.
func (a *Authority) Certificate() *x509.Certificate { return a.certificate }

// PEM returns the content of ca.crt.
func (a *Authority) PEM() []byte { return []byte(certificateText(a.certificate)) }

// Earlier returns the replaced authorities whose clients still work, beginning with the oldest.
func (a *Authority) Earlier(now time.Time) (all []*x509.Certificate) {
	for _, r := range a.trustedAt(now) {
		all = append(all, r.certificate)
	}
	return all
}

// Succeeds reports whether the clients that trust a certificate lose nothing by a: it is a's own certificate, a
// has replaced its authority, or it has expired.
func (a *Authority) Succeeds(trusted *x509.Certificate, now time.Time) bool {
	return a.certificate.Equal(trusted) || slices.ContainsFunc(a.Earlier(now), trusted.Equal) || now.After(trusted.NotAfter)
}

// WithoutEarlier returns the authority without those that it has replaced. Their clients don't work with the result.
func (a *Authority) WithoutEarlier() *Authority {
	return &Authority{hosts: a.hosts, certificate: a.certificate, key: a.key}
}

// Misses reports whether a node's certificate is from a cluster's authority that is neither a, nor one that a has
// replaced. a may be nil.
func (a *Authority) Misses(leaf *x509.Certificate) bool {
	if !strings.HasPrefix(leaf.Issuer.CommonName, namePrefix) {
		return false
	}
	if a == nil {
		return true
	}
	signed := func(r replaced) bool { return leaf.CheckSignatureFrom(r.certificate) == nil }
	return leaf.CheckSignatureFrom(a.certificate) != nil && !slices.ContainsFunc(a.earlier, signed)
}
