package node_test

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/internal/network/outbound/outboundtest"
	"github.com/exonode/exonode/internal/timing/wait"
	"github.com/exonode/exonode/node"
	"github.com/exonode/exonode/node/forward/webhook"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/test/sim"
)

// TestWebhook checks that a request is announced without its payload, that all nodes know while the receiver
// refuses it, and that the next leader reports its end.
func TestWebhook(t *testing.T) {
	sim.Test(t, func(t *sim.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		bodies := make(chan []byte, 16)
		var accepts atomic.Bool
		receiver := outboundtest.Serve(t.T, outboundtest.Cleartext, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if !accepts.Load() {
				w.WriteHeader(http.StatusNotFound)
				return
			}
			body, _ := io.ReadAll(r.Body)
			bodies <- body
		}))
		next := func(typ string) webhook.Request {
			t.Helper()
			for {
				select {
				case <-ctx.Done():
					t.Fatalf("no %s arrived", typ)
				case body := <-bodies:
					var m struct {
						Type string
						Data webhook.Request
					}
					if err := json.Unmarshal(body, &m); err != nil || strings.Contains(string(body), "confidential") {
						t.Fatalf("%s: %v", body, err)
					}
					if m.Type == typ { // the other type may be repeated
						return m.Data
					}
				}
			}
		}
		to, err := webhook.NewEndpoint(receiver.URL, strings.Repeat("A", 32))
		if err != nil {
			t.Fatal(err)
		}
		nodes := startCluster(t, gates.Production, 3, func(c *node.Config) { c.Webhook = to })
		first := leader(t, ctx, nodes)
		acks, err := first.submit(ctx, chain.Event{
			Workspace: "app", Source: "test", ID: "1", Kind: "agent.kill", Subject: "a", DeclaredEffect: &chain.Effect{6000},
			Payload: []byte(`{"agent_id":"a","pid":1,"signal":"KILL","reason":"confidential"}`), ContentType: "application/json",
		})
		if err != nil {
			t.Fatal(err)
		}
		request := acks[0].Sequence
		reported := func(want bool) {
			t.Helper()
			for _, n := range nodes {
				for {
					s, err := n.Status(ctx)
					if err := cmp.Or(err, ctx.Err()); err != nil {
						t.Fatalf("want a failure: %v; got %+v: %v", want, s.WebhookFailure, err)
					}
					n.AskMembers(ctx, &s)
					if want == (s.WebhookFailure != nil && strings.Contains(s.WebhookFailure.Cause, "404")) {
						break
					}
					wait.For(ctx, 20*time.Millisecond)
				}
			}
		}
		reported(true)
		accepts.Store(true)
		if r := next("request.opened"); r.Sequence != request || r.Kind != "agent.kill" || r.Subject != "a" || r.Actor != "local" ||
			r.Lacks != "1 approval by approver" || r.Command != fmt.Sprint("exonode request approve ", request) ||
			r.URL != fmt.Sprintf("http://%s/ui/#inbox/%d", nodes[0].APIAddr(), request) {
			t.Errorf("opened: %+v", r)
		}
		reported(false)

		first.stop()
		second := leader(t, ctx, slices.DeleteFunc(nodes, func(n *testNode) bool { return n == first }))
		entry, err := second.Withdraw(ctx, nodeapi.Caller{Principal: "local"}, request, "a mistake")
		if err != nil {
			t.Fatal(err)
		}
		if r := next("request.ended"); r.Sequence != request || r.Entry != entry || r.State != "closed" || !strings.HasSuffix(r.Outcome, "a mistake") {
			t.Errorf("ended: %+v", r)
		}
	})
}
