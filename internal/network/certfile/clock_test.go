package certfile_test

import (
	"crypto/tls"
	"crypto/x509"
	"net"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/exonode/exonode/internal/files/reread"
	"github.com/exonode/exonode/internal/network/certfile"
)

// TestClockOfTheSet checks that a server and its client judge certificates by their set's clock.
func TestClockOfTheSet(t *testing.T) {
	const year = 365 * 24 * time.Hour
	now := time.Now().Add(year)
	set := &reread.Set{Now: func() time.Time { return now }}
	path := filepath.Join(t.TempDir(), "pair.pem")
	write := func(name string) {
		cert, key := issue(t, name, func(c *x509.Certificate) {
			c.DNSNames = []string{"node"}
			c.NotBefore = now.Add(-time.Hour)
			c.NotAfter = now.Add(time.Hour)
		})
		if err := os.WriteFile(path, slices.Concat(cert, key), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write("old")
	server, err := certfile.Load(set, path, path, "")
	if err != nil {
		t.Fatal(err)
	}
	write("new")
	set.Check(t.Context())
	if got := server.Certificate().Leaf.Subject.CommonName; got != "new" {
		t.Fatalf("the server has the certificate %q, want the new one", got)
	}

	client := certfile.NewClient()
	if err := client.LoadAuthorities(set.Branch(), path); err != nil {
		t.Fatal(err)
	}
	if err := handshake(t, server.Certificate(), client.Config()); err != nil {
		t.Errorf("the client refuses a valid certificate: %v", err)
	}
	now = now.Add(year)
	if err := handshake(t, server.Certificate(), client.Config()); err == nil {
		t.Error("the client accepts an expired certificate")
	}
}

// handshake returns the client's error.
func handshake(t *testing.T, served *tls.Certificate, client *tls.Config) error {
	listener, err := tls.Listen("tcp", "127.0.0.1:0", &tls.Config{Certificates: []tls.Certificate{*served}})
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	go func() {
		if conn, err := listener.Accept(); err == nil {
			_ = conn.(*tls.Conn).Handshake() // the client reports a failure
			conn.Close()
		}
	}()
	conn, err := net.Dial("tcp", listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	client = client.Clone()
	client.ServerName = "node"
	return tls.Client(conn, client).Handshake()
}
