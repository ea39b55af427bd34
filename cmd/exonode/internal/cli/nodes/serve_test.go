package nodes

import (
	"bytes"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"syscall"
	"testing"

	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/node/ledger"
)

// TestOwnHost checks that only programs on this host can use profiles and faults, and no web page
// in a browser.
func TestOwnHost(t *testing.T) {
	h := ownHost(http.NotFoundHandler())
	for _, test := range []struct {
		host, origin string
		status       int
	}{
		{"127.0.0.1:6060", "", 404}, {"[::1]:6060", "", 404}, {"localhost:6060", "", 404},
		{"evil.example:6060", "", 403}, {"127.0.0.1:6060", "https://evil.example", 403},
	} {
		r := httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/", nil)
		r.Host = test.host
		if test.origin != "" {
			r.Header.Set("Origin", test.origin)
		}
		w := httptest.NewRecorder()
		h.ServeHTTP(w, r)
		if w.Code != test.status {
			t.Errorf("host %s, origin %q: status %d, want %d", test.host, test.origin, w.Code, test.status)
		}
	}
}

// TestFatal checks that a node whose store fails exits with its own status. It must log the reason
// and the remedy once.
func TestFatal(t *testing.T) {
	var out bytes.Buffer
	logger, err := NewLogger(&out, "info", "text")
	if err != nil {
		t.Fatal(err)
	}
	ended := make(chan int)
	end := fatal(new(cli.Printer), logger, func(status int) { ended <- status })
	full := fmt.Errorf("ledger: write 1.log: %w", syscall.ENOSPC)
	for range 2 { // several stores may fail at once
		go end(full)
	}
	if status := <-ended; status != cli.ExitFatal {
		t.Errorf("status %d", status)
	}
	if text := out.String(); !strings.Contains(text, "free disk space") || strings.Count(text, "\n") != 1 {
		t.Errorf("it says %q", text)
	}
	if got := cli.ExitStatus(stored(full)); got != cli.ExitFatal {
		t.Errorf("a start on a full disk ends with status %d", got)
	}
}

// TestFatalDamage checks the log of a node with damaged data: a restart doesn't help, so the log
// must say what does.
func TestFatalDamage(t *testing.T) {
	var out bytes.Buffer
	logger, err := NewLogger(&out, "info", "text")
	if err != nil {
		t.Fatal(err)
	}
	ended := make(chan int)
	go fatal(new(cli.Printer), logger, func(status int) { ended <- status })(fmt.Errorf("apply: %w", &ledger.CorruptError{Part: "header", Found: "a wrong checksum"}))
	<-ended
	if text := out.String(); !strings.Contains(text, "code=corrupt ") || !strings.Contains(text, "exonode cluster remove") || strings.Contains(text, "check the disk") {
		t.Errorf("it says %q", text)
	}
}
