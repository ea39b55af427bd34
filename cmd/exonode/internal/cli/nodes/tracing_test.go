package nodes

import (
	"context"
	"crypto/ed25519"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"math/big"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/exonode/exonode/internal/network/certfile"
	"github.com/exonode/exonode/internal/network/outbound/outboundtest"
)

func TestWantsTraces(t *testing.T) {
	const url = "http://127.0.0.1:4318"
	for _, c := range []struct {
		env  map[string]string
		want bool
	}{
		{nil, false},
		{map[string]string{"OTEL_SERVICE_NAME": "audit"}, false},
		{map[string]string{"OTEL_EXPORTER_OTLP_ENDPOINT": url}, true},
		{map[string]string{"OTEL_EXPORTER_OTLP_TRACES_ENDPOINT": url}, true},
		{map[string]string{"OTEL_EXPORTER_OTLP_ENDPOINT": url, "OTEL_SDK_DISABLED": "TRUE"}, false},
		{map[string]string{"OTEL_EXPORTER_OTLP_ENDPOINT": url, "OTEL_TRACES_EXPORTER": "none"}, false},
	} {
		if got := wantsTraces(func(name string) string { return c.env[name] }); got != c.want {
			t.Errorf("%v: got %t, want %t", c.env, got, c.want)
		}
	}
}

// TestCollectorRefusesCertificate: like nginx, the collector completes the handshake with any certificate. The
// test's certificates have its answer as their serial number.
func TestCollectorRefusesCertificate(t *testing.T) {
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.WriteHeader(int(r.TLS.PeerCertificates[0].SerialNumber.Int64()))
	}))
	server.TLS = &tls.Config{MinVersion: tls.VersionTLS12, ClientAuth: tls.RequireAnyClientCert}
	server.StartTLS()
	defer server.Close()
	file := filepath.Join(t.TempDir(), "all.pem")
	write := func(status int) {
		key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
		template := &x509.Certificate{SerialNumber: big.NewInt(int64(status)), NotAfter: time.Now().Add(time.Hour)}
		cert, certErr := x509.CreateCertificate(nil, template, template, key.Public(), key)
		private, keyErr := x509.MarshalPKCS8PrivateKey(key)
		var text []byte
		for _, b := range []pem.Block{{Type: "CERTIFICATE", Bytes: cert}, {Type: "CERTIFICATE", Bytes: server.Certificate().Raw}, {Type: "PRIVATE KEY", Bytes: private}} {
			text = append(text, pem.EncodeToMemory(&b)...)
		}
		if err := errors.Join(certErr, keyErr, os.WriteFile(file, text, 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	write(200)
	files := certfile.NewClient()
	if err := errors.Join(files.LoadAuthorities(nil, file), files.LoadPair(nil, file, file)); err != nil {
		t.Fatal(err)
	}
	client := http.Client{Transport: &collector{files: files}}
	for _, c := range []struct{ replacement, want int }{{400, 200}, {503, 503}, {403, 200}, {202, 202}, {401, 202}} {
		write(c.replacement)
		files.Check()
		res, err := client.Post(server.URL, "text/plain", strings.NewReader("spans"))
		if err != nil {
			t.Fatal(err)
		}
		_ = res.Body.Close()
		if res.StatusCode != c.want {
			t.Errorf("after a certificate that gets %d: %s, want %d", c.replacement, res.Status, c.want)
		}
	}
}

func TestTracesLeaveSilentConnection(t *testing.T) {
	authority := filepath.Join(t.TempDir(), "ca.pem")
	text := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: outboundtest.Certificate().Leaf.Raw})
	if err := os.WriteFile(authority, text, 0o600); err != nil {
		t.Fatal(err)
	}
	// A file that can't be used must not affect the others.
	env := map[string]string{"OTEL_EXPORTER_OTLP_CERTIFICATE": authority, "OTEL_EXPORTER_OTLP_CLIENT_CERTIFICATE": authority + ".missing"}
	outboundtest.Check(t, func(http.ResponseWriter, *http.Request) {}, func(_ *testing.T, url string) func(context.Context) error {
		client := collectorClient(nil, func(name string) string { return env[name] })
		return func(ctx context.Context) error {
			r, err := http.NewRequestWithContext(ctx, http.MethodPost, url, strings.NewReader("spans"))
			if err != nil {
				return err
			}
			res, err := client.Do(r)
			if err != nil {
				return err
			}
			return res.Body.Close()
		}
	})
}
