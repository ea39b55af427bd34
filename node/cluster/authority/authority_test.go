package authority

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net"
	"net/url"
	"strings"
	"testing"
	"time"
)

var start = time.Date(2027, 1, 10, 0, 0, 0, 0, time.UTC)

func sure[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// dialled is a connection that has reached a node at an address.
type dialled struct {
	net.Conn
	at net.IP
}

func (d dialled) LocalAddr() net.Addr { return &net.TCPAddr{IP: d.at, Port: 7482} }

// connect does what a client does that trusts one authority, and dials a host.
func connect(i *Issuer, trusted *Authority, host string) error {
	hello := &tls.ClientHelloInfo{ServerName: host, Conn: dialled{at: net.IPv4(10, 0, 0, 1)}}
	if ip := net.ParseIP(host); ip != nil {
		hello = &tls.ClientHelloInfo{Conn: dialled{at: ip}}
	}
	return verify(sure(i.Certificate(hello)).Certificate, trusted, host, i.now())
}

func verify(chain [][]byte, trusted *Authority, host string, now time.Time) error {
	options := x509.VerifyOptions{DNSName: host, CurrentTime: now, Roots: x509.NewCertPool(), Intermediates: x509.NewCertPool()}
	options.Roots.AppendCertsFromPEM(trusted.PEM())
	for _, der := range chain[1:] {
		options.Intermediates.AddCert(sure(x509.ParseCertificate(der)))
	}
	_, err := sure(x509.ParseCertificate(chain[0])).Verify(options)
	return err
}

// TestThief signs certificates with a stolen key, and checks which ones a client accepts.
func TestThief(t *testing.T) {
	named := sure(New("c", []string{"Host1", "*.ledger.example.com.", "203.0.113.5", "2001:db8:1::/48"}, "laptop", start))
	unnamed := sure(New("c", nil, "laptop", start))
	onDev := sure(New("c", nil, "dev", start))
	for _, c := range []struct {
		authority         *Authority
		accepted, refused string
	}{
		{
			named, "host1 a.ledger.example.com 203.0.113.5 2001:db8:1::7 localhost 10.1.2.3 100.64.0.1 fd00::1 exonode.shop.svc",
			"host2 xhost1 laptop example.com www.example.com bank.example wiki.internal printer.local 203.0.113.6 8.8.8.8 2001:db8:2::7 169.254.1.1",
		},
		{unnamed, "laptop host1.internal host1.local 192.168.1.1", "host1 bank.example 203.0.113.5"},
		{onDev, "localhost", "web.dev"},
	} {
		forge := func(host string) error {
			template := &x509.Certificate{NotBefore: start, NotAfter: start.Add(day), DNSNames: []string{host}}
			if ip := net.ParseIP(host); ip != nil {
				template.DNSNames = nil
				template.IPAddresses = []net.IP{ip}
			}
			leaf := sure(sign(template, c.authority.certificate, sure(newKey()), c.authority.key))
			return verify([][]byte{leaf.Raw}, c.authority, host, start)
		}
		for host := range strings.FieldsSeq(c.accepted) {
			if err := forge(host); err != nil || !c.authority.Covers(host) {
				t.Errorf("%s isn't covered: %v", host, err)
			}
		}
		for host := range strings.FieldsSeq(c.refused) {
			if forge(host) == nil || c.authority.Covers(host) {
				t.Errorf("the authority can vouch for %s", host)
			}
		}
	}

	roots := x509.NewCertPool()
	roots.AddCert(named.certificate)
	for what, template := range map[string]*x509.Certificate{
		"code":   {ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageCodeSigning}},
		"e-mail": {ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}, EmailAddresses: []string{"ann@example.com"}},
		"a URI":  {ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}, URIs: []*url.URL{{Scheme: "spiffe", Host: "example.com"}}},
	} {
		template.NotAfter = start.Add(day)
		leaf := sure(sign(template, named.certificate, sure(newKey()), named.key))
		if _, err := leaf.Verify(x509.VerifyOptions{Roots: roots, CurrentTime: start, KeyUsages: template.ExtKeyUsage}); err == nil {
			t.Errorf("the authority can vouch for %s", what)
		}
	}
}

func TestUnfitHosts(t *testing.T) {
	for host, want := range map[string]string{
		"dev": "public domain", "*.com": "public domain", "co.uk": "public domain",
		"host1:7482": "without a scheme or a port", "https://host1": "without a scheme", "": "not a host", "*": "not a host",
		"10.0.0.256": "not a host", "0.0.0.0": "not a host", "büro": "not a host", "0.0.0.0/0": "wider", "2000::/3": "wider",
	} {
		if _, err := New("c", []string{host}, "", start); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %q", host, err, want)
		}
	}
	if _, err := New("c", []string{"ec2-203-0-113-5.compute-1.amazonaws.com", "[2001:db8::1]", "1host", "home.arpa"}, "", start); err != nil {
		t.Error(err)
	}
}

// TestRenewal checks that a client can connect each week of the authority's life, and after the clock has gone back.
func TestRenewal(t *testing.T) {
	a := sure(New("c", []string{"host1"}, "", start))
	now := start
	i := NewIssuer(func() *Authority { return a }, []string{"not-covered", "bad name"}, func() time.Time { return now })
	serials := make(map[string]bool)
	for ; now.Before(a.certificate.NotAfter); now = now.Add(7 * day) {
		if err := connect(i, a, "host1"); err != nil {
			t.Fatalf("at %s: %v", now, err)
		}
		leaf := sure(i.Certificate(new(tls.ClientHelloInfo))).Leaf
		serials[leaf.SerialNumber.String()] = true
		if leaf.NotAfter.Sub(now) < leafLifetime-renewAfter && !leaf.NotAfter.Equal(a.certificate.NotAfter) {
			t.Fatalf("at %s, the certificate already ends at %s", now, leaf.NotAfter)
		}
	}
	if len(serials) > int(lifetime/renewAfter) {
		t.Errorf("%d certificates are too many", len(serials))
	}
	now = start
	if err := errors.Join(connect(i, a, "host1"), connect(i, a, "localhost"), connect(i, a, "192.168.7.7")); err != nil {
		t.Error(err)
	}
	if connect(i, a, "203.0.113.5") == nil || connect(i, a, "host1") != nil {
		t.Error("an address outside the constraints must fail, and spoil nothing else")
	}
}

// TestReplacement checks that the clients of each authority keep their names, while later ones add more.
func TestReplacement(t *testing.T) {
	hosts := []string{"host0", "host1", "203.0.113.2", "host3", "host4", "host5", "host6"}
	all := []*Authority{sure(New("c", hosts[:1], "", start))}
	current := all[0]
	now := start
	i := NewIssuer(func() *Authority { return current }, nil, func() time.Time { return now })
	for _, host := range hosts[1:] {
		now = now.Add(365 * day)
		stored := sure(sure(current.Replace([]string{host}, now)).Store())
		current = sure(stored.Load())
		all = append(all, current)
		for n, trusted := range all {
			for _, host := range append([]string{"10.0.0.1"}, hosts[:n+1]...) {
				if err := connect(i, trusted, host); err != nil {
					t.Errorf("with %d authorities, a client of number %d can't reach %s: %v", len(all), n, host, err)
				}
			}
			if !current.Succeeds(trusted.certificate, now) || trusted != current && trusted.Succeeds(current.certificate, now) {
				t.Errorf("authorities %d and %d are in the wrong order", n, len(all)-1)
			}
		}
	}
	thief := NewIssuer(func() *Authority { return all[len(all)-2] }, nil, i.now)
	if connect(thief, current, "host0") == nil {
		t.Error("a client that has switched still trusts the old key")
	}
	if _, err := current.Replace(nil, now); !errors.Is(err, ErrTooManyEarlier) {
		t.Errorf("a further replacement gives %v", err)
	}
	if next := sure(current.WithoutEarlier().Replace(nil, now)); !next.Succeeds(current.certificate, now) || next.Succeeds(all[0].certificate, now) {
		t.Error("after the clients have switched, exactly one earlier authority must stay")
	}

	now = all[0].certificate.NotAfter.Add(time.Second)
	chain := sure(i.Certificate(new(tls.ClientHelloInfo))).Certificate
	if len(chain) != len(all)-1 || connect(i, all[1], "host1") != nil {
		t.Errorf("after the first authority's end, the chain has %d certificates", len(chain))
	}
}

func TestDamage(t *testing.T) {
	first := sure(New("c", nil, "", start))
	other := sure(sure(New("c", nil, "", start)).Store())
	for what, damage := range map[string]func(*Stored){
		"another key":      func(s *Stored) { s.Key = other.Key },
		"no certificate":   func(s *Stored) { s.Certificate = "" },
		"an added host":    func(s *Stored) { s.Hosts = []string{"example.com"} },
		"another's cross":  func(s *Stored) { s.Earlier[0].Certificate = other.Certificate },
		"a truncated text": func(s *Stored) { s.Earlier[0].Cross = s.Earlier[0].Cross[:100] },
	} {
		s := sure(sure(first.Replace(nil, start)).Store())
		damage(s)
		if _, err := s.Load(); err == nil || strings.Contains(err.Error(), s.Key[30:60]) {
			t.Errorf("%s: %v", what, err)
		}
	}
}
