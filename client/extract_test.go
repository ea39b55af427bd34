package client_test

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/exonode/exonode/client"
)

func TestExtractFromOlderNode(t *testing.T) {
	old := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		http.Error(w, `{"code":"unimplemented","message":"there is no path /v1/extract"}`, http.StatusNotFound)
	}))
	defer old.Close()
	c, err := client.New(client.Config{Addresses: []string{old.Listener.Addr().String()}})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if _, err := c.Extract(t.Context(), client.ExtractQuery{}); err == nil || !strings.Contains(err.Error(), "too old") {
		t.Errorf("got %v", err)
	}
}

func TestStepsFromOlderNode(t *testing.T) {
	old := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Query().Get("steps") == "true" {
			http.Error(w, `{"code":"bad_field","field":"steps","message":"unknown parameter"}`, http.StatusBadRequest)
		}
	}))
	defer old.Close()
	c, err := client.New(client.Config{Addresses: []string{old.Listener.Addr().String()}})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	_, err = c.Extract(t.Context(), client.ExtractQuery{Steps: true})
	if err == nil || !strings.Contains(err.Error(), "too old to add steps") {
		t.Errorf("got %v", err)
	}
}
