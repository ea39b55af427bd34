// Package certfile reads certificates, their keys and authorities from files that other programs renew.
// The API's listener and all clients use it. Package reread decides when a replacement takes over.
package certfile

import (
	"bytes"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/exonode/exonode/internal/files/reread"
)

// Pair is a server's certificate and its key. Safe for concurrent use.
type Pair struct {
	file *reread.File[*tls.Certificate]
}

// Certificate returns the newest usable certificate.
func (p *Pair) Certificate() *tls.Certificate { return p.file.Value() }

// Load reads a server's certificate and key, in PEM form. ca, if not "", is a file with authorities that
// clients trust.
func Load(set *reread.Set, cert, key, ca string) (*Pair, error) {
	source := pair(set, cert, key)
	var served *tls.Certificate // without a trial, each certificate that passes Check takes over
	parse := source.Parse
	source.Parse = func(b [][]byte) (*tls.Certificate, error) {
		c, err := parse(b)
		if err == nil && served == nil {
			served = c
		}
		return c, err
	}
	source.Check = func(c *tls.Certificate) error {
		serves := func(u x509.ExtKeyUsage) bool { return u == x509.ExtKeyUsageServerAuth || u == x509.ExtKeyUsageAny }
		if uses := c.Leaf.ExtKeyUsage; len(uses) > 0 && !slices.ContainsFunc(uses, serves) {
			return errors.New("it is not for servers: its extended key usage lacks serverAuth")
		}
		now := set.Time()
		if err := valid(c, now); err != nil {
			return err
		}
		if now.Before(served.Leaf.NotAfter) {
			if old := names(served.Leaf); len(old) > 0 && !covers(c.Leaf, old) && !covers(served.Leaf, names(c.Leaf)) {
				return fmt.Errorf("it has none of the names that clients use (%s); to change all names, restart the node", strings.Join(old, ", "))
			}
			if trustIn(c, ca, now) < trustIn(served, ca, now) {
				return fmt.Errorf("its issuer %q is unknown, or an intermediate certificate is missing; to move to that authority, add it to the node's --tls-ca, or restart the node", c.Leaf.Issuer)
			}
		}
		served = c
		return nil
	}
	file, err := reread.Load(set, source)
	if err != nil {
		return nil, err
	}
	set.AddDates(func() []reread.Dated { return ServerDates(file.Value(), cert, ca, set.Time()) })
	return &Pair{file}, nil
}

// trust is what a server can tell about whether clients accept a certificate's issuer. More is better.
type trust int

const (
	selfSigned       trust = iota
	unknownAuthority       // clients may know it
	knownAuthority         // one of the system's, or in the file
)

// trustIn judges a certificate.
func trustIn(c *tls.Certificate, ca string, now time.Time) trust {
	if chainsOf(c, ca, now) != nil {
		return knownAuthority
	}
	if c.Leaf.CheckSignature(c.Leaf.SignatureAlgorithm, c.Leaf.RawTBSCertificate, c.Leaf.Signature) == nil {
		return selfSigned
	}
	return unknownAuthority
}

// chainsOf returns the valid chains from a certificate to an authority of the system, or in the file ca. It reads that file
// anew, since the two are often replaced together.
func chainsOf(c *tls.Certificate, ca string, now time.Time) (all [][]*x509.Certificate) {
	sent := presented(c)
	intermediates := x509.NewCertPool()
	for _, cert := range sent[1:] {
		intermediates.AddCert(cert)
	}
	pools := []*x509.CertPool{nil} // the system's
	if info, err := os.Stat(ca); err == nil && info.Mode().IsRegular() {
		if file, err := reread.Load(nil, authorities(ca)); err == nil {
			pools = append(pools, file.Value().pool)
		}
	}
	for _, roots := range pools {
		chains, _ := sent[0].Verify(x509.VerifyOptions{Roots: roots, Intermediates: intermediates, CurrentTime: now}) // or else there are none
		all = append(all, chains...)
	}
	return all
}

// names returns the host names and addresses of a certificate.
func names(c *x509.Certificate) []string {
	all := slices.Clone(c.DNSNames)
	for _, ip := range c.IPAddresses {
		all = append(all, ip.String())
	}
	return all
}

// covers reports whether a certificate is valid for any of the names.
func covers(c *x509.Certificate, names []string) bool {
	return slices.ContainsFunc(names, func(name string) bool { return c.VerifyHostname(name) == nil })
}

func pair(set *reread.Set, cert, key string) reread.Source[*tls.Certificate] {
	first := true
	return reread.Source[*tls.Certificate]{
		What: "certificate in " + cert, Paths: []string{cert, key},
		Check: func(c *tls.Certificate) error { return valid(c, set.Time()) },
		Describe: func(c *tls.Certificate, _ [][]byte) []reread.Setting {
			name := fmt.Sprintf("certificate %x in %s, valid until %s", sha256.Sum256(c.Leaf.Raw), cert, c.Leaf.NotAfter.Format(time.RFC3339))
			return []reread.Setting{{Name: name, Private: string(bytes.Join(c.Certificate, nil))}}
		},
		Parse: func(b [][]byte) (*tls.Certificate, error) {
			c, err := tls.X509KeyPair(b[0], b[1])
			if err == nil && !first {
				err = complete(b[0])
			}
			first = false
			if err != nil {
				return nil, fmt.Errorf("%s and %s: %w", cert, key, err)
			}
			return &c, nil
		},
	}
}

func valid(c *tls.Certificate, now time.Time) error {
	switch {
	case now.Before(c.Leaf.NotBefore):
		return fmt.Errorf("it is not valid before %s", c.Leaf.NotBefore.Format(time.RFC3339))
	case now.After(c.Leaf.NotAfter):
		return fmt.Errorf("it expired at %s", c.Leaf.NotAfter.Format(time.RFC3339))
	}
	return nil
}

// complete returns an error if PEM text is cut short. Package tls would skip the broken block, which may be an
// intermediate certificate. Only replacements must be complete.
func complete(text []byte) error {
	blocks := 0
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		blocks++
	}
	if blocks < bytes.Count(text, []byte("-----BEGIN")) {
		return errors.New("a PEM block is incomplete")
	}
	return nil
}

// certificatesDigest returns the SHA-256 of the certificates in PEM text. It leaves out keys and other text.
func certificatesDigest(text []byte) []byte {
	sum := sha256.New()
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		if block.Type == "CERTIFICATE" {
			sum.Write(block.Bytes)
		}
	}
	return sum.Sum(nil)
}

// bundle is the content of a file of authorities. It is zero for the system's.
type bundle struct {
	pool *x509.CertPool
	// last is the authority that expires last. Only a handshake shows which one a server needs.
	last *x509.Certificate
}

func authorities(path string) reread.Source[bundle] {
	first := true
	return reread.Source[bundle]{
		What: "authorities in " + path, Paths: []string{path}, Trial: true,
		Describe: func(_ bundle, b [][]byte) []reread.Setting {
			return []reread.Setting{{Name: fmt.Sprintf("authorities %x in %s", certificatesDigest(b[0]), path)}}
		},
		Parse: func(b [][]byte) (bundle, error) {
			all := bundle{pool: x509.NewCertPool(), last: lastToExpire(b[0])}
			if !all.pool.AppendCertsFromPEM(b[0]) {
				return bundle{}, fmt.Errorf("%s has no certificate in PEM form", path)
			}
			if first {
				first = false
				return all, nil
			}
			return all, complete(b[0])
		},
	}
}
