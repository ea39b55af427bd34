package audit

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/internal/network/certfile"
)

func TestRequestsToLogsAskForSigns(t *testing.T) {
	log := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.Contains(r.Header.Get("Accept"), api.DelayedType) {
			w.Header().Set("Content-Type", api.DelayedType)
			_, _ = io.WriteString(w, "\n\n"+`{"status":404}`+"\n")
		}
	}))
	defer log.Close()
	r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, log.URL+"/checkpoint", nil)
	if err != nil {
		t.Fatal(err)
	}
	res, err := present(r, new(client.Credential), new(certfile.Transports))
	if err != nil {
		t.Fatal(err)
	}
	defer res.Body.Close()
	if res.StatusCode != http.StatusNotFound {
		t.Errorf("status %d, want the late 404", res.StatusCode)
	}
}
