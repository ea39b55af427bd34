package sqlbox_test

import (
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/bridge/sqlbox"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/client/credentials"
	"github.com/exonode/exonode/node/server"
	"github.com/exonode/exonode/node/server/servertest"
)

// TestTokenAppearsLate checks that rows wait for the token file, and don't count as refused.
func TestTokenAppearsLate(t *testing.T) {
	node, err := server.New(server.Config{Node: servertest.New()})
	must(t, err)
	t.Cleanup(func() { node.Close() })
	var requests atomic.Int64
	web := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		requests.Add(1)
		node.Handler().ServeHTTP(w, r)
	}))
	t.Cleanup(web.Close)

	file := filepath.Join(t.TempDir(), "token")
	cfg := client.Config{Addresses: []string{web.URL}, Logger: slog.New(slog.DiscardHandler)}
	must(t, credentials.Follow(t.Context(), &cfg, credentials.Files{Token: file}))
	c, err := client.New(cfg)
	must(t, err)
	t.Cleanup(func() { c.Close() })

	db := prepared(t, sqlite(t))
	add(t, db, 1, true, event("a"), event("b"))
	n, err := sqlbox.Deliver(t.Context(), db, c)
	if n != 0 || api.ReasonOf(err) != api.CredentialMissing || requests.Load() > 0 {
		t.Fatalf("%d events and %d requests without a token: %v", n, requests.Load(), err)
	}

	must(t, os.WriteFile(file, []byte("exo_late"), 0o600))
	n, err = sqlbox.Deliver(t.Context(), db, c)
	if n != 2 || err != nil || count(t, db, "exonode_outbox") != 0 {
		t.Errorf("%d events with the token: %v", n, err)
	}
}
