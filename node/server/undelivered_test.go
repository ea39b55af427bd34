package server_test

import (
	"bytes"
	"context"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/proto"

	"github.com/exonode/exonode/api"
	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
	"github.com/exonode/exonode/api/exonode/v1/exonodev1connect"
	"github.com/exonode/exonode/api/framed"
	"github.com/exonode/exonode/api/intake"
	"github.com/exonode/exonode/api/mapping"
	"github.com/exonode/exonode/api/otlp"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/node/server"
	"github.com/exonode/exonode/node/server/servertest"
	"github.com/exonode/exonode/node/upkeep/undelivered"
)

// countingNode answers each event and act with one error, and keeps the refusals that the server counts.
type countingNode struct {
	*servertest.Node

	mu      sync.Mutex // guards the fields below
	answer  error
	counted []undelivered.Refusal
}

func (n *countingNode) NoteUndelivered(r undelivered.Refusal) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.counted = append(n.counted, r)
}

func (n *countingNode) err() error {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.answer
}

// counts has the node answer with a code while send runs, and describes what was counted.
func (n *countingNode) counts(code api.Code, send func()) string {
	n.mu.Lock()
	n.answer = nil
	if code != "" {
		n.answer = &api.Error{Code: code, Message: "no"}
	}
	n.counted = nil
	n.mu.Unlock()
	send()
	synctest.Wait()
	n.mu.Lock()
	defer n.mu.Unlock()
	var texts []string
	for _, r := range n.counted {
		texts = append(texts, fmt.Sprint(r.Principal, " ", r.Reason, " ", r.Events+r.Requests))
	}
	return strings.Join(texts, ", ")
}

type answers []nodeapi.Ack

func (a answers) Wait(context.Context) ([]nodeapi.Ack, error) { return a, nil }

func (n *countingNode) Submit(_ context.Context, _ nodeapi.Caller, events []chain.Event) (nodeapi.Pending, error) {
	return answers(slices.Repeat([]nodeapi.Ack{{Err: n.err()}}, len(events))), nil
}

func (n *countingNode) Authorize(context.Context, nodeapi.Caller, nodeapi.Authorization) (nodeapi.Ack, int64, error) {
	return nodeapi.Ack{}, 0, n.err()
}

func (n *countingNode) DeclareEmergency(context.Context, nodeapi.Caller, nodeapi.Emergency) (uint64, string, error) {
	return 0, "", n.err()
}

func (n *countingNode) Ask(context.Context, nodeapi.Caller, nodeapi.Call) (api.CallPermit, error) {
	return api.CallPermit{}, n.err()
}

func (n *countingNode) Tell(context.Context, nodeapi.Caller, uint64, api.CallReport) (nodeapi.Ack, error) {
	return nodeapi.Ack{}, n.err()
}

// lapsingGuard is a guard that knows the owner of two more tokens: "late" has expired, and "guessed" has a wrong secret.
type lapsingGuard struct{ guard }

func (g *lapsingGuard) Identify(token nodeapi.Secret) (nodeapi.Caller, error) {
	reason := map[nodeapi.Secret]api.Reason{"late": api.CredentialExpired, "guessed": api.CredentialUnknown}[token]
	if reason == "" {
		return g.guard.Identify(token)
	}
	return nodeapi.Caller{Principal: "submitter", Credential: "token:test"}, &api.Error{Code: api.Unauthorized, Reason: reason, Message: "no"}
}

// senderRig sends single events to a server on pipes.
type senderRig struct {
	t    *testing.T
	l    pipes
	http *http.Client
	node *countingNode
}

func withSenders(t *testing.T, rate int, test func(*senderRig)) {
	node := &countingNode{Node: servertest.New()}
	plain, err := mapping.New(mapping.Spec{Kind: "shop.order", IDFrom: ".id"}, nil)
	signature, other := server.NewSignature("X-Hub-Signature-256", hookSecret)
	if err := errors.Join(err, other); err != nil {
		t.Fatal(err)
	}
	hooks := map[string]server.Hook{"plain": {Mapping: plain, Workspace: "default", Source: "hook"}}
	for _, token := range []nodeapi.Secret{"submitter", "late", "guessed"} {
		hooks[string(token)] = server.Hook{Mapping: plain, Workspace: "default", Source: "hook", Signature: signature, Token: token}
	}
	configure := func(c *server.Config) {
		c.Node = node
		c.Access = new(lapsingGuard)
		c.Hooks = hooks
		c.WorkspaceRate = rate
		c.MaxRequest = 1 << 12
	}
	inBubble(t, configure, func(t *testing.T, l pipes) {
		test(&senderRig{t, l, clientOver(t, func() (net.Conn, error) { return l.dial(), nil }), node})
	})
}

// post sends a request, and reads the whole answer. headers has names and values, which alternate.
func (r *senderRig) post(path, token, contentType string, body []byte, headers ...string) {
	req, err := http.NewRequest(http.MethodPost, "http://node"+path, bytes.NewReader(body))
	if err != nil {
		r.t.Fatal(err)
	}
	req.Header.Set("Authorization", "Bearer "+token)
	req.Header.Set("Content-Type", contentType)
	for pair := range slices.Chunk(headers, 2) {
		req.Header.Set(pair[0], pair[1])
	}
	res, err := r.http.Do(req)
	if err != nil {
		r.t.Fatal(err)
	}
	defer res.Body.Close()
	_, _ = io.Copy(io.Discard, res.Body) // only the counts matter
}

func (r *senderRig) batch(token string, events []*exonodev1.Event, headers ...string) {
	body, _ := proto.Marshal(&exonodev1.AppendBatchRequest{Events: events})
	r.post(exonodev1connect.LedgerServiceAppendBatchProcedure, token, "application/proto", body, headers...)
}

func (r *senderRig) stream(token string, events ...*exonodev1.Event) {
	ctx, call := connect.NewClientContext(r.t.Context())
	call.RequestHeader().Set("Authorization", "Bearer "+token)
	stream, err := exonodev1connect.NewLedgerServiceClient(r.http, "http://node").AppendStream(ctx)
	if err != nil {
		r.t.Fatal(err)
	}
	_ = stream.Send(&exonodev1.AppendStreamRequest{Events: events}) // it fails if the stream is refused
	_ = stream.CloseRequest()
	for err == nil {
		_, err = stream.Receive()
	}
	_ = stream.CloseResponse()
}

// senders has a way to send one event by each route.
func (r *senderRig) senders() map[string]func(token string) {
	json := func(path, body string) func(string) {
		return func(token string) { r.post(path, token, "application/json", []byte(body)) }
	}
	one := `{"source":"test","id":"1","kind":"agent.spawn","salt":"` + base64.StdEncoding.EncodeToString(make([]byte, chain.SaltSize)) + `"}`
	logs := logsOf(`{"timeUnixNano":"1","eventName":"order.paid"}`)
	ledger := "/" + exonodev1connect.LedgerServiceName + "/"
	governance := "/" + exonodev1connect.GovernanceServiceName + "/"
	return map[string]func(string){
		ledger + "Append":                     json(ledger+"Append", `{"event":`+one+`}`),
		ledger + "AppendBatch":                func(token string) { r.batch(token, []*exonodev1.Event{event(1)}) },
		ledger + "AppendStream":               func(token string) { r.stream(token, event(1)) },
		governance + "Authorize":              json(governance+"Authorize", `{"source":"test","kind":"shell.exec"}`),
		governance + "DeclareEmergency":       json(governance+"DeclareEmergency", `{"reason":"fire","event":`+one+`}`),
		"POST /v1/permits":                    json("/v1/permits", `{"source":"test","kind":"shell.exec"}`),
		"POST /v1/permits/{sequence}/outcome": json("/v1/permits/1/outcome", `{"outcome":"succeeded"}`),
		"POST /v1/hooks/{name}":               json("/v1/hooks/plain", `{"id":"1"}`),
		"POST " + otlp.Path:                   json(otlp.Path, logs),
		otlp.Procedure:                        json(otlp.Procedure, logs),
		"POST /v1/events": func(token string) {
			r.post("/v1/events", token, "application/cloudevents+json", []byte(`{"specversion":"1.0","id":"1","source":"test","type":"order.paid"}`))
		},
		"POST /v1/append": func(token string) {
			u := upgrade(r.t, r.l, token)
			defer u.Close()
			go u.Send(framed.Message, encoded(event(1))) //nolint:errcheck // it fails if the stream is refused
			_, _, _ = u.Receive(1<<20, nil)
		},
	}
}

func TestUndeliveredOnEveryRoute(t *testing.T) {
	withSenders(t, 0, func(r *senderRig) {
		senders := r.senders()
		for route := range matrix {
			if records(route) && route != "OPTIONS /v1/events" && senders[route] == nil {
				r.t.Errorf("%s records events, but the test can't send any", route)
			}
		}
		for route, send := range senders {
			allowed := "submitter"
			if matrix[route] == "emergency" {
				allowed = "emergency"
			}
			noLeader := ""
			if route == "POST /v1/hooks/{name}" {
				noLeader = "submitter unavailable 1"
			}
			for _, c := range []struct {
				token  string
				answer api.Code
				want   string
			}{
				{allowed, "", ""},
				{allowed, api.GateDenied, ""},
				{allowed, api.NotComparable, ""},
				{allowed, api.NoLeader, noLeader},
				{allowed, api.UnknownKind, allowed + " unknown_kind 1"},
				{allowed, api.Unauthorized, allowed + " not_allowed 1"},
				{"reader", "", "reader not_allowed 1"},
				{"late", "", "submitter credential_expired 1"},
				{"guessed", "", ""},
				{"revoked", "", ""},
				{"", "", ""},
			} {
				if got := r.node.counts(c.answer, func() { send(c.token) }); got != c.want {
					r.t.Errorf("%s with the token %q and the answer %q: counted %q, want %q", route, c.token, c.answer, got, c.want)
				}
			}
		}
	})
}

func TestUndeliveredCases(t *testing.T) {
	withSenders(t, 0, func(r *senderRig) {
		signed := func(hook, secret string) func() {
			const body = `{"id":"1"}`
			return func() {
				r.post("/v1/hooks/"+hook, "", "application/json", []byte(body), "X-Hub-Signature-256", "sha256="+hex.EncodeToString(mac(secret, body)))
			}
		}
		call := func(procedure string, header ...string) func() {
			return func() { r.post(procedure, "late", "application/json", []byte("{}"), header...) }
		}
		large := func(size int) func() {
			return func() { r.batch("submitter", []*exonodev1.Event{{Source: "test", Text: strings.Repeat("x", size)}}) }
		}
		probe := event(1)
		probe.Causes = []uint64{intake.ProbeCause}
		two := []*exonodev1.Event{probe, event(2)}
		for name, c := range map[string]struct {
			send   func()
			answer api.Code
			want   string
		}{
			"a signed delivery":          {signed("submitter", hookSecret), "", ""},
			"a hook's expired token":     {signed("late", hookSecret), "", "submitter credential_expired 1"},
			"a hook's unknown token":     {signed("guessed", hookSecret), "", " hook_token 1"},
			"a wrong signature":          {signed("late", "other"), "", ""},
			"a sender's first call":      {call(exonodev1connect.AccessServiceWhoAmIProcedure, api.SenderHeader, "true"), "", "submitter credential_expired 1"},
			"a reader's first call":      {call(exonodev1connect.AccessServiceWhoAmIProcedure), "", ""},
			"a read":                     {call(exonodev1connect.LedgerServiceListProcedure), "", ""},
			"a large message":            {large(5000), "", "submitter too_large 1"},
			"a message that isn't read":  {large(50000), "", "submitter too_large 1"},
			"a probe beside an event":    {func() { r.batch("submitter", two) }, api.Conflict, "submitter conflict 1"},
			"a conflict that is handled": {func() { r.batch("submitter", two, api.HandlesHeader, "too_large, conflict") }, api.Conflict, ""},
		} {
			if got := r.node.counts(c.answer, c.send); got != c.want {
				r.t.Errorf("%s: counted %q, want %q", name, got, c.want)
			}
		}
	})
}

func TestSlowedIsNotRefused(t *testing.T) {
	events := []*exonodev1.Event{event(1), event(2), event(3)}
	for name, send := range map[string]func(*senderRig){
		"a stream":        func(r *senderRig) { r.stream("submitter", events...) },
		"a partial batch": func(r *senderRig) { r.batch("submitter", events, api.PartialHeader, "true") },
		"a whole batch": func(r *senderRig) {
			r.batch("submitter", events)
			r.batch("submitter", events)
		},
	} {
		withSenders(t, 1, func(r *senderRig) {
			r.node.counts("", func() { send(r) })
			other := func(c undelivered.Refusal) bool { return c.Reason != undelivered.WorkspaceRate }
			if len(r.node.counted) == 0 || slices.ContainsFunc(r.node.counted, other) {
				r.t.Errorf("%s: counted %+v", name, r.node.counted)
			}
		})
	}
}
