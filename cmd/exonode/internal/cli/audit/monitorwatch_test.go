package audit

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/exonode/exonode/chain/checkpoint"
	"github.com/exonode/exonode/client/monitor"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
)

// laggingNode is a source that may be cut off from its cluster.
type laggingNode struct {
	monitor.Source
	stale bool
}

func (n *laggingNode) Stale() bool { return n.stale }

// checkHealth compares /readyz and /metrics with what they should say.
func checkHealth(t *testing.T, h *monitorHealth, ready bool, metrics ...string) {
	t.Helper()
	get := func(path string) *httptest.ResponseRecorder {
		answer := httptest.NewRecorder()
		h.handler().ServeHTTP(answer, httptest.NewRequest(http.MethodGet, path, nil))
		return answer
	}
	status := http.StatusServiceUnavailable
	gauge := "ready 0"
	if ready {
		status = http.StatusOK
		gauge = "ready 1"
	}
	if got := get("/readyz"); got.Code != status {
		t.Errorf("/readyz answers %d, want %d: %s", got.Code, status, got.Body)
	}
	text := get("/metrics").Body.String()
	for _, metric := range append(metrics, gauge) {
		if !strings.Contains(text, "\nexonode_monitor_"+metric+"\n") {
			t.Errorf("/metrics lacks %q:\n%s", metric, text)
		}
	}
}

// TestMonitorShowsLife takes the monitor of an idle log through each way to stop verifying, and back.
func TestMonitorShowsLife(t *testing.T) {
	const interval = 10 * time.Second
	idle := &monitor.Result{Note: &checkpoint.Note{Checkpoint: checkpoint.Checkpoint{Origin: "log.example", Size: 3}}, From: 3}
	unread := func(cause error) error { return fmt.Errorf("%w: %w", monitor.ErrUnreachable, cause) }
	expired := &tls.CertificateVerificationError{Err: x509.CertificateInvalidError{Reason: x509.Expired}}
	for name, test := range map[string]struct {
		err    error
		remedy string
	}{
		"refused":     {unread(monitor.ErrRefused), "put a valid token in my.token"},
		"throttled":   {unread(monitor.ErrThrottled), "check the tokens"},
		"certificate": {unread(expired), "ask its operators to renew it"},
		"unreachable": {monitor.ErrUnreachable, "use the URL of a node"},
		"unsigned":    {monitor.ErrUnsigned, "exonode trust follow"},
		"cut off":     {nil, "use another node"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var out, notes strings.Builder
				node := new(laggingNode)
				a := &cli.App{Printer: cli.Printer{Stdout: &out, Stderr: &notes}, TokenFile: "my.token"}
				w := newWatch(a, &outsideLog{Source: node}, interval)
				defer w.job.Stop()
				rounds := func(d time.Duration, err error) {
					for range d / interval {
						time.Sleep(interval)
						synctest.Wait()
						w.report(idle, err)
					}
				}
				checkHealth(t, w.health, false, "verified_timestamp_seconds 0")

				rounds(time.Hour, nil)
				verified := fmt.Sprint("verified_timestamp_seconds ", float64(time.Now().Unix()))
				checkHealth(t, w.health, true, verified, "verified_entries 3")
				if strings.Count(out.String(), "\n") != 1 || notes.Len() > 0 {
					t.Fatalf("a healthy monitor printed:\n%s%s", &out, &notes)
				}

				node.stale = test.err == nil
				rounds(time.Minute, test.err)
				checkHealth(t, w.health, true)
				rounds(6*time.Minute, test.err)
				checkHealth(t, w.health, false, verified)
				_, reminder, _ := strings.Cut(notes.String(), "nothing verified for 6m10s, since 2000-01-01T01:00:00Z")
				if !strings.Contains(reminder, test.remedy) || strings.Count(out.String(), "\n") != 1 {
					t.Errorf("a failing monitor printed:\n%s%s", &out, &notes)
				}

				node.stale = false
				rounds(time.Hour, nil)
				checkHealth(t, w.health, true)
				if !strings.HasSuffix(notes.String(), "verifying again, after 7m10s\n") {
					t.Errorf("after the repair, it printed:\n%s", &notes)
				}

				time.Sleep(2 * time.Minute) // a round hangs
				checkHealth(t, w.health, false)
			})
		})
	}
}
