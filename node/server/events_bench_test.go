package server_test

import (
	"bytes"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/exonode/exonode/api/cloudevents"
	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
	"github.com/exonode/exonode/api/exonode/v1/exonodev1connect"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/node/server"
)

// BenchmarkBatch is the server's work for a batch of gated events, without a client or a network.
func BenchmarkBatch(b *testing.B) {
	const size = 256
	var message exonodev1.AppendBatchRequest
	for i := range uint64(size) {
		message.Events = append(message.Events, benchEvent(i))
	}
	protobuf, err := proto.Marshal(&message)
	if err != nil {
		b.Fatal(err)
	}
	jsonWith := func(attributes string) []byte {
		events := make([]string, size)
		for i := range events {
			events[i] = fmt.Sprintf(`{"specversion":"1.0","id":"event-%d","source":"/bench/1","type":"agent.spawn","workspace":"bench",%s,"data":%s}`,
				i, attributes, payload256)
		}
		return []byte("[" + strings.Join(events, ",") + "]")
	}
	permit := &chain.Verdict{Gate: "agent.spawn", Decision: chain.Permit, Effective: chain.Effect{3000, 0, 0, 1000, 2500}, Revision: 1}
	for _, c := range []struct {
		name, path, contentType, prefer string
		body                            []byte
	}{
		{"protobuf", exonodev1connect.LedgerServiceAppendBatchProcedure, "application/proto", "", protobuf},
		// The request of exonode bench.
		{"minimal", "/v1/events", cloudevents.BatchContentType, "return=minimal", jsonWith(`"datacontenttype":"application/json"`)},
		// A request of the clients for Python and JavaScript.
		{"verdicts", "/v1/events", cloudevents.BatchContentType, "", jsonWith(`"subject":"agent/1","authid":"alice","time":"2026-01-02T03:04:05.678Z"`)},
	} {
		b.Run(c.name, func(b *testing.B) {
			r := start(b, func(c *server.Config) { c.Node = &sink{Node: c.Node, verdict: permit} })
			b.ReportAllocs()
			for b.Loop() {
				req := httptest.NewRequest(http.MethodPost, r.url+c.path, bytes.NewReader(c.body))
				req.RemoteAddr = "127.0.0.1:1"
				req.Header.Set("Content-Type", c.contentType)
				req.Header.Set("Prefer", c.prefer)
				res := new(httptest.ResponseRecorder) // it discards the body
				r.server.Handler().ServeHTTP(res, req)
				if res.Code != http.StatusOK {
					b.Fatalf("status %d", res.Code)
				}
			}
			b.ReportMetric(float64(b.Elapsed())/float64(b.N*size), "ns/event")
		})
	}
}
