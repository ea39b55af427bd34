package authority

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"net"
	"slices"
	"sync"
	"time"
)

const (
	// A node's certificate lasts for leafLifetime, and is replaced after renewAfter.
	leafLifetime = 90 * day
	renewAfter   = 30 * day
	// maxLearnt limits the addresses that an issuer remembers. A host may get a new one every day.
	maxLearnt = 32
)

// Issuer issues and renews one node's certificates. Their key stays in memory. Safe for concurrent use.
type Issuer struct {
	authority func() *Authority
	now       func() time.Time
	names     []string

	mu sync.Mutex // guards the fields below
	// learnt has the further hosts at which the node is reached, beginning with the oldest.
	learnt []string
	// issued is nil if it lacks one of them.
	issued *batch
}

// batch has one certificate for each authority that clients may trust, beginning with the oldest.
type batch struct {
	authority    *Authority
	from, until  time.Time // when to use it
	certificates []*tls.Certificate
}

// NewIssuer returns an issuer for the authority that current returns. Its certificates have the authority's hosts,
// loopback, and those of names that the authority covers.
func NewIssuer(current func() *Authority, names []string, now func() time.Time) *Issuer {
	return &Issuer{authority: current, now: now, names: fitNames(append([]string{"localhost", "127.0.0.1", "::1"}, names...))}
}

// Authority returns the authority in use.
func (i *Issuer) Authority() *Authority { return i.authority() }

// Add makes later certificates valid for one of the node's names or addresses, if the authority covers it.
func (i *Issuer) Add(host string) {
	i.mu.Lock()
	defer i.mu.Unlock()
	name, err := cleanName(host)
	if err != nil || slices.Contains(i.names, name) || slices.Contains(i.learnt, name) {
		return
	}
	i.learnt = append(i.learnt, name)
	i.learnt = i.learnt[max(0, len(i.learnt)-maxLearnt):]
	i.issued = nil
}

// Certificate implements tls.Config.GetCertificate. It returns the certificate that works for the most clients,
// among those that have the host which this client has dialled.
func (i *Issuer) Certificate(hello *tls.ClientHelloInfo) (*tls.Certificate, error) {
	var address string
	if hello.Conn != nil {
		address, _, _ = net.SplitHostPort(hello.Conn.LocalAddr().String()) // or else it has no IP address
		i.Add(address)
	}
	b, err := i.current()
	if err != nil {
		return nil, err
	}
	dialled := cmp.Or(hello.ServerName, address) // clients send no name if they dial an address
	fits := slices.IndexFunc(b.certificates, func(c *tls.Certificate) bool { return c.Leaf.VerifyHostname(dialled) == nil })
	return b.certificates[max(0, fits)], nil
}

// current returns the certificates, which it renews if necessary.
func (i *Issuer) current() (*batch, error) {
	authority := i.authority()
	now := i.now()
	i.mu.Lock()
	defer i.mu.Unlock()
	if b := i.issued; b != nil && b.authority == authority && !now.Before(b.from) && now.Before(b.until) {
		return b, nil
	}
	b, err := authority.issue(fitNames(slices.Concat(authority.hosts, i.names, i.learnt)), now)
	i.issued = b
	return b, err
}

// issue returns a node's certificates. A client refuses a whole certificate if its own authority doesn't cover
// one of the names, so the certificate for an earlier authority may have fewer.
func (a *Authority) issue(names []string, now time.Time) (*batch, error) {
	b := &batch{authority: a, from: now.Add(-time.Minute), until: now.Add(renewAfter)}
	earlier := a.trustedAt(now)
	for i, r := range earlier {
		c, err := a.leaf(names, r.certificate, now)
		if err != nil {
			return nil, err
		}
		for _, later := range slices.Backward(earlier[i:]) {
			c.Certificate = append(c.Certificate, later.cross.Raw)
		}
		b.certificates = append(b.certificates, c)
		b.until = earliest(b.until, r.certificate.NotAfter)
	}
	c, err := a.leaf(names, a.certificate, now)
	if err != nil {
		return nil, err
	}
	b.certificates = append(b.certificates, c)
	return b, nil
}

// leaf returns a certificate with the names that the authority trusted covers.
func (a *Authority) leaf(names []string, trusted *x509.Certificate, now time.Time) (*tls.Certificate, error) {
	template := &x509.Certificate{
		Subject:     pkix.Name{Organization: a.certificate.Subject.Organization, CommonName: "Exonode node"},
		NotBefore:   now.Add(-skew),
		NotAfter:    earliest(now.Add(leafLifetime), a.certificate.NotAfter),
		KeyUsage:    x509.KeyUsageDigitalSignature,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth},

		BasicConstraintsValid: true,
	}
	for _, name := range names {
		ip := net.ParseIP(name)
		switch {
		case !covers(trusted, name):
		case ip != nil:
			template.IPAddresses = append(template.IPAddresses, ip)
		default:
			template.DNSNames = append(template.DNSNames, name)
		}
	}
	key, err := newKey()
	if err != nil {
		return nil, err
	}
	leaf, err := sign(template, a.certificate, key, a.key)
	if err != nil {
		return nil, err
	}
	return &tls.Certificate{Certificate: [][]byte{leaf.Raw}, PrivateKey: key, Leaf: leaf}, nil
}

func earliest(a, b time.Time) time.Time {
	if b.Before(a) {
		return b
	}
	return a
}
