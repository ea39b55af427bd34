package main

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"

	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/cmd/internal/provenance"
	"github.com/exonode/exonode/gates"
)

// TestClientsNameTheirVersion reminds a contributor who raises the version, or adds a rules version.
func TestClientsNameTheirVersion(t *testing.T) {
	number := strings.TrimSuffix(provenance.Untagged, "-dev")
	want := fmt.Sprintf("/%s rules/%d", number, gates.NewestRules)
	sent := make(chan string, 1)
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		sent <- r.UserAgent()
		w.Header().Set("Content-Type", "application/proto")
	}))
	defer node.Close()
	c := sure(client.New(client.Config{Addresses: []string{node.URL}, Transport: node.Client().Transport}))
	defer c.Close()
	sure(c.Members(t.Context()))
	if got := <-sent; got != "exonode-go"+want {
		t.Errorf("the Go client sends %q, want exonode-go%s", got, want)
	}
	for file, text := range map[string]string{
		"python/exonode/_transport.py": `"exonode-python` + want + `"`, "scripts/verify.py": fmt.Sprintf("\nRULES = %d ", gates.NewestRules),
		"js/src/transport.js": `"exonode-js` + want + `"`, "js/package.json": `"version": "` + provenance.Untagged + `"`,
		"client/web/package.json":  `"version": "` + provenance.Untagged + `"`,
		"python/pyproject.toml":    `version = "` + strings.Replace(provenance.Untagged, "-dev", ".dev0", 1) + `"`,
		"node/server/openapi.yaml": `version: "` + provenance.Untagged + `"`,
		"deploy/compose.yaml":      "exonode:" + provenance.Untagged + "}",
		"deploy/helm/Chart.yaml":   "version: " + provenance.Untagged + "\nappVersion: " + provenance.Untagged + "\n",
		"deploy/helm/values.yaml":  "image: exonode:" + provenance.Untagged + "\n",
		"deploy/kubernetes.yaml":   "image: exonode:" + provenance.Untagged + "\n",
	} {
		if !strings.Contains(string(sure(os.ReadFile("../../"+file))), text) {
			t.Errorf("%s lacks %q", file, text)
		}
	}
}
