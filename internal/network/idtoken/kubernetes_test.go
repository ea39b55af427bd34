package idtoken

import (
	"encoding/pem"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

func TestKubernetesAccount(t *testing.T) {
	var valid atomic.Value // the token that the API server accepts
	s := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Authorization") != fmt.Sprint("Bearer ", valid.Load()) {
			http.Error(w, "who are you?", http.StatusForbidden)
			return
		}
		endpoints(nil, http.NotFound)(w, r)
	}))
	s.Config.ErrorLog = log.New(io.Discard, "", 0)
	s.StartTLS()
	defer s.Close()
	dir, own, pod := t.TempDir(), signed(0, object{"iss": s.URL, "sub": "node"}), sign(0, s.URL, now.Add(time.Hour))
	valid.Store(own)
	write := func(name, text string) {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	expect := func(dir, want string) {
		t.Helper()
		if _, err := (&Verifier{KubernetesAccount: dir}).Verify(t.Context(), pod, s.URL, now); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("error %v, want %s", err, want)
		}
	}
	expect("", "SSL_CERT_FILE")
	expect(dir, "read the node's Kubernetes account")
	write("token", own+"\n")
	write("ca.crt", "")
	expect(dir, "ca.crt has no certificate")
	write("ca.crt", string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: s.Certificate().Raw})))
	expect(dir, "<nil>")
	valid.Store("another")
	expect(dir, "requires authentication")

	// Other issuers never see the token.
	other := startServer(t, func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Authorization") != "" {
			t.Error("another provider got the account's token")
		}
		endpoints(nil, http.NotFound)(w, r)
	})
	if _, err := (&Verifier{KubernetesAccount: dir}).Verify(t.Context(), sign(0, other, now.Add(time.Hour)), other, now); err != nil {
		t.Error(err)
	}
}
