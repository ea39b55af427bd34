// Package embedded runs a cluster of one node inside the current process, for tests and audits.
//
// The node listens on loopback alone, is open to every local caller, and is ready in a moment: it
// has no rival to wait for in an election.
package embedded

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"sync"
	"time"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/node"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/node/pipeline"
	"github.com/exonode/exonode/transport"
)

// Node is a node that can be away for a while. Its methods are safe for concurrent use.
type Node struct {
	cfg  node.Config
	addr string

	mu     sync.Mutex // guards the fields below
	node   *node.Node // nil while the node is away
	cancel context.CancelFunc
	ended  chan error
	absent net.Listener // holds the address while the node is away
}

// timing has the shortest timeouts that raft accepts, since there is nobody to wait for.
var timing = node.Timing{Heartbeat: 5 * time.Millisecond, Election: 5 * time.Millisecond, Lease: 5 * time.Millisecond, Commit: 5 * time.Millisecond}

// New returns a node that isn't running yet: call Start. It keeps its data in dir. Log may be nil.
func New(dir string, log *slog.Logger) (*Node, error) {
	cluster, err := newCluster()
	if err != nil {
		return nil, err
	}
	if log == nil {
		log = slog.New(slog.DiscardHandler)
	}
	n := &Node{cfg: node.Config{
		DataDir: dir, Cluster: cluster, Name: "single", Version: "single",
		Listen:    node.Listen{Peer: "127.0.0.1:0", Gossip: "127.0.0.1:0"},
		Discovery: node.Discovery{Expect: 1},
		Timing:    timing,
		Logger:    log,
		Fatal:     func(err error) { panic(fmt.Sprintf("the private ledger in %s failed: %v", dir, err)) },
	}}
	n.cfg.Limits.Leaderless = 5 * time.Second
	if err := n.holdAddress("127.0.0.1:0"); err != nil {
		return nil, err
	}
	n.addr = n.absent.Addr().String()
	n.cfg.API.Listen = n.addr
	return n, nil
}

func newCluster() (*node.ClusterFile, error) {
	secret, err := transport.NewSecret()
	if err != nil {
		return nil, err
	}
	policy, err := refusing(nil, false)
	if err != nil {
		return nil, err
	}
	var id chain.ID
	rand.Read(id[:]) // never fails
	g := fsm.Genesis{
		Format: fsm.GenesisFormat, ChainID: id, ClusterName: "single", Created: time.Now(),
		Environment: string(policy.Environment), Policy: policy.Encode(),
	}
	document, err := g.Encode()
	if err != nil {
		return nil, err
	}
	return node.NewClusterFile(secret, document)
}

// Addr returns the address of the API, as host:port. It never changes.
func (n *Node) Addr() string { return n.addr }

// Start starts the node, and returns once it accepts events. It does nothing if the node runs.
func (n *Node) Start(ctx context.Context) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.node != nil {
		return nil
	}
	if n.absent != nil {
		n.absent.Close()
		n.absent = nil
	}
	started, err := node.New(n.cfg)
	if err != nil {
		return errors.Join(err, n.holdAddress(n.addr))
	}
	running, cancel := context.WithCancel(context.Background())
	n.node = started
	n.cancel = cancel
	n.ended = make(chan error, 1)
	go func(ended chan<- error) { ended <- started.Run(running) }(n.ended) // stop joins it
	if _, err := started.Await(ctx, nodeapi.Consistency{}); err != nil {
		return errors.Join(fmt.Errorf("start the private ledger: %w", err), n.stop())
	}
	return nil
}

// Stop stops the node. Until Start, connections to its address are closed at once.
func (n *Node) Stop() error {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.node == nil {
		return nil
	}
	return errors.Join(n.stop(), n.holdAddress(n.addr))
}

// Close stops the node for good, and frees its address. Its directory stays.
func (n *Node) Close() error {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.absent != nil {
		n.absent.Close()
		n.absent = nil
	}
	if n.node == nil {
		return nil
	}
	return n.stop()
}

// stop requires mu.
func (n *Node) stop() error {
	n.cancel()
	err := <-n.ended
	n.node = nil
	return err
}

// holdAddress keeps other processes from listening on the node's address, where clients would find
// them. It requires mu.
func (n *Node) holdAddress(addr string) error {
	l, err := net.Listen("tcp", addr)
	if err != nil {
		return fmt.Errorf("keep the private ledger's address: %w", err)
	}
	n.absent = l
	go func() { // ends with the listener
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			conn.Close()
		}
	}()
	return nil
}

// running returns the node, or an error while it is away.
func (n *Node) running() (*node.Node, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.node == nil {
		return nil, errors.New("the private ledger is stopped: start it first")
	}
	return n.node, nil
}

// Kinds returns how many entries of each kind the ledger has, without the cluster's own, but
// with its denials (governance.deny).
func (n *Node) Kinds(ctx context.Context) (map[string]int, error) {
	running, err := n.running()
	if err != nil {
		return nil, err
	}
	size, err := running.Await(ctx, nodeapi.Consistency{})
	if err != nil {
		return nil, err
	}
	count := map[string]int{}
	for rec, err := range running.Scan(ctx, chain.Filter{}, 0, size, false) {
		if err != nil {
			return nil, err
		}
		h, err := chain.DecodeHeader(rec.Header)
		if err != nil {
			return nil, err
		}
		if h.Workspace != pipeline.SystemWorkspace || h.Kind == catalog.KindGovernanceDeny {
			count[h.Kind]++
		}
	}
	return count, nil
}
