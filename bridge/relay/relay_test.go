package relay_test

import (
	"context"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/bridge/relay"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/node/server"
	"github.com/exonode/exonode/node/server/servertest"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// node serves a ledger in memory on a socket, until the returned function is called.
func node(t *testing.T, address string) (stop func()) {
	t.Helper()
	l, err := relay.Listen(address)
	must(t, err)
	s, err := server.New(server.Config{Node: servertest.New(), Listener: l})
	must(t, err)
	return run(t, s.Run)
}

// run runs f until the returned function is called or the test ends.
func run(t *testing.T, f func(context.Context) error) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- f(ctx) }()
	stop = func() {
		cancel()
		if err, open := <-ended; open {
			close(ended)
			if err != nil {
				t.Error(err)
			}
		}
	}
	t.Cleanup(stop)
	return stop
}

// start starts an agent for a node, and returns the address of its socket.
func start(t *testing.T, dir, node string, cfg relay.Config) (socket string, stop func()) {
	t.Helper()
	c, err := client.New(client.Config{Addresses: []string{node}, Source: "urn:agent"})
	must(t, err)
	t.Cleanup(func() { c.Close() })
	socket = "unix:" + filepath.Join(dir, "s")
	cfg.Client, cfg.Dir = c, filepath.Join(dir, "queue")
	cfg.Listener, err = relay.Listen(socket)
	must(t, err)
	return socket, run(t, func(ctx context.Context) error { return relay.Run(ctx, cfg) })
}

func connect(t *testing.T, address string) *client.Client {
	t.Helper()
	c, err := client.New(client.Config{Addresses: []string{address}, Source: "urn:app"})
	must(t, err)
	t.Cleanup(func() { c.Close() })
	return c
}

func event(id string) chain.Event {
	return chain.Event{ID: id, Kind: "agent.exit", Payload: []byte(`{"agent_id":"a","pid":1,"exit_code":0}`)}
}

// post sends an event over plain HTTP, and returns the status and the response.
func post(t *testing.T, socket, path, body string) (int, string) {
	t.Helper()
	return postAs(t, socket, path, "application/cloudevents+json", body)
}

func postAs(t *testing.T, socket, path, contentType, body string) (int, string) {
	t.Helper()
	transport := &http.Transport{DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "unix", strings.TrimPrefix(socket, "unix:"))
	}}
	defer transport.CloseIdleConnections()
	res, err := (&http.Client{Transport: transport}).Post("http://agent"+path, contentType, strings.NewReader(body))
	must(t, err)
	defer res.Body.Close()
	text, err := io.ReadAll(res.Body)
	must(t, err)
	return res.StatusCode, string(text)
}

const plain = `{"specversion":"1.0","type":"agent.exit","source":"urn:sh","id":"1","data":{"agent_id":"a","pid":1,"exit_code":0}}`

// TestOutage submits events while there is no node, and checks that the next node gets them once.
func TestOutage(t *testing.T) {
	dir := t.TempDir()
	address := "unix:" + filepath.Join(dir, "node")
	stopNode := node(t, address)
	socket, stopAgent := start(t, dir, address, relay.Config{Wait: time.Minute})
	app := connect(t, socket)

	// While the node answers, so does the agent.
	ack, err := app.Append(t.Context(), event("a"))
	must(t, err)
	if again, err := app.Append(t.Context(), event("a")); err != nil || !again.Duplicate || again.Hash != ack.Hash {
		t.Errorf("the second submission: %+v, %v", again, err)
	}
	if status, text := post(t, socket, "/v1/events", plain); status != http.StatusCreated {
		t.Errorf("status %d: %s", status, text)
	}
	bad := event("b")
	bad.Kind = "Bad"
	if _, err := app.Append(t.Context(), bad); api.CodeOf(err) != api.BadField {
		t.Errorf("a bad event: %v", err)
	}

	stopNode()
	stopAgent()
	socket, stopAgent = start(t, dir, address, relay.Config{Wait: 10 * time.Millisecond})
	if _, err := app.Append(t.Context(), event("c")); api.CodeOf(err) != api.Queued {
		t.Errorf("without a node: %v", err)
	}
	if status, text := post(t, socket, "/v1/events", strings.Replace(plain, `"1"`, `"2"`, 1)); status != http.StatusAccepted || !strings.Contains(text, `"queued"`) {
		t.Errorf("without a node: status %d: %s", status, text)
	}
	stopAgent()

	// The queue survives the agent.
	node(t, address)
	start(t, dir, address, relay.Config{Wait: time.Minute})
	if _, err := app.Append(t.Context(), event("d")); err != nil { // after the others
		t.Fatal(err)
	}
	var ids []string
	for e, err := range connect(t, address).List(t.Context(), client.ListQuery{Filter: chain.Filter{Kind: "agent.exit"}}) {
		must(t, err)
		ids = append(ids, e.Header.ID)
	}
	if got := strings.Join(ids, " "); got != "c 2 d" {
		t.Errorf("the new node has the events %q", got)
	}
}

// TestPlainEvents also checks that a retry at a node finds the event that a relay has delivered.
func TestPlainEvents(t *testing.T) {
	dir := t.TempDir()
	address := "unix:" + filepath.Join(dir, "node")
	node(t, address)
	socket, _ := start(t, dir, address, relay.Config{Wait: time.Minute})
	const body = `{"kind":"agent.exit","id":"1","data":{"agent_id":"a","pid":1,"exit_code":0}}`
	if status, text := postAs(t, socket, "/v1/events", "application/json", body); status != http.StatusCreated {
		t.Errorf("at the relay: status %d: %s", status, text)
	}
	if status, text := postAs(t, address, "/v1/events", "application/json", body); status != http.StatusOK {
		t.Errorf("at the node: status %d: %s", status, text)
	}
}

func TestOnlyWrites(t *testing.T) {
	dir := t.TempDir()
	socket, _ := start(t, dir, "unix:"+filepath.Join(dir, "node"), relay.Config{})
	if _, err := connect(t, socket).Head(t.Context()); api.CodeOf(err) != api.Unimplemented || !strings.Contains(err.Error(), "exonode relay") {
		t.Errorf("a read: %v", err)
	}
	if status, text := post(t, socket, "/v1/entries", ""); status != http.StatusNotFound || !strings.Contains(text, "address of a node") {
		t.Errorf("a read: status %d: %s", status, text)
	}
}

func TestFullQueue(t *testing.T) {
	dir := t.TempDir()
	socket, _ := start(t, dir, "unix:"+filepath.Join(dir, "node"), relay.Config{MaxBytes: 600})
	for i := range 10 {
		status, text := post(t, socket, "/v1/events", strings.Replace(plain, `"1"`, `"`+strings.Repeat("x", i+1)+`"`, 1))
		if status == http.StatusTooManyRequests && i > 0 && strings.Contains(text, "queue is full") {
			return
		}
		if status != http.StatusAccepted {
			t.Fatalf("status %d: %s", status, text)
		}
	}
	t.Error("the queue never filled up")
}

func TestListen(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "s")
	l, err := relay.Listen("unix:" + path)
	must(t, err)
	if _, err := relay.Listen("unix:" + path); err == nil || !strings.Contains(err.Error(), "another process listens") {
		t.Errorf("a second agent: %v", err)
	}
	if info, err := os.Stat(path); err != nil || info.Mode().Perm() != 0o660 {
		t.Errorf("mode %v, %v", info.Mode(), err)
	}
	for path, want := range map[string]string{filepath.Join(dir, "none", "s"): "directory is missing", filepath.Join(dir, strings.Repeat("s", 120)): "too long"} {
		if _, err := relay.Listen("unix:" + path); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", path, err, want)
		}
	}
	l.(*net.UnixListener).SetUnlinkOnClose(false) // as after SIGKILL
	must(t, l.Close())
	l, err = relay.Listen("unix://" + path)
	must(t, err)
	must(t, l.Close())
	must(t, os.WriteFile(path, nil, 0o600))
	for address, want := range map[string]string{"unix:" + path: "is not a socket", "127.0.0.1:1": "want unix:PATH"} {
		if _, err := relay.Listen(address); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", address, err, want)
		}
	}
}

// TestMapsAsANodeDoes checks that an event keeps its time through a relay, also if that isn't written as RFC 3339 asks.
func TestMapsAsANodeDoes(t *testing.T) {
	dir := t.TempDir()
	address := "unix:" + filepath.Join(dir, "node")
	node(t, address)
	socket, _ := start(t, dir, address, relay.Config{Wait: time.Minute})
	direct := connect(t, address)
	want := time.Date(2026, 1, 31, 12, 0, 0, 0, time.UTC).UnixNano()

	for id, target := range map[string]string{"direct": address, "relayed": socket} {
		body := strings.Replace(plain, `"id":"1"`, `"id":"`+id+`","time":"2026-01-31 13:00:00 +0100"`, 1)
		if status, text := post(t, target, "/v1/events", body); status != http.StatusCreated {
			t.Fatalf("%s: status %d: %s", id, status, text)
		}
		head, err := direct.Head(t.Context())
		must(t, err)
		entry, err := direct.Get(t.Context(), head.Size-1)
		must(t, err)
		if entry.Header.ID != id || entry.Header.ClientTime != want {
			t.Errorf("%s: the entry %s has the time %d, want %d", id, entry.Header.ID, entry.Header.ClientTime, want)
		}
	}
}
