package e2e

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"

	tracepb "go.opentelemetry.io/proto/otlp/trace/v1"
	"google.golang.org/protobuf/proto"

	"github.com/exonode/exonode/chaos/lab"
)

// TestTracesJoinTheCallers runs a node with a collector on loopback.
func TestTracesJoinTheCallers(t *testing.T) {
	var spans sync.Map // by the traceparent of their parent
	collector := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		var data tracepb.TracesData // has the encoding of an export request
		body, err := io.ReadAll(r.Body)
		if err != nil {
			return // the node stopped
		}
		if err := proto.Unmarshal(body, &data); err != nil {
			t.Error(err)
		}
		for _, resource := range data.GetResourceSpans() {
			for _, scope := range resource.GetScopeSpans() {
				for _, s := range scope.GetSpans() {
					spans.Store(fmt.Sprintf("00-%x-%x-01", s.GetTraceId(), s.GetParentSpanId()), s)
				}
			}
		}
	}))
	t.Cleanup(collector.Close)
	t.Setenv("OTEL_EXPORTER_OTLP_TRACES_ENDPOINT", collector.URL)
	t.Setenv("OTEL_BSP_SCHEDULE_DELAY", "10")
	c := startCluster(t, lab.Config{Nodes: 1})

	parent := func(n int) string { return fmt.Sprintf("00-%032x-%016x-01", n, n) }
	call := func(method, path string, n int) {
		req, err := http.NewRequestWithContext(c.ctx, method, "http://"+c.addr("n1")+path, strings.NewReader("{}"))
		must(t, err)
		req.Header.Set("Content-Type", "application/json")
		req.Header.Set("Traceparent", parent(n))
		resp, err := http.DefaultClient.Do(req)
		must(t, err)
		must(t, resp.Body.Close())
	}
	call(http.MethodGet, "/v1/head", 1)
	call(http.MethodPost, "/exonode.v1.ClusterService/Status", 2)
	e := testEvent("traces", 0)
	e.Traceparent = parent(3)
	ack, err := c.client.Append(c.ctx, e)
	must(t, err)
	e.Traceparent, e.Subject = parent(4), "another event with the same ID"
	if _, err := c.client.Append(c.ctx, e); err == nil {
		t.Fatal("a conflicting event was accepted")
	}

	for i, want := range []struct{ name, attribute string }{
		{"GET /v1/head", "http.response.status_code=200"},
		{"exonode.v1.ClusterService/Status", ""},
		{"commit event", fmt.Sprint("exonode.sequence=", ack.Sequence)},
		{"commit event", "error.type=conflict"},
	} {
		var span *tracepb.Span
		c.await("the span "+want.name, func(context.Context) (bool, error) {
			v, ok := spans.Load(parent(i + 1))
			span, _ = v.(*tracepb.Span)
			return ok, nil
		})
		var first string
		if all := span.GetAttributes(); len(all) > 0 {
			value := all[0].GetValue().GetStringValue()
			if value == "" {
				value = fmt.Sprint(all[0].GetValue().GetIntValue())
			}
			first = all[0].GetKey() + "=" + value
		}
		if span.GetName() != want.name || first != want.attribute {
			t.Errorf("got span %v, want %+v", span, want)
		}
	}
}
