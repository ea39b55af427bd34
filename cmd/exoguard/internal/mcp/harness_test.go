package mcp

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/cmd/exoguard/internal/guard"
	"github.com/exonode/exonode/cmd/internal/mask"
)

// cluster permits everything, except what its rules say about "KIND SUBJECT". test/mcp uses a real one.
type cluster struct {
	mu      sync.Mutex
	rules   map[string]error
	delay   map[string]time.Duration
	down    bool
	asked   []api.Call
	permits []api.Call
	told    []string
	results []string
}

var (
	errWaits  = &api.Error{Code: api.Escalated, Message: "it lacks 1 approval", Sequence: 41, HasSequence: true}
	errDenied = &api.Error{Code: api.GateDenied, Message: "never on Fridays"}
	errDown   = errors.New("no address answered")
)

func newCluster() *cluster {
	return &cluster{rules: map[string]error{}, delay: map[string]time.Duration{}}
}

func (c *cluster) with(f func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	f()
}

func (c *cluster) rule(key string, err error) { c.with(func() { c.rules[key] = err }) }

func (c *cluster) Ask(ctx context.Context, call api.Call, _ time.Duration) (api.CallPermit, error) {
	var delay time.Duration
	key := call.Kind + " " + call.Subject
	c.with(func() { delay, c.asked = c.delay[key], append(c.asked, call) })
	select {
	case <-time.After(delay):
	case <-ctx.Done():
		return api.CallPermit{}, ctx.Err()
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	i := slices.IndexFunc(c.permits, func(p api.Call) bool { return p.Attempt == call.Attempt })
	switch {
	case c.down:
		return api.CallPermit{}, errDown
	case i < 0 && c.rules[key] != nil:
		return api.CallPermit{}, c.rules[key]
	case i < 0:
		i, c.permits = len(c.permits), append(c.permits, call)
	}
	return api.CallPermit{Permit: uint64(i + 1), Expires: time.Now().Add(time.Hour)}, nil
}

func (c *cluster) Tell(_ context.Context, permit uint64, report api.CallReport) (api.CallReported, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.down {
		return api.CallReported{}, errDown
	}
	if call := c.permits[permit-1]; call.Kind == guard.Kind {
		c.told, c.results = append(c.told, call.Subject+" "+string(report.Outcome)), append(c.results, string(report.Result))
	}
	return api.CallReported{}, nil
}

// defined returns "TOOL CHANGE" for each permitted definition.
func (c *cluster) defined() (all []string) {
	c.with(func() {
		for _, call := range c.permits {
			if call.Kind == guard.KindDefine {
				all = append(all, call.Subject+" "+text(at(call.Arguments, "change")))
			}
		}
	})
	return all
}

// sink keeps what is written to it.
type sink struct {
	mu     sync.Mutex
	b      bytes.Buffer
	closed bool
}

func (s *sink) Write(b []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return 0, io.ErrClosedPipe
	}
	return s.b.Write(b)
}

func (s *sink) Close() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.closed = true
	return nil
}

// take returns what was written since the last call.
func (s *sink) take() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	defer s.b.Reset()
	return s.b.String()
}

// wire is a relay in a synctest bubble, whose client and server the test plays.
type wire struct {
	t                        *testing.T
	cluster                  *cluster
	clientIn, serverOut      *io.PipeWriter
	toClient, toServer, logs sink
	stop                     func()
}

func bubble(t *testing.T, f func(w *wire, restart func() *wire)) {
	state := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		c := newCluster()
		w := connect(t, c, state)
		f(w, func() *wire {
			w.stop()
			w = connect(t, c, state)
			return w
		})
	})
}

func testConfig(c *cluster, state string, logs io.Writer) config {
	return config{
		guard:  &guard.Guard{Cluster: c, Console: "http://node/ui/", Timeout: defaultTimeout, Wait: defaultWait, Mask: mask.New(state)},
		server: "files", state: state, cwd: "/work", log: log.New(logs, "", 0),
		chainID: func(context.Context) (id string, err error) {
			c.with(func() {
				id = "chain"
				if c.down {
					err = errDown
				}
			})
			return id, err
		},
	}
}

func connect(t *testing.T, c *cluster, state string) *wire {
	w := &wire{t: t, cluster: c}
	r := newRelay(testConfig(c, state, &w.logs), &w.toClient, &w.toServer)
	var in, out io.Reader
	in, w.clientIn = io.Pipe()
	out, w.serverOut = io.Pipe()
	done := make(chan struct{})
	go r.fromClient(in)
	go func() {
		r.fromServer(out)
		r.stop()
		close(done)
	}()
	w.stop = func() {
		w.serverOut.Close()
		<-done
		w.clientIn.Close()
	}
	t.Cleanup(w.stop)
	return w
}

func (w *wire) client(lines ...string) { w.write(w.clientIn, lines) }
func (w *wire) server(lines ...string) { w.write(w.serverOut, lines) }

func (w *wire) write(to io.Writer, lines []string) {
	if _, err := io.WriteString(to, strings.Join(lines, "\n")+"\n"); err != nil {
		w.t.Fatal(err)
	}
	synctest.Wait()
}

// after advances the bubble's clock.
func (w *wire) after(d time.Duration) {
	<-time.After(d)
	synctest.Wait()
}

// gets checks that exactly these lines have arrived.
func (w *wire) gets(s *sink, lines ...string) {
	w.t.Helper()
	want := strings.Join(append(lines, ""), "\n")
	if got := s.take(); got != want {
		w.t.Fatalf("got\n%.2000s\nwant\n%.2000s", got, want)
	}
}

// reads checks that the client has got one line, which contains all parts.
func (w *wire) reads(parts ...string) string {
	w.t.Helper()
	got := w.toClient.take()
	for _, part := range parts {
		if !strings.Contains(got, part) || strings.Count(got, "\n") != 1 || !json.Valid([]byte(got)) {
			w.t.Fatalf("the client got %q, want one message with %q", got, part)
		}
	}
	return got
}

func (w *wire) outcomes(want ...string) {
	w.t.Helper()
	w.cluster.with(func() {
		if !slices.Equal(w.cluster.told, want) {
			w.t.Errorf("outcomes %q, want %q", w.cluster.told, want)
		}
	})
}

func callLine(id int, tool string, more ...string) string {
	return fmt.Sprintf(`{"jsonrpc":"2.0","id":%d,"method":"tools/call","params":{"name":%q,"arguments":{"path":"a"}%s}}`, id, tool, strings.Join(more, ""))
}

func resultLine(id int, result string) string {
	return fmt.Sprintf(`{"jsonrpc":"2.0","id":%d,"result":%s}`, id, result)
}

func cancelLine(id int) string {
	return fmt.Sprintf(`{"jsonrpc":"2.0","method":"notifications/cancelled","params":{"requestId":%d}}`, id)
}

const (
	ping   = `{"jsonrpc":"2.0","id":"p","method":"ping"}`
	modern = `,"_meta":{"io.modelcontextprotocol/protocolVersion":"2026-07-28","progressToken":1}`
)
