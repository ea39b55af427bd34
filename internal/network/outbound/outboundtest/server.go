package outboundtest

import (
	"context"
	"crypto/ed25519"
	"crypto/tls"
	"crypto/x509"
	"io"
	"log"
	"math/big"
	"net"
	"net/http"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/exonode/exonode/internal/network/outbound"
)

// Protocol is what a server speaks.
type Protocol string

// These are the protocols that a transport can negotiate.
const (
	Cleartext Protocol = "HTTP1"
	HTTP1     Protocol = "HTTP1+TLS"
	HTTP2     Protocol = "HTTP2+TLS"
)

// Each runs a test for each protocol, in a bubble.
func Each(t *testing.T, test func(*testing.T, Protocol)) {
	for _, p := range []Protocol{Cleartext, HTTP1, HTTP2} {
		t.Run(string(p), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { test(t, p) })
		})
	}
}

// Name is the host name in the servers' certificate.
const Name = "ledger.test"

// Certificate returns that of all servers. It is its own authority.
var Certificate = sync.OnceValue(func() tls.Certificate {
	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1),
		NotAfter:     time.Date(9999, 1, 1, 0, 0, 0, 0, time.UTC),
		DNSNames:     []string{Name},
		IPAddresses:  []net.IP{net.IPv4(127, 0, 0, 1)},
	}
	der, err := x509.CreateCertificate(nil, template, template, key.Public(), key)
	if err != nil {
		panic(err)
	}
	leaf, err := x509.ParseCertificate(der)
	if err != nil {
		panic(err)
	}
	return tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key, Leaf: leaf}
})

// Roots returns the authorities that a client must trust.
func Roots() *x509.CertPool {
	roots := x509.NewCertPool()
	roots.AddCert(Certificate().Leaf)
	return roots
}

// Server is a web server behind a firewall.
type Server struct {
	*firewall
	// URL has a loopback address, so that the environment's proxy doesn't apply. No socket is used.
	URL string
}

// Serve starts a server, which gets all connections of package outbound until the test ends. So the test can't be parallel.
func Serve(t *testing.T, p Protocol, handler http.Handler) *Server {
	s := &Server{firewall: &firewall{accepted: make(chan net.Conn), closed: make(chan struct{})}}
	server := &http.Server{Handler: handler, Protocols: new(http.Protocols), ErrorLog: log.New(io.Discard, "", 0)}
	server.Protocols.SetHTTP1(true)
	server.Protocols.SetHTTP2(p == HTTP2)
	server.Protocols.SetUnencryptedHTTP2(p == Cleartext)
	if p == Cleartext {
		s.URL = "http://127.0.0.1:1"
		go func() { _ = server.Serve(s) }() // ends with Close
	} else {
		s.URL = "https://127.0.0.1:1"
		server.TLSConfig = &tls.Config{
			Certificates:     []tls.Certificate{Certificate()},
			CurvePreferences: []tls.CurveID{tls.X25519}, // the cheapest
		}
		go func() { _ = server.ServeTLS(s, "", "") }()
	}
	Use(t, s.Dial)
	t.Cleanup(func() {
		synctest.Wait()
		_ = server.Close()
		synctest.Wait()
	})
	return s
}

// Use makes package outbound open all its connections with dial, until the test ends. So the test can't be parallel.
func Use(t *testing.T, dial outbound.DialFunc) {
	t.Setenv("OUTBOUNDTEST", "1") // panics in a parallel test
	outbound.TestNetwork.Store(&dial)
	t.Cleanup(func() { outbound.TestNetwork.Store(nil) })
}

// Resolve makes package outbound look names up with a function until the test ends. So the test can't be parallel.
func Resolve(t *testing.T, lookup outbound.LookupFunc) {
	t.Setenv("OUTBOUNDTEST", "1") // panics in a parallel test
	outbound.TestNames.Store(&lookup)
	t.Cleanup(func() { outbound.TestNames.Store(nil) })
}

// crowd is the number of concurrent attempts with which Check fills a pool.
const crowd = 8

// Check tests the rule of package outbound on one of its users. connect returns a function that makes one attempt at
// the URL, as the user would. Attempts may run concurrently.
func Check(t *testing.T, handler http.HandlerFunc, connect func(t *testing.T, url string) func(context.Context) error) {
	Each(t, func(t *testing.T, p Protocol) {
		s := Serve(t, p, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			<-time.After(10 * time.Millisecond) // so that concurrent attempts overlap
			handler(w, r)
		}))
		attempt := connect(t, s.URL)
		succeed := func(when string) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			if err := attempt(ctx); err != nil {
				t.Errorf("%s: %v", when, err)
			}
		}
		var attempts sync.WaitGroup
		for range crowd {
			attempts.Go(func() { succeed("before the silence") })
		}
		attempts.Wait()
		synctest.Wait()

		s.Drop()
		dialled := s.Dialled()
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second) // before any ping or idle timeout could help
		defer cancel()
		began := time.Now()
		_ = attempt(ctx) // it succeeds if the user retries in time
		if time.Since(began) < 100*time.Millisecond {
			t.Fatal("the attempt used no old connection, so it shows nothing")
		}
		began = time.Now()
		for range crowd {
			succeed("after the silence")
		}
		if took := time.Since(began); took > time.Second {
			t.Errorf("the attempts after the silence took %v", took)
		}
		if added := s.Dialled() - dialled; added > 2 {
			t.Errorf("%d attempts needed %d connections", crowd, added)
		}
	})
}
