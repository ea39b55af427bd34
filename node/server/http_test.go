package server_test

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"connectrpc.com/connect"

	"github.com/exonode/exonode/api"
	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/node/server"
	"github.com/exonode/exonode/node/server/servertest"
)

func gzipped(t testing.TB, text string) string {
	t.Helper()
	var b bytes.Buffer
	z := gzip.NewWriter(&b)
	if _, err := io.WriteString(z, text); err != nil {
		t.Fatal(err)
	}
	if err := z.Close(); err != nil {
		t.Fatal(err)
	}
	return b.String()
}

// TestPlainErrors checks that all plain routes return errors in the same format, with the status
// and headers of RFC 9110.
func TestPlainErrors(t *testing.T) {
	r := start(t, func(c *server.Config) { c.Access = new(guard) })
	for _, test := range []struct {
		request, token string
		status         int
		code           string
		header, value  string
	}{
		{"GET /v1/head", "", 401, "unauthorized", "WWW-Authenticate", `Bearer realm="exonode"`},
		{"GET /v1/head", "expired", 401, "unauthorized", "WWW-Authenticate", `Bearer realm="exonode", error="invalid_token"`},
		{"GET /v1/entries", "submitter", 403, "unauthorized", "WWW-Authenticate", ""},
		{"POST /v1/events", "", 401, "unauthorized", "WWW-Authenticate", `Bearer realm="exonode"`},
		{"GET /v1/events", "submitter", 405, "unimplemented", "Allow", "POST"},
		{"DELETE /v1/entries/1", "reader", 405, "unimplemented", "Allow", "GET, HEAD"},
		{"PUT /v1/health", "reader", 405, "unimplemented", "Allow", "GET, HEAD, POST"},
		{"POST /metrics", "", 405, "unimplemented", "Allow", "GET, HEAD"},
		{"PUT /readyz", "", 405, "unimplemented", "Allow", "GET, HEAD"},
		{"GET /v1/nothing", "", 404, "unimplemented", "", ""},
		{"GET /", "", 404, "unimplemented", "", ""},
	} {
		t.Run(test.request+" "+test.token, func(t *testing.T) {
			method, path, _ := strings.Cut(test.request, " ")
			header := make(http.Header)
			authorizeAs(header, test.token)
			res, body := r.do(t, method, path, map[string]string{"Authorization": header.Get("Authorization"), "Content-Type": "application/json"}, nil)
			var a answer
			if err := json.Unmarshal([]byte(body), &a); err != nil || res.Header.Get("Content-Type") != "application/json" {
				t.Fatalf("%s %s: %v", res.Status, body, err)
			}
			if res.StatusCode != test.status || a.Code != test.code || a.Message == "" || res.Header.Get(test.header) != test.value {
				t.Errorf("%s %q: %s, want %d, %q", res.Status, res.Header.Get(test.header), body, test.status, test.value)
			}
		})
	}
}

// TestUnauthenticatedCalls checks that an RPC distinguishes an unknown caller from a caller without
// a role. Both errors must keep the code of earlier versions.
func TestUnauthenticatedCalls(t *testing.T) {
	r := start(t, func(c *server.Config) { c.Access = new(guard) })
	for name, options := range protocols {
		for token, want := range map[string]connect.Code{"": connect.CodeUnauthenticated, "submitter": connect.CodePermissionDenied} {
			client := connect.NewClient[exonodev1.GetRequest, exonodev1.GetResponse](r.http, r.url+"/exonode.v1.LedgerService/Get", options...)
			req := connect.NewRequest(&exonodev1.GetRequest{})
			authorizeAs(req.Header(), token)
			_, err := client.CallUnary(t.Context(), req)
			if connect.CodeOf(err) != want || api.FromConnect(err).Code != api.Unauthorized {
				t.Errorf("%s as %q: %v, want %v", name, token, err, want)
			}
		}
	}
}

func TestPanic(t *testing.T) {
	r := start(t, nil)
	r.node.SetHooks(servertest.Hooks{Submit: func(nodeapi.Caller, []chain.Event) error { panic("test") }})
	res, a := r.post(t, "/v1/events", structured, nil, fmt.Sprintf(artifact, 1))
	if res.StatusCode != 500 || a.Code != "internal" {
		t.Errorf("%s %+v", res.Status, a)
	}
}

// TestPreferAsync checks that an event that requires approval is an error, unless the client can
// wait.
func TestPreferAsync(t *testing.T) {
	r := start(t, nil)
	r.node.Ledger().Decide(func(e chain.Event) *chain.Verdict {
		if e.Source == "s" {
			return &chain.Verdict{Gate: "agent.spawn", Decision: chain.Escalate}
		}
		return nil
	})
	other := `{"specversion":"1.0","type":"k.k","source":"other","id":"1"}`
	for i, test := range []struct {
		prefer, contentType, body string
		status                    int
		applied                   string
	}{
		{"", structured, artifact, 409, ""},
		{"return=minimal", structured, artifact, 409, ""},
		{"respond-async", structured, artifact, 202, "respond-async"},
		{"return=minimal, Respond-Async; x=1, wait=5", structured, artifact, 202, "respond-async"},
		{"", batched, "[" + artifact + "]", 409, ""},
		{"respond-async", batched, "[" + artifact + "]", 202, "respond-async"},
		{"respond-async", batched, "[" + artifact + "," + other + "]", 207, ""},
	} {
		header := map[string]string{}
		if test.prefer != "" {
			header["Prefer"] = test.prefer
		}
		res, a := r.post(t, "/v1/events", test.contentType, header, fmt.Sprintf(test.body, i))
		if len(a.Results) > 0 {
			a = *a.Results[0].Error
		}
		if res.StatusCode != test.status || a.Code != "escalated" || a.Sequence == nil || res.Header.Get("Preference-Applied") != test.applied {
			t.Errorf("%q %s: %s %v %+v", test.prefer, test.contentType, res.Status, res.Header, a)
		}
		if want := fmt.Sprintf("/v1/lookup?id=%d&source=s&workspace=default", i); test.status == 202 && test.contentType == structured && res.Header.Get("Location") != want {
			t.Errorf("location %q, want %q", res.Header.Get("Location"), want)
		}
	}
}

// TestMinimalBatchResponse checks that a sender can do without the verdicts that permit, but still sees the others.
func TestMinimalBatchResponse(t *testing.T) {
	decisions := map[string]chain.Decision{"0": chain.Permit, "1": chain.Warn, "2": chain.Deny}
	batch := "[" + fmt.Sprintf(artifact, 0) + "," + fmt.Sprintf(artifact, 1) + "," + fmt.Sprintf(artifact, 2) + "]"
	for _, prefer := range []string{"return=minimal", ""} {
		r := start(t, nil)
		r.node.Ledger().Decide(func(e chain.Event) *chain.Verdict { return &chain.Verdict{Gate: "g", Decision: decisions[e.ID]} })
		res, a := r.post(t, "/v1/events", batched, map[string]string{"Prefer": prefer}, batch)
		if len(a.Results) != 3 || res.Header.Get("Preference-Applied") != prefer {
			t.Fatalf("%q: %v %+v", prefer, res.Header, a)
		}
		for i, result := range a.Results {
			if want := i > 0 || prefer == ""; (result.Verdict != nil) != want {
				t.Errorf("%q: result %d is %+v", prefer, i, result)
			}
		}
	}
}

// TestBodiesAsSent checks that bodies are accepted in the forms in which people and programs send
// them, or that the error says what to change.
func TestBodiesAsSent(t *testing.T) {
	r := start(t, nil)
	binary := map[string]string{"ce-specversion": "1.0", "ce-type": "k.k", "ce-source": "s"}
	event, bomb := fmt.Sprintf(artifact, 1), 64<<20
	if testing.Short() {
		bomb = 9 << 20
	}
	for i, test := range []struct {
		name, contentType, encoding, body string
		status                            int
		payload, message                  string
	}{
		{name: "gzip", contentType: "application/json", encoding: "gzip", body: gzipped(t, `{"n":1}`), status: 201, payload: `{"n":1}`},
		{name: "x-gzip", contentType: "text/plain", encoding: "X-GZIP", body: gzipped(t, "hello"), status: 201, payload: "hello"},
		{name: "gzip event", contentType: structured, encoding: "gzip", body: gzipped(t, event), status: 201},
		{name: "not gzip", contentType: "application/json", encoding: "gzip", body: `{"n":1234567890}`, status: 400, message: "not valid gzip"},
		{name: "half of it", contentType: "application/json", encoding: "gzip", body: gzipped(t, `{"n":1}`)[:20], status: 400, message: "gzip data is incomplete"},
		{name: "a bomb", contentType: structured, encoding: "gzip", body: gzipped(t, strings.Repeat(" ", bomb)), status: 413, message: "more than 8388608 bytes"},
		{name: "deflate", contentType: "application/json", encoding: "deflate", body: "x", status: 415, message: "deflate"},
		{name: "curl -d", contentType: "application/x-www-form-urlencoded", body: `{"n":1}`, status: 415, message: "web forms"},
		{name: "curl -F", contentType: "multipart/form-data; boundary=x", body: "--x\r\n\r\n{}\r\n--x--\r\n", status: 415, message: "form"},
		{name: "byte order mark", contentType: "application/json", body: "\ufeff{}", status: 201, payload: "{}"},
		{name: "event after a byte order mark", contentType: structured, body: "\ufeff" + event, status: 200},
		{name: "utf8", contentType: structured + "; charset=utf8", body: event, status: 200},
		{name: "latin 1", contentType: "application/json; charset=ISO-8859-1", body: "\"\xe9\"", status: 415, message: "iso-8859-1"},
		{name: "ASCII as latin 1", contentType: "application/json; charset=ISO-8859-1", body: `{"n":1}`, status: 201, payload: `{"n":1}`},
		{name: "event as latin 1", contentType: structured + "; charset=ISO-8859-1", body: event, status: 200},
		{name: "latin 1 text", contentType: "text/plain; charset=ISO-8859-1", body: "\xe9", status: 201, payload: "\xe9"},
		{name: "UTF-16", contentType: "application/json", body: "\xff\xfe{\x00}\x00", status: 415, message: "UTF-16"},
	} {
		t.Run(test.name, func(t *testing.T) {
			header := map[string]string{}
			if test.encoding != "" {
				header["Content-Encoding"] = test.encoding
			}
			if !strings.HasPrefix(test.contentType, structured) {
				header["ce-id"] = fmt.Sprint("b", i)
				for name, value := range binary {
					header[name] = value
				}
			}
			res, a := r.post(t, "/v1/events", test.contentType, header, test.body)
			if res.StatusCode != test.status || !strings.Contains(a.Message, test.message) {
				t.Fatalf("%s %+v, want %d", res.Status, a, test.status)
			}
			if test.encoding == "deflate" && res.Header.Get("Accept-Encoding") != "gzip" {
				t.Errorf("headers %v", res.Header)
			}
			if test.payload == "" {
				return
			}
			envelope, err := chain.DecodeEnvelope(r.node.Ledger().Records()[*a.Sequence].Envelope)
			if err != nil || string(envelope.Payload) != test.payload {
				t.Errorf("payload %q, %v", envelope.Payload, err)
			}
		})
	}
	for _, n := range []int{5, 20} { // within the header, and within the data
		call := map[string]string{"Content-Type": "application/json", "Content-Encoding": "gzip"}
		res, body := r.do(t, "POST", "/exonode.v1.LedgerService/Head", call, strings.NewReader(gzipped(t, `{"n":1}`)[:n]))
		if res.StatusCode != 400 || !strings.Contains(body, "gzip data is incomplete") {
			t.Errorf("a call with %d bytes of gzip: %s %s", n, res.Status, body)
		}
	}
	res, body := r.do(t, "POST", "/exonode.v1.LedgerService/Head", map[string]string{"Content-Type": "application/json"}, strings.NewReader("\ufeff{}"))
	if res.StatusCode != 200 {
		t.Errorf("a call after a byte order mark: %s %s", res.Status, body)
	}
}

// TestStalledBodyStatus checks the status that a client gets if it stops sending a body.
func TestStalledBodyStatus(t *testing.T) {
	inBubble(t, nil, func(t *testing.T, l pipes) {
		c := l.dial()
		defer c.Close()
		if _, err := io.WriteString(c, head(100)+"{"); err != nil {
			t.Fatal(err)
		}
		began := time.Now()
		if got := status(t, bufio.NewReader(c)); got != http.StatusRequestTimeout || time.Since(began) > time.Minute {
			t.Errorf("status %d after %v", got, time.Since(began))
		}
	})
}

// TestPlainMistakes checks that plain routes say what is wrong with a request.
func TestPlainMistakes(t *testing.T) {
	r := start(t, nil)
	for request, want := range map[string]string{
		"GET /v1/head?at_least=1 ": `"hint":"add consistency=session, or omit at_least","field":"at_least"`,
		"POST /v1/health null":     "it is null",
		"POST /v1/logs \xff":       "invalid value \ufffd",
	} {
		words := strings.Split(request, " ")
		if res, body := r.do(t, words[0], words[1], map[string]string{"Content-Type": "application/json"}, strings.NewReader(words[2])); res.StatusCode != http.StatusBadRequest || !strings.Contains(body, want) {
			t.Errorf("%s: %s %s, want 400 with %s", request, res.Status, body, want)
		}
	}
}
