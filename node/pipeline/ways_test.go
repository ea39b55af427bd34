package pipeline_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/api/mapping"
	"github.com/exonode/exonode/api/otlp"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/node/pipeline"
	"github.com/exonode/exonode/node/server"
	"github.com/exonode/exonode/node/server/servertest"
)

// piped is a node whose events go to a pipeline.
type piped struct {
	server.Node
	p *pipeline.Pipeline
}

func (n piped) Submit(ctx context.Context, caller nodeapi.Caller, events []chain.Event) (nodeapi.Pending, error) {
	return n.p.Submit(ctx, caller, events)
}

// TestFailureOnEveryWayIn checks that every protocol asks for a retry if the leader can't read its ledger.
func TestFailureOnEveryWayIn(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	hook, err := mapping.New(mapping.Spec{Kind: "a.b", IDFrom: ".id"}, nil)
	if err != nil {
		t.Fatal(err)
	}
	g, m := newGroup(t, gates.Development), new(mesh)
	leader, stop := startWith(g, m, "n1", func(c *pipeline.Config) {
		c.Find = func(chain.Key) (chain.Slot, bool, error) { return chain.Slot{}, false, errors.New("the disk is full") }
	})
	defer stop()
	leader.SetRole(pipeline.Role{Leading: true, Term: 1})
	follower, stop := start(g, m, "n2", pipeline.Limits{})
	defer stop()
	follower.SetRole(pipeline.Role{Leader: "n1", Term: 1})
	const cloudEvent = `{"specversion":"1.0","id":"1","source":"s","type":"a.b","data":{}}`
	for _, p := range []*pipeline.Pipeline{leader, follower} {
		s, err := server.New(server.Config{
			Node: piped{servertest.New(), p}, Log: slog.New(slog.DiscardHandler),
			Hooks: map[string]server.Hook{"h": {Mapping: hook, Workspace: "default", Source: "hook"}},
		})
		if err != nil {
			t.Fatal(err)
		}
		defer s.Close()
		web := httptest.NewUnstartedServer(s.Handler())
		web.Config.Protocols = new(http.Protocols)
		web.Config.Protocols.SetHTTP1(true)
		web.Config.Protocols.SetUnencryptedHTTP2(true)
		web.Start()
		defer web.Close()
		for _, way := range []struct{ path, contentType, body string }{
			{"/v1/events", "application/cloudevents+json", cloudEvent},
			{"/v1/events", "application/cloudevents-batch+json", "[" + cloudEvent + "]"},
			{"/exonode.v1.LedgerService/Append", "application/json", `{"event":{"id":"1","source":"s","kind":"a.b","text":"{}"}}`},
			{"/v1/hooks/h", "application/json", `{"id":"1"}`},
			{otlp.Path, otlp.JSON, `{"resourceLogs":[{"resource":{"attributes":[{"key":"service.name","value":{"stringValue":"s"}}]},"scopeLogs":[{"logRecords":[{"timeUnixNano":"5","eventName":"a.b"}]}]}]}`},
		} {
			req, err := http.NewRequestWithContext(ctx, http.MethodPost, web.URL+way.path, strings.NewReader(way.body))
			if err != nil {
				t.Fatal(err)
			}
			req.Header.Set("Content-Type", way.contentType)
			res, err := http.DefaultClient.Do(req)
			if err != nil {
				t.Fatal(err)
			}
			body, _ := io.ReadAll(res.Body)
			res.Body.Close()
			if res.StatusCode != http.StatusServiceUnavailable || !strings.Contains(string(body), "a node failed") {
				t.Errorf("%s %s: %s %s", way.path, way.contentType, res.Status, body)
			}
		}
		rpc := &http.Transport{Protocols: new(http.Protocols)}
		rpc.Protocols.SetUnencryptedHTTP2(true)
		defer rpc.CloseIdleConnections()
		for name, transport := range map[string]http.RoundTripper{"framed": nil, "gRPC": rpc} {
			causes := make(chan error, 100)
			c, err := client.New(client.Config{
				Addresses: []string{web.URL}, Transport: transport,
				Observer: client.Observer{Retried: func(_ string, _ int, cause error) { causes <- cause }},
			})
			if err != nil {
				t.Fatal(err)
			}
			go func() {
				_, err := c.Append(ctx, event(1))
				causes <- fmt.Errorf("no retry: %v", err) //nolint:errorlint // it must have no code
			}()
			if err := <-causes; api.CodeOf(err) != api.UnknownOutcome {
				t.Errorf("%s: %v", name, err)
			}
			c.Close()
		}
	}
	pending, err := leader.SubmitActs(context.Background(), []fsm.Proposal{{Principal: fsm.NodePrincipal("n1"), Event: chain.Event{
		Workspace: pipeline.SystemWorkspace, Source: "exonode:node", ID: "1", Kind: catalog.KindClusterTransfer, Payload: []byte(`{"from_node":"n1","to_node":"n2"}`),
	}}})
	if err != nil {
		t.Fatal(err)
	}
	if acks, err := pending.Wait(ctx); err != nil || code(acks[0].Err) != api.UnknownOutcome {
		t.Errorf("an act: %v, %v", acks, err)
	}
}
