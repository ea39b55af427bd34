package client_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/node/server/servertest"
)

// TestRetryAfter checks that no sort of call asks a proxy again before its time.
func TestRetryAfter(t *testing.T) {
	for _, header := range []string{"60", time.Now().Add(time.Hour).UTC().Format(http.TimeFormat)} {
		var requests atomic.Int32
		c := behind(t, servertest.New(), client.Config{}, func(w http.ResponseWriter, r *http.Request) bool {
			if r.URL.Path != "/livez" {
				requests.Add(1)
			}
			w.Header().Set("Retry-After", header)
			w.WriteHeader(http.StatusServiceUnavailable)
			return true
		})
		if err := c.Transfer(t.Context(), ""); err == nil { // it isn't repeated after such an answer
			t.Fatal("the proxy's answer counts as a success")
		}
		ctx, cancel := context.WithTimeout(t.Context(), 300*time.Millisecond)
		go c.Head(ctx)
		_, err := c.Append(ctx, testEvent(0))
		cancel()
		if err == nil || requests.Load() != 1 {
			t.Errorf("Retry-After %s: %d requests, and %v", header, requests.Load(), err)
		}
	}
}

// TestProxyMayHavePassedTheEventOn checks which of a proxy's answers show that an event wasn't written.
func TestProxyMayHavePassedTheEventOn(t *testing.T) {
	for status, sent := range map[int]bool{200: true, 499: true, 302: false, 403: false} {
		c := behind(t, servertest.New(), client.Config{}, func(w http.ResponseWriter, r *http.Request) bool {
			if r.ContentLength <= 0 {
				return false
			}
			w.WriteHeader(status)
			fmt.Fprint(w, "<html>")
			return true
		})
		_, err := c.Append(t.Context(), testEvent(0))
		if e, ok := errors.AsType[*client.IncompleteError](err); !ok || e.Sent != sent {
			t.Errorf("%d: %v", status, err)
		}
	}
}

// TestRefusalAfterALostAnswer checks that a node's last word doesn't stand for an earlier attempt.
func TestRefusalAfterALostAnswer(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	var attempts atomic.Int32
	c := behind(t, servertest.New(), client.Config{}, func(w http.ResponseWriter, r *http.Request) bool {
		if r.URL.Path != api.PermitsPath {
			return false
		}
		_, _ = io.Copy(io.Discard, r.Body) // so that the server notices a closed connection
		if attempts.Add(1) == 1 {
			w.WriteHeader(http.StatusGatewayTimeout)
			return true
		}
		if attempts.Load() == 3 {
			cancel()
			<-r.Context().Done()
			return true
		}
		w.Header().Set("Content-Type", "application/json")
		w.WriteHeader(http.StatusServiceUnavailable)
		fmt.Fprint(w, `{"code":"no_leader","message":"no leader; the event was not written"}`)
		return true
	})
	_, err := c.Ask(ctx, api.Call{}, 0)
	if api.CodeOf(err) != api.UnknownOutcome || strings.Contains(err.Error(), "not written") {
		t.Error(err)
	}
}
