package webhook

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"
)

func TestFailing(t *testing.T) {
	type responder = func(*http.Request, *message) (*http.Response, error)
	status := func(code int) responder {
		return func(*http.Request, *message) (*http.Response, error) { return answer(code) }
	}
	fails := func(err error) responder {
		return func(*http.Request, *message) (*http.Response, error) { return nil, err }
	}
	for _, test := range []struct {
		respond       responder
		cause, remedy string
	}{
		{status(400), "400 Bad Request", "--webhook-format"},
		{status(401), "401", "--webhook-secret-file"},
		{status(404), "404", "deleted"},
		{status(302), "302", "final address"},
		{status(429), "429", "rate limit"},
		{status(500), "500", "receiver's log"},
		{fails(errors.New("connection refused")), "connection refused", "firewalls"},
		{fails(&net.DNSError{Name: "chat.invalid", Err: "no such host"}), "no such host", "DNS"},
		{fails(&tls.CertificateVerificationError{Err: errors.New(`unknown authority "corp"`)}), "corp", "SSL_CERT_FILE"},
		{func(r *http.Request, _ *message) (*http.Response, error) {
			return &http.Response{StatusCode: 302, Header: http.Header{"Location": {r.URL.Path + "%"}}, Body: http.NoBody}, nil
		}, "not valid HTTP", "scheme"},
		{func(r *http.Request, _ *message) (*http.Response, error) {
			<-r.Context().Done()
			return nil, r.Context().Err()
		}, "no answer within 15s", "firewalls"},
	} {
		inWorld(t, func(t *testing.T, w *world) {
			w.responds(test.respond)
			s, stop := w.lead(nil)
			w.open()
			w.want(5 * time.Minute)
			f := s.Failing()
			if f == nil || !strings.Contains(f.Cause, test.cause) || !strings.Contains(f.Remedy, test.remedy) || f.Origin != "https://chat.invalid" ||
				time.Since(f.Since) < 4*time.Minute || strings.Contains(fmt.Sprint(f), "/private") {
				t.Errorf("got %+v, want %q and %q", f, test.cause, test.remedy)
			}
			w.responds(nil)
			w.want(2*lastRetry, "opened1")
			if f := s.Failing(); f != nil {
				t.Errorf("after a delivery: %+v", f)
			}
			w.responds(test.respond)
			w.open()
			w.want(time.Minute)
			stop()
			if f := s.Failing(); f != nil || strings.Contains(w.log.String(), "/private") {
				t.Errorf("after leading: %+v; the log has %s", f, &w.log)
			}
		})
	}
}

// TestFailingForOneMessage has a receiver that refuses one request, as a firewall does that dislikes its text.
func TestFailingForOneMessage(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.responds(func(_ *http.Request, m *message) (*http.Response, error) {
			if m.Data.Sequence == 1 {
				return answer(http.StatusForbidden)
			}
			return nil, nil
		})
		s, stop := w.lead(nil)
		defer stop()
		w.open()
		w.want(5 * time.Minute)
		w.open()
		w.want(time.Second, "opened2")
		if f := s.Failing(); f == nil || time.Since(f.Since) < 4*time.Minute {
			t.Errorf("request 1 is still not announced, but the failure is %+v", f)
		}
	})
}
