package client_test

import (
	"bytes"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/client/credentials"
	"github.com/exonode/exonode/client/resend"
	"github.com/exonode/exonode/internal/network/outbound/outboundtest"
	"github.com/exonode/exonode/node/server"
	"github.com/exonode/exonode/node/server/servertest"
)

// TestTokenAppearsLate starts a Durable while its token file is missing, and then blank.
func TestTokenAppearsLate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		check := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		node := servertest.New()
		s, err := server.New(server.Config{Node: node})
		check(err)
		t.Cleanup(func() { s.Close() })
		var withToken atomic.Int64
		firewall := outboundtest.Serve(t, outboundtest.Cleartext, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.Header.Get("Authorization") == "Bearer exo_late" {
				withToken.Add(1)
			} else if r.URL.Path != "/livez" {
				t.Errorf("%s came without the token", r.URL.Path)
			}
			s.Handler().ServeHTTP(w, r)
		}))

		file := filepath.Join(t.TempDir(), "token")
		var log bytes.Buffer
		cfg := client.Config{Addresses: []string{firewall.URL, "127.0.0.2:1"}, Source: "urn:test", Logger: slog.New(slog.NewTextHandler(&log, nil))}
		check(credentials.Follow(t.Context(), &cfg, credentials.Files{Token: file}))
		if !strings.Contains(log.String(), "the token file is missing or empty") {
			t.Errorf("the log has: %s", &log)
		}
		c, err := client.New(cfg)
		check(err)
		t.Cleanup(func() { c.Close() })

		began := time.Now()
		for name, use := range uses {
			err := use(t, c)
			if api.ReasonOf(err) != api.CredentialMissing || !strings.Contains(err.Error(), file) || time.Since(began) > 0 {
				t.Errorf("%s, after %v: %v", name, time.Since(began), err)
			}
			if resend.Refused(err, 0) {
				t.Errorf("%s: an outbox would stop looking for lost events", name)
			}
		}

		d, err := c.Durable(t.TempDir(), client.DurableOptions{Refused: func(l client.DeadLetter) { t.Errorf("dead letter: %v", l.Err) }})
		check(err)
		t.Cleanup(func() { d.Close() })
		before := len(node.Ledger().Records())
		_, err = d.Enqueue(testEvent(1), testEvent(2))
		check(err)
		<-time.After(time.Minute)
		check(os.WriteFile(file, []byte("\n"), 0o600))
		<-time.After(time.Minute)
		if firewall.Dialled() > 0 || d.Len() != 2 {
			t.Fatalf("%d connections and %d queued events without a token", firewall.Dialled(), d.Len())
		}

		check(os.WriteFile(file, []byte("exo_late\n"), 0o600))
		check(d.Flush(t.Context()))
		if n := len(node.Ledger().Records()) - before; n != 2 || withToken.Load() == 0 {
			t.Errorf("%d entries, and %d requests with the token", n, withToken.Load())
		}
	})
}

// TestFollowRefusesMistakes checks that Follow waits only for a file that may yet be written.
func TestFollowRefusesMistakes(t *testing.T) {
	dir := t.TempDir()
	wrong := filepath.Join(dir, "wrong")
	if err := os.WriteFile(wrong, []byte("no token"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, files := range []credentials.Files{
		{Token: filepath.Join(dir, "missing", "token")},
		{Token: filepath.Join(dir, "token"), TokenNow: true},
		{Token: "exo_in_place_of_a_path"},
		{Token: wrong},
		{Token: dir},
	} {
		if err := credentials.Follow(t.Context(), new(client.Config), files); err == nil {
			t.Errorf("Follow accepts %+v", files)
		}
	}
}
