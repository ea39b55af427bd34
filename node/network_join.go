package node

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	mathrand "math/rand/v2"
	"slices"

	"github.com/hashicorp/raft"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/internal/text/plural"
	"github.com/exonode/exonode/membership"
	"github.com/exonode/exonode/node/acts"
	"github.com/exonode/exonode/node/cluster/copies"
	"github.com/exonode/exonode/node/journal"
	"github.com/exonode/exonode/transport"
)

// enterCluster starts raft, either from the node's own state, or after forming or joining a
// cluster.
func (n *network) enterCluster(ctx context.Context) error {
	state, err := n.store.stores.State()
	if err != nil {
		return err
	}
	if state.Configured() {
		if seated := n.copies.CheckAlone(ctx); !seated {
			<-ctx.Done() // Config.Fatal ends the process
			return ctx.Err()
		}
		return n.host.Start()
	}
	defer n.joinTracker.end()
	outcome := membership.FormationDecision{Step: membership.StepJoin}
	// A node that crashed right after it first heard from its leader has raft state, so it must
	// not form a cluster. But no member may contact it before it has asked who the members are.
	// So it joins. A node that was prepared from a backup joins too, and so does one that has set
	// its state aside.
	if n.expect() > 0 && !state.Exists() && !n.store.dir.MustJoin() {
		if outcome, err = n.form(ctx); err != nil {
			return err
		}
	}
	switch outcome.Step {
	case membership.StepBootstrap:
		return n.bootstrap(outcome.Members)
	case membership.StepStart:
		n.members.PinAll(outcome.Members)
		return n.host.Start()
	}
	return n.join(ctx, append(outcome.Addrs, n.store.dir.PeerAddrs()...))
}

// form looks for other nodes until it knows how this one should start.
func (n *network) form(ctx context.Context) (membership.FormationDecision, error) {
	n.joinTracker.begin()
	n.waiting.Store("for " + plural.Of(n.cfg.Discovery.Expect, "node") + " to form the cluster")
	n.beginFounding()
	defer n.founding.end()
	// The slowest name may be that of the only node that still has the ledger, such as a standby.
	if err := n.discovery.AwaitSeeds(ctx); err != nil {
		return membership.FormationDecision{}, err
	}
	return membership.Form(ctx, membership.FormConfig{
		Handler:    n.handler,
		Candidates: n.candidates,
		Call:       n.callJoin,
		Waiting:    n.noteFormation,
		Nonce:      nonce,
		Rand:       mathrand.Float64,
		Log:        n.log,
	})
}

func nonce() (id chain.ID) {
	rand.Read(id[:])
	return id
}

// bootstrap starts raft with the first configuration. The commit point is the entry in raft's
// log. After a crash before that, the node still has its promise.
func (n *network) bootstrap(ms []membership.Member) error {
	n.members.PinAll(ms)
	var c raft.Configuration
	for _, m := range ms {
		c.Servers = append(c.Servers, raft.Server{Suffrage: raft.Voter, ID: raft.ServerID(m.ServerID), Address: raft.ServerAddress(m.NodeID)})
	}
	if err := n.store.stores.Bootstrap(c); err != nil {
		return err
	}
	if err := n.recordBootstrap(ms); err != nil {
		return err
	}
	return n.host.Start()
}

func (n *network) recordBootstrap(ms []membership.Member) error {
	var servers catalog.List[catalog.Object]
	for _, m := range ms {
		b, err := json.Marshal(map[string]string{"id": m.ServerID, "address": m.NodeID})
		if err != nil {
			return fmt.Errorf("record the bootstrap: %w", err)
		}
		servers = append(servers, catalog.Object(b))
	}
	return n.journal.Record("bootstrap", "", catalog.ClusterBootstrap{
		Servers: servers, Expect: int64(n.cfg.Discovery.Expect),
	})
}

// join adds this node to a running cluster. The node fetches the chain first, so that the
// cluster doesn't wait for it.
func (n *network) join(ctx context.Context, addrs []string) error {
	n.joined.Store(true)
	n.joinTracker.begin()
	n.waiting.Store("to join the cluster")
	if len(addrs) == 0 && len(n.cfg.Discovery.Seeds) == 0 && !n.cfg.Discovery.MDNS {
		n.log.Warn("this node knows no other: set --seeds or --mdns, or --bootstrap-expect 1 for a new cluster of one node")
	}
	j := &joining{net: n}
	_, err := membership.Join(ctx, membership.JoinConfig{
		Self:       n.handler.Self(),
		Genesis:    n.cfg.Cluster.Hash,
		Candidates: func() []string { return append(addrs, n.candidates()...) },
		Call:       j.call,
		Pin:        n.members.PinAll,
		Prefetch:   j.prefetch,
		Failed:     func(err error) { j.failed(ctx, err) },
		Rand:       mathrand.Float64,
		Log:        n.log,
	})
	if err != nil {
		return err
	}
	return n.host.Start()
}

// joining keeps the text that says what a joining node waits for. membership.Join calls its methods one at a time.
type joining struct {
	net *network
	// asked is the address of the first member that was asked to admit this node in this round, or "".
	asked string
	// request is the pending request for this node's admission, or 0.
	request uint64
}

func (j *joining) call(ctx context.Context, addr, method string, payload []byte) ([]byte, string, error) {
	if method == membership.MethodJoinBegin {
		if err := j.checkHistory(ctx, addr); err != nil {
			return nil, "", err
		}
	}
	if method == membership.MethodJoinCommit && j.asked == "" {
		j.asked = addr
	}
	return j.net.callJoin(ctx, addr, method, payload)
}

// errLacksEntries is the reason for which a node that has set its state aside passes over a member.
var errLacksEntries = errors.New("lacks entries that this node's cluster had")

// checkHistory returns an error unless this node may join the chain at an address. A node that has set its state aside
// joins only the chain of the cluster that agreed to that. A clone of the cluster would admit it too.
func (j *joining) checkHistory(ctx context.Context, addr string) error {
	agreed, dir := j.net.store.dir.AgreedTree()
	if dir == "" {
		return nil
	}
	theirs, err := copies.AskTree(ctx, j.net.trans, "", addr, agreed.Size)
	err = joinError(err)
	hasChain := theirs.Size > 0 // otherwise it is no member, and will say so
	if err == nil && hasChain && theirs != agreed {
		err = fmt.Errorf("the node at %s %w, so it may belong to a clone; "+
			"only if the cluster itself has lost entries, as after a restore, move %s to a safe place", addr, errLacksEntries, dir)
	}
	j.net.joinTracker.called(addr, err)
	return err
}

// failed notes why this node still waits. Callers without a token can read that, so it shows only the number
// of a pending admission.
func (j *joining) failed(ctx context.Context, err error) {
	j.request = 0
	if j.asked != "" {
		ctx, cancel := context.WithTimeout(ctx, askFor)
		defer cancel()
		serverID := j.net.handler.Self().ServerID
		if reply, _, err := callAt(ctx, j.net.trans, j.asked, methodAdmission, []byte(serverID)); err == nil {
			j.request, _ = binary.Uvarint(reply)
		}
		j.asked = ""
	}
	j.net.joinTracker.failed(err, j.request)
	why := "to join the cluster"
	if j.request != 0 {
		why += fmt.Sprintf(": its admission requires approval: request %d", j.request)
	}
	j.net.waiting.Store(why)
}

// prefetch stages the chain up to the head that a member reported, before this node is added.
// Few or no entries are then missing when raft installs a manifest.
func (j *joining) prefetch(ctx context.Context, _ []membership.Member, head chain.Head) error {
	if j.request == 0 { // each attempt fetches the newest entries
		j.net.waiting.Store(fmt.Sprintf("to join the cluster: fetching %d entries", head.Size))
	}
	return j.net.catchup.Prefetch(ctx, head)
}

// awaitsAdmission returns the error for a joining node whose admission waits for approval.
func awaitsAdmission(request uint64) error {
	return fmt.Errorf("%w: %w", membership.ErrUnavailable, acts.WaitsFor("its admission", request))
}

// methodAdmission takes a server ID, and returns the pending request for its admission as a uvarint, or 0. It uses
// connections of the join class.
const methodAdmission = "admission"

// pendingAdmission handles methodAdmission.
func (n *network) pendingAdmission(ctx context.Context, _ transport.Peer, serverID []byte) ([]byte, error) {
	slot, known, err := n.store.read(ctx).Find(admissionKey(string(serverID)))
	if !known || slot.State != chain.SlotPending {
		slot.Sequence = 0
	}
	return binary.AppendUvarint(nil, slot.Sequence), err
}

// admissionKey returns the key of the entry that admits a server.
func admissionKey(serverID string) chain.Key {
	return chain.Key{Workspace: catalog.SystemWorkspace, Source: journal.Source, ID: "join/" + serverID}
}

// candidates returns the addresses where nodes may be. They come from discovery, gossip, the
// nodes that said hello here, and the nodes with which this one promised to form the cluster.
func (n *network) candidates() []string {
	var addrs []string
	for _, c := range n.discovery.Candidates() {
		addrs = append(addrs, c.Addr)
	}
	for _, g := range n.gossip.Members() {
		if g.NodeID != n.id {
			addrs = append(addrs, g.Meta.PeerAddr)
		}
	}
	addrs = n.handler.Candidates(addrs)
	slices.Sort(addrs)
	return slices.Compact(addrs)
}

// callJoin is the membership.Call. It uses connections of the join class.
func (n *network) callJoin(ctx context.Context, addr, method string, payload []byte) ([]byte, string, error) {
	reply, peer, err := n.callPeer(ctx, addr, method, payload)
	if peer.NodeID != n.id {
		n.joinTracker.called(addr, err)
	}
	return reply, peer.NodeID, err
}

// callPeer calls the node at an address, and remembers that it answered there.
func (n *network) callPeer(ctx context.Context, addr, method string, payload []byte) ([]byte, transport.Peer, error) {
	reply, peer, err := callAt(ctx, n.trans, addr, method, payload)
	if err == nil {
		n.members.Reached(peer.NodeID, addr)
	}
	n.secret.noticed(err)
	return reply, peer, err
}

// callAt calls the node at an address, over a connection of the join class.
func callAt(ctx context.Context, t *transport.Transport, addr, method string, payload []byte) ([]byte, transport.Peer, error) {
	reply, peer, err := t.Call(ctx, transport.ClassJoin, transport.PeerRef{Addr: addr}, method, payload)
	return reply, peer, joinError(err)
}

// joinError adds the sentinel of package membership to a refusal by the transport.
func joinError(err error) error {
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
	return err
}

// clusterView implements membership.Cluster.
type clusterView struct {
	*network
	admitAt memberCall[membership.Member, struct{}]
}

// HasState implements membership.Cluster.
func (n clusterView) HasState() bool {
	state, err := n.store.stores.State()
	return err != nil || state.Exists() // treat an unreadable store as not empty
}

// Members implements membership.Cluster.
func (n clusterView) Members() []membership.Member {
	var ms []membership.Member
	for _, s := range n.members.Configuration().Servers {
		id := fsm.NodeID(string(s.ID))
		m := membership.Member{NodeID: id, ServerID: string(s.ID)}
		if id == n.id {
			m = n.handler.Self()
		} else {
			l := n.listing(id)
			m.PeerAddr = l.peer
			m.GossipAddr = l.gossip.Addr
		}
		ms = append(ms, m)
	}
	return ms
}

// Head implements membership.Cluster.
func (n clusterView) Head() chain.Head { return n.store.head() }

// Admit implements membership.Cluster. If another node leads, it is called to admit the member.
func (n clusterView) Admit(ctx context.Context, m membership.Member) error {
	leader := n.members.Leader()
	switch leader {
	case "":
		return fmt.Errorf("%w: no leader is known", membership.ErrUnavailable)
	case n.id:
		return n.planner.admit(ctx, m)
	}
	_, err := n.admitAt(ctx, leader, m)
	if remote, ok := errors.AsType[*transport.RemoteError](err); ok {
		switch remote.Code {
		case "refused_by_plan":
			return fmt.Errorf("%w: %s", membership.ErrRefused, remote.Message)
		case "removed":
			return fmt.Errorf("%w: %s", membership.ErrRemoved, remote.Message)
		}
	}
	if err != nil {
		return fmt.Errorf("%w: %w", membership.ErrUnavailable, err)
	}
	return nil
}

func remoteError(err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, membership.ErrRemoved):
		return &transport.RemoteError{Code: "removed", Message: err.Error()}
	case errors.Is(err, membership.ErrRefused):
		return &transport.RemoteError{Code: "refused_by_plan", Message: err.Error()}
	}
	return &transport.RemoteError{Code: "unavailable", Message: err.Error()}
}
