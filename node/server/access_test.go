package server_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/exonode/exonode/api"
	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/node/server"
	"github.com/exonode/exonode/node/server/servertest"
)

const everyRole = "reader submitter auditor emergency approver operator legislator judge"

// matrix lists the roles that may use each call and route if they are unrestricted. "public"
// requires no identification.
var matrix = map[string]string{
	"GET /v1/hooks":      "operator",
	"POST /v1/debug":     "operator",
	"POST /v1/secret":    "operator",
	"POST /v1/node-key":  "operator",
	"POST /v1/log-level": "operator",
	"POST /v1/backup":    "auditor",

	"POST /v1/backup/verification": "auditor",

	"GET /v1/policy":                     everyRole,
	"POST /v1/policy/check":              everyRole,
	"POST /v1/policy/try":                "reader auditor approver operator legislator judge",
	"GET /v1/entries/{sequence}/verdict": everyRole,

	"POST /v1/deletion-preview":            everyRole,
	"POST /v1/policy/retain":               everyRole,
	"GET /v1/retention":                    everyRole,
	"GET /v1/entries/{sequence}/retention": "reader auditor approver operator legislator judge",

	"GET /v1/calls":    everyRole,
	"GET /v1/sessions": everyRole,

	"GET /v1/lab":          everyRole,
	"GET /v1/lab/scenario": everyRole,
	"POST /v1/lab/actions": "operator",
	"POST /v1/lab/probes":  "operator",

	"/exonode.v1.LedgerService/Append":               "submitter",
	"/exonode.v1.LedgerService/AppendBatch":          "submitter",
	"/exonode.v1.LedgerService/AppendStream":         "submitter",
	"/exonode.v1.LedgerService/Get":                  "reader auditor approver operator legislator judge",
	"/exonode.v1.LedgerService/Lookup":               "reader auditor approver operator legislator judge",
	"/exonode.v1.LedgerService/List":                 "reader auditor approver operator legislator judge",
	"/exonode.v1.LedgerService/Watch":                "reader auditor approver operator legislator judge",
	"/exonode.v1.LedgerService/Head":                 everyRole,
	"/exonode.v1.LedgerService/GetInclusionProof":    everyRole,
	"/exonode.v1.LedgerService/GetConsistencyProof":  everyRole,
	"/exonode.v1.LedgerService/GetCheckpoint":        everyRole,
	"/exonode.v1.LedgerService/GetTrustPolicy":       everyRole,
	"/exonode.v1.ClusterService/Status":              everyRole,
	"/exonode.v1.ClusterService/Members":             everyRole,
	"/exonode.v1.ClusterService/Remove":              "operator",
	"/exonode.v1.ClusterService/Leave":               "operator",
	"/exonode.v1.ClusterService/RotateLogKey":        "operator",
	"/exonode.v1.ClusterService/Transfer":            "operator",
	"/exonode.v1.ClusterService/Promote":             "operator",
	"/exonode.v1.ClusterService/Scrub":               "operator",
	"/exonode.v1.ArchiveService/RefillArchive":       "operator",
	"/exonode.v1.CatalogService/ListKinds":           everyRole,
	"/exonode.v1.CatalogService/RegisterKind":        "operator",
	"/exonode.v1.CatalogService/RetireKind":          "operator",
	"/exonode.v1.AccessService/WhoAmI":               everyRole + " nobody",
	"/exonode.v1.AccessService/ListPrincipals":       "auditor approver operator legislator judge",
	"/exonode.v1.AccessService/Grant":                "operator",
	"/exonode.v1.AccessService/Revoke":               everyRole,
	"/exonode.v1.AccessService/IssueToken":           "operator judge",
	"/exonode.v1.AccessService/RevokeToken":          everyRole + " nobody",
	"/exonode.v1.AccessService/RegisterKey":          everyRole + " nobody",
	"/exonode.v1.AccessService/RevokeKey":            everyRole,
	"/exonode.v1.SignInService/ListProviders":        "public",
	"/exonode.v1.SignInService/SignIn":               "public",
	"/exonode.v1.AccessService/Suspend":              "judge",
	"/exonode.v1.AccessService/Restore":              "judge",
	"/exonode.v1.AccessService/LockOut":              "operator judge",
	"/exonode.v1.GovernanceService/ListRequests":     everyRole,
	"/exonode.v1.GovernanceService/GetRequest":       everyRole,
	"/exonode.v1.GovernanceService/GetRequested":     everyRole,
	"/exonode.v1.GovernanceService/DescribeRequest":  everyRole,
	"/exonode.v1.GovernanceService/Decide":           everyRole,
	"/exonode.v1.GovernanceService/Withdraw":         everyRole,
	"/exonode.v1.GovernanceService/Veto":             "judge",
	"/exonode.v1.GovernanceService/Authorize":        "submitter",
	"/exonode.v1.GovernanceService/ListPermits":      everyRole,
	"/exonode.v1.GovernanceService/DeclareEmergency": "emergency",
	"/exonode.v1.GovernanceService/ListReviews":      everyRole,
	"/exonode.v1.GovernanceService/CloseReview":      "judge",
	"/exonode.v1.PolicyService/GetPolicy":            everyRole,
	"/exonode.v1.PolicyService/Amend":                "legislator",
	"/exonode.v1.RedactionService/Redact":            "operator",
	"/exonode.v1.RedactionService/GetPurge":          "auditor approver operator legislator judge",
	"/exonode.v1.RedactionService/PlaceHold":         "operator judge",
	"/exonode.v1.RedactionService/AddHold":           "operator judge",
	"/exonode.v1.RedactionService/ReleaseHold":       "judge",
	"/exonode.v1.RedactionService/ResumeExpiry":      "operator",
	"/exonode.v1.RedactionService/RecordLoss":        "operator",
	"/exonode.v1.RedactionService/ListHolds":         "auditor approver operator legislator judge",

	"/grpc.reflection.v1.ServerReflection/ServerReflectionInfo":      everyRole,
	"/grpc.reflection.v1alpha.ServerReflection/ServerReflectionInfo": everyRole,

	"POST /v1/logs": "submitter",
	"/opentelemetry.proto.collector.logs.v1.LogsService/Export": "submitter",
	"POST /v1/events":                          "submitter",
	"POST /v1/permits":                         "submitter",
	"POST /v1/permits/{sequence}/outcome":      "submitter",
	"GET /v1/permits":                          everyRole,
	"POST /v1/erasures":                        "operator",
	"POST /v1/erasure-preview":                 "operator",
	"GET /v1/erasures/{sequence}":              everyRole,
	"GET /v1/erasures/{sequence}/confirmation": everyRole,
	"POST /v1/append":                          "public", // it refuses after the upgrade: see TestFramedCallers
	"POST /v1/hooks/{name}":                    "public", // each hook identifies its senders: see TestHookCallers
	"GET /v1/hooks/{name}":                     "public",
	"OPTIONS /v1/events":                       "submitter",
	"GET /v1/extract":                          "reader auditor approver operator legislator judge",
	"POST /v1/extract":                         "reader auditor approver operator legislator judge",
	"GET /v1/names":                            "reader auditor approver operator legislator judge",
	"GET /v1/erasures":                         "auditor approver operator legislator judge",
	"GET /v1/histogram":                        "reader auditor approver operator legislator judge",
	"GET /v1/entries":                          "reader auditor approver operator legislator judge",
	"GET /v1/entries/{sequence}":               "reader auditor approver operator legislator judge",
	"GET /v1/watch":                            "reader auditor approver operator legislator judge",
	"GET /v1/lookup":                           "reader auditor approver operator legislator judge",
	"GET /v1/entries/{sequence}/receipt":       "reader auditor approver operator legislator judge",
	"GET /v1/health":                           everyRole,
	"POST /v1/health":                          everyRole,
	"GET /v1/activity":                         everyRole,
	"GET /v1/head":                             everyRole,
	"GET /v1/status":                           everyRole,
	"GET /checkpoint":                          everyRole,
	"GET /tile/":                               "auditor",
	"POST /witness/add-checkpoint":             "public",
	"GET /metrics":                             "public",
	"GET /livez":                               "public",
	"GET /openapi.json":                        "public",
	"GET /openapi.yaml":                        "public",
	"GET /readyz":                              "public",
	"/grpc.health.v1.Health/Check":             "public",
	"/grpc.health.v1.Health/Watch":             "public",
	"/grpc.health.v1.Health/List":              "public",
}

// unrestricted lists the calls that require an unrestricted role. For the others, a role in one
// workspace is enough to pass authorization, and each entry or change is checked.
var unrestricted = []string{"/activity", "GET /v1/hooks", "GetPurge", "/backup", "/backup/verification", "/debug", "/log-level", "/node-key", "/secret", "/lab/actions", "/lab/probes", "Remove", "Leave", "RotateLogKey", "Transfer", "Promote", "Scrub", "RefillArchive", "RegisterKind", "RetireKind", "/tile/", "Redact", "AddHold", "PlaceHold", "ReleaseHold", "ResumeExpiry", "RecordLoss", "LockOut", "POST /v1/erasures", "GET /v1/erasures", "/erasure-preview"}

// acting lists the calls that a principal may make while it is suspended from everything. They
// change something, and the node decides which changes are still allowed, or they tell the
// principal that it is suspended. It can't read anything else.
var acting = []string{
	"/WhoAmI", "/Append", "/AppendBatch", "/AppendStream", "/v1/events", "/v1/logs", "/Export",
	"/Grant", "/Revoke", "/IssueToken", "/RevokeToken", "/RegisterKey", "/RevokeKey", "/Suspend", "/Restore",
	"/Decide", "/Withdraw", "/Veto", "/Authorize", "/DeclareEmergency", "/CloseReview", "/Amend", "POST /v1/permits", "/outcome",
}

// guard is an Access for which a token's text, or the name in a certificate, is the principal:
// "role" or "role@workspace". It refuses "expired" and "revoked".
type guard struct {
	mu      sync.Mutex // guards the fields below
	refused []string
	shown   []string // principals, each with the ID of an event that it was shown
	revoked string   // a principal whose token is revoked
	stopped string   // a principal that is suspended from everything
	// deciders may decide requests, by sequence.
	deciders map[uint64][]string
}

func (*guard) Open() bool { return false }

func (g *guard) Identify(token nodeapi.Secret) (nodeapi.Caller, error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	name := string(token)
	if c := token.Certificate(); c != nil {
		name = c.Subject.CommonName
	}
	switch name {
	case "", "expired", "revoked", g.revoked:
		return nodeapi.Caller{}, &api.Error{Code: api.Unauthorized, Message: "the token is " + name}
	default:
		return nodeapi.Caller{Principal: name, Credential: "token:test", Token: token}, nil
	}
}

func (g *guard) Rights() server.Rights { return g }

func (*guard) Has(principal string, role gates.Role) bool {
	name, _, _ := strings.Cut(principal, "@")
	name, _, _ = strings.Cut(name, "!")
	return name == string(role)
}

func (g *guard) Holds(principal string, role gates.Role, workspace, _, _ string) bool {
	_, only, scoped := strings.Cut(principal, "@")
	return g.Has(principal, role) && (!scoped || only == workspace) && g.Stopped(principal, workspace, "") == nil
}

func (g *guard) BranchFor(r *gates.Request, principal string) (gates.Branch, error) {
	if !slices.Contains(g.deciders[r.Sequence], principal) {
		return "", gates.ErrNotApprover
	}
	return gates.Executive, nil
}

func (*guard) Barred(principal string, _ gates.Role, _, _, _ string) error {
	if principal == "suspended" {
		return errors.New("the principal is suspended")
	}
	return nil
}

// Stopped and Curbed treat "role!" as suspended from everything, and "role!workspace" from one
// workspace.
func (g *guard) Stopped(principal, workspace, _ string) error {
	g.mu.Lock()
	stopped := g.stopped != "" && g.stopped == principal
	g.mu.Unlock()
	if _, from, ok := strings.Cut(principal, "!"); stopped || ok && (from == "" || from == workspace) {
		return errors.New("the principal is suspended")
	}
	return nil
}

func (g *guard) Curbed(principal string) error {
	_, from, _ := strings.Cut(principal, "!")
	return g.Stopped(principal, from, "")
}

func (g *guard) RecordUnauthorized(caller nodeapi.Caller, remote string, err error) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.refused = append(g.refused, fmt.Sprintf("%s from %s", caller.Principal, remote))
	return err
}

func (g *guard) RecordDroppedLogs(caller nodeapi.Caller, protocol string, code api.Code, count int) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.refused = append(g.refused, fmt.Sprintf("%s: %d %s %s", caller.Principal, count, protocol, code))
}

func (*guard) Searched(_, _ string) {}

func (g *guard) Shown(principal string, header []byte, about func(*chain.Header) string) {
	h, err := chain.DecodeHeader(header)
	if err != nil {
		panic(err) // the header comes from the node
	}
	what := principal + " " + h.ID
	if workspace := about(&h); workspace != h.Workspace {
		what += ", about " + workspace
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.shown = append(g.shown, what)
}

// newCall explains the steps for a call that authorization or this test doesn't know.
const newCall = `%[1]s is served, but needs or matrix has no entry for it.
1. In node/server/access.go, add its requirement to needs. Without it, a cluster with principals refuses every caller.
	%[1]q: operates, // for example; the type need explains the fields
2. In node/server/access_test.go, add the roles that may make the call to matrix.
	%[1]q: "operator",
3. In the same file, add %[2]q to one list, or to neither:
	unrestricted, if its need has everywhere, as operates does
	acting, if its need has acts, but not everywhere`

// TestAccessMatrix tries every call and route with every role and without identification, by token
// and by certificate. With -short, it repeats only every seventh request by certificate.
func TestAccessMatrix(t *testing.T) {
	s, err := server.New(server.Config{Node: servertest.New(), Access: new(guard)})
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
		if pattern == "/" {
			continue // leads to the guarded routes
		}
		service := strings.Trim(pattern, "/")
		if list := methods[protoreflect.FullName(service)]; list != nil {
			for name := range list {
				routes = append(routes, pattern+name)
			}
			continue
		}
		routes = append(routes, pattern)
	}
	for path := range matrix {
		if !slices.Contains(routes, path) {
			t.Errorf("the matrix has %s, which is not served: remove it, or register its service in routes.go", path)
		}
	}
	r, with := start(t, func(c *server.Config) { c.Access = new(guard) }), showing(t)
	asked := 0
	for _, path := range routes {
		want, ok := matrix[path]
		if !ok || !server.HasNeed(path) && want != "public" {
			t.Errorf(newCall, path, path[strings.LastIndex(path, "/"):])
			continue
		}
		var asks func(r *rig, token string) bool
		if _, name, isCall := strings.Cut(strings.TrimPrefix(path, "/"), "/"); isCall && strings.Contains(path, ".v1") {
			service, _, _ := strings.Cut(strings.TrimPrefix(path, "/"), "/")
			asks = func(r *rig, token string) bool {
				return r.call(t, path, methods[protoreflect.FullName(service)][name], token)
			}
		} else {
			asks = func(r *rig, token string) bool { return r.route(t, path, token) }
		}
		ask := func(who string) bool {
			allowed := asks(r, who)
			if asked++; testing.Short() && asked%7 != 0 {
				return allowed
			}
			if got := asks(with(who), ""); got != allowed {
				t.Errorf("%s as %q: allowed %t by a token, %t by a certificate", path, who, allowed, got)
			}
			return allowed
		}
		for _, who := range append(strings.Fields(everyRole), "nobody", "", "expired", "revoked") {
			allowed := want == "public" || slices.Contains(strings.Fields(want), who)
			if got := ask(who); got != allowed {
				t.Errorf("%s as %q: allowed %t, want %t: its roles in needs (access.go) and in matrix (access_test.go) must agree", path, who, got, allowed)
			}
			if !allowed || want == "public" {
				continue
			}
			if got := ask(who + "!"); got != slices.ContainsFunc(acting, func(name string) bool { return strings.HasSuffix(path, name) }) {
				t.Errorf("%s as a suspended %s: allowed %t: acting (access_test.go) must list it exactly if its need has acts, but not everywhere", path, who, got)
			}
			everywhere := slices.ContainsFunc(unrestricted, func(end string) bool { return strings.HasSuffix(path, end) })
			if got := ask(who + "@w"); got == everywhere {
				t.Errorf("%s as %s of one workspace: allowed %t: unrestricted (access_test.go) must list it exactly if its need has everywhere", path, who, got)
			}
		}
	}
}

// methodsOf returns the stream type of every method of every service that this program knows.
func methodsOf(t *testing.T) map[protoreflect.FullName]map[string]connect.StreamType {
	t.Helper()
	services := map[protoreflect.FullName]map[string]connect.StreamType{
		"grpc.reflection.v1.ServerReflection":               {"ServerReflectionInfo": connect.StreamTypeBidi},
		"grpc.reflection.v1alpha.ServerReflection":          {"ServerReflectionInfo": connect.StreamTypeBidi},
		"opentelemetry.proto.collector.logs.v1.LogsService": {"Export": connect.StreamTypeUnary},
		"grpc.health.v1.Health":                             {"Check": connect.StreamTypeUnary, "Watch": connect.StreamTypeServer, "List": connect.StreamTypeUnary},
	}
	protoregistry.GlobalFiles.RangeFilesByPackage("exonode.v1", func(f protoreflect.FileDescriptor) bool {
		for i := range f.Services().Len() {
			s := f.Services().Get(i)
			list := make(map[string]connect.StreamType)
			for j := range s.Methods().Len() {
				m := s.Methods().Get(j)
				kind := connect.StreamTypeUnary
				if m.IsStreamingClient() {
					kind |= connect.StreamTypeClient
				}
				if m.IsStreamingServer() {
					kind |= connect.StreamTypeServer
				}
				list[string(m.Name())] = kind
			}
			services[s.FullName()] = list
		}
		return true
	})
	return services
}

// call reports whether a call with an empty message gets past authorization.
func (r *rig) call(t *testing.T, path string, kind connect.StreamType, token string) bool {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	client := connect.NewClient[emptypb.Empty, emptypb.Empty](r.http, r.url+path)
	var err error
	switch kind {
	case connect.StreamTypeUnary:
		req := connect.NewRequest(&emptypb.Empty{})
		authorizeAs(req.Header(), token)
		_, err = client.CallUnary(ctx, req)
	case connect.StreamTypeServer:
		req := connect.NewRequest(&emptypb.Empty{})
		authorizeAs(req.Header(), token)
		var stream *connect.ServerStreamForClient[emptypb.Empty]
		if stream, err = client.CallServerStream(ctx, req); err == nil {
			stream.Receive()
			err = stream.Err()
			cancel()
			_ = stream.Close() // canceled
		}
	default:
		stream := client.CallBidiStream(ctx)
		authorizeAs(stream.RequestHeader(), token)
		_ = stream.Send(nil) // the error shows when receiving
		_ = stream.CloseRequest()
		_, err = stream.Receive()
		_ = stream.CloseResponse()
	}
	if err == nil || errors.Is(err, io.EOF) {
		return true
	}
	e := api.FromConnect(err)
	return e.Code != api.Unauthorized || e.Message == hidden
}

// hidden is the error of a call that passed authorization, for an entry that the caller may not
// read.
const hidden = "you are not allowed to read this entry"

func authorizeAs(h http.Header, token string) {
	if token != "" {
		h.Set("Authorization", "Bearer "+token)
	}
}

// route reports whether a request to a route gets past authorization.
func (r *rig) route(t *testing.T, pattern, token string) bool {
	t.Helper()
	method, path, ok := strings.Cut(pattern, " ")
	if !ok {
		method, path = http.MethodGet, pattern
	}
	path = strings.NewReplacer("{sequence}", "0", "/tile/", "/tile/entries/000", "/v1/watch", "/v1/watch?from=x").Replace(path)
	header := make(http.Header)
	authorizeAs(header, token)
	res, text := r.do(t, method, path, map[string]string{"Authorization": header.Get("Authorization")}, nil)
	ours := strings.Contains(text, `"unauthorized"`) || path == "/v1/logs" // OTLP has its own form of errors
	return res.StatusCode != http.StatusForbidden && res.StatusCode != http.StatusUnauthorized || !ours || strings.Contains(text, hidden)
}

// TestReadsAreFiltered checks that callers see exactly the entries that they may read, whichever
// call they use.
func TestReadsAreFiltered(t *testing.T) {
	g := new(guard)
	r := start(t, func(c *server.Config) { c.Access = g })
	r.node.Ledger().Decide(func(e chain.Event) *chain.Verdict {
		if e.ID == "e3" {
			return &chain.Verdict{Gate: "agent.spawn", Decision: chain.Deny}
		}
		return nil
	})
	as := func(who string) connect.ClientOption {
		return connect.WithInterceptors(connect.UnaryInterceptorFunc(func(next connect.UnaryFunc) connect.UnaryFunc {
			return func(ctx context.Context, req connect.AnyRequest) (connect.AnyResponse, error) {
				req.Header().Set("Authorization", "bearer "+who)
				return next(ctx, req)
			}
		}))
	}
	for i, workspace := range []string{"a", "b", "a", "b"} { // entries 1 to 4; entry 3 records a denial in workspace a
		e := event(i + 1)
		e.Workspace = workspace
		if _, err := r.ledger(as("submitter")).Append(t.Context(), &exonodev1.AppendRequest{Event: e}); err != nil && i != 2 {
			t.Fatal(err)
		}
	}
	for who, want := range map[string][]uint64{
		"auditor": {0, 1, 2, 3, 4}, "reader": {1, 2, 3, 4}, "reader@a": {1, 3}, "reader@b": {2, 4}, "reader@c": nil, "judge": {0, 3}, "judge@a": nil, "auditor!a": {0, 2, 4}, "reader!a": {2, 4},
	} {
		res, err := r.ledger(as(who)).List(t.Context(), &exonodev1.ListRequest{})
		if err != nil {
			t.Fatal(err)
		}
		var got []uint64
		for _, e := range res.GetEntries() {
			got = append(got, e.GetSequence())
		}
		if !slices.Equal(got, want) {
			t.Errorf("%s lists %v, want %v", who, got, want)
		}
		for seq := range uint64(5) {
			_, err := r.ledger(as(who)).Get(t.Context(), &exonodev1.GetRequest{Sequence: seq})
			if slices.Contains(want, seq) != (err == nil) {
				t.Errorf("%s gets entry %d: %v", who, seq, err)
			}
		}
	}
	for who, told := range map[string]bool{"reader!a": true, "reader!b": false, "auditor!a": true} {
		_, err := r.ledger(as(who)).List(t.Context(), &exonodev1.ListRequest{Filter: &exonodev1.Filter{Workspace: "a"}})
		if connect.CodeOf(err) == connect.CodePermissionDenied != told || told && !strings.Contains(err.Error(), "suspended") {
			t.Errorf("%s lists workspace a: %v", who, err)
		}
	}
	if _, err := r.ledger(as("reader@a")).Lookup(t.Context(), &exonodev1.LookupRequest{Workspace: "b", Source: "test", Id: "e2"}); err == nil {
		t.Error("a lookup shows an entry of another workspace")
	}
	if res, _ := r.do(t, "GET", "/tile/entries/000.p/5", map[string]string{"Authorization": "Bearer auditor"}, nil); !strings.HasPrefix(res.Header.Get("Cache-Control"), "private") {
		t.Errorf("caches may keep a bundle for everybody: %q", res.Header.Get("Cache-Control"))
	}
	watcher, err := client.New(client.Config{Addresses: []string{r.url}, Token: func(context.Context) (string, error) { return "reader@a", nil }})
	if err != nil {
		t.Fatal(err)
	}
	defer watcher.Close()
	var seen []uint64
	for e, err := range watcher.Watch(t.Context(), client.WatchQuery{}) {
		if err != nil {
			t.Fatalf("a watch that leaves entries out: %v", err)
		}
		if seen = append(seen, e.Sequence); len(seen) == 2 {
			break
		}
	}
	if !slices.Equal(seen, []uint64{1, 3}) {
		t.Errorf("watched %v", seen)
	}
	if len(g.refused) != 0 {
		t.Errorf("refused %v", g.refused)
	}
	if _, err := r.ledger().Head(t.Context(), &exonodev1.HeadRequest{}); api.FromConnect(err).Code != api.Unauthorized || len(g.refused) != 1 || g.refused[0] != " from 127.0.0.1" {
		t.Errorf("%v; refused %q", err, g.refused)
	}
}

// TestEndedRequestsAreShown checks that the readers of an event can see how its request ended.
// Other callers can't, and only auditors see entries that are about no request. Access must learn
// the workspace of the event.
func TestEndedRequestsAreShown(t *testing.T) {
	g := new(guard)
	r := start(t, func(c *server.Config) { c.Access = g })
	r.node.Ledger().Decide(func(chain.Event) *chain.Verdict { return &chain.Verdict{Gate: "agent.spawn", Decision: chain.Escalate} })
	for i, by := range []struct {
		kind    string
		payload func(request uint64) any
	}{
		{catalog.KindGovernanceReject, func(n uint64) any { return catalog.GovernanceReject{RequestSeq: int64(n)} }},
		{catalog.KindGovernanceWithdraw, func(n uint64) any { return catalog.GovernanceWithdraw{RequestSeq: int64(n)} }},
		{catalog.KindGovernanceExpire, func(n uint64) any { return catalog.GovernanceExpire{RequestSeq: int64(n)} }},
		{catalog.KindGovernanceVeto, func(n uint64) any { return catalog.GovernanceVeto{Target: fmt.Sprint(n)} }},
		{catalog.KindChainRedact, func(n uint64) any { return catalog.ChainRedact{TargetSeq: int64(n)} }},
	} {
		e := chain.Event{Workspace: "a", Source: "test", ID: fmt.Sprint(i), Kind: "agent.spawn", Payload: []byte("{}"), ContentType: "application/json"}
		pending, err := r.node.Submit(t.Context(), nodeapi.Caller{Principal: "x"}, []chain.Event{e})
		if err != nil {
			t.Fatal(err)
		}
		acks, err := pending.Wait(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		end := r.node.Ledger().End(e.Key(), by.kind, by.payload(acks[0].Sequence))
		of := r.node.Ledger().End(chain.Key{}, by.kind, by.payload(0)) // about no request
		for who, want := range map[string]int{"reader": http.StatusOK, "reader@a": http.StatusOK, "reader@b": http.StatusForbidden, "auditor": http.StatusOK} {
			as := map[string]string{"Authorization": "Bearer " + who}
			res, text := r.do(t, "GET", "/v1/lookup?workspace=a&source=test&id="+e.ID, as, nil)
			if res.StatusCode != want || want == http.StatusOK && !strings.Contains(text, fmt.Sprintf(`"sequence":%d`, end)) {
				t.Errorf("%s by %s: %s %s", by.kind, who, res.Status, text)
			}
			g.mu.Lock()
			if told := len(g.shown) > 0 && strings.HasSuffix(g.shown[0], ", about a"); told != (want == http.StatusOK) {
				t.Errorf("%s by %s: told of %q", by.kind, who, g.shown)
			}
			g.shown = nil
			g.mu.Unlock()
			if res, text := r.do(t, "GET", fmt.Sprintf("/v1/entries/%d", of), as, nil); (res.StatusCode == http.StatusOK) != (who == "auditor") {
				t.Errorf("%s of no request, by %s: %s %s", by.kind, who, res.Status, text)
			}
			g.mu.Lock()
			g.shown = nil
			g.mu.Unlock()
		}
	}
}

// TestReadsAreTold checks that Access learns who read which entry, whichever call is used. It must
// not be told of entries that weren't shown.
func TestReadsAreTold(t *testing.T) {
	g := new(guard)
	r := start(t, func(c *server.Config) { c.Access = g })
	for i, workspace := range []string{"a", "b", "a"} {
		e := event(i + 1)
		e.Workspace = workspace
		if _, err := r.node.Submit(t.Context(), nodeapi.Caller{Principal: "x"}, []chain.Event{{
			Workspace: workspace, Source: "test", ID: e.GetId(), Kind: "agent.spawn", Payload: []byte("{}"), ContentType: "application/json",
		}}); err != nil {
			t.Fatal(err)
		}
	}
	for _, test := range []struct {
		who, path string
		want      []string
	}{
		{"reader@a", "/v1/entries/1", []string{"reader@a e1"}},
		{"reader@a", "/v1/entries/2", nil}, // it is refused
		{"reader@a", "/v1/lookup?workspace=a&source=test&id=e3", []string{"reader@a e3"}},
		{"reader@a", "/v1/entries", []string{"reader@a e1", "reader@a e3"}},
		{"reader", "/v1/entries?limit=1", []string{"reader e1"}},
		{"auditor", "/v1/entries?from=1", []string{"auditor e1", "auditor e2", "auditor e3"}},
		{"auditor", "/tile/entries/000.p/3", []string{"auditor 0", "auditor e1", "auditor e2"}},
	} {
		g.mu.Lock()
		g.shown = nil
		g.mu.Unlock()
		res, text := r.do(t, "GET", test.path, map[string]string{"Authorization": "Bearer " + test.who}, nil)
		g.mu.Lock()
		if !slices.Equal(g.shown, test.want) {
			t.Errorf("%s of %s: told of %v, want %v; %s %.200s", test.path, test.who, g.shown, test.want, res.Status, text)
		}
		g.mu.Unlock()
	}
}

// TestRevokedDuringWatch checks that a watch ends when its token is revoked, or when its caller is
// suspended.
func TestRevokedDuringWatch(t *testing.T) {
	revoke := func(g *guard) { g.revoked = "reader" }
	t.Run("revoked", func(t *testing.T) { endsWatch(t, "", revoke) })
	t.Run("revoked, without a match", func(t *testing.T) { endsWatch(t, "nothing", revoke) })
	t.Run("suspended", func(t *testing.T) { endsWatch(t, "", func(g *guard) { g.stopped = "reader" }) })
}

func endsWatch(t *testing.T, subject string, by func(*guard)) {
	g := new(guard)
	r := start(t, func(c *server.Config) { c.Access = g })
	client := connect.NewClient[exonodev1.WatchRequest, exonodev1.WatchResponse](r.http, r.url+"/exonode.v1.LedgerService/Watch")
	req := connect.NewRequest(&exonodev1.WatchRequest{NewOnly: true, Filter: &exonodev1.Filter{Subject: subject}, Heartbeat: durationpb.New(100 * time.Millisecond)})
	authorizeAs(req.Header(), "reader")
	stream, err := client.CallServerStream(t.Context(), req)
	if err != nil || !stream.Receive() {
		t.Fatal(err, stream.Err())
	}
	g.mu.Lock()
	by(g)
	g.mu.Unlock()
	if _, err := r.node.Submit(t.Context(), nodeapi.Caller{Principal: "a"}, []chain.Event{{Workspace: "w", Source: "s", ID: "1", Kind: "agent.spawn", Payload: []byte("{}"), ContentType: "application/json"}}); err != nil {
		t.Fatal(err)
	}
	for stream.Receive() {
		if len(stream.Msg().GetEntries()) > 0 {
			t.Fatal("it sees what comes after")
		}
	}
	if api.FromConnect(stream.Err()).Code != api.Unauthorized {
		t.Errorf("ended with %v", stream.Err())
	}
	if err := stream.Close(); err != nil {
		t.Error(err)
	}
}

// TestRevokedDuringStream checks that events sent before the token is revoked are answered. The
// next event must end the stream, and must not commit.
func TestRevokedDuringStream(t *testing.T) {
	g := new(guard)
	r := start(t, func(c *server.Config) { c.Access = g })
	client := connect.NewClient[exonodev1.AppendStreamRequest, exonodev1.AppendStreamResponse](r.http, r.url+"/exonode.v1.LedgerService/AppendStream")
	stream := client.CallBidiStream(t.Context())
	authorizeAs(stream.RequestHeader(), "submitter")
	send := func(i int) (*exonodev1.AppendStreamResponse, error) {
		if err := stream.Send(&exonodev1.AppendStreamRequest{Events: []*exonodev1.Event{event(i)}}); err != nil {
			t.Fatal(err)
		}
		return stream.Receive()
	}
	if res, err := send(0); err != nil || res.GetAcks()[0].GetError() != nil {
		t.Fatal(res, err)
	}
	before := len(r.node.Ledger().Records())
	g.mu.Lock()
	g.revoked = "submitter"
	g.mu.Unlock()
	if res, err := send(1); err == nil || api.FromConnect(err).Code != api.Unauthorized {
		t.Errorf("%v, %v", res, err)
	}
	if n := len(r.node.Ledger().Records()); n != before {
		t.Errorf("%d entries, want %d", n, before)
	}
	_ = stream.CloseRequest()
	_ = stream.CloseResponse()
}

// TestSecretDoesNotPrint checks that no format verb prints a caller's secret.
func TestSecretDoesNotPrint(t *testing.T) {
	caller := nodeapi.Caller{Principal: "a", Token: "exo_s3cret"}
	for _, format := range []string{"%v", "%+v", "%#v", "%s", "%q", "%x"} {
		if text := fmt.Sprintf(format, caller); strings.Contains(text, "s3cret") || strings.Contains(text, "733363726574") {
			t.Errorf("%s prints %s", format, text)
		}
	}
}

// TestSuspendedIsToldSo checks that a suspended principal is told of the suspension, and not
// advised to ask for a role.
func TestSuspendedIsToldSo(t *testing.T) {
	r := start(t, func(c *server.Config) { c.Access = new(guard) })
	for who, want := range map[string]string{"suspended": "the principal is suspended", "reader": "reader lacks a role for this call"} {
		header := map[string]string{"Authorization": "Bearer " + who, "Content-Type": "application/json"}
		if _, text := r.do(t, "POST", "/exonode.v1.ClusterService/Transfer", header, strings.NewReader("{}")); !strings.Contains(text, want) {
			t.Errorf("%s is told %s", who, text)
		}
	}
}

// TestWhoDecidesSees checks that principals who may decide a request can see its event, whatever
// else they may read. They must see no other event, and Access must be told as for any other read.
func TestWhoDecidesSees(t *testing.T) {
	g := new(guard)
	r, node := startFolding(t, g)
	var requests [2]uint64
	for i := range requests {
		requests[i], _ = node.fold("a", catalog.AgentKill{})
	}
	if n := len(node.View().Gates().Requests()); n != 2 {
		t.Fatalf("%d requests wait", n)
	}
	g.deciders = map[uint64][]string{requests[0]: {"approver@a", "submitter@a"}}
	r.node.Ledger().Decide(func(chain.Event) *chain.Verdict { return &chain.Verdict{Gate: "agent.spawn", Decision: chain.Escalate} })
	for i := range requests[1] { // entries with the requests' sequences
		e := chain.Event{Workspace: "a", Source: "test", ID: fmt.Sprint(i), Kind: "agent.spawn", Payload: []byte("{}"), ContentType: "application/json"}
		if _, err := r.node.Submit(t.Context(), nodeapi.Caller{Principal: "x"}, []chain.Event{e}); err != nil {
			t.Fatal(err)
		}
	}
	told := func() int {
		g.mu.Lock()
		defer g.mu.Unlock()
		n := len(g.shown)
		g.shown = nil
		return n
	}
	for who, want := range map[string][2]bool{
		"approver@a": {true, false}, "submitter@a": {true, false}, "approver@b": {}, "submitter@b": {},
		"reader@a": {true, true}, "reader@b": {}, "auditor": {true, true}, "approver": {true, true},
	} {
		for i, sees := range want {
			as := map[string]string{"Authorization": "Bearer " + who, "Content-Type": "application/json"}
			res, text := r.do(t, "POST", "/exonode.v1.GovernanceService/GetRequested", as, strings.NewReader(fmt.Sprintf(`{"sequence":%d}`, requests[i])))
			if (res.StatusCode == http.StatusOK) != sees || strings.Contains(text, `"header"`) != sees {
				t.Errorf("%s is shown request %d: %s %.200s", who, i+1, res.Status, text)
			}
			if n := told(); (n == 1) != sees {
				t.Errorf("%s is shown request %d: told of %d entries", who, i+1, n)
			}
		}
		if res, _ := r.do(t, "GET", fmt.Sprint("/v1/entries/", requests[0]), map[string]string{"Authorization": "Bearer " + who}, nil); (res.StatusCode == http.StatusOK) != want[1] {
			t.Errorf("%s gets request 1 as any other: %s", who, res.Status)
		}
		told()
	}
}
