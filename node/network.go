package node

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	mathrand "math/rand/v2"
	"net"
	"net/netip"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/discovery"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/internal/conns"
	"github.com/exonode/exonode/internal/plural"
	"github.com/exonode/exonode/membership"
	"github.com/exonode/exonode/node/acts"
	"github.com/exonode/exonode/node/pipeline"
	"github.com/exonode/exonode/server"
	"github.com/exonode/exonode/transport"
)

// DefaultPeerPort is the default port for connections from peers. Seeds without a port use it
// too.
const DefaultPeerPort = 7480

// peerPatience is how long another node may take to identify itself while others wait.
const peerPatience = 250 * time.Millisecond

// This compiles only while the two versions are equal: always raise them together. Nodes that
// read different commands must not talk to each other.
var _ = [1]struct{}{}[transport.Version-fsm.CommandVersion]

// ErrPort is wrapped if the node can't listen on an address. Choose another address, or stop
// the process that uses it.
var ErrPort = errors.New("cannot listen")

func listen(what, addr string) (net.Listener, error) {
	l, err := net.Listen("tcp", addr)
	if err != nil {
		return nil, fmt.Errorf("%w for %s: %w", ErrPort, what, err)
	}
	return l, nil
}

// openNetwork opens the listeners, and creates everything that depends on them. An occupied
// port is thus reported before the node joins anything. No connection is accepted yet.
func (n *Node) openNetwork() (err error) {
	if n.peerListener, err = n.cfg.Ground.listen("peers", n.cfg.Listen.Peer); err != nil {
		return err
	}
	if n.apiListener, err = n.cfg.Ground.listen("the API", n.cfg.API.Listen); err != nil {
		return err
	}
	files := conns.FileLimit()
	share := conns.Share(files)
	if files < conns.EnoughFiles {
		n.log.Warn("the limit on open files is low, so this node accepts few clients at a time", "files", files, "clients", share.Clients,
			"hint", "raise the limit with ulimit -n, or with LimitNOFILE in the systemd unit")
	}
	n.peerListener = conns.NewPool(share.Peers, peerPatience, func() {
		n.log.Warn("too many connections from other nodes; closing those that do not identify themselves", "connections", share.Peers)
	}).Listen(n.peerListener)
	host := &raftHost{timing: n.cfg.Timing, id: transport.ServerID(n.identity.NodeID(), n.incarn), stores: n.stores, logger: n.log}
	host.noPreVote, host.keepDamaged = n.cfg.Ground.Without.PreVote, n.cfg.Ground.Without.SnapshotMend
	restored := func(index uint64) {
		n.checkpoints.Installed()
		n.installed(index)
	}
	host.fsm = &raftFSM{FSM: n.fsm, holds: host.holds, restored: restored, stalled: n.cfg.Fatal, faults: n.faults, limit: n.cfg.Storage.ApplyTimeout}
	host.started = n.watchRaft
	n.host = host
	n.members = newMembers(n.identity.NodeID(), host.get, n.fsm.View)
	trans := transport.Config{
		Identity: n.identity, Incarnation: n.incarn, Listener: n.peerListener,
		Members: n.members, Resolve: n.members.resolve, Missed: n.members.missed,
		Secret: n.cfg.Cluster.Secret, Genesis: n.cfg.Cluster.Hash,
		InstallGuard: n.guardInstall, Refused: n.refusedPeer, Dial: n.cfg.Ground.Dial, Logger: n.log,
		Limits: transport.Limits{Pending: share.Peers},
	}
	n.faultyTransport(&trans)
	if n.trans, err = transport.New(trans); err != nil {
		return err
	}
	host.attach = func() (raftSession, error) { return n.trans.AttachRaft() }
	n.catchup, err = fsm.NewCatchup(n.fsm, &fetcher{trans: n.trans, peers: n.fetchPeers})
	if err != nil {
		return err
	}
	n.access = &access{
		open: len(n.cfg.Cluster.Genesis.Grants) == 0, anonymous: n.cfg.API.Anonymous, view: n.fsm.View, now: n.clock.Now, log: n.log,
		waiting: func() string { return n.waiting.Load().(string) },
		record: func(kind, cause, subject string, payload any) error {
			return n.witness.write(kind, cause, subject, payload)
		},
		since: time.Now(), attempts: map[attempt]int{}, various: map[attempt]int{}, hosts: map[string]int{}, soon: make(chan attempt, maxSoon),
	}
	n.pipeline = pipeline.New(pipeline.Config{
		Identify: n.access.Identify,
		NodeID:   n.identity.NodeID(), Log: host, Peer: peerCaller{n.trans},
		Find:   n.ledger.Find,
		Denied: n.access.denied,
		View:   n.fsm.View, Record: n.ledger.Record, Head: n.head, Clock: n.clocks.Time, Steady: n.clocks.Steady, Limits: n.cfg.Limits, Logger: n.log,
	})
	if host.metrics, err = n.newMetrics(); err != nil {
		return err
	}
	n.reader = reader{store: n.ledger, growth: n.growth, pipeline: n.pipeline, view: n.fsm.View, clock: n.clock, chainID: n.cfg.Cluster.Genesis.ChainID}
	n.Acts = acts.New(acts.Config{
		NodeID: n.identity.NodeID(), Chain: &n.reader, Pipeline: n.pipeline, Transport: n.trans, Leader: n.members.Leader,
		Clock: n.faults.Now, Check: n.access.again, Refused: n.access.refusedAct,
	})
	if err := n.openCheckpoints(); err != nil {
		return err
	}
	if err := n.openMembership(); err != nil {
		return err
	}
	servePipeline(n.trans, n.pipeline)
	serveRanges(n.trans, n.ledger)
	n.serveMembership()
	n.server, err = server.New(server.Config{
		Node: n, Access: n.access, PublicLog: n.cfg.API.PublicLog, Listener: n.apiListener, Connections: share.Clients, TLS: n.cfg.API.TLS, Log: n.log, Registry: n.registry,
	})
	return err
}

// openMembership opens gossip and discovery, and what forming and joining a cluster need.
func (n *Node) openMembership() (err error) {
	if err := n.openGossip(); err != nil {
		return err
	}
	if n.promises, err = membership.OpenPromises(n.dir.sub("formation"), n.cfg.Ground.Promises); err != nil {
		return err
	}
	n.handler, err = membership.NewHandler(membership.HandlerConfig{
		Self: n.self, Genesis: n.cfg.Cluster.Hash, Expect: n.cfg.Discovery.Expect, Promises: n.promises, Lineage: n.lineage,
		Cluster: clusterView{n}, Epoch: n.epoch, Allowed: func(id string) bool { return !n.members.Removed(id) },
		Heard: n.members.moved, Log: n.log,
	})
	if err != nil {
		return err
	}
	config := discovery.Config{Seeds: n.cfg.Discovery.Seeds, DefaultPort: DefaultPeerPort, Log: n.log}
	if n.cfg.Discovery.MDNS {
		config.MDNS = &discovery.MDNS{
			Genesis: n.cfg.Cluster.Hash, NodeID: n.identity.NodeID(), Protocol: 1,
			Port: uint16(n.peerListener.Addr().(*net.TCPAddr).Port), Wanted: func() bool { return n.members.Leader() == "" },
		}
		if ip, err := netip.ParseAddr(n.cfg.Listen.Advertise); err == nil && !ip.IsLoopback() {
			config.MDNS.Advertise = []netip.Addr{ip}
		}
	}
	n.discovery, err = discovery.New(config)
	return err
}

// bootNetwork runs phase NETWORK from the point where all listeners accept connections, and
// enters READY.
func (n *Node) bootNetwork(ctx context.Context, run func(string, func(context.Context) error)) error {
	if err := n.witnessNetwork(); err != nil {
		return err
	}
	if err := n.enterCluster(ctx); err != nil {
		return err
	}
	run("membership", n.runMembership)
	run("pins", n.runPins)
	run("reconfigured", n.runReconfigured)
	run("standing", n.runStanding)
	run("restarts", n.runRestarts)
	run("clocks", n.clocks.Run)
	run("leadership", n.runLeadership)
	run("outbox", func(ctx context.Context) error { return n.witness.drain(ctx, n.pipeline) })
	run("compaction", n.compactLog)
	run("purge", n.runPurge)
	run("access", n.access.run)
	if !n.cfg.Checkpoints.Off {
		run("checkpoints", n.checkpoints.Run)
	}
	n.waiting.Store("for a leader, and to apply the committed entries")
	for {
		size, err := n.pipeline.ReadIndex(ctx)
		if err == nil {
			err = n.growth.await(ctx, size)
		}
		if err == nil {
			break
		}
		if ctx.Err() != nil {
			return ctx.Err()
		}
	}
	n.enter(Ready)
	return n.witnessReady()
}

// enterCluster starts raft, either from the node's own state, or after forming or joining a
// cluster.
func (n *Node) enterCluster(ctx context.Context) error {
	state, err := n.stores.State()
	if err != nil {
		return err
	}
	if state.Configured() {
		return n.host.start()
	}
	outcome := membership.Outcome{Step: membership.StepJoin}
	// A node that crashed right after it first heard from its leader has raft state, so it must
	// not form a cluster. But no member may contact it before it has asked who the members are.
	// So it joins.
	if n.cfg.Discovery.Expect > 0 && !state.Exists() {
		n.waiting.Store("for " + plural.Of(n.cfg.Discovery.Expect, "node") + " to form the cluster")
		outcome, err = membership.Form(ctx, membership.FormConfig{
			Handler: n.handler, Candidates: n.candidates, Call: n.callJoin,
			Nonce: nonce, Rand: mathrand.Float64, Log: n.log,
		})
		if err != nil {
			return err
		}
	}
	switch outcome.Step {
	case membership.StepBootstrap:
		return n.bootstrap(outcome.Members)
	case membership.StepStart:
		n.pinMembers(outcome.Members)
		return n.host.start()
	}
	return n.join(ctx, outcome.Addrs)
}

func nonce() (id chain.ID, err error) {
	_, err = rand.Read(id[:])
	return id, err
}

// bootstrap starts raft with the first configuration. The commit point is the entry in raft's
// log. After a crash before that, the node still has its promise.
func (n *Node) bootstrap(ms []membership.Member) error {
	n.pinMembers(ms)
	var c raft.Configuration
	for _, m := range ms {
		c.Servers = append(c.Servers, raft.Server{Suffrage: raft.Voter, ID: raft.ServerID(m.ServerID), Address: raft.ServerAddress(m.NodeID)})
	}
	if err := n.stores.Bootstrap(c); err != nil {
		return err
	}
	if err := n.witnessBootstrap(ms); err != nil {
		return err
	}
	return n.host.start()
}

// join adds this node to a running cluster. The node fetches the chain first, so that the
// cluster doesn't wait for it.
func (n *Node) join(ctx context.Context, addrs []string) error {
	n.joined.Store(true)
	n.waiting.Store("to join the cluster")
	if len(addrs) == 0 && len(n.cfg.Discovery.Seeds) == 0 && !n.cfg.Discovery.MDNS {
		n.log.Warn("this node knows no other: set --seeds or --mdns, or --bootstrap-expect 1 for a new cluster of one node")
	}
	ms, err := membership.Join(ctx, membership.JoinConfig{
		Self: n.handler.Self(), Genesis: n.cfg.Cluster.Hash,
		Candidates: func() []string { return append(addrs, n.candidates()...) },
		Call:       n.callJoin, Pin: n.pinMembers, Prefetch: n.prefetch,
		Rand: mathrand.Float64, Log: n.log,
	})
	if err != nil {
		return err
	}
	n.pinMembers(ms)
	return n.host.start()
}

// candidates returns the addresses where nodes may be. They come from discovery, gossip, the
// nodes that said hello here, and the nodes with which this one promised to form the cluster.
func (n *Node) candidates() []string {
	var addrs []string
	for _, c := range n.discovery.Candidates() {
		addrs = append(addrs, c.Addr)
	}
	addrs = append(append(addrs, n.gossipAddrs()...), n.handler.Callers()...)
	if p := n.promises.Held(); p != nil {
		for _, m := range p.Members {
			addrs = append(addrs, m.PeerAddr)
		}
	}
	own := n.handler.Self().PeerAddr
	addrs = slices.DeleteFunc(addrs, func(a string) bool { return a == "" || a == own })
	slices.Sort(addrs)
	return slices.Compact(addrs)
}

// callJoin is the membership.Call. It uses connections of the join class.
func (n *Node) callJoin(ctx context.Context, addr, method string, payload []byte) ([]byte, string, error) {
	reply, peer, err := callAt(ctx, n.trans, addr, method, payload)
	if err == nil {
		n.members.reached(peer.NodeID, addr)
	}
	return reply, peer.NodeID, err
}

// callAt calls the node at an address, over a connection of the join class.
func callAt(ctx context.Context, t *transport.Transport, addr, method string, payload []byte) ([]byte, transport.Peer, error) {
	reply, peer, err := t.Call(ctx, transport.ClassJoin, transport.PeerRef{Addr: addr}, method, payload)
	switch {
	case errors.Is(err, transport.ErrWrongSecret):
		err = fmt.Errorf("%w: %w", membership.ErrWrongSecret, err)
	case errors.Is(err, transport.ErrForeignCluster):
		err = fmt.Errorf("%w: %w", membership.ErrForeignCluster, err)
	case errors.Is(err, transport.ErrRemoved):
		err = fmt.Errorf("%w: %w", membership.ErrRemoved, err)
	case errors.Is(err, transport.ErrVersion):
		err = fmt.Errorf("%w: %w", membership.ErrRefused, err)
	}
	return reply, peer, err
}

// serveMembership answers forming and joining nodes, and the requests that members send to the
// leader.
func (n *Node) serveMembership() {
	for _, m := range []string{
		membership.MethodHello, membership.MethodPromise, membership.MethodWithdraw,
		membership.MethodJoinBegin, membership.MethodJoinCommit,
	} {
		n.trans.Handle(transport.ClassJoin, m, func(ctx context.Context, from transport.Peer, request []byte) ([]byte, error) {
			return n.handler.Handle(ctx, from.NodeID, m, request), nil
		})
	}
	n.trans.Handle(transport.ClassCall, methodAdmit, n.serveAdmit)
	n.removeAtLeader = acts.AtLeader(n.Acts, methodRemove, n.remove)
	n.trans.Handle(transport.ClassCall, methodStats, n.serveStats)
	n.trans.Handle(transport.ClassCall, methodPurged, n.servePurged)
}

// pinMembers accepts the members that a formation promise or a join answer names.
func (n *Node) pinMembers(ms []membership.Member) {
	for _, m := range ms {
		if m.NodeID != n.identity.NodeID() {
			n.members.pin(raft.ServerID(m.ServerID), m.PeerAddr)
		}
	}
}

// prefetch stages the chain up to the head that a member reported, before this node is added.
// Few or no entries are then missing when raft installs a manifest.
func (n *Node) prefetch(ctx context.Context, from []membership.Member, head chain.Head) error {
	n.pinMembers(from)
	n.waiting.Store(fmt.Sprintf("to join the cluster: fetching %d entries", head.Size))
	return n.catchup.Prefetch(ctx, head)
}

// fetchPeers returns the members from which to fetch ranges. The leader comes last because it
// has more to do than the others.
func (n *Node) fetchPeers() []transport.PeerRef {
	var peers, last []transport.PeerRef
	leader := n.members.Leader()
	for _, id := range n.members.others() {
		if id == leader {
			last = append(last, transport.PeerRef{NodeID: id})
			continue
		}
		peers = append(peers, transport.PeerRef{NodeID: id})
	}
	return append(peers, last...)
}
