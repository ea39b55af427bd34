package node

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/sync/errgroup"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/discovery"
	"github.com/exonode/exonode/faults"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/ledger"
	"github.com/exonode/exonode/membership"
	"github.com/exonode/exonode/node/acts"
	"github.com/exonode/exonode/node/checkpoints"
	"github.com/exonode/exonode/node/clocks"
	"github.com/exonode/exonode/node/pipeline"
	"github.com/exonode/exonode/node/raftstore"
	"github.com/exonode/exonode/node/signing"
	"github.com/exonode/exonode/outbox"
	"github.com/exonode/exonode/server"
	"github.com/exonode/exonode/transport"
)

// Phase is a phase of the node's life, from startup to shutdown.
type Phase string

// The phases, in order.
const (
	Init     Phase = "INIT"
	Conf     Phase = "CONFIG"
	Services Phase = "SERVICES"
	Network  Phase = "NETWORK"
	Ready    Phase = "READY"
	Stopping Phase = "STOPPING"
)

// Node is one running node. New opens it, and Run runs it.
type Node struct {
	cfg      Config
	log      *slog.Logger
	started  time.Time
	phase    atomic.Value // Phase
	waiting  atomic.Value // string: what the node waits for before READY
	joined   atomic.Bool  // this process joined a running cluster
	registry *prometheus.Registry

	// New opens these in this order, and close closes them in reverse.
	dir      *dataDir
	faults   *faults.Set // nil unless the node was started for chaos tests
	identity *transport.Identity
	incarn   string
	outbox   *outbox.Queue
	witness  *witness
	ledger   *ledger.Store
	recent   *recent
	stores   *raftstore.Stores
	fsm      *fsm.FSM
	catchup  *fsm.Catchup
	growth   *growth
	mark     *mark
	clock    *chainClock
	clocks   *clocks.Clocks
	pipeline *pipeline.Pipeline
	access   *access
	reader
	*acts.Acts
	removeAtLeader acts.Operation[string, struct{}]
	checkpoints    *checkpoints.Service
	outsider       *signing.Witness // nil if this node is no witness of other logs
	purge          *purge
	// rotating allows one rotation of the log's key at a time: each one starts from the key
	// that the previous one introduced.
	rotating sync.Mutex

	peerListener, apiListener net.Listener
	trans                     *transport.Transport
	host                      *raftHost
	members                   *members
	promises                  *membership.Promises
	handler                   *membership.Handler
	gossip                    *membership.Gossip
	discovery                 *discovery.Discovery
	self                      membership.Member // as of startup; handler.Self has the current addresses
	server                    *server.Server
	leadership                leadership

	// leave is closed once the node has left the cluster.
	leave     chan struct{}
	leaveOnce sync.Once
	// leaving counts the calls of Leave that are running or have succeeded. They stop the node.
	leaving atomic.Int32
	// leaves is set if a request to leave waits for approval.
	leaves atomic.Bool
	// lineage is this node's membership.Hello.Lineage as of startup. split is the newest
	// conflicting lineage that the node has heard of; nil means none.
	lineage string
	split   atomic.Pointer[split]
	// refresh requests newer pins. restarts requests a restart of raft, and says why.
	refresh  chan struct{}
	restarts chan string
	// configIndex is the raft index of the last applied configuration, and recorded holds the
	// node records from then. reconfigured signals that either has changed.
	configIndex  atomic.Uint64
	recorded     records // used only by raft's goroutine
	reconfigured chan struct{}
}

// New opens everything that the node uses on this machine: phases INIT, CONFIG and SERVICES,
// and the listeners of NETWORK. The caller then calls Run.
func New(cfg Config) (_ *Node, err error) {
	cfg.setDefaults()
	if err := cfg.validate(); err != nil {
		return nil, err
	}
	n := &Node{cfg: cfg, log: cfg.Logger, started: time.Now(), registry: prometheus.NewRegistry(), leave: make(chan struct{})}
	n.refresh, n.restarts = make(chan struct{}, 1), make(chan string, 1)
	n.reconfigured = make(chan struct{}, 1)
	n.leadership.init()
	n.waiting.Store("for the node to start")
	defer func() {
		if err != nil {
			err = errors.Join(err, n.close())
		}
	}()
	for _, step := range []func() error{n.initialise, n.configure, n.openServices, n.openNetwork} {
		if err := step(); err != nil {
			return nil, err
		}
	}
	return n, nil
}

func (n *Node) enter(p Phase) {
	n.phase.Store(p)
	n.log.Info("phase", "name", string(p), "elapsed", time.Since(n.started).Round(time.Millisecond))
}

// initialise runs phase INIT.
func (n *Node) initialise() (err error) {
	n.enter(Init)
	if n.dir, err = openDataDir(n.cfg.DataDir, n.cfg.Cluster.Hash.String()); err != nil {
		return err
	}
	if err := n.dir.checkRecovered(); err != nil {
		return err
	}
	if err := n.identify(); err != nil {
		return err
	}
	n.log = n.log.With("node", short(n.identity.NodeID()))
	if err := n.openFaults(); err != nil {
		return err
	}
	if n.cfg.Name == "" {
		if n.cfg.Name, err = os.Hostname(); err != nil {
			n.cfg.Name = short(n.identity.NodeID())
		}
	}
	if n.outbox, err = outbox.Open(n.dir.sub("outbox"), n.cfg.Ground.outboxOptions()); err != nil {
		return fmt.Errorf("open the outbox: %w", err)
	}
	var boot [8]byte
	rand.Read(boot[:]) // never fails
	n.witness = &witness{
		nodeID: n.identity.NodeID(), boot: hex.EncodeToString(boot[:]),
		outbox: n.outbox, clock: n.faults.Now, logger: n.log,
	}
	return n.witnessInit()
}

// identify loads the node's key and incarnation, or creates them in a new directory.
func (n *Node) identify() (err error) {
	n.identity, err = loadOrCreate(n.dir.sub("identity"), transport.LoadIdentity, transport.CreateIdentity)
	if err != nil {
		return err
	}
	// The incarnation is in the same directory as raft's state, so both are deleted together,
	// and the same ID never votes twice.
	n.incarn, err = loadOrCreate(n.dir.sub("raft"), transport.LoadIncarnation, transport.CreateIncarnation)
	return err
}

func loadOrCreate[T any](dir string, load, create func(string) (T, error)) (T, error) {
	v, err := load(dir)
	if errors.Is(err, os.ErrNotExist) {
		return create(dir)
	}
	return v, err
}

// short returns a node ID as log lines show it.
func short(nodeID string) string { return nodeID[:min(len(nodeID), 9)] }

// configure runs phase CONFIG.
func (n *Node) configure() error {
	n.enter(Conf)
	return n.witnessConfig()
}

// openServices runs phase SERVICES.
func (n *Node) openServices() (err error) {
	n.enter(Services)
	stores := raftstore.Config{
		Dir: n.dir.sub("raft"), Backend: n.cfg.Storage.LogBackend,
		WriteTimeout: n.cfg.Storage.WriteTimeout, Fatal: n.cfg.Fatal, Logger: n.log, Wrap: n.cfg.WrapStores, Model: n.cfg.Ground.Stores,
	}
	n.faultyStores(&stores)
	if n.stores, err = raftstore.Open(stores); err != nil {
		return err
	}
	if err := n.openLedger(); err != nil {
		return err
	}
	head := n.ledger.Meta().Head
	n.growth, n.clock, n.recent = newGrowth(head.Size), newChainClock(head, n.faults.Now()), &recent{Store: n.ledger}
	n.clocks = clocks.New(clocks.Config{
		Now: n.faults.Now, Voters: n.otherVoters, Ask: n.askClock, Log: n.log, Trusting: n.cfg.Ground.Without.Clocks,
	})
	if n.mark, err = openMark(n.dir.sub("raft")); err != nil {
		return accessError(n.dir.sub("raft"), err)
	}
	if n.purge, err = openPurge(n.dir.sub("purged.json"), n.ledger.Header); err != nil {
		return err
	}
	n.fsm, err = fsm.New(fsm.Config{
		Store: n.recent, Staging: n.ledger, ChainID: n.cfg.Cluster.Genesis.ChainID, NodeID: n.identity.NodeID(),
		Fatal: n.cfg.Fatal, Applied: n.applied, Logger: n.log,
	})
	if err != nil {
		return err
	}
	if err := n.checkBoot(); err != nil {
		return err
	}
	if err := n.fsm.Renew(n.forgetOlder); err != nil {
		return err
	}
	return n.witnessServices()
}

// openLedger opens the ledger, or creates it if the node never had one. It returns an error if
// the ledger is missing but raft's state exists.
func (n *Node) openLedger() (err error) {
	dir, options := n.dir.sub("ledger"), ledger.Options{Logger: n.log, Write: n.ledgerWrite()}
	if n.cfg.Ground.Ledger != nil {
		n.cfg.Ground.Ledger(&options)
	}
	n.ledger, err = ledger.Open(dir, options)
	if errors.Is(err, ledger.ErrNotExist) {
		state, serr := n.stores.State()
		if serr != nil {
			return serr
		}
		if state.Exists() {
			return fmt.Errorf("%w: the ledger is missing, but raft's state exists: restore %s; if the other nodes still have a quorum, you can instead remove this node from the cluster, move its data directory away and let it join again", ErrDataMissing, dir)
		}
		n.ledger, err = ledger.Create(dir, options)
	}
	return err
}

// checkBoot repairs what a crash may have left inconsistent between raft's stores and the
// ledger. It returns an error for anything that no crash can cause.
func (n *Node) checkBoot() error {
	if err := n.confirmPending(); err != nil {
		return err
	}
	state, err := n.stores.State()
	if err != nil {
		return err
	}
	dropped, err := n.stores.Mend()
	if err != nil {
		return err
	}
	if dropped {
		n.log.Info("dropped a raft log that does not continue from the snapshot", "first_log", state.FirstLog, "last_log", state.LastLog, "snapshot", state.SnapshotIndex)
		state.FirstLog, state.LastLog = 0, 0
	}
	if state.LastLog > 0 && state.FirstLog > state.SnapshotIndex+1 {
		return fmt.Errorf("%w: raft's log starts at index %d, the newest snapshot ends at index %d, and the entries in between are missing: restore %s; if the other nodes still have a quorum, you can instead remove this node from the cluster, move its data directory away and let it join again",
			ErrDataMissing, state.FirstLog, state.SnapshotIndex, n.dir.sub("raft"))
	}
	applied := uint64(0)
	if state.SnapshotIndex > 0 {
		m, err := n.newestManifest()
		if err != nil {
			return err
		}
		applied = m.Applied
	}
	return n.ledger.CheckRaft(state.LastLog, state.SnapshotIndex, applied, state.Exists())
}

// confirmPending confirms a received manifest if the ledger already has its state. Either a
// crash came after the promotion and before the confirmation, or the ledger reached that state
// by applying entries. These may not be synced yet, so the ledger is flushed first.
func (n *Node) confirmPending() error {
	pending, err := n.stores.Manifests.Pending()
	if err != nil {
		return err
	}
	meta := n.ledger.Meta()
	for _, p := range pending {
		m, err := n.readManifest(p.ID)
		if err != nil {
			return err
		}
		if m.Applied == meta.Applied && m.RaftEpoch == meta.RaftEpoch && m.Head == meta.Head {
			n.log.Info("completing a snapshot installation that a crash interrupted", "index", p.Index)
			if err := n.ledger.Flush(); err != nil {
				return err
			}
			return n.stores.Manifests.Confirm(p.ID)
		}
	}
	return nil
}

func (n *Node) newestManifest() (*fsm.Manifest, error) {
	metas, err := n.stores.Manifests.List()
	if err != nil {
		return nil, err
	}
	return n.readManifest(metas[0].ID)
}

func (n *Node) readManifest(id string) (*fsm.Manifest, error) {
	_, rc, err := n.stores.Manifests.Open(id)
	if err != nil {
		return nil, err
	}
	defer rc.Close()
	b, err := io.ReadAll(rc)
	if err != nil {
		return nil, fmt.Errorf("read manifest %s: %w", id, err)
	}
	return fsm.DecodeManifest(b)
}

// applied is called after every commit of the state machine, on raft's goroutine.
func (n *Node) applied(v *fsm.View) {
	n.mark.set(v.Meta().Applied) // before any client can learn of it
	n.clock.set(v.Head())
	n.growth.set(v.Head().Size)
	index := v.Configuration().RaftIndex
	if reconfigured := n.configIndex.Swap(index) != index; reconfigured || n.recorded.changed(v.Nodes()) {
		select {
		case n.reconfigured <- struct{}{}:
		default:
		}
	}
}

// records remembers the node records that it saw last. Only one goroutine may use it.
type records struct{ last []fsm.Node }

// changed reports whether the node records differ from the last ones. Every change to the
// folded state creates a new slice, so there is no need to compare the contents.
func (r *records) changed(nodes []fsm.Node) bool {
	old := r.last
	r.last = nodes
	return len(old) != len(nodes) || len(nodes) > 0 && &old[0] != &nodes[0]
}

// runReconfigured responds to committed changes of the members. It closes the connections to
// removed nodes, but not before the commit: that would cut off raft's last append to them.
//
// It also syncs the ledger, which otherwise only a snapshot does. Raft's log contains the
// members, but only the ledger has their addresses. Without them, nodes that all crashed at
// once would not find each other to apply the log again.
func (n *Node) runReconfigured(ctx context.Context) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-n.reconfigured:
			n.trans.Recheck()
			if err := n.ledger.Flush(); err != nil {
				return fmt.Errorf("sync the members' addresses: %w", err)
			}
		}
	}
}

// Run serves until ctx ends, the node has left the cluster, or it fails. It then stops
// everything in order. The error says why the node failed.
func (n *Node) Run(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	// background outlives ctx: shutdown ends it.
	background, stopBackground := context.WithCancel(context.WithoutCancel(ctx))
	defer stopBackground()
	group, groupCtx := errgroup.WithContext(background)
	run := func(name string, f func(context.Context) error) {
		group.Go(func() error {
			switch err := f(groupCtx); {
			case err == nil || errors.Is(err, groupCtx.Err()):
				return nil
			case errors.Is(err, membership.ErrRemoved) || errors.Is(err, ErrOlderEpoch):
				return err // says everything
			default:
				return fmt.Errorf("%s: %w", name, err)
			}
		})
	}
	n.enter(Network)
	run("peer listener", n.trans.Run)
	run("API", n.server.Run)
	run("catch-up", n.catchup.Run)
	run("address", n.runAddress)
	run("discovery", func(ctx context.Context) error { return n.discovery.Run(ctx, n.discovered) })
	pipelineCtx, stopPipeline := context.WithCancel(groupCtx)
	defer stopPipeline()
	pipelineDone := make(chan struct{})
	group.Go(func() error { defer close(pipelineDone); return n.pipeline.Run(pipelineCtx) })

	boot := make(chan error, 1)
	go func() { boot <- n.bootNetwork(ctx, run) }() // ends with ctx; joined below
	var err error
	booted := false
	select {
	case err = <-boot:
		booted = true
	case <-groupCtx.Done():
	case <-n.leave:
	}
	if booted && err == nil {
		select {
		case <-ctx.Done():
		case <-groupCtx.Done():
		case <-n.leave:
		}
	}
	cancel()
	if !booted {
		err = <-boot
	}
	if errors.Is(err, ctx.Err()) {
		err = nil
	}
	return errors.Join(err, n.shutdown(stopPipeline, pipelineDone, stopBackground, group))
}

// Ready implements server.Operator.
func (n *Node) Ready() error {
	if p := n.phase.Load(); p == Ready {
		since := n.pipeline.Leaderless()
		if since == 0 {
			return nil
		}
		return &api.Error{
			Code:             api.NoLeader,
			Message:          fmt.Sprintf("no leader has been known for %v", since.Round(time.Second)),
			Hint:             "start enough nodes for a quorum of the voters; `exonode status` shows which nodes are up",
			RetryAfterMillis: 500,
		}
	}
	return &api.Error{
		Code:             api.NotReady,
		Message:          fmt.Sprintf("waiting %s (phase %s)", n.waiting.Load(), n.phase.Load()),
		RetryAfterMillis: 500,
	}
}

var _ server.Node = (*Node)(nil)

// head returns the head of the entries that this node has applied.
func (n *Node) head() chain.Head { return n.fsm.View().Head() }

// epoch returns the epoch of the entries that this node has applied.
func (n *Node) epoch() uint64 { return n.fsm.View().Epoch() }

// NodeID returns this node's id.
func (n *Node) NodeID() string { return n.identity.NodeID() }
