package pipeline_test

import (
	"bytes"
	"cmp"
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/node/ledger/ledgertest"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/node/pipeline"
)

// group is a raft log with a real state machine, shared by the pipelines of a test's nodes. outcome
// decides what happens to each command.
type group struct {
	t     testing.TB
	fsm   *fsm.FSM
	store *ledgertest.Memory

	secret []byte // must not be in any command

	mu      sync.Mutex              // guards the fields below; tests need not hold it while the pipeline is idle
	denied  map[pipeline.Denial]int // without an entry of their own
	index   uint64
	outcome func(n int) outcome // of the n-th command
	count   int
	// held contains the commits of commands that wait for release.
	held []func()
}

type outcome int

const (
	commits    outcome = iota
	lost               // ErrLeadershipLost, and the command is not in the log
	lostInLog          // ErrLeadershipLost, but the command is in the log
	notLeader          // ErrNotLeader: raft never accepted the command
	waits              // commits when the test calls release
	notApplied         // the state machine halted
)

type future struct {
	done     chan struct{}
	err      error
	response any
}

func (f *future) Error() error  { <-f.done; return f.err }
func (f *future) Response() any { return f.response }

func newGroup(t testing.TB, env gates.Environment) *group {
	t.Helper()
	policy, err := gates.BuiltIn(env)
	if err != nil {
		t.Fatal(err)
	}
	return newGroupUnder(t, &policy)
}

func newGroupUnder(t testing.TB, policy *gates.Policy, people ...func(*fsm.Genesis)) *group {
	t.Helper()
	g := &group{t: t, store: ledgertest.NewMemory(), denied: make(map[pipeline.Denial]int), outcome: func(int) outcome { return commits }}
	var err error
	id := chain.ID{7}
	g.fsm, err = fsm.New(fsm.Config{
		Store: g.store, Staging: g.store, ChainID: id, NodeID: "n1",
		Fatal: func(err error) { t.Errorf("fatal: %v", err) }, Logger: slog.New(slog.DiscardHandler),
	})
	if err != nil {
		t.Fatal(err)
	}
	genesis := &fsm.Genesis{
		Format: fsm.GenesisFormat, ChainID: id, ClusterName: "test", Created: time.Now(),
		Environment: string(policy.Environment), Policy: policy.Encode(),
	}
	for _, name := range people {
		name(genesis)
	}
	document, err := genesis.Encode()
	if err != nil {
		t.Fatal(err)
	}
	conf := raft.Configuration{Servers: []raft.Server{{ID: "n1.0", Address: "n1"}}}
	g.append(raft.LogConfiguration, raft.EncodeConfiguration(conf))
	b, err := (&fsm.Command{Genesis: &fsm.GenesisCommand{
		Rules: gates.NewestRules,
		Stamp: time.Now().UnixNano(), Node: "n1", Document: document, LogKey: [ed25519.PublicKeySize]byte{2},
	}}).AppendBinary(nil)
	if err != nil {
		t.Fatal(err)
	}
	if r, ok := g.append(raft.LogCommand, b).(*fsm.GenesisResult); !ok || r.Err != nil {
		t.Fatalf("genesis: %+v", r)
	}
	return g
}

func (g *group) append(typ raft.LogType, data []byte) any {
	g.index++
	return g.fsm.ApplyBatch([]*raft.Log{{Index: g.index, Term: 1, Type: typ, Data: data}})[0]
}

// Apply implements pipeline.Log.
func (g *group) Apply(command []byte, _ time.Duration) pipeline.Future {
	g.mu.Lock()
	defer g.mu.Unlock()
	if len(g.secret) > 0 && bytes.Contains(command, g.secret) {
		g.t.Errorf("raft's log has %q", g.secret)
	}
	f := &future{done: make(chan struct{})}
	what := g.outcome(g.count)
	g.count++
	commit := func() {
		f.response = g.append(raft.LogCommand, command)
		close(f.done)
	}
	switch what {
	case commits:
		commit()
	case waits:
		g.held = append(g.held, commit)
	case lost, lostInLog:
		if what == lostInLog {
			g.append(raft.LogCommand, command)
		}
		f.err = raft.ErrLeadershipLost
		close(f.done)
	case notLeader:
		f.err = raft.ErrNotLeader
		close(f.done)
	case notApplied:
		f.response = &fsm.Halted{Err: errors.New("disk")}
		close(f.done)
	}
	return f
}

// release commits all held commands.
func (g *group) release() {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, commit := range g.held {
		commit()
	}
	g.held = nil
}

// Barrier implements pipeline.Log. It takes some time on the bubble's clock.
func (g *group) Barrier(time.Duration) error {
	<-time.After(5 * time.Millisecond)
	return nil
}

// mesh is the network between the nodes. A call runs the other pipeline's handler.
type mesh struct {
	mu    sync.Mutex // guards the fields below
	nodes map[string]*pipeline.Pipeline
	calls int
	// outcome returns the errors of a call, from before and after it is carried out.
	outcome func(n int) (before, after error)
	// as, if not "", is the node ID that all callers appear to have.
	as string
	// silent is a node that receives calls but never responds.
	silent string
	// identify returns the caller that a token belongs to. If it is nil, every peer is trusted.
	identify func(nodeapi.Secret) (nodeapi.Caller, error)
}

type meshPeer struct {
	*mesh
	self string
}

func (m meshPeer) Call(ctx context.Context, nodeID, method string, request []byte) ([]byte, error) {
	m.mu.Lock()
	p, silent, self := m.nodes[nodeID], m.silent == nodeID, cmp.Or(m.as, m.self)
	var before, after error
	if m.outcome != nil {
		before, after = m.outcome(m.calls)
	}
	m.calls++
	m.mu.Unlock()
	if before != nil {
		<-time.After(time.Millisecond) // on the bubble's clock, so other calls overtake it
		return nil, before
	}
	if silent {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	var reply []byte
	var err error
	switch method {
	case pipeline.MethodAppend:
		reply, err = p.ServeAppend(ctx, self, request)
	case pipeline.MethodAppendAs:
		reply, err = p.ServeAppendAs(ctx, self, request)
	case pipeline.MethodRead:
		reply, err = p.ServeRead(ctx)
	}
	if errors.Is(err, pipeline.ErrNotLeading) {
		err = fmt.Errorf("%w: %w", pipeline.ErrNotSent, err)
	}
	if after != nil {
		return nil, after
	}
	return reply, err
}

// start runs a pipeline over the group. The test must call stop before it leaves the bubble.
func start(g *group, m *mesh, id string, limits pipeline.Limits) (p *pipeline.Pipeline, stop func()) {
	return startWith(g, m, id, func(c *pipeline.Config) { c.Limits = limits })
}

// startWith is start with a changed configuration.
func startWith(g *group, m *mesh, id string, change func(*pipeline.Config)) (p *pipeline.Pipeline, stop func()) {
	cfg := pipeline.Config{
		NodeID: id, Log: g, Peer: meshPeer{m, id}, View: g.fsm.View, Record: g.store.Record,
		Find: g.store.Find,
		Denied: func(d pipeline.Denial) {
			g.mu.Lock()
			defer g.mu.Unlock()
			g.denied[d]++
		},
		Head: func() chain.Head { return g.fsm.View().Head() }, Clock: time.Now,
		Logger: slog.New(slog.DiscardHandler), Identify: m.identify,
	}
	change(&cfg)
	p = pipeline.New(cfg)
	m.mu.Lock()
	if m.nodes == nil {
		m.nodes = make(map[string]*pipeline.Pipeline)
	}
	m.nodes[id] = p
	m.mu.Unlock()
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	go func() {
		defer close(done)
		_ = p.Run(ctx) // always nil
	}()
	return p, func() {
		cancel()
		<-done
	}
}

var local = nodeapi.Caller{Principal: "local"}

func event(i int) chain.Event {
	return chain.Event{
		Workspace: "default", Source: "test", ID: fmt.Sprint(i), Kind: "hnsw.insert",
		Payload: fmt.Appendf(nil, `{"id":"%d"}`, i), ContentType: "application/json",
	}
}

// submit submits events, and waits for their results.
func submit(ctx context.Context, p *pipeline.Pipeline, events ...chain.Event) ([]nodeapi.Ack, error) {
	pending, err := p.Submit(ctx, local, events)
	if err != nil {
		return nil, err
	}
	return pending.Wait(ctx)
}

func code(err error) api.Code {
	var e *api.Error
	if errors.As(err, &e) {
		return e.Code
	}
	return ""
}

// sealed returns the IDs of the test's entries in chain order.
func (g *group) sealed() []string {
	var ids []string
	for seq := range g.fsm.View().Head().Size {
		rec, err := g.store.Record(seq)
		if err != nil {
			g.t.Fatal(err)
		}
		h, err := chain.DecodeHeader(rec.Header)
		if err != nil {
			g.t.Fatal(err)
		}
		if h.Source == "test" {
			ids = append(ids, h.ID)
		}
	}
	return ids
}

// checkOrder fails unless events 0 to n-1 are in the chain once each, in order.
func (g *group) checkOrder(n int) {
	g.t.Helper()
	ids := g.sealed()
	if len(ids) != n {
		g.t.Fatalf("%d events in the chain, want %d", len(ids), n)
	}
	for i, id := range ids {
		if id != fmt.Sprint(i) {
			g.t.Fatalf("entry %d of the test is event %s", i, id)
		}
	}
}

// verify replays the chain, and checks that each entry follows from the earlier ones.
func (g *group) verify() {
	g.t.Helper()
	replay := fsm.NewReplay()
	for seq := range g.fsm.View().Head().Size {
		rec, err := g.store.Record(seq)
		if err != nil {
			g.t.Fatal(err)
		}
		e, err := rec.Check()
		if err != nil {
			g.t.Fatal(err)
		}
		if err := replay.Check(&e); err != nil {
			g.t.Fatal(err)
		}
	}
}
