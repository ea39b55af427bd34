package membership

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"

	"github.com/exonode/exonode/chain"
)

// Cluster is the part of the running node that Handler needs. Its methods must be safe
// for concurrent use.
type Cluster interface {
	// HasState reports whether raft state exists on disk.
	HasState() bool
	// Members returns the latest configuration, or nil if the node knows none.
	Members() []Member
	// Head returns the head of the local chain.
	Head() chain.Head
	// Admit adds a server to the cluster, and returns once a configuration with it is
	// committed. If this node isn't the leader, it forwards the request to the leader. Errors
	// wrap ErrRemoved, ErrRefused or ErrUnavailable.
	Admit(ctx context.Context, m Member) error
}

// HandlerConfig configures a Handler.
type HandlerConfig struct {
	Self    Member
	Genesis chain.Hash
	// Expect is the size of the first configuration, or 0 if this node can only join a cluster.
	Expect int
	// Doubt returns FormationInput.Doubt. It must not block, and may be nil.
	Doubt    func() string
	Promises *Promises
	// Lineage is the value of Hello.Lineage.
	Lineage string
	Cluster Cluster
	// Epoch returns the epoch of the local chain. If it is nil, the epoch is 0.
	Epoch func() uint64
	// Allowed returns false for a node that was removed.
	Allowed func(nodeID string) bool
	// Heard is called with the address at which a node that says hello claims to listen. It
	// must not block, and may be nil.
	Heard func(nodeID, peerAddr string)
	// Greeted is called with each hello that another node sends. It must not block, and may be nil.
	Greeted func(Hello)
	Log     *slog.Logger
}

// Handler answers the calls of forming and joining nodes, for as long as this node runs. It is
// safe for concurrent use.
type Handler struct {
	cfg HandlerConfig

	// mu guards the fields below.
	mu   sync.Mutex
	self Member
	// callers holds the addresses of nodes that said hello, by node ID.
	callers map[string]string
}

// NewHandler returns a Handler. It returns an error if cfg.Self is invalid.
func NewHandler(cfg HandlerConfig) (*Handler, error) {
	if err := cfg.Self.validate(); err != nil {
		return nil, fmt.Errorf("membership: self: %w", err)
	}
	return &Handler{cfg: cfg, self: cfg.Self, callers: make(map[string]string)}, nil
}

// Self returns this node with its current addresses.
func (h *Handler) Self() Member {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.self
}

func (h *Handler) doubt() string {
	if h.cfg.Doubt == nil {
		return ""
	}
	return h.cfg.Doubt()
}

// Move changes the addresses at which this node says that it listens.
func (h *Handler) Move(peerAddr, gossipAddr string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.self.PeerAddr = peerAddr
	h.self.GossipAddr = gossipAddr
}

// Handle answers one call of a peer. The connection has authenticated the peer's node ID.
func (h *Handler) Handle(ctx context.Context, peerNodeID, method string, payload []byte) []byte {
	result, err := h.handle(ctx, peerNodeID, method, payload)
	if err != nil {
		h.cfg.Log.Debug("refused a peer's call", "method", method, "peer", peerNodeID, "error", err)
	}
	return encodeReply(result, err)
}

func (h *Handler) handle(ctx context.Context, peer, method string, payload []byte) (any, error) {
	if !h.cfg.Allowed(peer) {
		return nil, fmt.Errorf("%w: node %s", ErrRemoved, peer)
	}
	switch method {
	case MethodHello:
		return answer(peer, payload, h.hello)
	case MethodPromise:
		return answer(peer, payload, h.promise)
	case MethodWithdraw:
		return answer(peer, payload, h.withdraw)
	case MethodJoinBegin:
		return answer(peer, payload, h.joinBegin)
	case MethodJoinCommit:
		return answer(peer, payload, func(peer string, in JoinRequest) (Done, error) { return h.joinCommit(ctx, peer, in) })
	default:
		return nil, fmt.Errorf("%w: unknown method %q", ErrMalformed, method)
	}
}

// answer decodes a request, and passes it to the handler of its method.
func answer[Request message, Reply any](peer string, payload []byte, handle func(string, Request) (Reply, error)) (any, error) {
	in, err := decode[Request](payload)
	if err != nil {
		return nil, err
	}
	return handle(peer, in)
}

// introduction returns what this node says about itself.
func (h *Handler) introduction() Hello {
	out := Hello{
		Genesis: h.cfg.Genesis,
		Self:    h.Self(),
		Expect:  h.cfg.Expect,
		State:   Forming,
		Lineage: h.cfg.Lineage,
		Peers:   h.Callers(),
	}
	if p := h.cfg.Promises.Held(); p != nil {
		out.Promise = &PromiseRef{Digest: p.Digest(), Proposer: p.Proposer().ServerID}
	}
	if h.cfg.Cluster.HasState() {
		out.State = InRaft
		out.Promise = nil
		out.Members = h.cfg.Cluster.Members()
		if h.cfg.Epoch != nil {
			out.Epoch = h.cfg.Epoch()
		}
		for _, m := range out.Members {
			out.Peers = AddAddr(out.Peers, m.PeerAddr, maxPeers)
		}
	}
	return out
}

// Callers returns the addresses of nodes that said hello to this one, sorted.
func (h *Handler) Callers() []string {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.Compact(slices.Sorted(maps.Values(h.callers)))
}

// Candidates extends a list of addresses where other nodes may be. It adds the nodes that said hello
// and the members of the promised proposal, and removes this node's address.
func (h *Handler) Candidates(addrs []string) []string {
	addrs = append(addrs, h.Callers()...)
	if p := h.cfg.Promises.Held(); p != nil {
		for _, m := range p.Members {
			addrs = append(addrs, m.PeerAddr)
		}
	}
	return except(addrs, h.Self().PeerAddr)
}

func (h *Handler) hello(peer string, in Hello) (Hello, error) {
	if err := h.checkPeer(peer, in.Self, in.Genesis); err != nil {
		return Hello{}, err
	}
	if in.Self.PeerAddr != "" && peer != h.cfg.Self.NodeID {
		h.mu.Lock()
		if _, known := h.callers[peer]; known || len(h.callers) < maxPeers {
			h.callers[peer] = in.Self.PeerAddr
		}
		h.mu.Unlock()
		if h.cfg.Heard != nil {
			h.cfg.Heard(peer, in.Self.PeerAddr)
		}
		if h.cfg.Greeted != nil {
			h.cfg.Greeted(in)
		}
	}
	return h.introduction(), nil
}

func (h *Handler) checkPeer(peer string, self Member, genesis chain.Hash) error {
	if self.NodeID != peer {
		return fmt.Errorf("%w: node %s claims to be %s", ErrRefused, peer, self.NodeID)
	}
	return h.checkGenesis(genesis)
}

func (h *Handler) checkGenesis(genesis chain.Hash) error {
	if genesis != h.cfg.Genesis {
		return fmt.Errorf("%w: its genesis is %.16s, this node's is %.16s", ErrForeignCluster, genesis, h.cfg.Genesis)
	}
	return nil
}

func (h *Handler) promise(peer string, in PromiseRequest) (PromiseReply, error) {
	p := in.Proposal
	if err := h.checkGenesis(p.Genesis); err != nil {
		return PromiseReply{}, err
	}
	switch {
	case h.cfg.Cluster.HasState():
		return PromiseReply{}, ErrHasState
	case h.doubt() != "": // the proposer may have another clock, or an older build
		return PromiseReply{}, fmt.Errorf("%w: no operator has confirmed a new cluster on this node", ErrUnavailable)
	case p.Proposer().NodeID != peer:
		return PromiseReply{}, fmt.Errorf("%w: node %s sent a proposal by %s", ErrRefused, peer, p.Proposer().NodeID)
	case p.Proposer().NodeID == h.cfg.Self.NodeID:
		return PromiseReply{}, fmt.Errorf("%w: the proposal is this node's own", ErrRefused)
	case len(p.Members) != h.cfg.Expect:
		return PromiseReply{}, fmt.Errorf("%w: the proposal has %d members, this node expects %d", ErrRefused, len(p.Members), h.cfg.Expect)
	case !slices.ContainsFunc(p.Members, func(m Member) bool {
		return m.ServerID == h.cfg.Self.ServerID && m.NodeID == h.cfg.Self.NodeID
	}):
		return PromiseReply{}, fmt.Errorf("%w: the proposal does not include this node", ErrRefused)
	}
	held, err := h.cfg.Promises.Promise(p)
	if err != nil && !errors.Is(err, ErrPromised) {
		return PromiseReply{}, err
	}
	return PromiseReply{Held: PromiseRef{Digest: held.Digest(), Proposer: held.Proposer().ServerID}}, nil
}

func (h *Handler) withdraw(peer string, in WithdrawRequest) (Done, error) {
	if err := h.checkGenesis(in.Genesis); err != nil {
		return Done{}, err
	}
	held := h.cfg.Promises.Held()
	switch {
	case held == nil || held.Digest() != in.Digest:
		return Done{}, nil
	case h.cfg.Cluster.HasState():
		return Done{}, ErrHasState
	case held.Proposer().NodeID != peer || held.Proposer().ServerID != in.ServerID:
		return Done{}, fmt.Errorf("%w: only %s can withdraw its proposal, with the server id that it had then", ErrRefused, held.Proposer().NodeID)
	}
	return Done{}, h.cfg.Promises.Release(in.Digest)
}

func (h *Handler) joinBegin(peer string, in JoinRequest) (JoinBeginReply, error) {
	if err := h.checkJoin(peer, in); err != nil {
		return JoinBeginReply{}, err
	}
	members := h.cfg.Cluster.Members()
	return JoinBeginReply{
		Members: members,
		Head:    h.cfg.Cluster.Head(),
		In:      hasServer(members, in.Self.ServerID),
	}, nil
}

func (h *Handler) joinCommit(ctx context.Context, peer string, in JoinRequest) (Done, error) {
	if err := h.checkJoin(peer, in); err != nil {
		return Done{}, err
	}
	return Done{}, h.cfg.Cluster.Admit(ctx, in.Self)
}

// checkJoin checks a join request, and that this node can answer it.
func (h *Handler) checkJoin(peer string, in JoinRequest) error {
	if err := h.checkPeer(peer, in.Self, in.Genesis); err != nil {
		return err
	}
	if !h.cfg.Cluster.HasState() || len(h.cfg.Cluster.Members()) == 0 {
		return fmt.Errorf("%w: this node is not in a cluster yet", ErrUnavailable)
	}
	return nil
}

// Greet says hello to a peer and returns its answer. The connection has authenticated the peer,
// and Self.NodeID is its node ID.
func (h *Handler) Greet(ctx context.Context, call Call, addr string) (Hello, error) {
	reply, peer, err := ask[Hello](ctx, call, addr, MethodHello, h.introduction())
	if err != nil {
		return Hello{}, err
	}
	if reply.Self.NodeID != peer {
		return Hello{}, fmt.Errorf("%w: node %s claims to be %s", ErrRefused, peer, reply.Self.NodeID)
	}
	return reply, nil
}
