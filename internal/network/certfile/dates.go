package certfile

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"slices"
	"time"

	"github.com/exonode/exonode/internal/files/reread"
)

// ServerDates returns the certificates that a server's clients rely on: its own, the intermediate ones, and the authority
// if the system or the file ca has it. If there are several chains, it takes the one that lasts longest.
func ServerDates(c *tls.Certificate, path, ca string, now time.Time) (dates []reread.Dated) {
	sent := presented(c)
	if sent == nil {
		return nil
	}
	chain := sent
	// After an expiry, only an earlier time still shows which chain clients have used.
	for _, at := range []time.Time{now, sent[0].NotBefore} {
		if chains := chainsOf(c, ca, at); chains != nil {
			chain = slices.MaxFunc(chains, func(a, b []*x509.Certificate) int { return end(a).Compare(end(b)) })
			break
		}
	}
	for i, cert := range chain {
		d := dated(cert, "the API's certificate", path)
		d.Serves = true
		switch {
		case i == 0:
		case slices.ContainsFunc(sent, cert.Equal) && !selfIssued(cert):
			d.What = fmt.Sprintf("the API's intermediate certificate %s", nameOf(cert))
		default:
			d.What = fmt.Sprintf("the API's certificate authority %s", nameOf(cert))
			d.Path = fmt.Sprintf("%s and the clients' copies of it, and then %s", cmp.Or(ca, "the authority"), path)
		}
		dates = append(dates, d)
	}
	return dates
}

// clientDates returns a client's certificate, and the intermediate ones that it sends.
func clientDates(c *tls.Certificate, path string) (dates []reread.Dated) {
	for _, cert := range presented(c) {
		dates = append(dates, dated(cert, "the client certificate "+nameOf(cert), path))
	}
	return dates
}

// lastToExpire returns the certificate in PEM text that expires last, or nil.
func lastToExpire(text []byte) (last *x509.Certificate) {
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		cert, err := x509.ParseCertificate(block.Bytes)
		if err == nil && (last == nil || cert.NotAfter.After(last.NotAfter)) {
			last = cert
		}
	}
	return last
}

// presented returns the certificates that a handshake sends, beginning with the leaf.
func presented(c *tls.Certificate) (list []*x509.Certificate) {
	for _, der := range c.Certificate {
		if cert, err := x509.ParseCertificate(der); err == nil {
			list = append(list, cert)
		}
	}
	return list
}

// end returns when the first certificate of a chain expires.
func end(chain []*x509.Certificate) time.Time {
	return slices.MinFunc(chain, func(a, b *x509.Certificate) int { return a.NotAfter.Compare(b.NotAfter) }).NotAfter
}

func selfIssued(c *x509.Certificate) bool { return slices.Equal(c.RawIssuer, c.RawSubject) }

func nameOf(c *x509.Certificate) string {
	return fmt.Sprintf("%.80q", cmp.Or(c.Subject.CommonName, c.Subject.String()))
}

func dated(c *x509.Certificate, what, path string) reread.Dated {
	return reread.Dated{What: what, Path: path, From: c.NotBefore, Until: c.NotAfter}
}
