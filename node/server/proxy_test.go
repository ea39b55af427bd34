package server_test

import (
	"net/http"
	"net/http/httptest"
	"strconv"
	"testing"

	"github.com/exonode/exonode/node/server"
	"github.com/exonode/exonode/node/server/servertest"
)

// TestLengthInHTTP10 checks that a proxy which uses HTTP/1.0 can tell a whole response from one that was cut off.
func TestLengthInHTTP10(t *testing.T) {
	s, err := server.New(server.Config{Node: servertest.New()})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	r, w := httptest.NewRequest(http.MethodPost, "/exonode.v1.LedgerService/List", nil), httptest.NewRecorder()
	r.ProtoMinor = 0
	r.Header.Set("Content-Type", "application/proto")
	s.Handler().ServeHTTP(w, r)
	if got := w.Result().Header.Get("Content-Length"); w.Code != http.StatusOK || got != strconv.Itoa(w.Body.Len()) {
		t.Errorf("status %d, %d bytes, Content-Length %q", w.Code, w.Body.Len(), got)
	}
}
