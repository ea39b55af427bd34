package node

import (
	"cmp"
	"context"
	"errors"
	"net"
	"net/netip"
	"sync/atomic"
	"time"

	"github.com/exonode/exonode/discovery"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/internal/files/atomicfile"
	"github.com/exonode/exonode/internal/logging"
	"github.com/exonode/exonode/internal/network/conns"
	"github.com/exonode/exonode/membership"
	"github.com/exonode/exonode/node/cluster/copies"
	"github.com/exonode/exonode/node/cluster/members"
	"github.com/exonode/exonode/node/cluster/rafthost"
	"github.com/exonode/exonode/node/datadir"
	"github.com/exonode/exonode/transport"
)

// DefaultPeerPort is the default port for connections from peers. Seeds without a port use it
// too.
const DefaultPeerPort = 7480

// peerPatience is how long another node may take to identify itself while others wait.
const peerPatience = 250 * time.Millisecond

// network owns the connections to other nodes. It finds them, forms or joins a cluster, and follows their
// addresses and its own.
type network struct {
	*process
	store   *storage
	host    *rafthost.Host
	members *members.Set
	// planner admits nodes while this one leads, and learns of changes in gossip.
	planner interface {
		admit(context.Context, membership.Member) error
		wake()
	}

	peerListener, apiListener net.Listener
	trans                     *transport.Transport
	secret                    *secretKeeper
	catchup                   *fsm.Catchup
	handler                   *membership.Handler
	gossip                    *membership.Gossip
	discovery                 *discovery.Discovery
	stats                     memberCall[struct{}, serverStats]

	// sightings are the addresses that discovery has found.
	sightings sightings
	own       ownAddress
	reroute   chan struct{} // wakes runRoutes

	// copies decides which process is which member. cards has what the counted processes have announced.
	copies *copies.Detector
	cards  cards

	joined  atomic.Bool // this process joined a running cluster
	lineage lineage
	// takeoverClaim is the newest hello of a recovered standby, until checkTakeoverClaim takes it.
	takeoverClaim atomic.Pointer[membership.Hello]
	// recovered filters the warnings about members in a later epoch.
	recovered logging.Dedup
	// refresh requests newer pins.
	refresh chan struct{}

	mismatches mismatches
	// joinTracker says why this node hasn't finished joining, and joiners says the same of other nodes.
	joinTracker joinTracker
	joiners     joiners
}

// ErrPort is wrapped if the node can't listen on an address. Choose another address, or stop
// the process that uses it.
var ErrPort = errors.New("cannot listen")

// listen opens the listeners and the transport. An occupied port is thus reported before the node joins
// anything. No connection is accepted yet.
func (n *network) listen(share conns.Shares, gate *copies.CommitGate) (err error) {
	if n.peerListener, err = n.cfg.Platform.listen("peers", n.cfg.Listen.Peer); err != nil {
		return err
	}
	if n.apiListener, err = n.cfg.Platform.listen("the API", n.cfg.API.Listen); err != nil {
		return err
	}
	n.peerListener = conns.NewPool(share.Peers, peerPatience, func() {
		n.log.Warn("too many connections from other nodes; closing those that do not identify themselves", "connections", share.Peers)
	}).Listen(n.faultyPeers(n.peerListener))
	if n.secret, err = openSecret(n); err != nil {
		return err
	}
	if err := checkAuthority(n.cfg.API.Issuer, n.store.dir, n.store.dir.Files(), n.cfg.Files.Time()); err != nil {
		return err
	}
	if err := n.rememberAuthority(); err != nil {
		return err
	}
	if err := n.openCopies(gate); err != nil {
		return err
	}
	trans := transport.Config{
		Identity:     n.store.dir.Identity,
		Incarnation:  n.store.incarn,
		Listener:     n.peerListener,
		Members:      n.members,
		Key:          n.members.Key,
		Resolve:      n.members.Resolve,
		Missed:       n.members.Missed,
		Secret:       n.secret.inForce,
		Genesis:      n.cfg.Cluster.Hash,
		InstallGuard: n.host.GuardInstall,
		Refused:      n.refusedPeer,
		Dial:         n.cfg.Platform.Dial,
		Logger:       n.log,
		Rules:        n.store.rules,
		RulesFloor:   n.cfg.rulesFloor(),
		Outdated:     n.outdated,
		Awaited:      n.store.growth.Awaited,
		Limits:       transport.Limits{Pending: share.Peers},
	}
	if !n.cfg.Platform.Without.Runs {
		trans.Runs = n.copies.Book()
	}
	n.meterTransport(&trans)
	if n.trans, err = transport.New(trans); err != nil {
		return err
	}
	n.host.Attach = func() (rafthost.Session, error) { return n.trans.AttachRaft() }
	n.trans.Handle(transport.ClassJoin, methodAbout, n.about)
	n.trans.Handle(transport.ClassJoin, methodConfirmForming, n.confirmForming)
	n.trans.Handle(transport.ClassJoin, methodReached, n.reachedAt)
	n.trans.Handle(transport.ClassJoin, methodJoinReport, n.hearJoiner) // without a quorum too, since it reveals nothing
	n.trans.Handle(transport.ClassJoin, methodAdmission, n.unlessFenced(n.secret.guard(n.pendingAdmission)))
	n.copies.Serve(n.trans)
	n.secret.exchange = serve(n.trans, n.id, methodSecret, n.secret.answer)
	n.trans.Handle(transport.ClassFetch, methodRange, n.unlessFenced(n.secret.guard(ranges(n.store.ledger))))
	n.trans.Handle(transport.ClassFetch, methodSweeps, n.unlessFenced(n.secret.guard(sweeps(n.store.view))))
	n.catchup, err = fsm.NewCatchup(n.store.fsm, &archiveFirst{peers: &fetcher{trans: n.trans, peers: n.members.FetchPeers}, ledger: n.store.ledger})
	return err
}

// openMembership opens gossip and discovery, and what forming and joining a cluster need.
func (n *network) openMembership() error {
	self, err := n.openGossip()
	if err != nil {
		return err
	}
	promises, err := membership.OpenPromises(n.store.dir.Path(datadir.FormationDir), cmp.Or[atomicfile.FS](n.cfg.Platform.Promises, n.store.dir.Files()))
	if err != nil {
		return err
	}
	admit := serve(n.trans, n.id, methodAdmit, func(ctx context.Context, m membership.Member) (struct{}, error) {
		return struct{}{}, remoteError(n.planner.admit(ctx, m))
	})
	n.handler, err = membership.NewHandler(membership.HandlerConfig{
		Self: self, Genesis: n.cfg.Cluster.Hash, Expect: n.expect(), Doubt: n.formingDoubt, Promises: promises, Lineage: n.lineage.own,
		Cluster: clusterView{n, admit}, Epoch: n.store.epoch, Allowed: n.members.Allowed,
		Heard: n.members.Moved, Greeted: n.greeted, Log: n.log,
	})
	if err != nil {
		return err
	}
	for _, m := range []string{
		membership.MethodHello, membership.MethodPromise, membership.MethodWithdraw,
		membership.MethodJoinBegin, membership.MethodJoinCommit,
	} {
		handle := func(ctx context.Context, from transport.Peer, request []byte) ([]byte, error) {
			n.settleAddress(ctx, from.Addr)
			defer n.members.CalledFrom(from)
			return n.handler.Handle(ctx, from.NodeID, m, request), nil
		}
		if m == membership.MethodJoinCommit {
			handle = n.secret.guard(handle)
		}
		if m != membership.MethodHello { // its answer keeps new nodes from forming a second cluster
			handle = n.unlessFenced(handle)
		}
		n.trans.Handle(transport.ClassJoin, m, handle)
	}
	config := discovery.Config{Seeds: n.cfg.Discovery.Seeds, DefaultPort: DefaultPeerPort, Log: n.log}
	if n.cfg.Discovery.MDNS {
		bound := n.peerListener.Addr().(*net.TCPAddr).AddrPort()
		config.MDNS = &discovery.MDNS{
			Genesis:  n.cfg.Cluster.Hash,
			NodeID:   n.id,
			Protocol: 1,
			Port:     bound.Port(),
			Wanted:   func() bool { return n.members.Leader() == "" || n.copies.SeeksTwins() },
			Own:      n.copies.Announced,
		}
		if ip, err := netip.ParseAddr(n.cfg.Listen.Advertise); err == nil && !ip.IsLoopback() {
			config.MDNS.Advertise = []netip.Addr{ip}
		} else if ip := bound.Addr().Unmap(); !ip.IsUnspecified() { // the node listens nowhere else
			config.MDNS.Advertise = []netip.Addr{ip}
		}
	}
	n.discovery, err = discovery.New(config)
	return err
}

// unlessFenced refuses a peer's call once this node is fenced. The peer then asks another member.
func (n *network) unlessFenced(h transport.Handler) transport.Handler {
	return func(ctx context.Context, from transport.Peer, request []byte) ([]byte, error) {
		switch state := n.board.State(); {
		case state.Forked != "":
			return nil, &transport.RemoteError{Code: "unavailable", Message: "the node's chain differs from a final checkpoint or from its leader's"}
		case state.Barred:
			return nil, &transport.RemoteError{Code: "unavailable", Message: "the node's disk seems to have gone back to an earlier state"}
		}
		return h(ctx, from, request)
	}
}

// Calls between members about membership.
const (
	methodAdmit = "admit"
	methodStats = "stats"
)

// askClock implements clocks.Config.Ask.
func (n *network) askClock(ctx context.Context, nodeID string) (time.Time, error) {
	s, err := n.stats(ctx, nodeID, struct{}{})
	return time.Unix(0, s.Clock), err
}

// close closes the transport, or else its listener, and gossip. The API's server closes the other listener.
func (n *network) close() error {
	if n.trans == nil {
		return closeOpen(n.peerListener)
	}
	return errors.Join(n.trans.Close(), closeOpen(n.gossip))
}
