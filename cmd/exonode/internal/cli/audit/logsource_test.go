package audit

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/internal/files/reread"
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
	res, err := logSite{}.present(r, new(client.Credential), new(certfile.Transports))
	if err != nil {
		t.Fatal(err)
	}
	defer res.Body.Close()
	if res.StatusCode != http.StatusNotFound {
		t.Errorf("status %d, want the late 404", res.StatusCode)
	}
}

func TestLogsPasswordIsSentButNotShown(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if user, password, _ := r.BasicAuth(); user != "ann" || password != "hunter2" {
			w.WriteHeader(http.StatusUnauthorized)
		}
		w.Header().Set("Exonode-Stale", "true")
		if r.URL.Path != "/checkpoint" {
			w.WriteHeader(http.StatusBadRequest)
		}
	}))
	defer server.Close()
	var notes strings.Builder
	a := &cli.App{Printer: cli.Printer{Stderr: &notes}, Timeout: time.Minute}
	host := strings.TrimPrefix(server.URL, "http://")
	log, err := openLog(a, "http://ann:hunter2@"+host+"/", reread.Fixed(""))
	if err != nil {
		t.Fatal(err)
	}
	if _, err := log.Fetch(t.Context(), "checkpoint", 1); err != nil {
		t.Fatal(err)
	}
	_, refused := log.Fetch(t.Context(), "tile/0/000", 1)
	_, invalid := openLog(a, "http://ann:hunter2/x@"+host, reread.Fixed(""))
	_, mistyped := openLog(a, "htp://ann:hunter2@"+host, reread.Fixed(""))
	for _, err := range []error{refused, log.outdated(), invalid, mistyped} {
		if err == nil || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("got %v", err)
		}
	}
	if said := notes.String(); !strings.Contains(said, server.URL) || strings.Contains(said, "hunter2") {
		t.Errorf("the notes are %q", said)
	}
}

func TestTokenStaysWithTheLog(t *testing.T) {
	var sent []string
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		sent = append(sent, r.Header.Get("Authorization"))
	}))
	defer server.Close()
	for _, host := range []string{"127.0.0.1", "log.invalid"} { // to the second log, the server is a redirect's target
		r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, server.URL, nil)
		if err != nil {
			t.Fatal(err)
		}
		res, err := logSite{host: host}.present(r, &client.Credential{Token: "t"}, new(certfile.Transports))
		if err != nil {
			t.Fatal(err)
		}
		res.Body.Close()
	}
	if got := strings.Join(sent, ","); got != "Bearer t," {
		t.Errorf("the server got %q", got)
	}
}
