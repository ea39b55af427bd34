package guard

import (
	"context"
	"encoding/pem"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/internal/network/outbound/outboundtest"
)

func TestAsksOnNewConnectionAfterSilence(t *testing.T) {
	ca := filepath.Join(t.TempDir(), "ca.pem")
	block := &pem.Block{Type: "CERTIFICATE", Bytes: outboundtest.Certificate().Leaf.Raw}
	if err := os.WriteFile(ca, pem.EncodeToMemory(block), 0o600); err != nil {
		t.Fatal(err)
	}
	permit := func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		_, _ = io.WriteString(w, "{}")
	}
	outboundtest.Check(t, permit, func(t *testing.T, url string) func(context.Context) error {
		s := Settings{Addr: url, Timeout: 10 * time.Second}
		if strings.HasPrefix(url, "https:") {
			s.TLSCA = ca
		}
		c, err := s.Connect(t.Context(), "test", io.Discard)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { c.Close() })
		return func(ctx context.Context) error {
			_, err := s.Guard(c).Ask(ctx, api.Call{Kind: Kind})
			return err
		}
	})
}
