package forward

import (
	"bytes"
	"context"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/exonode/exonode/internal/network/outbound/outboundtest"
)

// httpDestination parses settings in a directory whose file h has some headers.
func httpDestination(t *testing.T, dir, settings, headers string) (*Destination, error) {
	must(t, os.WriteFile(filepath.Join(dir, "h"), []byte(headers), 0o600))
	all, err := parse(nil, []byte("acme: {"+settings+"}"), dir, "")
	if err != nil {
		return nil, err
	}
	return all[0], nil
}

func TestHTTPSettings(t *testing.T) {
	const valid = "http: 'http://127.0.0.1/SECRET', format: json, filter: {}"
	const withFile = valid + ", headers-file: h"
	for _, tc := range []struct{ settings, headers, want string }{
		{"http: 'http://127.0.0.1', filter: {}", "", "set format"},
		{"http: 'http://127.0.0.1', format: json", "", "filter: {workspace: NAME}"},
		{"http: 127.0.0.1/SECRET, format: json, filter: {}", "", "want a URL"},
		{"http: 'http://a:SECRET@127.0.0.1', format: json, filter: {}", "", "move the user"},
		{valid + ", ca: h", "", "need a URL with https://"},
		{valid + ", fingerprint: ab", "", "need a URL with https://"},
		{"http: 'https://127.0.0.1', format: json, filter: {}, fingerprint: ab", "", "SHA-256"},
		{"http: 'https://127.0.0.1', format: json, filter: {}, fingerprint: ab, ca: h", "", "either ca or fingerprint"},
		{valid + ", time: event", "", "for the formats splunk and otlp"},
		{"http: 'http://127.0.0.1', format: otlp, filter: {}, time: now", "", "commit, event or delivery"},
		{valid + ", headers: {Key: SECRET}", "", "put them in a file"},
		{valid + ", headers-file: 'Key: SECRET'", "", "want the path"},
		{withFile, "\n", "no header"},
		{withFile, "SECRET", "line 1: want `Name: value`"},
		{withFile, "Key: SECRET\nkey: SECRET", "line 2: an earlier line"},
		{withFile, `Key: "SECRET"`, "without quotes"},
		{withFile, "Authorization: Bearer \n", "token is missing"},
		{withFile, "content-encoding: gzip", "remove Content-Encoding"},
	} {
		_, err := httpDestination(t, t.TempDir(), tc.settings, tc.headers)
		if text := fmt.Sprint(err); !strings.Contains(text, tc.want) || strings.Contains(text, "SECRET") {
			t.Errorf("%s with %q: %v, want %s", tc.settings, tc.headers, err, tc.want)
		}
	}
	d, err := httpDestination(t, t.TempDir(), "http: 'https://a.ingest.monitor.azure.example', format: json, filter: {}", "")
	must(t, err)
	if d.format.limit > 64_000 {
		t.Errorf("Azure would get entries of %d bytes", d.format.limit)
	}
}

func TestHTTPAnswers(t *testing.T) {
	for _, tc := range []struct {
		format     string
		status     int
		body, want string
	}{
		{"json", 202, "{}", "delivered"},
		{"json", 204, "", "delivered"},
		{"json", 200, "<!DOCTYPE html><title>Sign in</title>", "retry"},
		{"splunk", 200, `{"text":"Success","code":0}`, "delivered"},
		{"splunk", 200, `{"code":17}`, "retry"},
		{"splunk", 400, `{"code":6,"invalid-event-number":3}`, "split"},
		{"splunk", 400, `{"code":7,"invalid-event-number":1}`, "retry"},
		{"splunk", 400, `{"code":10}`, "retry"},
		{"splunk", 400, `{"code":21}`, "retry"},
		{"splunk", 413, "<html>", "split"},
		{"splunk", 503, `{"code":9}`, "retry"},
		{"otlp", 200, "", "delivered"},
		{"otlp", 200, "\x0a\x00", "delivered"},
		{"otlp", 200, "\x0a\x03\x12\x01!", "delivered"}, // only a warning
		{"otlp", 200, "\x0a\x02\x08\x01", "split"},
		{"otlp", 200, `{"partialSuccess":{"rejectedLogRecords":"2"}}`, "split"},
		{"otlp", 200, "welcome", "retry"},
	} {
		got := "retry"
		switch r := protocols[tc.format].judge(&answer{status: tc.status, body: []byte(tc.body)}); {
		case r == nil:
			got = "delivered"
		case r.content:
			got = "split"
		}
		if got != tc.want {
			t.Errorf("%s, %d %q: %s, want %s", tc.format, tc.status, tc.body, got, tc.want)
		}
	}
}

func TestLargestEntryFitsARequest(t *testing.T) {
	m := message{time: time.Now().UnixNano(), json: bytes.Repeat([]byte("1"), requestBytes-wrapping)}
	for name, p := range protocols {
		if body, n := p.body([]message{m, m}, byCommit); n != 1 || len(body) > requestBytes {
			t.Errorf("%s: %d entries in %d bytes", name, n, len(body))
		}
	}
}

func TestDatadogGetsTheEntryUnchanged(t *testing.T) {
	text, err := line(map[string]string{"note": "\"ü\" \\ \n \x00 \u2028"})
	must(t, err)
	body, _ := protocols["datadog"].body([]message{{json: text}, {json: text}}, byCommit)
	var logs []struct{ Message string }
	must(t, json.Unmarshal(body, &logs))
	if len(logs) != 2 || logs[1].Message != string(text) {
		t.Errorf("sent %s", body)
	}
}

// TestHTTPHeaders uses a private authority, and a receiver that repeats the token in each kind of failure.
func TestHTTPHeaders(t *testing.T) {
	receiver := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		switch token := r.Header.Get("Dd-Api-Key"); token {
		case "SECRET-valid":
		case "SECRET-moved":
			http.Redirect(w, r, "/"+token, http.StatusTemporaryRedirect)
		case "SECRET-busy":
			w.Header().Set("Retry-After", "90")
			http.Error(w, token, http.StatusTooManyRequests)
		case "SECRET-garbled":
			conn, _, _ := http.NewResponseController(w).Hijack()
			fmt.Fprintln(conn, token)
			conn.Close()
		default:
			http.Error(w, token, http.StatusForbidden)
		}
	}))
	defer receiver.Close()
	dir := t.TempDir()
	must(t, os.WriteFile(filepath.Join(dir, "ca"), pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: receiver.Certificate().Raw}), 0o600))
	settings := fmt.Sprintf("http: '%s/SECRET?k=SECRET', format: json, filter: {}, headers-file: h", receiver.URL)
	batch := []message{{json: []byte("{}")}}

	d, err := httpDestination(t, dir, settings, "DD-API-KEY: SECRET-valid")
	must(t, err)
	if err := d.sink.send(t.Context(), batch); !strings.Contains(fmt.Sprint(err), "certificate") {
		t.Errorf("without the authority: %v", err)
	}
	d, err = httpDestination(t, dir, settings+", ca: ca", "DD-API-KEY: SECRET-valid")
	must(t, err)
	for token, want := range map[string]string{"valid": "<nil>", "expired": "403", "moved": "307", "busy": "1m30s", "garbled": "not valid HTTP"} {
		must(t, os.WriteFile(filepath.Join(dir, "h"), []byte("\ufeff# Acme\r\nDD-API-KEY:SECRET-"+token+" \r\n"), 0o600))
		d.files.Check(t.Context())
		err := d.sink.send(t.Context(), batch)
		if got := fmt.Sprint(err, askedDelay(err)); !strings.Contains(got, want) || strings.Contains(got+d.Target, "SECRET") {
			t.Errorf("%s token for %s: %s, want %s", token, d.Target, got, want)
		}
	}
}

func FuzzHTTPInput(f *testing.F) {
	f.Add("Authorization: Splunk 1\n")
	f.Add(`{"code":6}`)
	f.Fuzz(func(t *testing.T, text string) {
		if headers, err := parseHeaders(text); err == nil && len(headers) == 0 {
			t.Error("accepted a file without headers")
		}
		for name, p := range protocols {
			if r := p.judge(&answer{status: http.StatusUnauthorized, body: []byte(text)}); r == nil || r.content {
				t.Errorf("%s would move on after a 401", name)
			}
		}
	})
}

func TestHTTPLeavesSilentConnection(t *testing.T) {
	dir := t.TempDir()
	authority := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: outboundtest.Certificate().Leaf.Raw})
	outboundtest.Check(t, func(http.ResponseWriter, *http.Request) {}, func(t *testing.T, url string) func(context.Context) error {
		settings := "http: '" + url + "', format: json, filter: {}"
		if strings.HasPrefix(url, "https:") {
			settings += ", ca: h"
		}
		d, err := httpDestination(t, dir, settings, string(authority))
		must(t, err)
		return func(ctx context.Context) error { return d.sink.(*httpSink).post(ctx, []byte("[]")) }
	})
}
