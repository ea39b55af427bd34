package years

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"net"
	"os"
	"slices"
	"time"

	"github.com/exonode/exonode/node/cluster/authority"
)

// certificates are those of the API. If the company brings its own, they are a root, an intermediate, and a leaf per node.
// Each has a life of its own, so any of them can be the first to expire.
type certificates struct {
	idle
	*story
	root, intermediate *certificate
	// trusted has the roots in the file that nodes and clients read.
	trusted []*certificate
	issued  int
	// switches counts how often the clients have got a new certificate of the cluster's own authority.
	switches int
}

type certificate struct {
	*x509.Certificate
	key *ecdsa.PrivateKey
}

func (c *certificate) pem() []byte {
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: c.Raw})
}

func (c *certificate) keyPEM() []byte {
	return pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: sure(x509.MarshalPKCS8PrivateKey(c.key))})
}

func newKey() *ecdsa.PrivateKey { return sure(ecdsa.GenerateKey(elliptic.P256(), rand.Reader)) }

// sign returns a certificate that is valid from now. Without an issuer, it is self-signed.
func (c *certificates) sign(template *x509.Certificate, key *ecdsa.PrivateKey, life time.Duration, issuer *certificate) *certificate {
	c.issued++
	template.Subject.SerialNumber = fmt.Sprint(c.issued)
	template.NotBefore = c.now().Add(-time.Hour)
	template.NotAfter = template.NotBefore.Add(life)
	if issuer == nil {
		issuer = &certificate{template, key}
	}
	der := sure(x509.CreateCertificate(rand.Reader, template, issuer.Certificate, key.Public(), issuer.key))
	return &certificate{sure(x509.ParseCertificate(der)), key}
}

func (c *certificates) newAuthority(name string, life time.Duration, issuer *certificate) *certificate {
	template := &x509.Certificate{Subject: pkix.Name{CommonName: name}, IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign}
	return c.sign(template, newKey(), life, issuer)
}

// newClient returns a service's certificate.
func (c *certificates) newClient(name string, key *ecdsa.PrivateKey) *certificate {
	template := &x509.Certificate{Subject: pkix.Name{CommonName: name}, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}}
	return c.sign(template, key, c.days(120, 200), nil)
}

// file has the roots that nodes and clients trust.
func (c *certificates) file() string { return c.in("ca.crt") }

// found creates the authorities, before any node starts.
func (c *certificates) found() {
	if c.bringsCertificates {
		c.renewRoot()
	} else {
		c.trustAuthority(string(sure(os.ReadFile(c.in("credentials/ca.crt")))))
	}
}

// flags returns a node's flags for TLS.
func (c *certificates) flags(m *machine) []string {
	if c.bringsCertificates {
		return []string{"--tls-cert", c.in(m.name + ".crt"), "--tls-key", c.in(m.name + ".key"), "--tls-ca", c.file()}
	}
	return []string{"--tls-names", "localhost"} // on loopback, a node needs a reason for TLS
}

// trustAuthority gives the clients a certificate of the cluster's own authority, in place of their old one.
func (c *certificates) trustAuthority(text string) {
	c.trust([]*certificate{{Certificate: sure(authority.ParseCertificate(text))}})
}

// followClusterFile has the nodes read a new cluster file. The clients keep their old authority until the new year.
func (c *certificates) followClusterFile() {
	for _, m := range c.cluster.machines {
		m.app.Files.Check(c.ctx)
	}
}

// end checks that the clients have needed the cross-signed certificates, and have moved on.
func (c *certificates) end() {
	if !c.bringsCertificates && c.years > 1 && c.switches != c.years-1 {
		failf("in %d years, the clients have switched their authority %d times", c.years, c.switches)
	}
}

// switchAuthority gives the clients the authority that the nodes have used since the last rotation.
func (c *certificates) switchAuthority() {
	var current struct{ Certificate string }
	c.offline("cluster", "authority", "--cluster", c.in("cluster.json"), "-o", "json").succeeded().decode(&current)
	if current.Certificate != string(c.trusted[0].pem()) {
		c.switches++
		c.trustAuthority(current.Certificate)
	}
}

// renewRoot follows the manual: it first adds the new root to the file, and then replaces the certificates.
func (c *certificates) renewRoot() {
	c.root = c.newAuthority("root", c.days(700, 900), nil)
	c.trust(append(c.trusted, c.root))
	c.renewIntermediate()
	c.trust([]*certificate{c.root})
}

func (c *certificates) trust(roots []*certificate) {
	c.trusted = roots
	var text []byte
	for _, root := range roots {
		text = append(text, root.pem()...)
	}
	write(c.file(), text)
	for _, m := range c.cluster.machines {
		m.app.Files.Check(c.ctx) // as on SIGHUP
	}
}

func (c *certificates) renewIntermediate() {
	c.intermediate = c.newAuthority("intermediate", c.days(420, 600), c.root)
	for _, m := range c.cluster.machines {
		c.renewLeaf(m)
	}
}

// renewLeaf replaces the certificate of a running node.
func (c *certificates) renewLeaf(m *machine) {
	c.issueLeaf(m)
	m.app.Files.Check(c.ctx)
	served, err := c.handshake(m)
	if err != nil || !served.Equal(m.leaf.Certificate) {
		failf("%s doesn't serve its new certificate: %v", m.name, err)
	}
}

func (c *certificates) issueLeaf(m *machine) {
	template := &x509.Certificate{
		Subject:     pkix.Name{CommonName: m.name},
		IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)},
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth},
	}
	m.leaf = c.sign(template, newKey(), c.days(120, 250), c.intermediate)
	write(c.in(m.name+".key"), m.leaf.keyPEM())
	write(c.in(m.name+".crt"), slices.Concat(m.leaf.pem(), c.intermediate.pem()))
}

// clientTLS returns a new configuration for a client.
func (c *certificates) clientTLS() *tls.Config {
	roots := x509.NewCertPool()
	for _, root := range c.trusted {
		roots.AddCert(root.Certificate)
	}
	return &tls.Config{RootCAs: roots, Time: c.now}
}

// handshake returns a node's certificate, if a client accepts it.
func (c *certificates) handshake(m *machine) (*x509.Certificate, error) {
	conn, err := tls.Dial("tcp", m.api, c.clientTLS())
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	return conn.ConnectionState().PeerCertificates[0], nil
}

// link is a certificate on which a node's clients depend.
type link struct {
	*certificate
	role  string
	renew func()
}

// chainOf returns a node's certificates, from the root down.
func (c *certificates) chainOf(m *machine) []link {
	return []link{
		{c.root, "root", c.renewRoot},
		{c.intermediate, "intermediate", c.renewIntermediate},
		{m.leaf, "leaf", func() { c.renewLeaf(m) }},
	}
}

// week checks that clients can still connect to each node.
func (c *certificates) week() {
	if !c.bringsCertificates && c.weekOfYear() == 1 {
		c.switchAuthority()
	}
	for _, m := range c.cluster.machines {
		_, err := c.handshake(m)
		if err == nil {
			continue
		}
		if !c.bringsCertificates {
			failf("connect to %s, which issues its own certificate: %w", m.name, err)
		}
		chain := c.chainOf(m)
		i := slices.IndexFunc(chain, func(l link) bool { return l.NotAfter.Before(c.now()) })
		if i < 0 {
			failf("connect to %s: %w", m.name, err)
		}
		expired := chain[i]
		c.operator.suffer(harm{
			sort: failedTLS + " " + expired.role, cause: err, at: expired.NotAfter, repair: expired.renew,
			foretold: func(it item) bool { return it.What == "node_certificate" && it.endsAt(expired.NotAfter) },
		})
	}
}
