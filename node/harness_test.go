package node_test

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/exonode/exonode/api"
	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chaos/lab"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/internal/datadir"
	"github.com/exonode/exonode/internal/nodeapi"
	"github.com/exonode/exonode/internal/wait"
	"github.com/exonode/exonode/membership"
	"github.com/exonode/exonode/node"
	"github.com/exonode/exonode/node/pipeline"
	"github.com/exonode/exonode/server"
	"github.com/exonode/exonode/transport"
)

// newCluster creates a cluster file with the policy of an environment, and additional
// overrides.
func newCluster(t testing.TB, env gates.Environment, more ...gates.Override) *node.ClusterFile {
	t.Helper()
	secret, err := transport.NewSecret()
	if err != nil {
		t.Fatal(err)
	}
	policy, err := gates.BuiltIn(env)
	if err != nil {
		t.Fatal(err)
	}
	policy.Overrides = append(policy.Overrides, more...)
	g := fsm.Genesis{
		Format: fsm.GenesisFormat, ChainID: chain.ID{1, 2, 3}, ClusterName: "test", Created: time.Now().Add(time.Hour), // so that epochs count from 0
		Environment: string(env), Policy: policy.Encode(),
	}
	return clusterOf(t, secret, &g)
}

// clusterOf creates a cluster file from a genesis document.
func clusterOf(t testing.TB, secret transport.Secret, g *fsm.Genesis) *node.ClusterFile {
	t.Helper()
	document, err := g.Encode()
	if err != nil {
		t.Fatal(err)
	}
	c, err := node.NewClusterFile(secret, document)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// testNode is a node of a test cluster, running in this process.
type testNode struct {
	*node.Node
	owner  testing.TB // the node stops when this test ends
	cfg    node.Config
	cancel context.CancelFunc
	done   chan error
	once   sync.Once
}

// ports allocates ports for this process.
var ports lab.Ports

func freePort(t testing.TB) string {
	t.Helper()
	addr, err := ports.Addr()
	if err != nil {
		t.Fatal(err)
	}
	return addr
}

func testLogger(name string) *slog.Logger {
	out := io.Discard
	if testing.Verbose() {
		out = os.Stderr
	}
	return slog.New(slog.NewTextHandler(out, &slog.HandlerOptions{Level: slog.LevelInfo})).With("test_node", name)
}

// config returns the configuration of a cluster with one node. Its calls wait for a slow disk or a slow
// election for as long as a test does.
func config(t testing.TB, cluster *node.ClusterFile, dir, name string) node.Config {
	return node.Config{
		DataDir: dir, Cluster: cluster, Name: name, Version: "test",
		Listen:      node.Listen{Peer: "127.0.0.1:0", Gossip: "127.0.0.1:0"},
		Discovery:   node.Discovery{Expect: 1},
		API:         node.API{Listen: "127.0.0.1:0"},
		Timing:      node.Loopback(),
		Storage:     node.Storage{WriteTimeout: time.Minute, ApplyTimeout: time.Minute},
		Limits:      pipeline.Limits{Leaderless: time.Minute},
		Checkpoints: node.Checkpoints{Interval: 100 * time.Millisecond}, // many tests wait for one
		Logger:      testLogger(name),
		Fatal:       func(err error) { t.Errorf("fatal: %v", err) },
	}
}

func start(t testing.TB, cfg node.Config) *testNode {
	t.Helper()
	n, err := node.New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	tn := &testNode{Node: n, owner: t, cfg: cfg, cancel: cancel, done: make(chan error, 1)}
	go func() { tn.done <- n.Run(ctx) }()
	t.Cleanup(func() { tn.stop(t) })
	return tn
}

// again restarts a stopped node.
func (n *testNode) again() *testNode { return start(n.owner, n.cfg) }

// stop also checks that the table of paths covers what the node has left, whatever the test made it do.
func (n *testNode) stop(t testing.TB) {
	t.Helper()
	n.once.Do(func() {
		n.cancel()
		if err := <-n.done; err != nil {
			t.Errorf("node stopped: %v", err)
		}
		if names, err := datadir.Unlisted(n.cfg.DataDir); len(names) > 0 || err != nil {
			t.Errorf("add rows for %q to internal/datadir/layout.go (%v)", names, err)
		}
	})
}

// startCluster starts n nodes that have the first one's address as their seed. If there are several, the
// leader may change whenever the machine stalls. A test that can't allow that uses startSteady.
func startCluster(t testing.TB, env gates.Environment, n int, change func(*node.Config)) []*testNode {
	t.Helper()
	cluster, seed, dir := newCluster(t, env), freePort(t), t.TempDir()
	var nodes []*testNode
	for i := range n {
		cfg := config(t, cluster, filepath.Join(dir, fmt.Sprint(i)), fmt.Sprintf("n%d", i+1))
		if i == 0 {
			cfg.Listen.Peer = seed
		}
		cfg.Discovery = node.Discovery{Seeds: []string{seed}, Expect: n}
		if change != nil {
			change(&cfg)
		}
		nodes = append(nodes, start(t, cfg))
	}
	if n > 1 {
		elect(t, nodes)
		awaitAcquainted(t, nodes)
	}
	return nodes
}

// severalNodes returns the size of a cluster for a test that needs only a leader and a follower.
func severalNodes() int {
	if testing.Short() {
		return 2
	}
	return 3
}

// elect starts the first election of a new cluster, which would otherwise wait for a heartbeat timeout.
func elect(t testing.TB, nodes []*testNode) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for runningRaft(nodes) < len(nodes) {
		if !wait.For(ctx, 10*time.Millisecond) {
			t.Fatal("the nodes do not form a cluster")
		}
	}
	for _, n := range nodes {
		if began, err := n.Campaign(); err != nil {
			t.Fatal(err)
		} else if began {
			return
		}
	}
}

// awaitAcquainted waits for what a new cluster usually has at once, but gets later if a node was slow to answer:
// the newest rules version, and each member's name and address on every node.
func awaitAcquainted(t testing.TB, nodes []*testNode) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	held := slices.ContainsFunc(nodes, func(n *testNode) bool { return n.cfg.HoldRules })
	unheard := func(m nodeapi.Member) bool { return m.Gossip != "alive" }
	for _, n := range nodes {
		for {
			status, err := n.Status(ctx)
			rules := n.View().Rules()
			heardAll := err == nil && len(status.Members) == len(nodes) && !slices.ContainsFunc(status.Members, unheard)
			if heardAll && (held || rules == gates.NewestRules) {
				break
			}
			if !wait.For(ctx, 10*time.Millisecond) {
				t.Fatalf("%s has rules version %d, and members %+v: %v", n.cfg.Name, rules, status.Members, err)
			}
		}
	}
}

// runningRaft returns the number of nodes that run raft.
func runningRaft(nodes []*testNode) (count int) {
	for _, n := range nodes {
		if n.RunsRaft() {
			count++
		}
	}
	return count
}

// startSteady is like startCluster, but raft's timeouts outlast a stall of the machine. The leader changes only if
// it hands over. Use stopSteady to stop all nodes.
func startSteady(t testing.TB, env gates.Environment, n int, change func(*node.Config)) []*testNode {
	t.Helper()
	const timeout = 10 * time.Second // a failed election must be repeated well before a test gives up
	nodes := startCluster(t, env, n, func(c *node.Config) {
		c.Timing.Heartbeat, c.Timing.Election, c.Timing.Lease = timeout, timeout, timeout
		c.Platform.Gossip = func(g *membership.GossipConfig) { g.Profile = membership.Loopback } // as with node.Loopback
		if change != nil {
			change(c)
		}
	})
	t.Cleanup(func() { stopSteady(t, nodes) })
	return slices.Clone(nodes)
}

// stopSteady stops the nodes of startSteady in order. Once the quorum is gone, it halts raft first: the node
// wouldn't notice the loss, and would wait in vain to record its shutdown.
func stopSteady(t testing.TB, nodes []*testNode) {
	t.Helper()
	for _, n := range nodes {
		if n.RunsRaft() && runningRaft(nodes) <= len(nodes)/2 {
			if err := n.HaltRaft(); err != nil {
				t.Error(err)
			}
		}
		n.stop(t)
	}
}

func (n *testNode) submit(ctx context.Context, events ...chain.Event) ([]nodeapi.Ack, error) {
	pending, err := n.Submit(ctx, nodeapi.Caller{Principal: "local"}, events)
	if err != nil {
		return nil, err
	}
	return pending.Wait(ctx)
}

// append submits an event until its outcome is known, and returns its sequence.
func (n *testNode) append(ctx context.Context, e chain.Event) (uint64, error) {
	for {
		acks, err := n.submit(ctx, e)
		if err != nil {
			return 0, err
		}
		if acks[0].Err == nil {
			return acks[0].Sequence, nil
		}
		if e, ok := acks[0].Err.(*api.Error); !ok || e.Code != api.UnknownOutcome && e.Code != api.NoLeader && e.Code != api.NotReady || ctx.Err() != nil {
			return 0, acks[0].Err
		}
	}
}

func event(source string, i int) chain.Event {
	return chain.Event{
		Workspace: "default", Source: source, ID: fmt.Sprint(i), Kind: "hnsw.insert",
		Payload: []byte(fmt.Sprintf(`{"id":"%d"}`, i)), ContentType: "application/json",
	}
}

// leader returns the current leader. It waits until there is one.
func leader(t testing.TB, ctx context.Context, nodes []*testNode) *testNode {
	t.Helper()
	for {
		// A linearizable read succeeds once there is a leader.
		if _, err := nodes[0].Await(ctx, nodeapi.Consistency{}); err != nil {
			t.Fatal(err)
		}
		for _, n := range nodes {
			if n.Leads() {
				return n
			}
		}
	}
}

// sameChains fails unless all nodes have the same entries, byte for byte.
func sameChains(t testing.TB, ctx context.Context, nodes []*testNode) {
	t.Helper()
	size, err := nodes[0].Await(ctx, nodeapi.Consistency{})
	if err != nil {
		t.Fatal(err)
	}
	for _, n := range nodes {
		if err := n.AwaitSize(ctx, size); err != nil {
			t.Fatal(err)
		}
	}
	for seq := range size {
		want, err := nodes[0].Record(ctx, seq)
		if err != nil {
			t.Fatal(err)
		}
		for i, n := range nodes[1:] {
			got, err := n.Record(ctx, seq)
			if err != nil || string(got.Header) != string(want.Header) || string(got.Envelope) != string(want.Envelope) {
				t.Fatalf("entry %d of node %d is %+v, %v, want %+v", seq, i+1, got, err, want)
			}
		}
	}
}

// requests returns the pending requests as the API shows them.
func (n *testNode) requests() (list []*exonodev1.Request) {
	state := n.View().Gates()
	for _, r := range state.Requests() {
		list = append(list, server.RequestToProto(state, r))
	}
	return list
}
