package client_test

import (
	"context"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/api/framed"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/node/server/servertest"
)

// TestDurableRestartsBehindAGatewayThatRefusesHead uses a gateway that passes direct streams, which name their history.
func TestDurableRestartsBehindAGatewayThatRefusesHead(t *testing.T) {
	node := &url.URL{Scheme: "http", Host: serve(t, servertest.New()).Addresses()[0]}
	next := &httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) { r.SetURL(node) }}
	next.ModifyResponse = func(res *http.Response) error { // servertest's node names none
		res.Header.Set(api.HistoryHeader, api.History{Chain: chain.ID{1}, Epoch: 1}.Header())
		return nil
	}
	gateway := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.HasSuffix(r.URL.Path, "/Head") {
			w.WriteHeader(http.StatusForbidden)
			return
		}
		if framed.Marked(r.Header) { // ReverseProxy would drop the mark
			framed.Mark(w.Header())
		}
		next.ServeHTTP(w, r)
	}))
	t.Cleanup(gateway.Close)
	dir := t.TempDir()
	var log strings.Builder
	for i, name := range []string{"first start", "restart"} {
		t.Run(name, func(t *testing.T) {
			logger := slog.New(slog.NewTextHandler(&log, nil))
			c, err := client.New(client.Config{Addresses: []string{gateway.URL}, Source: "urn:test", Logger: logger})
			if err != nil {
				t.Fatal(err)
			}
			defer c.Close()
			d, err := c.Durable(dir, client.DurableOptions{})
			if err != nil {
				t.Fatal(err)
			}
			defer d.Close()
			if _, err := d.Enqueue(testEvent(i)); err != nil {
				t.Fatal(err)
			}
			ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
			defer cancel()
			if err := d.Flush(ctx); err != nil {
				t.Fatal(err)
			}
		})
	}
	if !strings.Contains(log.String(), "Head pass") {
		t.Errorf("the log has no warning: %s", &log)
	}
}
