package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"path"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/dynamicpb"

	"github.com/exonode/exonode/api"
)

// routeCall is one HTTP request.
type routeCall struct{ method, target, contentType, body string }

func (r routeCall) String() string {
	return strings.TrimSpace(r.method + " " + r.target + " " + r.body)
}

// Each route is called without parameters, and also with these queries and bodies.
var (
	markedQueries = map[string][]string{
		"/v1/entries":                    {"limit=1000", "workspace=private-workspace", "person=" + sharedPerson, "workspace=system&limit=1000"},
		"/v1/entries/{sequence}/receipt": {"envelope=true"},
		"/v1/extract":                    {"steps=true", "workspace=acme&complete=true&steps=true", "workspace=system", "workspace=private-workspace"},
		"/v1/histogram":                  {"top=true", "actors=true", "top=true&person=" + sharedPerson},
		"/v1/lookup":                     {"workspace=private-workspace&source=private-source&id=private-id"},
		"/v1/names":                      {"of=workspace", "of=kind"},
		"/v1/watch":                      {"from=0"},
	}
	markedBodies = map[string][]string{
		"/v1/deletion-preview": {`{"release":"private-hold"}`, `{"policy":"environment: development\nretain: [{what: shop.*, for: 1 day}]"}`},
		"/v1/erasure-preview":  {`{"selection":{"person":"` + sharedPerson + `"}}`},
		"/v1/extract":          {`{"keep":[]}`},
		"/v1/policy/check":     {"environment: development"},
		"/v1/policy/try":       {"environment: production"},
	}
	// markedFields has guesses for the text fields of RPCs.
	markedFields = map[protoreflect.Name]string{
		"workspace": "private-workspace", "source": "private-source", "id": "private-id", "entries_of": "private-list",
	}
)

// plainRoute is an operation of the OpenAPI file. TestOpenAPI checks that the file has every route.
type plainRoute struct {
	method, path string
	parameters   []string
}

func (c *markedCluster) plainRoutes(t *testing.T) (all []plainRoute) {
	type parameter struct {
		Name string
		Ref  string `json:"$ref"`
	}
	var file struct {
		Paths      map[string]map[string]json.RawMessage
		Components struct{ Parameters map[string]parameter }
	}
	if err := json.Unmarshal(c.call(t, anonymous, routeCall{method: "GET", target: "/openapi.json"}), &file); err != nil {
		t.Fatal(err)
	}
	for _, name := range slices.Sorted(maps.Keys(file.Paths)) {
		for _, method := range slices.Sorted(maps.Keys(file.Paths[name])) {
			var operation struct{ Parameters []parameter }
			if json.Unmarshal(file.Paths[name][method], &operation) != nil { // the member isn't an operation
				continue
			}
			route := plainRoute{method: strings.ToUpper(method), path: name}
			for _, p := range operation.Parameters {
				if p.Ref != "" {
					p = file.Components.Parameters[path.Base(p.Ref)]
				}
				route.parameters = append(route.parameters, p.Name)
			}
			all = append(all, route)
		}
	}
	return all
}

// callsOf returns the calls of a route, for each entry if it takes one.
func (c *markedCluster) callsOf(route plainRoute) (all []routeCall) {
	paths := []string{route.path}
	if strings.Contains(route.path, "{sequence}") {
		paths = nil
		for _, seq := range c.sequences {
			paths = append(paths, strings.Replace(route.path, "{sequence}", fmt.Sprint(seq), 1))
		}
	}
	if strings.HasPrefix(route.path, "/tile/") {
		width := slices.Max(c.sequences) + 1
		paths = []string{fmt.Sprint("/tile/0/000.p/", width), fmt.Sprint("/tile/entries/000.p/", width)}
	}
	bodies := []string{""}
	if route.method == "POST" {
		bodies = append(bodies, markedBodies[route.path]...)
	}
	for _, target := range paths {
		for _, query := range append([]string{""}, markedQueries[route.path]...) {
			for _, body := range bodies {
				all = append(all, routeCall{route.method, target + "?" + query, "application/json", body})
			}
		}
	}
	return all
}

// rpcCalls returns calls of every RPC. The command tail calls Watch, and the other streams only take data.
func (c *markedCluster) rpcCalls(t *testing.T) (all []routeCall) {
	protoregistry.GlobalFiles.RangeFilesByPackage("exonode.v1", func(f protoreflect.FileDescriptor) bool {
		for i := range f.Services().Len() {
			methods := f.Services().Get(i).Methods()
			for j := range methods.Len() {
				m := methods.Get(j)
				if !m.IsStreamingClient() && !m.IsStreamingServer() {
					all = append(all, c.unaryCalls(m)...)
				} else if !slices.Contains([]protoreflect.Name{"Watch", "AppendStream", "RefillArchive"}, m.Name()) {
					t.Errorf("nothing searches the stream %s", m.Name())
				}
			}
		}
		return true
	})
	return all
}

// unaryCalls returns an empty call of an RPC, one with guesses, and one for each entry if it takes one.
func (c *markedCluster) unaryCalls(m protoreflect.MethodDescriptor) (all []routeCall) {
	request := dynamicpb.NewMessage(m.Input())
	add := func() {
		target := fmt.Sprintf("/%s/%s", m.Parent().FullName(), m.Name())
		all = append(all, routeCall{"POST", target, "application/proto", string(sure(proto.Marshal(request)))})
	}
	add()
	fields := m.Input().Fields()
	for name, guess := range markedFields {
		if f := fields.ByName(name); f != nil && f.Kind() == protoreflect.StringKind {
			request.Set(f, protoreflect.ValueOfString(guess))
		}
	}
	add()
	for _, name := range []protoreflect.Name{"sequence", "at"} {
		if f := fields.ByName(name); f != nil {
			for _, seq := range c.sequences {
				request.Set(f, protoreflect.ValueOfUint64(seq))
				add()
			}
		}
	}
	return all
}

// routesOf returns a function that calls every route and RPC as a principal. Refusals count too.
func routesOf(principal string) func(*testing.T, *markedCluster, *haul) {
	return func(t *testing.T, c *markedCluster, h *haul) {
		calls := c.rpcCalls(t)
		for _, route := range c.plainRoutes(t) {
			calls = append(calls, c.callsOf(route)...)
		}
		for _, call := range calls {
			h.add(call.String(), c.call(t, principal, call))
		}
	}
}

// collectFilteredRoutes acts as an application's server, which may read everything and builds a customer's URLs from
// variables. It calls each route that takes a workspace with acme's, and with each filter left empty.
func collectFilteredRoutes(t *testing.T, c *markedCluster, h *haul) {
	add := func(call routeCall) { h.add(call.String(), c.call(t, "operator", call)) }
	suffixes := map[string]string{"/v1/watch": "&from=0", "/v1/histogram": "&top=true", "/v1/entries": "&limit=1000"}
	for _, route := range c.plainRoutes(t) {
		if route.method != "GET" || !slices.Contains(route.parameters, "workspace") {
			continue
		}
		queries := []string{"workspace=acme", "workspace=+"}
		for _, name := range route.parameters {
			if slices.ContainsFunc(api.FilterFields(), func(f api.FilterField) bool { return f.Name == name }) {
				queries = append(queries, name+"=")
			}
		}
		for _, query := range queries {
			add(routeCall{method: "GET", target: route.path + "?" + query + suffixes[route.path]})
		}
	}
	for _, workspace := range []string{"acme", ""} {
		body := fmt.Sprintf(`{"selection":{"workspace":%q,"person":%q}}`, workspace, sharedPerson)
		add(routeCall{"POST", "/v1/erasure-preview", "application/json", body})
	}
}

// call returns the body of an answer, followed by its headers unless it is the OpenAPI file. It reads a watch up to lastKind.
func (c *markedCluster) call(t *testing.T, principal string, call routeCall) []byte {
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	req := sure(http.NewRequestWithContext(ctx, call.method, "http://"+c.node.APIAddr()+call.target, strings.NewReader(call.body)))
	if call.body != "" || strings.HasPrefix(call.target, "/exonode.") {
		req.Header.Set("Content-Type", call.contentType)
	}
	if principal != anonymous {
		req.Header.Set("Authorization", "Bearer "+c.token(principal))
	}
	res, err := http.DefaultClient.Do(req)
	if err != nil {
		t.Fatalf("%v: %v", call, err)
	}
	defer res.Body.Close()
	isWatch := res.Header.Get("Content-Type") == "text/event-stream"
	if isWatch && !strings.Contains(call.target, "from=0") { // it would wait for new entries
		return nil
	}
	var body []byte
	buffer := make([]byte, 64<<10)
	for err == nil && !(isWatch && bytes.Contains(body, []byte(`"kind":"`+lastKind+`"`))) {
		var n int
		n, err = res.Body.Read(buffer)
		body = append(body, buffer[:n]...)
	}
	if err != nil && err != io.EOF {
		t.Fatalf("%v: %v", call, err)
	}
	if call.target == "/openapi.json" {
		return body
	}
	return fmt.Appendln(body, "\n", res.Header, res.Trailer)
}
