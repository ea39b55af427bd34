package client_test

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/node/server"
	"github.com/exonode/exonode/node/server/servertest"
)

// historyNode is a node of one history. It accepts writes only while it is the one in active.
type historyNode struct {
	*servertest.Node
	history api.History
	active  *atomic.Pointer[historyNode]
	address string
}

func (n *historyNode) refusal() error {
	if n.active.Load() != n {
		return &api.Error{Code: api.NotReady, Message: "not now"}
	}
	return nil
}

func (n *historyNode) Submit(ctx context.Context, caller nodeapi.Caller, events []chain.Event) (nodeapi.Pending, error) {
	if err := n.refusal(); err != nil {
		return nil, err
	}
	return n.Node.Submit(ctx, caller, events)
}

func (n *historyNode) Authorize(context.Context, nodeapi.Caller, nodeapi.Authorization) (nodeapi.Ack, int64, error) {
	return nodeapi.Ack{Sequence: 5}, 0, n.refusal()
}

func (n *historyNode) Ask(context.Context, nodeapi.Caller, nodeapi.Call) (api.CallPermit, error) {
	return api.CallPermit{Permit: 5}, n.refusal()
}

func (n *historyNode) Tell(context.Context, nodeapi.Caller, uint64, api.CallReport) (nodeapi.Ack, error) {
	return nodeapi.Ack{Sequence: 6}, n.refusal()
}

func (n *historyNode) Head(ctx context.Context) (nodeapi.Head, error) {
	head, err := n.Node.Head(ctx)
	head.Chain, head.Epoch = n.history.Chain, n.history.Epoch
	return head, err
}

// link says how a client reaches nodes, and what they tell it.
type link struct {
	ownTransport bool // so the client uses the streaming RPC
	noUpgrade    bool // so it sends batches
	unnamed      bool // as by an older node
	rehearsal    bool
}

var links = map[string]link{
	"framed": {}, "stream": {ownTransport: true}, "batches": {noUpgrade: true},
	"framed, older nodes": {unnamed: true}, "batches, older nodes": {noUpgrade: true, unnamed: true},
}

// serve starts a node for each history. They accept nothing yet.
func (l link) serve(t *testing.T, histories ...api.History) (nodes []*historyNode) {
	active := new(atomic.Pointer[historyNode])
	for _, history := range histories {
		n := &historyNode{Node: servertest.New(), history: history, active: active}
		cfg := server.Config{Node: n, Rehearsal: l.rehearsal}
		if !l.unnamed {
			cfg.History = func() api.History { return history }
		}
		s, err := server.New(cfg)
		if err != nil {
			t.Fatal(err)
		}
		h := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if l.noUpgrade {
				r.Header.Del("Upgrade")
			}
			s.Handler().ServeHTTP(w, r)
		}))
		h.Config.Protocols = new(http.Protocols)
		h.Config.Protocols.SetHTTP1(true)
		h.Config.Protocols.SetUnencryptedHTTP2(true)
		h.Start()
		t.Cleanup(h.Close)
		t.Cleanup(func() { s.Close() })
		n.address = h.Listener.Addr().String()
		nodes = append(nodes, n)
	}
	return nodes
}

func (l link) connect(t *testing.T, cfg client.Config, nodes []*historyNode) *client.Client {
	cfg.Source = "urn:test"
	cfg.RetryFor = time.Minute
	for _, n := range nodes {
		cfg.Addresses = append(cfg.Addresses, n.address)
	}
	if l.ownTransport {
		h2c := &http.Transport{Protocols: new(http.Protocols)}
		h2c.Protocols.SetUnencryptedHTTP2(true)
		t.Cleanup(h2c.CloseIdleConnections)
		cfg.Transport = h2c
	}
	c, err := client.New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	return c
}

// writes has each way in which a client gets one acknowledgement. Those in streamed use a stream.
var (
	streamed = []string{"Append", "AppendBatch", "Pump", "Durable"}
	writes   = map[string]func(*testing.T, *client.Client, chain.Event) error{
		"Append": func(t *testing.T, c *client.Client, ev chain.Event) error {
			_, err := c.Append(t.Context(), ev)
			return err
		},
		"AppendBatch": func(t *testing.T, c *client.Client, ev chain.Event) error {
			return c.AppendBatch(t.Context(), []chain.Event{ev})[0].Err
		},
		"Pump": func(t *testing.T, c *client.Client, ev chain.Event) error {
			_, err := c.Pump(t.Context(), func(yield func(chain.Event, error) bool) { yield(ev, nil) }, client.PumpOptions{})
			return err
		},
		"Durable": func(t *testing.T, c *client.Client, ev chain.Event) error {
			d, err := c.Durable(t.TempDir(), client.DurableOptions{})
			if err != nil {
				return err
			}
			defer d.Close()
			if _, err := d.Enqueue(ev); err != nil {
				return err
			}
			return d.Flush(t.Context())
		},
		"Authorize": func(t *testing.T, c *client.Client, ev chain.Event) error {
			_, err := c.Authorize(t.Context(), client.Action{Kind: ev.Kind})
			return err
		},
		"Ask": func(t *testing.T, c *client.Client, ev chain.Event) error {
			_, err := c.Ask(t.Context(), api.Call{Kind: ev.Kind}, 0)
			return err
		},
		"Tell": func(t *testing.T, c *client.Client, _ chain.Event) error {
			_, err := c.Tell(t.Context(), 5, api.CallReport{Outcome: api.Succeeded})
			return err
		},
	}
)

// eachWrite runs a test for each way to write, on each link that makes a difference to it.
func eachWrite(t *testing.T, test func(t *testing.T, l link, write func(*client.Client, int) error)) {
	for name, write := range writes {
		for via, l := range links {
			if !slices.Contains(streamed, name) && l != (link{}) {
				continue
			}
			t.Run(name+"/"+via, func(t *testing.T) {
				test(t, l, func(c *client.Client, id int) error {
					return write(t, c, chain.Event{Kind: "test.event", ID: fmt.Sprint(id)})
				})
			})
		}
	}
}

var (
	production = api.History{Chain: chain.ID{1}, Epoch: 10}
	restored   = api.History{Chain: chain.ID{1}, Epoch: 20}
	otherChain = api.History{Chain: chain.ID{2}, Epoch: 10}
)

func TestHistoryChanges(t *testing.T) {
	eachWrite(t, func(t *testing.T, l link, write func(*client.Client, int) error) {
		nodes := l.serve(t, production, production, restored, otherChain)
		var mu sync.Mutex // guards changes
		var changes []client.HistoryChange
		c := l.connect(t, client.Config{OnHistoryChange: func(change client.HistoryChange) {
			mu.Lock()
			defer mu.Unlock()
			changes = append(changes, change)
		}}, nodes)
		for i, step := range []struct {
			what   string
			node   int
			from   api.History // zero if nothing is reported
			before uint64      // its events
		}{
			{what: "the first event", node: 0},
			{what: "another node of the cluster", node: 1},
			{what: "a later epoch", node: 2, from: production, before: 2},
			{what: "that epoch again", node: 2},
			{what: "the earlier epoch", node: 0, from: restored, before: 2},
			{what: "another chain", node: 3, from: production, before: 3},
			{what: "a change that was just reported", node: 2},
		} {
			n := nodes[step.node]
			n.active.Store(n)
			if err := write(c, i); err != nil {
				t.Fatalf("%s: %v", step.what, err)
			}
			mu.Lock()
			got := changes
			changes = nil
			mu.Unlock()
			if step.from == (api.History{}) {
				if len(got) > 0 {
					t.Errorf("%s: reported %v", step.what, got)
				}
			} else if len(got) != 1 || got[0].From.History != step.from || got[0].From.Events != step.before || got[0].To.History != n.history || got[0].To.Address != n.address {
				t.Errorf("%s: reported %v", step.what, got)
			}
		}
		var counts []uint64
		for _, h := range c.Histories() {
			counts = append(counts, h.Events)
		}
		if !slices.Equal(counts, []uint64{3, 3, 1}) {
			t.Errorf("totals: %v", c.Histories())
		}
	})
}

// TestHistoryChangeIsLogged checks that a program without a callback is told too.
func TestHistoryChangeIsLogged(t *testing.T) {
	for _, to := range []string{"logger", "stderr"} {
		t.Run(to, func(t *testing.T) {
			out, err := os.Create(filepath.Join(t.TempDir(), "out"))
			if err != nil {
				t.Fatal(err)
			}
			defer out.Close()
			var cfg client.Config
			if to == "logger" {
				cfg.Logger = slog.New(slog.NewTextHandler(out, &slog.HandlerOptions{Level: slog.LevelWarn}))
			} else {
				defer func(real *os.File) { os.Stderr = real }(os.Stderr)
				os.Stderr = out
			}
			nodes := link{}.serve(t, production, restored)
			c := link{}.connect(t, cfg, nodes)
			for i, n := range []*historyNode{nodes[0], nodes[0], nodes[1]} {
				n.active.Store(n)
				if _, err := c.Append(t.Context(), chain.Event{Kind: "test.event", ID: fmt.Sprint("e", i)}); err != nil {
					t.Fatal(err)
				}
			}
			text, _ := os.ReadFile(out.Name())
			for _, want := range []string{"epoch 20 of", `1 event, as entry 1 (id \"e2\")`, `2 events, from entry 1 (id \"e0\") to entry 2 (id \"e1\")`} {
				if !strings.Contains(string(text), want) {
					t.Errorf("no %s in %q", want, text)
				}
			}
		})
	}
}

func TestWritesPassARehearsal(t *testing.T) {
	eachWrite(t, func(t *testing.T, l link, write func(*client.Client, int) error) {
		real := l.serve(t, production)[0]
		real.active.Store(real)
		l.rehearsal = true
		rehearsal := l.serve(t, restored)[0]
		rehearsal.active.Store(rehearsal)
		c := l.connect(t, client.Config{}, []*historyNode{rehearsal, real})
		if err := write(c, 0); err != nil {
			t.Fatal(err)
		}
		if all := c.Histories(); len(all) != 1 || all[0].History != production {
			t.Errorf("acknowledged by %v", all)
		}
		if head, err := c.Head(t.Context()); err != nil || head.Epoch != production.Epoch {
			t.Errorf("the next read gets %v, %v", head, err)
		}
	})
}

// TestRefusalAfterARehearsal checks that a rehearsal's refusal leaves no doubt whether the event was written.
func TestRefusalAfterARehearsal(t *testing.T) {
	real := link{}.serve(t, production)[0]
	real.active.Store(real)
	real.SetHooks(servertest.Hooks{Lost: func([]chain.Event) error { return &api.Error{Code: api.UnknownKind} }})
	c := link{}.connect(t, client.Config{}, append(link{rehearsal: true}.serve(t, restored), real))
	_, err := c.Append(t.Context(), chain.Event{Kind: "test.event"})
	if e, ok := err.(*api.Error); !ok || e.Code != api.UnknownKind { //nolint:errorlint // an IncompleteError would wrap it
		t.Errorf("got %v", err)
	}
}
