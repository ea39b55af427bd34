package bench

import (
	"net/http"
	"net/http/httptest"
	"net/http/pprof"
	"path/filepath"
	"testing"
)

// TestNodeProfile checks that a profile of unknown length ends on demand, and can be read.
func TestNodeProfile(t *testing.T) {
	node := httptest.NewServer(http.HandlerFunc(pprof.Profile))
	defer node.Close()
	p, err := startNodeProfile(t.Context(), node.Listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer p.Close()
	path := filepath.Join(t.TempDir(), "node.cpu")
	if err := p.finish(path); err != nil {
		t.Fatal(err)
	}
	if _, err := shareOf(nil, path); err != nil {
		t.Error(err)
	}
}
