package server_test

import (
	"bufio"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/exonode/exonode/api"
	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/node/server"
	"github.com/exonode/exonode/node/server/servertest"
)

// TestFence tries every call and route on a forked node.
func TestFence(t *testing.T) {
	served := []string{
		"/exonode.v1.ClusterService/Status", "GET /v1/status", "GET /v1/health", "POST /v1/health", "POST /v1/debug", "GET /metrics", "GET /livez",
	}
	s, err := server.New(server.Config{Node: servertest.New()})
	if err != nil {
		t.Fatal(err)
	}
	guarded, public := s.Patterns()
	if err := s.Close(); err != nil {
		t.Error(err)
	}
	forked := make(chan struct{})
	r := start(t, func(c *server.Config) { c.Forked = forked })
	close(forked)
	const why = "differs from a final checkpoint"
	tried := 0
	check := func(route string, refused bool, answer any) {
		tried++
		if refused == slices.Contains(served, route) {
			t.Errorf("%s: refused %t: %v", route, refused, answer)
		}
	}
	methods := methodsOf(t)
	for _, pattern := range append(guarded, public...) {
		calls := methods[protoreflect.FullName(strings.Trim(pattern, "/"))]
		if strings.HasSuffix(pattern, "/Export") {
			calls = map[string]connect.StreamType{"": connect.StreamTypeUnary}
		}
		for name := range calls {
			// In gRPC, a stream with one message looks like a unary call.
			c := connect.NewClient[emptypb.Empty, emptypb.Empty](r.http, r.url+pattern+name, connect.WithGRPC())
			_, err := c.CallUnary(t.Context(), connect.NewRequest(new(emptypb.Empty)))
			notReady := err != nil && api.FromConnect(err).Code == api.NotReady || name == "" // OTLP has its own form of errors
			check(pattern+name, connect.CodeOf(err) == connect.CodeUnavailable && notReady && strings.Contains(err.Error(), why), err)
		}
		if calls == nil {
			method, path, ok := strings.Cut(pattern, " ")
			if !ok {
				method, path = http.MethodGet, pattern
			}
			res, text := r.do(t, method, strings.NewReplacer("{sequence}", "0", "{name}", "x").Replace(path), nil, nil)
			check(pattern, res.StatusCode == http.StatusServiceUnavailable && strings.Contains(text, why), text)
		}
	}
	if tried < len(matrix) {
		t.Errorf("tried %d routes of %d", tried, len(matrix))
	}
	if _, err := r.cluster().Status(t.Context(), new(exonodev1.StatusRequest)); err != nil {
		t.Errorf("Status: %v", err)
	}
}

// TestForkEndsRequests checks that running requests end with an error that sends their clients elsewhere.
// An event without an answer may have been written, so its error must not deny that.
func TestForkEndsRequests(t *testing.T) {
	forked, submitted := make(chan struct{}), make(chan struct{}, 2)
	r := start(t, func(c *server.Config) { c.Forked = forked })
	open := func(i int) *connect.BidiStreamForClientSimple[exonodev1.AppendStreamRequest, exonodev1.AppendStreamResponse] {
		stream, err := r.ledger().AppendStream(t.Context())
		if err == nil {
			t.Cleanup(func() { _, _ = stream.CloseRequest(), stream.CloseResponse() })
			err = stream.Send(&exonodev1.AppendStreamRequest{Events: []*exonodev1.Event{event(i)}})
		}
		if err != nil {
			t.Fatal(err)
		}
		return stream
	}
	idle := open(0)
	if _, err := idle.Receive(); err != nil {
		t.Fatal(err)
	}
	watch, err := r.ledger().Watch(t.Context(), &exonodev1.WatchRequest{SequenceFrom: 100})
	if err != nil || !watch.Receive() {
		t.Fatal("the watch did not start: ", err)
	}
	defer watch.Close()
	events, err := r.http.Get(r.url + "/v1/watch?from=100")
	if err != nil {
		t.Fatal(err)
	}
	defer events.Body.Close()
	r.node.SetHooks(servertest.Hooks{Hold: make(chan struct{}), Submit: func(nodeapi.Caller, []chain.Event) error {
		submitted <- struct{}{}
		return nil
	}})
	busy, appended := open(1), make(chan error, 1)
	go func() {
		_, err := r.ledger().Append(t.Context(), &exonodev1.AppendRequest{Event: event(2)})
		appended <- err
	}()
	<-submitted
	<-submitted

	close(forked)
	wantCode(t, <-appended, api.UnknownOutcome)
	_, err = busy.Receive()
	wantCode(t, err, api.UnknownOutcome)
	if _, err := idle.Receive(); err == nil || !api.FromConnect(err).Code.Retryable() {
		t.Errorf("the idle stream ended with %v", err)
	}
	if watch.Receive() || watch.Err() == nil || !api.FromConnect(watch.Err()).Code.Retryable() {
		t.Errorf("the watch ended with %v", watch.Err())
	}
	if text, err := io.ReadAll(events.Body); err != nil || !strings.Contains(string(text), "event: error") {
		t.Errorf("the server-sent events ended with %q, %v", text, err)
	}
}

// TestForkEndsUpgradesAndPosts does the same for a framed connection and a plain request.
func TestForkEndsUpgradesAndPosts(t *testing.T) {
	var forked chan struct{}
	inBubble(t, func(c *server.Config) {
		node := servertest.New()
		node.SetHooks(servertest.Hooks{Hold: make(chan struct{})})
		forked = make(chan struct{})
		c.Node, c.Forked = node, forked
	}, func(t *testing.T, l pipes) {
		u, plain := upgrade(t, l, ""), l.dial()
		defer plain.Close()
		u.send(1)
		body := strings.Replace(artifact, "%d", "2", 1)
		if _, err := io.WriteString(plain, head(len(body))+body); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		close(forked)
		u.ends(api.UnknownOutcome)
		if got := status(t, bufio.NewReader(plain)); got != http.StatusServiceUnavailable {
			t.Errorf("the plain request ended with status %d", got)
		}
	})
}
