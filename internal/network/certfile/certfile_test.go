//level:full

package certfile_test

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"math/big"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/exonode/exonode/internal/files/reread"
	"github.com/exonode/exonode/internal/network/certfile"
)

func issue(t *testing.T, name string, changes ...func(*x509.Certificate)) (cert, key []byte) {
	t.Helper()
	return issueBy(t, nil, name, changes...)
}

// issueBy returns a certificate that an authority signed, given in PEM form with its key. Without one, it is self-signed.
func issueBy(t *testing.T, authority []byte, name string, changes ...func(*x509.Certificate)) (cert, key []byte) {
	t.Helper()
	k, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: name}, NotAfter: time.Now().Add(time.Hour)}
	for _, change := range changes {
		change(template)
	}
	parent := tls.Certificate{Leaf: template, PrivateKey: k}
	if authority != nil {
		if parent, err = tls.X509KeyPair(authority, authority); err != nil {
			t.Fatal(err)
		}
	}
	der, err := x509.CreateCertificate(rand.Reader, template, parent.Leaf, k.Public(), parent.PrivateKey)
	if err != nil {
		t.Fatal(err)
	}
	private, err := x509.MarshalPKCS8PrivateKey(k)
	if err != nil {
		t.Fatal(err)
	}
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private})
}

func TestRenewal(t *testing.T) {
	certPath, keyPath := filepath.Join(t.TempDir(), "cert"), filepath.Join(t.TempDir(), "key")
	write := func(path string, b []byte) {
		t.Helper()
		if err := os.WriteFile(path, b, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	synctest.Test(t, func(t *testing.T) {
		var renewed, refused int
		var set reread.Set
		var why error
		set.OnChange(func(_ string, err error) {
			why = err
			if err != nil {
				refused++
			} else {
				renewed++
			}
		})
		load := func() (*certfile.Pair, error) { return certfile.Load(&set, certPath, keyPath, "") }
		if _, err := load(); err == nil {
			t.Error("loaded what is not there")
		}
		cert, key := issue(t, "old")
		write(certPath, cert)
		write(keyPath, key)
		p, err := load()
		if err != nil {
			t.Fatal(err)
		}
		want := func(name string, wantRenewed, wantRefused int) {
			t.Helper()
			for range 3 { // each change is reported only once
				time.Sleep(time.Second)
				if got := p.Certificate().Leaf.Subject.CommonName; got != name {
					t.Errorf("it serves %q, want %q", got, name)
				}
			}
			if renewed != wantRenewed || refused != wantRefused {
				t.Errorf("told of %d new pairs and %d bad ones, want %d and %d", renewed, refused, wantRenewed, wantRefused)
			}
		}
		want("old", 0, 0)
		newCert, newKey := issue(t, "new")
		write(certPath, newCert)
		want("old", 0, 1) // its key isn't there yet
		write(keyPath, newKey[:40])
		want("old", 0, 2)
		write(keyPath, newKey)
		want("new", 1, 2)
		if err := os.Remove(certPath); err != nil {
			t.Fatal(err)
		}
		want("new", 1, 3)
		write(certPath, newCert) // restores the current certificate
		write(certPath, cert)
		write(keyPath, key)
		set.Check(t.Context()) // at once
		if got := p.Certificate().Leaf.Subject.CommonName; got != "old" {
			t.Errorf("after Check it serves %q", got)
		}
		for i, bad := range []struct {
			reason string
			change func(*x509.Certificate)
			tail   []byte
		}{
			{"expired", func(c *x509.Certificate) { c.NotAfter = time.Now().Add(-time.Second) }, nil},
			{"not for servers", func(c *x509.Certificate) { c.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth} }, nil},
			{"incomplete", func(*x509.Certificate) {}, cert[:100]}, // half of an intermediate certificate
			{"not valid before", func(c *x509.Certificate) { c.NotBefore = time.Now().Add(time.Minute) }, nil},
		} {
			cert, key := issue(t, "next", bad.change)
			write(certPath, append(cert, bad.tail...))
			write(keyPath, key)
			want("old", 2, 4+i)
			if why == nil || !strings.Contains(why.Error(), bad.reason) {
				t.Errorf("%v, want %q", why, bad.reason)
			}
		}
		time.Sleep(time.Minute)
		want("next", 3, 7)
	})
}

func TestRenewalKeepsAName(t *testing.T) {
	certPath, keyPath := filepath.Join(t.TempDir(), "cert"), filepath.Join(t.TempDir(), "key")
	synctest.Test(t, func(t *testing.T) {
		write := func(names string) {
			cert, key := issue(t, names, func(c *x509.Certificate) { c.DNSNames = strings.Fields(names) })
			if err := errors.Join(os.WriteFile(certPath, cert, 0o600), os.WriteFile(keyPath, key, 0o600)); err != nil {
				t.Fatal(err)
			}
		}
		var set reread.Set
		var why error
		set.OnChange(func(_ string, err error) { why = err })
		write("a.example")
		p, err := certfile.Load(&set, certPath, keyPath, "")
		if err != nil {
			t.Fatal(err)
		}
		for _, c := range []struct {
			names string
			after time.Duration
			taken bool
		}{
			{"b.example", 0, false},
			{"", 0, false},
			{"*.example", 0, true},
			{"*.example", 0, true},
			{"b.example c.test", 0, true},
			{"c.test", 0, true},
			{"a.example", 0, false},
			{"a.example", 2 * time.Hour, true}, // the old one has expired
		} {
			time.Sleep(c.after)
			before := p.Certificate()
			write(c.names)
			set.Check(t.Context())
			if taken := p.Certificate() != before; taken != c.taken || !taken && !strings.Contains(fmt.Sprint(why), "none of the names") {
				t.Errorf("%q after %q: taken is %v, want %v; reason: %v", c.names, before.Leaf.DNSNames, taken, c.taken, why)
			}
		}
	})
}

func TestRenewalKeepsTrust(t *testing.T) {
	file, ca := filepath.Join(t.TempDir(), "pair"), filepath.Join(t.TempDir(), "ca")
	all := map[string][]byte{} // certificates and keys of authorities
	for _, a := range [][2]string{{"a"}, {"b"}, {"below a", "a"}} {
		cert, key := issueBy(t, all[a[1]], a[0], func(c *x509.Certificate) { c.IsCA, c.BasicConstraintsValid = true, true })
		all[a[0]] = append(cert, key...)
	}
	write := func(issuer, intermediate, trusted string) {
		cert, key := issueBy(t, all[issuer], "node")
		if err := errors.Join(os.WriteFile(file, slices.Concat(cert, key, all[intermediate]), 0o600), os.WriteFile(ca, all[trusted], 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	var set reread.Set
	var why error
	set.OnChange(func(_ string, err error) { why = err })
	write("", "", "")
	p, err := certfile.Load(&set, file, file, ca)
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		issuer, intermediate, trusted string
		taken                         bool
	}{
		{"b", "", "", true},
		{"", "", "", false}, // self-signed
		{"a", "", "", true}, // the node knows neither authority
		{"b", "", "a", false},
		{"below a", "", "a", false},
		{"below a", "below a", "a", true},
		{"b", "", "b", true},
	} {
		before := p.Certificate()
		write(c.issuer, c.intermediate, c.trusted)
		set.Check(t.Context())
		if taken := p.Certificate() != before; taken != c.taken || !taken && !strings.Contains(fmt.Sprint(why), "is unknown") {
			t.Errorf("%+v: taken is %v; reason: %v", c, taken, why)
		}
	}
}
