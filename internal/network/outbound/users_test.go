//go:debug x509usefallbackroots=1

package outbound_test

import (
	"context"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/client/monitor"
	"github.com/exonode/exonode/internal/bucket"
	"github.com/exonode/exonode/internal/network/certfile"
	"github.com/exonode/exonode/internal/network/idtoken"
	"github.com/exonode/exonode/internal/network/outbound/outboundtest"
	"github.com/exonode/exonode/node/forward/webhook"
)

// This file tests the package's light users. Destinations, traces, witnesses, the relay and the guard have tests in their
// own packages, and TestOnlyOutboundDials in test/arch finds code that bypasses the package.

func init() { x509.SetFallbackRoots(outboundtest.Roots()) }

type attempt = func(context.Context) error

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func saying(contentType, text string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", contentType)
		w.Header().Set("Last-Modified", "Thu, 01 Jan 2026 00:00:00 GMT")
		_, _ = io.WriteString(w, text)
	}
}

func TestWebhook(t *testing.T) {
	outboundtest.Check(t, saying("text/plain", "ok"), func(t *testing.T, url string) attempt {
		e, err := webhook.NewEndpoint(url, strings.Repeat("A", 32))
		must(t, err)
		return func(ctx context.Context) error { return e.Post(ctx, "id", []byte("{}"), time.Now()) }
	})
}

func TestMonitor(t *testing.T) {
	outboundtest.Check(t, saying("text/plain", "ok"), func(_ *testing.T, url string) attempt {
		log := monitor.NewHTTP(url, &http.Client{Transport: new(certfile.Transports).For(nil)}, time.Second)
		return func(ctx context.Context) error {
			_, err := log.Fetch(ctx, "checkpoint", 100)
			return err
		}
	})
}

func TestJobToken(t *testing.T) {
	outboundtest.Check(t, saying("application/json", `{"value":"token"}`), func(_ *testing.T, url string) attempt {
		return func(ctx context.Context) error {
			_, err := idtoken.GitHub(ctx, url, "secret", "audience")
			return err
		}
	})
}

func TestDiscovery(t *testing.T) {
	var issuer string
	provider := func(w http.ResponseWriter, r *http.Request) {
		saying("application/json", fmt.Sprintf(`{"issuer":%q}`, issuer))(w, r)
	}
	outboundtest.Check(t, provider, func(_ *testing.T, url string) attempt {
		issuer = url
		return func(ctx context.Context) error {
			_, err := new(idtoken.Verifier).Verify(ctx, "malformed", url, time.Now())
			if errors.Is(err, idtoken.ErrUnavailable) {
				return err
			}
			return nil
		}
	})
}

func TestBucket(t *testing.T) {
	bundle := filepath.Join(t.TempDir(), "ca.pem")
	must(t, os.WriteFile(bundle, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: outboundtest.Certificate().Leaf.Raw}), 0o600))
	t.Setenv("AWS_CA_BUNDLE", bundle)
	t.Setenv("AWS_ACCESS_KEY_ID", "made-up")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "made-up-too")
	outboundtest.Check(t, saying("text/plain", "content"), func(t *testing.T, url string) attempt {
		b, err := bucket.Open("s3://acme?region=us-east-1&endpoint=" + url)
		must(t, err)
		return func(ctx context.Context) error {
			_, err := b.Stat(ctx, "x")
			return err
		}
	})
}

// TestClient also stands for the commands, which reach nodes only through package client.
func TestClient(t *testing.T) {
	outboundtest.Check(t, saying("application/proto", ""), func(t *testing.T, url string) attempt {
		c, err := client.New(client.Config{Addresses: []string{url}})
		must(t, err)
		t.Cleanup(func() { c.Close() })
		return func(ctx context.Context) error { return c.Transfer(ctx, "") } // a call that isn't retried
	})
}
