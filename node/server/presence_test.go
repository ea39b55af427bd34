package server_test

import (
	"context"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/exonode/exonode/api"
	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/node/server"
	"github.com/exonode/exonode/node/server/servertest"
)

// waiting is a node on which everything that needs news waits, until the channel back is closed. It reports that it
// is ready, as a follower does that hears its leader but applies nothing.
type waiting struct {
	*servertest.Node
	back   chan struct{}
	probes atomic.Int32
}

func (n *waiting) Await(ctx context.Context, c nodeapi.Consistency) (uint64, error) {
	if c.Level == nodeapi.Linearizable {
		n.probes.Add(1)
		select {
		case <-n.back:
		case <-ctx.Done():
			return 0, &api.Error{Code: api.NoLeader, Message: "no leader responded"}
		}
	}
	return n.Node.Await(ctx, c)
}

func (n *waiting) Grown(uint64) <-chan struct{} { return nil }

func (n *waiting) FinalCheckpoint(ctx context.Context, _ uint64, _ bool) (nodeapi.Checkpoint, error) {
	<-ctx.Done()
	return nodeapi.Checkpoint{}, ctx.Err()
}

func (n *waiting) Transfer(ctx context.Context, _ nodeapi.Caller, _ string) error {
	<-ctx.Done()
	return ctx.Err()
}

func (n *waiting) Remove(ctx context.Context, _ nodeapi.Caller, _ string) error {
	<-ctx.Done()
	return &api.Error{Code: api.NoLeader}
}

func (n *waiting) Ask(ctx context.Context, _ nodeapi.Caller, c nodeapi.Call) (api.CallPermit, error) {
	if c.Kind == "needs.leader" {
		<-ctx.Done()
		return api.CallPermit{}, ctx.Err()
	}
	return api.CallPermit{}, &api.Error{Code: api.Escalated, Sequence: 100, HasSequence: true}
}

func (n *waiting) Tell(ctx context.Context, _ nodeapi.Caller, _ uint64, _ api.CallReport) (nodeapi.Ack, error) {
	<-ctx.Done()
	return nodeapi.Ack{}, ctx.Err()
}

func onWaitingNode(t *testing.T, f func(t *testing.T, r *rig, n *waiting)) {
	n := new(waiting)
	rigInBubble(t, func(c *server.Config) {
		n.Node, n.back = c.Node.(*servertest.Node), make(chan struct{})
		c.Node = n
	}, func(t *testing.T, r *rig) {
		if _, err := r.ledger().Append(t.Context(), &exonodev1.AppendRequest{Event: event(0)}); err != nil {
			t.Fatal(err)
		}
		f(t, r, n)
	})
}

// TestStaleNodeKeepsNoCallerWaiting tries every call and route. Each must answer at once, or end with the reason.
func TestStaleNodeKeepsNoCallerWaiting(t *testing.T) {
	s, err := server.New(server.Config{Node: servertest.New()})
	if err != nil {
		t.Fatal(err)
	}
	guarded, public := s.Patterns()
	if err := s.Close(); err != nil {
		t.Error(err)
	}
	// These routes wait only with certain parameters.
	mustWait := []string{
		"GET /v1/watch?from=0", "GET /v1/head?consistency=session&at_least=100", "GET /v1/entries/0/receipt?consistency=stale", "POST /v1/permits",
	}
	routes := slices.Concat(guarded, public, mustWait)
	mustWait = append(mustWait, "GET /v1/watch", "/exonode.v1.LedgerService/Watch", "/exonode.v1.LedgerService/GetCheckpoint",
		"/exonode.v1.ClusterService/Transfer")
	methods := methodsOf(t)
	onWaitingNode(t, func(t *testing.T, r *rig, _ *waiting) {
		var calls sync.WaitGroup
		try := func(route string, call func(context.Context) (reason bool)) {
			calls.Go(func() {
				ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
				defer cancel()
				began := time.Now()
				reason := call(ctx)
				if took := time.Since(began); took > 8*time.Second || !reason && (took > 0 || slices.Contains(mustWait, route)) {
					t.Errorf("%s took %v; it has the reason: %t", route, took, reason)
				}
			})
		}
		for _, pattern := range routes {
			rpcs := methods[protoreflect.FullName(strings.Trim(pattern, "/"))]
			for name := range rpcs {
				try(pattern+name, func(ctx context.Context) bool {
					// In gRPC, a unary call looks like a stream with one message.
					c := connect.NewClient[emptypb.Empty, emptypb.Empty](r.http, r.url+pattern+name, connect.WithGRPC())
					stream, err := c.CallServerStream(ctx, connect.NewRequest(new(emptypb.Empty)))
					if err == nil {
						defer stream.Close()
						for stream.Receive() {
						}
						err = stream.Err()
					}
					return err != nil && api.FromConnect(err).Reason == api.NodeStale
				})
			}
			if method, path, ok := strings.Cut(pattern, " "); ok {
				try(pattern, func(ctx context.Context) bool {
					path = strings.NewReplacer("{sequence}", "0", "{name}", "x").Replace(path)
					req, _ := http.NewRequestWithContext(ctx, method, r.url+path, strings.NewReader(`{"source":"s","kind":"a.b","wait_seconds":25}`))
					req.Header.Set("Content-Type", "application/json")
					res, err := r.http.Do(req)
					if err != nil {
						return false
					}
					defer res.Body.Close()
					text, _ := io.ReadAll(res.Body)
					return strings.Contains(string(text), `"reason":"node_stale"`) || strings.Contains(string(text), `"reason": "node_stale"`)
				})
			}
		}
		calls.Wait()
	})
}

// TestStaleNodeRefusesActs checks that an act under way ends with what is known of its outcome. Later, every method that
// writes is refused at once, unless it is listed here.
func TestStaleNodeRefusesActs(t *testing.T) {
	others := []string{"Append", "AppendBatch", "AppendStream", "Watch", "Scrub", "RefillArchive"}
	acts := map[string]string{
		"/v1/permits": `{"source":"s","kind":"needs.leader"}`, "/v1/permits/0/outcome": `{"outcome":"failed"}`,
		"/exonode.v1.ClusterService/Transfer": "{}", "/exonode.v1.ClusterService/Remove": `{"nodeId":"n"}`,
	}
	onWaitingNode(t, func(t *testing.T, r *rig, _ *waiting) {
		post := func(path, body string, want api.Code, within time.Duration) {
			began := time.Now()
			_, text := r.do(t, "POST", path, map[string]string{"Content-Type": "application/json"}, strings.NewReader(body))
			if took := time.Since(began); took > within || !strings.Contains(text, `"`+string(want)+`"`) || !strings.Contains(text, "node_stale") {
				t.Errorf("%s after %v, want %s: %s", path, took, want, text)
			}
		}
		var calls sync.WaitGroup
		for path, body := range acts {
			want := api.UnknownOutcome
			if strings.HasSuffix(path, "Remove") {
				want = api.NoLeader
			}
			calls.Go(func() { post(path, body, want, 8*time.Second) })
		}
		calls.Wait()
		protoregistry.GlobalFiles.RangeFilesByPackage("exonode.v1", func(f protoreflect.FileDescriptor) bool {
			for i := range f.Services().Len() {
				s := f.Services().Get(i)
				for j := range s.Methods().Len() {
					m := s.Methods().Get(j)
					reads := m.Options().(*descriptorpb.MethodOptions).GetIdempotencyLevel() == descriptorpb.MethodOptions_NO_SIDE_EFFECTS
					if !reads && !slices.Contains(others, string(m.Name())) {
						acts["/"+string(s.FullName())+"/"+string(m.Name())] = "{}"
					}
				}
			}
			return true
		})
		for path, body := range acts {
			post(path, body, api.NoLeader, 0)
		}
		for _, path := range []string{"/v1/secret", "/v1/node-key"} {
			if _, text := r.do(t, "POST", path, nil, strings.NewReader("{}")); !strings.Contains(text, "not rotated") {
				t.Errorf("%s: %s", path, text)
			}
		}
	})
}

// TestStaleNodeServesWhatItHas covers exports by released clients, which are watches, and monitors.
func TestStaleNodeServesWhatItHas(t *testing.T) {
	onWaitingNode(t, func(t *testing.T, r *rig, n *waiting) {
		r.node.Publish([]byte("note"))
		for _, mark := range []string{"", "true"} {
			res, text := r.do(t, "GET", "/v1/watch?from=0", nil, nil)
			if !strings.Contains(text, `"sequence":0`) || !strings.Contains(text, "node_stale") || res.Header.Get(api.StaleHeader) != mark {
				t.Errorf("watch: %v %s", res.Header, text)
			}
		}
		if res, text := r.do(t, "GET", "/checkpoint", nil, nil); text != "note" || res.Header.Get(api.StaleHeader) == "" {
			t.Errorf("checkpoint: %v %s", res.Header, text)
		}
		if res, _ := r.do(t, "GET", "/tile/0/000", nil, nil); res.StatusCode != http.StatusNotFound || res.Header.Get(api.StaleHeader) == "" {
			t.Errorf("a missing tile: %s %v", res.Status, res.Header)
		}
		close(n.back)
		time.Sleep(time.Minute)
		if n.probes.Load() > 3 {
			t.Errorf("%d probes, although no caller waits", n.probes.Load())
		}
		if res, _ := r.do(t, "GET", "/checkpoint", nil, nil); res.Header.Get(api.StaleHeader) != "" {
			t.Error("the node is still stale")
		}
	})
}

func TestWatchesThatStay(t *testing.T) {
	for query, outage := range map[string]time.Duration{"from=0": 4 * time.Second, "consistency=stale": time.Hour} {
		onWaitingNode(t, func(t *testing.T, r *rig, n *waiting) {
			defer time.AfterFunc(outage, func() { close(n.back) }).Stop()
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			req, _ := http.NewRequestWithContext(ctx, "GET", r.url+"/v1/watch?"+query, nil)
			res, err := r.http.Do(req)
			if err != nil {
				t.Fatal(err)
			}
			defer res.Body.Close()
			text, _ := io.ReadAll(res.Body)
			if ctx.Err() == nil {
				t.Errorf("%s ended: %s", query, text)
			}
		})
	}
}
