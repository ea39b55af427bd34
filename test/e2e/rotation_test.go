package e2e

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"math/big"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chaos/lab"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/node"
)

// gossiping waits until the running nodes hear each other.
func (c *cluster) gossiping() {
	c.t.Helper()
	c.await("gossip between all nodes", func(ctx context.Context) (bool, error) {
		for _, name := range c.running() {
			members, err := c.on(name).Members(ctx)
			if err != nil {
				return false, err
			}
			for _, m := range members {
				if c.Running(m.Name) && m.Gossip != "alive" {
					return false, fmt.Errorf("%s sees %s as %s", name, m.Name, m.Gossip)
				}
			}
		}
		return true, nil
	})
}

// logged waits for a text in a node's log.
func (c *cluster) logged(name, text string) {
	c.t.Helper()
	c.await(fmt.Sprintf("%q in the log of %s", text, name), func(context.Context) (bool, error) {
		return bytes.Contains(contents(c.t, c.LogFile(name)), []byte(text)), nil
	})
}

func TestSecretRotation(t *testing.T) {
	t.Parallel()
	c := startCluster(t, lab.Config{Principals: true})
	l := c.startLoad("secret", 3)
	first, second, third := c.ClusterFile(), filepath.Join(c.Dir(), "second.json"), filepath.Join(c.Dir(), "third.json")
	rotate := func(status int, from, to string, more ...string) string {
		t.Helper()
		return c.cli(status, "n1", append([]string{"cluster", "rotate-secret", "--cluster", from, "--out", to}, more...)...)
	}
	l.progress(30)

	rotate(1, first, second, "--token-file", filepath.Join(c.Credentials(), "auditor.token"))
	if fresh, again := rotate(0, first, second), rotate(0, first, second); strings.Contains(fresh, "already existed") || !strings.Contains(again, "already existed") {
		t.Errorf("a rotation and its repetition say:\n%s\n%s", fresh, again)
	}
	rotate(1, first, third)
	rotate(1, second, first)
	if _, err := os.Stat(third); err == nil {
		t.Error("a refused rotation left its file behind")
	}
	l.progress(30)
	l.lightly(func() { c.join("old").ended("wrong_secret") })

	// n3 misses a rotation, and all nodes restart with the first file.
	c.stop("n3")
	if text := rotate(4, second, third); strings.Count(text, "when it returns") != 1 {
		t.Errorf("n3 is down, but the output is:\n%s", text)
	}
	l.progress(30)
	l.stop()
	c.stop("n2")
	if text := rotate(1, third, filepath.Join(c.Dir(), "fourth.json")); !strings.Contains(text, "was not rotated") {
		t.Errorf("without a quorum: %s", text)
	}
	c.stop("n1")
	must(t, c.Start("n3"))
	c.logged("n3", "the cluster file has a retired secret")

	// Alone, n3 still accepts the second secret, but gives its holder neither entries nor a place in the cluster.
	stranger := c.join("stranger", "--cluster", second)
	c.logged("stranger", "can't reach a quorum")
	c.start("n1", "n2")
	c.logged("n3", "generation=2")
	c.gossiping()
	c.await("the stranger to be refused", func(context.Context) (bool, error) { return strings.Contains(stranger.log(), "cluster secret"), nil })
	if fetched, err := c.metricAt(c.ctx, stranger.api, fetchedMetric); err == nil && fetched > 0 {
		t.Errorf("the stranger fetched %v entries", fetched)
	}
	if members, err := c.client.Members(c.ctx); err != nil || len(members) != 3 {
		t.Errorf("members: %+v, %v", members, err)
	}
	l.check()

	// Only the newest file admits a node. Neither logs nor diagnostics have its secret.
	c.join("n4", "--cluster", third).memberID("n4")
	file, err := node.LoadClusterFile(third)
	must(t, err)
	secret := []byte(strings.TrimPrefix(file.Secret.Reveal(), "exosecret1"))
	for _, name := range c.running() {
		files, err := c.client.Debug(c.ctx, c.ids[name], 0)
		must(t, err)
		files["the whole log"] = contents(t, c.LogFile(name))
		for what, b := range files {
			if bytes.Contains(b, secret) {
				t.Errorf("%s of %s contains the secret", what, name)
			}
		}
	}
}

// TestUnusedSecret gives a member the file of a rotation that never took place. It must not go unnoticed, and
// repeating the rotation must heal it.
func TestUnusedSecret(t *testing.T) {
	t.Parallel()
	var unused []string
	c := startCluster(t, lab.Config{NodeArgs: func(n lab.Node) []string { return map[string][]string{"n3": unused}[n.Name] }})
	c.stop("n2")
	c.stop("n3")
	rotate := []string{"cluster", "rotate-secret", "--cluster", c.ClusterFile(), "--out", c.ClusterFile() + ".new"}
	c.cli(1, "n1", rotate...)
	unused = []string{"--cluster", c.ClusterFile() + ".new"}
	c.start("n2", "n3")
	c.logged("n1", `a member runs, but gossip does not reach it" node=`+c.ids["n1"][:9]+" member=n3")
	c.cli(0, "n1", rotate...)
	c.gossiping()
}

// writeCertificate writes a self-signed certificate for 127.0.0.1 with a new key, and returns it.
func writeCertificate(t *testing.T, certFile, keyFile string) *x509.Certificate {
	public, private, err := ed25519.GenerateKey(nil)
	must(t, err)
	template := &x509.Certificate{SerialNumber: big.NewInt(1), NotAfter: time.Now().Add(time.Hour), IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}}
	der, err := x509.CreateCertificate(nil, template, template, public, private)
	must(t, err)
	key, err := x509.MarshalPKCS8PrivateKey(private)
	must(t, err)
	must(t, os.WriteFile(certFile, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), 0o600))
	must(t, os.WriteFile(keyFile, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key}), 0o600))
	cert, err := x509.ParseCertificate(der)
	must(t, err)
	return cert
}

// TestRotationsUnderLoad changes the log level, the log's key, a certificate and a voter. No write may fail.
func TestRotationsUnderLoad(t *testing.T) {
	t.Parallel()
	c := startCluster(t, lab.Config{})
	l := c.startLoad("rotations", 3)
	l.progress(30)
	c.cli(0, "n1", "cluster", "log-level", "debug")
	l.progress(30)

	before := c.policy("n1", "n2", "n3")
	c.cli(0, c.follower(), "cluster", "rotate-log-key")
	l.progress(30)
	head, err := c.client.Head(c.ctx)
	must(t, err)
	note := c.final("n1", head.Size)
	if _, err := before.Verify(note); err == nil {
		t.Error("the old key still signs checkpoints")
	}
	if _, err := c.policy("n1", "n2", "n3").Verify(note); err != nil {
		t.Errorf("the new key doesn't sign checkpoints: %v", err)
	}

	c.cli(0, "n1", "cluster", "rotate-secret", "--cluster", c.ClusterFile(), "--out", c.ClusterFile()+".new")
	must(t, os.Rename(c.ClusterFile()+".new", c.ClusterFile()))
	c.await("the secret's rotation to be in the chain", func(ctx context.Context) (bool, error) {
		for e, err := range c.client.List(ctx, client.ListQuery{Filter: chain.Filter{Workspace: catalog.SystemWorkspace, Kind: catalog.KindAuthDecision}}) {
			if err != nil || bytes.Contains(e.Record.Envelope, []byte(`"rotate-secret"`)) {
				return err == nil, err
			}
		}
		return false, nil
	})

	// The new node serves TLS.
	certFile, keyFile := filepath.Join(c.Dir(), "api.pem"), filepath.Join(c.Dir(), "api.key")
	trusting := func(cert *x509.Certificate) *tls.Config {
		roots := x509.NewCertPool()
		roots.AddCert(cert)
		return &tls.Config{RootCAs: roots}
	}
	old := writeCertificate(t, certFile, keyFile)
	next := c.join("n4", "--tls-cert", certFile, "--tls-key", keyFile)
	id := next.memberID("n4")
	l.lightly(func() { c.promoted("n4", id) })

	// This writer trusts only the old certificate, so it continues only if its connection survives.
	secure, err := client.New(client.Config{Addresses: []string{next.api}, TLS: trusting(old), RetryFor: patience})
	must(t, err)
	defer secure.Close()
	sent := 0
	write := func() {
		_, err := secure.Append(c.ctx, testEvent("secure", sent))
		must(t, err)
		sent++
	}
	write()
	renewed := writeCertificate(t, certFile, keyFile)
	c.await("the new certificate", func(ctx context.Context) (bool, error) {
		write()
		conn, err := (&tls.Dialer{Config: trusting(renewed)}).DialContext(ctx, "tcp", next.api)
		return err == nil && conn.Close() == nil, err
	})
	write()

	c.cli(0, "n1", "cluster", "remove", "n3", "--yes")
	select {
	case <-c.Ended():
	case <-c.ctx.Done():
		t.Fatal("n3 did not end")
	}
	l.progress(30)
	l.stop()
	l.check()
}
