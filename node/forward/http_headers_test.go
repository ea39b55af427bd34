package forward

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/exonode/exonode/internal/files/reread"
)

// TestStartWithoutHeaders starts a node before a timer has written a customer's token, as after a reboot.
func TestStartWithoutHeaders(t *testing.T) {
	tokens := make(chan string, 10)
	receiver := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { tokens <- r.Header.Get("Key") }))
	defer receiver.Close()
	dir := t.TempDir()
	set := new(reread.Set)
	write := func(name, text string) {
		must(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
		set.Check(t.Context())
	}
	settings := fmt.Sprintf(": {http: %q, format: json, filter: {}, headers-file: h}\n", receiver.URL)
	write("forward.yaml", "a"+settings)
	if _, err := Load(filepath.Join(dir, "forward.yaml"), ""); err == nil {
		t.Error("Load accepted a missing file")
	}
	f, err := Follow(set, filepath.Join(dir, "forward.yaml"), "")
	must(t, err)
	send := func() error { return f.Destinations()[0].sink.send(t.Context(), []message{{json: []byte("{}")}}) }
	if err := send(); !strings.Contains(fmt.Sprint(err), "headers-file") || len(tokens) > 0 {
		t.Fatalf("%d requests without headers: %v", len(tokens), err)
	}

	write("forward.yaml", "a"+settings+"b"+settings)
	if !f.Unusable() {
		t.Error("a running node accepted a new destination without its file")
	}
	write("forward.yaml", "a"+settings+"b: {directory: x}")
	if f.Unusable() {
		t.Error("the missing file held up another destination")
	}

	for _, want := range []string{"first", "second"} {
		write("h", "Key: "+want)
		must(t, send())
		if got := <-tokens; got != want {
			t.Errorf("sent the token %q, want %q", got, want)
		}
	}
}
