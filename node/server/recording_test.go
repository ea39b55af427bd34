package server_test

import (
	"bytes"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/exonode/exonode/api"
	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/node/server"
	"github.com/exonode/exonode/node/server/servertest"
)

// records reports whether applications add entries with a route.
func records(route string) bool {
	withoutRole := []string{"POST /v1/append", "POST /v1/hooks/{name}"}
	return matrix[route] == "submitter" || matrix[route] == "emergency" || slices.Contains(withoutRole, route)
}

// everyRoute sends an empty request with a token to each call and route that a server has. It passes check the
// response's header, and its text with that of a gRPC error.
func (r *rig) everyRoute(t *testing.T, token string, check func(route string, header http.Header, text string)) {
	s, err := server.New(server.Config{Node: servertest.New()})
	if err != nil {
		t.Fatal(err)
	}
	guarded, public := s.Patterns()
	if err := s.Close(); err != nil {
		t.Error(err)
	}
	methods := methodsOf(t)
	var routes []string
	for _, pattern := range append(guarded, public...) {
		calls := methods[protoreflect.FullName(strings.Trim(pattern, "/"))]
		for name := range calls {
			routes = append(routes, pattern+name)
		}
		if calls == nil && pattern != "/" {
			routes = append(routes, pattern)
		}
	}
	if len(routes) != len(matrix) {
		t.Errorf("found %d routes of %d", len(routes), len(matrix))
	}
	for _, route := range routes {
		header := map[string]string{"Authorization": "Bearer " + token}
		var body io.Reader
		method, path, plain := strings.Cut(route, " ")
		if !plain {
			method, path = http.MethodPost, route
			header["Content-Type"] = "application/grpc"
			body = bytes.NewReader(make([]byte, 5)) // one empty message
		}
		res, text := r.do(t, method, strings.NewReplacer("{sequence}", "0", "{name}", "x").Replace(path), header, body)
		check(route, res.Header, text+res.Header.Get("Grpc-Message")+res.Trailer.Get("Grpc-Message"))
	}
}

// TestRehearsalRefusesEvents uses a token that the node doesn't know, like one that was issued after the backup.
func TestRehearsalRefusesEvents(t *testing.T) {
	r := start(t, func(c *server.Config) {
		c.Rehearsal = true
		c.Access = new(guard)
	})
	r.everyRoute(t, "revoked", func(route string, _ http.Header, text string) {
		want := records(route) || route == "GET /readyz"
		if refused := strings.Contains(text, "only rehearses"); refused != want {
			t.Errorf("%s: refused %t, want %t: %.200q", route, refused, want, text)
		}
	})
}

// TestRehearsalSendsCallersOn checks the answers after which clients and load balancers use another node.
func TestRehearsalSendsCallersOn(t *testing.T) {
	r := start(t, func(c *server.Config) { c.Rehearsal = true })
	for _, route := range []string{"POST /v1/events", "GET /readyz"} {
		method, path, _ := strings.Cut(route, " ")
		res, text := r.do(t, method, path, nil, nil)
		if res.StatusCode != http.StatusServiceUnavailable || !strings.Contains(text, `"not_ready"`) || !strings.Contains(text, `"rehearsal"`) {
			t.Errorf("%s: %d %s", route, res.StatusCode, text)
		}
	}
	head := connect.NewClient[exonodev1.HeadRequest, exonodev1.HeadResponse](r.http, r.url+"/exonode.v1.LedgerService/Head")
	if _, err := head.CallUnary(t.Context(), connect.NewRequest(new(exonodev1.HeadRequest))); err != nil {
		t.Errorf("Head: %v", err)
	}
	_, err := head.CallUnary(t.Context(), connect.NewRequest(&exonodev1.HeadRequest{Epoch: new(uint64), Size: 1000}))
	if err == nil || api.FromConnect(err).Reason != api.Rehearsal {
		t.Errorf("a writer checks its position: %v", err)
	}

	r.node.SetHooks(servertest.Hooks{Ready: func() error { return &api.Error{Code: api.NotReady, Message: "starting"} }})
	if _, text := r.do(t, http.MethodGet, "/readyz", nil, nil); strings.Contains(text, "rehearsal") {
		t.Errorf("a node that is starting passes for a ready rehearsal: %s", text)
	}
}

func TestResponsesNameTheHistory(t *testing.T) {
	history := api.History{Chain: chain.ID{7}, Epoch: 12}
	r := start(t, func(c *server.Config) {
		c.History = func() api.History { return history }
		c.Access = new(guard)
	})
	r.everyRoute(t, "revoked", func(route string, header http.Header, _ string) {
		if named := api.HistoryFromHeader(header.Get(api.HistoryHeader)); (named == history) != records(route) {
			t.Errorf("%s names %v", route, named)
		}
	})
}
