package server_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"connectrpc.com/connect"
	"google.golang.org/genproto/googleapis/rpc/errdetails"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/api/otlp"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/node/server"
	"github.com/exonode/exonode/node/server/servertest"
)

const logRecord = `{"eventName":"order.paid","timeUnixNano":"5","traceId":"5B8EFFF798038103D269B633813FC60C","spanId":"eee19b7ec3c1b174","flags":1,
	"newField":1,"body":{"stringValue":"a<b"},"attributes":[{"key":"amount","value":{"intValue":"9007199254740993"}}]}`

func logsOf(records ...string) string {
	return `{"resourceLogs":[{"resource":{"attributes":[{"key":"service.name","value":{"stringValue":"shop"}}]},"scopeLogs":[{"logRecords":[` +
		strings.Join(records, ",") + `]}]}]}`
}

func TestLogsEnterOnce(t *testing.T) {
	g := new(guard)
	r := start(t, func(c *server.Config) { c.Access = g })
	submitted := make(chan []chain.Event, 4)
	r.node.SetHooks(servertest.Hooks{Submit: func(_ nodeapi.Caller, events []chain.Event) error { submitted <- slices.Clone(events); return nil }})
	size := func() uint64 { n, _ := r.node.TreeSize(t.Context()); return n }
	before := size()
	header := map[string]string{"Content-Type": otlp.JSON, "Content-Encoding": "gzip", "Authorization": "Bearer submitter"}
	older := `{"attributes":[{"key":"event.name","value":{"stringValue":"order.sent"}},{"key":"log.record.uid","value":{"stringValue":"u1"}}]}`
	conflict := strings.Replace(older, "order.sent", "order.lost", 1)
	batch := logsOf(logRecord, logRecord, `{"timeUnixNano":"5"}`, `{"eventName":"order.paid"}`, older, conflict)
	for _, step := range []struct {
		body, answer string
		entries      uint64
	}{
		{batch, "record 6: another event has this id", 5},
		{batch, `"rejectedLogRecords":"1"`, 5}, // a retry
		{logsOf(older, conflict, `{"eventName":"order.paid"}`, logRecord, `{"timeUnixNano":"5"}`, logRecord), "record 2", 5}, // in another order
		{logsOf(logRecord, older), "{}", 6}, // an equal record in another batch, and a known uid
	} {
		res, text := r.do(t, "POST", otlp.Path, header, strings.NewReader(gzipped(t, step.body)))
		if res.StatusCode != 200 || !strings.Contains(strings.ReplaceAll(text, `": `, `":`), step.answer) || size()-before != step.entries {
			t.Fatalf("%s %s with %d entries, want %s with %d", res.Status, text, size()-before, step.answer, step.entries)
		}
	}
	e := (<-submitted)[0]
	const want = `shop order.paid 5 00-5b8efff798038103d269b633813fc60c-eee19b7ec3c1b174-01 {"amount":9007199254740993,"otel":{"body":"a<b","resource":{"service.name":"shop"}}}`
	if got := fmt.Sprintf("%s %s %d %s %s", e.Source, e.Kind, e.ClientTime, e.Traceparent, e.Payload); got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if want := slices.Repeat([]string{"submitter: 1 otlp " + string(api.Conflict)}, 3); !slices.Equal(g.refused, want) {
		t.Errorf("counted %q, want %q", g.refused, want)
	}
}

func TestLogsAreRetried(t *testing.T) {
	r := start(t, nil)
	req := new(otlp.Request)
	if err := otlp.Decode(otlp.JSON, []byte(logsOf(logRecord)), req); err != nil {
		t.Fatal(err)
	}
	rpc := connect.NewClient[otlp.Request, otlp.Response](r.http, r.url+otlp.Procedure, connect.WithGRPC())
	for _, hooks := range []servertest.Hooks{
		{Submit: func(nodeapi.Caller, []chain.Event) error {
			return &api.Error{Code: api.QueueFull, RetryAfterMillis: 1000}
		}},
		{Lost: func([]chain.Event) error { return &api.Error{Code: api.NoLeader} }},
	} {
		r.node.SetHooks(hooks)
		res, text := r.do(t, "POST", otlp.Path, map[string]string{"Content-Type": otlp.JSON}, strings.NewReader(logsOf(logRecord)))
		if res.StatusCode != 503 || res.Header.Get("Retry-After") != "1" {
			t.Errorf("%s %v %s", res.Status, res.Header, text)
		}
		_, err := rpc.CallUnary(t.Context(), connect.NewRequest(req))
		if connect.CodeOf(err) != connect.CodeUnavailable || len(asConnect(err).Details()) != 1 {
			t.Fatalf("gRPC: %v", err)
		}
		detail, _ := asConnect(err).Details()[0].Value()
		if info, _ := detail.(*errdetails.RetryInfo); info.GetRetryDelay().GetSeconds() != 1 {
			t.Errorf("gRPC: the detail is %v", detail)
		}
	}
}

func TestLogsLargerThanTheQueue(t *testing.T) {
	r := start(t, nil)
	r.node.SetHooks(servertest.Hooks{Submit: func(_ nodeapi.Caller, events []chain.Event) error {
		if len(events) > 3 {
			return &api.Error{Code: api.QueueFull}
		}
		return nil
	}})
	before, _ := r.node.TreeSize(t.Context())
	body := logsOf(append(slices.Repeat([]string{logRecord}, 20), `{"timeUnixNano":"18446744073709551615"}`)...)
	res, text := r.do(t, "POST", otlp.Path, map[string]string{"Content-Type": otlp.JSON}, strings.NewReader(body))
	if after, _ := r.node.TreeSize(t.Context()); res.StatusCode != 200 || !strings.Contains(text, "record 21 was") || after-before != 21 {
		t.Errorf("%s %s with %d entries", res.Status, text, after-before)
	}
}

func TestLogsLimits(t *testing.T) {
	r := start(t, nil)
	empty := func(n int) string { return logsOf(slices.Repeat([]string{"{}"}, n)...) }
	for _, test := range []struct {
		contentType, body string
		status            int
		answers           string
	}{
		{otlp.Protobuf, "", 200, otlp.Protobuf},
		{otlp.Protobuf, "\xff", 400, otlp.Protobuf},
		{otlp.JSON + "; charset=utf-8", "{", 400, otlp.JSON},
		{"text/plain", "hello", 415, otlp.JSON},
		{otlp.JSON, empty(8192), 200, otlp.JSON},
		{otlp.JSON, empty(otlp.MaxBatch + 1), 413, otlp.JSON},
	} {
		res, text := r.do(t, "POST", otlp.Path, map[string]string{"Content-Type": test.contentType}, strings.NewReader(test.body))
		if res.StatusCode != test.status || res.Header.Get("Content-Type") != test.answers {
			t.Errorf("%s %.20q: %s %v %s", test.contentType, test.body, res.Status, res.Header, text)
		}
	}
}
