package node_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/exonode/exonode/api"
	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/internal/timing/wait"
	"github.com/exonode/exonode/node"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/test/sim"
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

// testNode is one process of a story's node.
type testNode struct {
	*node.Node
	story *sim.T
	host  *sim.Node
	cfg   node.Config
}

// config adds a machine, and returns the configuration of a cluster with one node on it.
func config(t *sim.T, cluster *node.ClusterFile, dir, name string) node.Config {
	cfg := t.AddNode().Config
	cfg.DataDir = dir
	cfg.Cluster = cluster
	cfg.Name = name
	cfg.Discovery.Expect = 1
	cfg.Limits.Leaderless = time.Minute
	cfg.Checkpoints.Interval = 100 * time.Millisecond // many tests wait for one
	return cfg
}

// hostOf gives a configuration to its machine.
func hostOf(t *sim.T, cfg node.Config) *sim.Node {
	host := t.At(cfg.Listen.Peer)
	host.Config = cfg
	return host
}

func start(t *sim.T, cfg node.Config) *testNode {
	t.Helper()
	host := hostOf(t, cfg)
	host.Start()
	return &testNode{Node: host.Process(), story: t, host: host, cfg: cfg}
}

// again restarts a stopped node.
func (n *testNode) again() *testNode { return start(n.story, n.cfg) }

func (n *testNode) stop() { n.host.Stop() }

// endsWith waits until the node ends by itself, and checks its error.
func (n *testNode) endsWith(want error) {
	n.story.Helper()
	if err := n.host.Ended(); !errors.Is(err, want) {
		n.story.Errorf("%s has ended with %v, want %v", n.cfg.Name, err, want)
	}
}

// startCluster starts n nodes that have the first one's address as their seed.
func startCluster(t *sim.T, env gates.Environment, n int, change func(*node.Config)) []*testNode {
	t.Helper()
	cluster := newCluster(t, env)
	var seed string
	var nodes []*testNode
	for i := range n {
		cfg := config(t, cluster, t.TempDir(), fmt.Sprintf("n%d", i+1))
		seed = cmp.Or(seed, cfg.Listen.Peer)
		cfg.Discovery = node.Discovery{Seeds: []string{seed}, Expect: n}
		if change != nil {
			change(&cfg)
		}
		nodes = append(nodes, start(t, cfg))
	}
	if n > 1 {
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
		wait.For(ctx, 10*time.Millisecond) // a refusal may take no time, and retries without a pause would stop the clock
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
		if !wait.For(ctx, 10*time.Millisecond) {
			t.Fatal("none of the nodes leads")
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
		list = append(list, nodeapi.RequestToProto(state, r))
	}
	return list
}
