package transport

import (
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"time"

	"github.com/hashicorp/raft"

	"github.com/exonode/exonode/chain/succession"
)

// Class is the purpose of a connection. It is the TLS application protocol (ALPN) that the dialer
// offers.
type Class string

// The classes.
const (
	// ClassRaft carries raft's RPCs, between members.
	ClassRaft Class = "exonode-raft/1"
	// ClassCall carries calls between members, such as forwarded requests.
	ClassCall Class = "exonode-call/1"
	// ClassFetch carries reads of ranges of the chain. It has its own connections, so that large
	// answers don't delay calls. The dialer proves that it knows the secret.
	ClassFetch Class = "exonode-fetch/1"
	// ClassJoin carries formation and joins. The dialer proves that it knows the secret. It may not
	// know which node it calls.
	ClassJoin Class = "exonode-join/1"
)

// provesSecret reports whether both ends of a connection of class c prove that they know the secret.
func (c Class) provesSecret() bool { return c == ClassFetch || c == ClassJoin }

func (c Class) valid() bool {
	return c == ClassRaft || c == ClassCall || c == ClassFetch || c == ClassJoin
}

// Members knows who belongs to the cluster, as far as this node can tell. The transport asks it for
// every new connection, and again for every RPC and call. So its methods must be fast, must not
// block on raft, and must be safe for concurrent use.
//
// After an absence, a node may be led by a server that its own configuration doesn't contain yet,
// and refuse it. The implementation of Members asks a member that it does know about such servers.
// Config.Refused tells it when to ask.
type Members interface {
	// Member returns the server ID of a member. A member is part of raft's latest configuration,
	// which may not be committed yet, or was pinned by a join answer or a formation promise.
	Member(nodeID string) (raft.ServerID, bool)
	// Leader returns the node ID of the leader that raft currently follows, or "" if there is none.
	Leader() string
	// Voter reports whether a node is a voter in raft's latest configuration.
	Voter(nodeID string) bool
	// Removed reports whether a node was a member and must not come back.
	Removed(nodeID string) bool
}

// InstallGuard gets every InstallSnapshot before raft does. data yields the snapshot, which has
// req.Size bytes. If handled is true, resp is the answer and raft never sees the request. Otherwise
// raft reads replay, which must yield all the bytes again. An error goes to the leader, which tries
// again. After reading data, the guard may run until ctx ends. That happens when the session ends,
// or just early enough for raft to answer before the leader gives up.
type InstallGuard func(ctx context.Context, req *raft.InstallSnapshotRequest, data io.Reader) (handled bool, replay io.Reader, resp *raft.InstallSnapshotResponse, err error)

// Config contains a Transport's settings. Identity, Listener, Members, Resolve, Secret and Logger
// are required.
type Config struct {
	Identity *Identity
	// Incarnation is this node's incarnation, as CreateIncarnation returned it. Members that know a
	// different one refuse the node.
	Incarnation string
	// Listener accepts the connections. Close closes it.
	Listener net.Listener
	// Members decides what each peer may do.
	Members Members
	// Key, if not nil, returns the key that the chain records for a node, or nil. The node must prove
	// that key or a successor. Key has the contract of Members.
	Key func(nodeID string) ed25519.PublicKey
	// Resolve returns the host:port of a node, or false if it is unknown. It is called on every
	// dial and must not block for long.
	Resolve func(nodeID string) (addr string, ok bool)
	// Missed, if not nil, is called if a node can't be reached at the address that Resolve
	// returned. It must not block.
	Missed func(nodeID, addr string)
	// Join and fetch connections prove knowledge of Secret and of Genesis, which is the hash of the
	// genesis document.
	Secret  Secret
	Genesis [32]byte
	// InstallGuard may be nil.
	InstallGuard InstallGuard
	// Refused, if not nil, is called for every connection that is refused after the peer has proven
	// its key. The peer is a stranger or an unknown member. Refused must not block.
	Refused func(nodeID string, class Class, reason error)
	// Rules, if not nil, returns this node's rules versions for each new connection. It must not block.
	Rules func() Rules
	// RulesFloor is a rules version that each peer's build must support, even before it is in force.
	RulesFloor uint64
	// Outdated, if not nil, is called if a member has rules in force that this build doesn't support.
	Outdated func(inForce uint64)
	// Runs, if not nil, decides which of the processes with a member's identity is that member.
	Runs Runs
	// Awaited, if not nil, reports whether a reader waits for this node to apply more entries. While none does, a
	// follower applies commands in groups, up to 25 ms later. Awaited must not block.
	Awaited func() bool
	Logger  *slog.Logger
	Limits  Limits

	// Dial and Conn allow tests to inject faults. Dial opens a connection to a host:port; nil means
	// TCP. Conn, if not nil, wraps each connection once both ends are known, and before anything
	// but the TLS handshake has passed. Writes go from local to remote, and reads come from remote.
	// To cut a link, the wrapper withholds both.
	Dial func(ctx context.Context, addr string) (net.Conn, error)
	Conn func(class Class, local, remote string, c net.Conn) net.Conn
}

// Limits limit time and memory. If a field is zero, the default in its comment applies.
type Limits struct {
	// Dial limits the opening of a connection, before TLS: 3 s.
	Dial time.Duration
	// Handshake limits TLS, hello and welcome together: 5 s.
	Handshake time.Duration
	// RPC limits how long an AppendEntries with entries may make no progress, and each write of
	// up to 64 KiB: 10 s. InstallSnapshot gets this time per 256 KiB.
	RPC time.Duration
	// Beat limits heartbeats, votes and TimeoutNow: 2 s.
	Beat time.Duration
	// Ping sets the pace at which silence is noticed: 2 s. Pings and signs of life are sent ten times as often. If a
	// connection waits for half as long without a byte, it is replaced, provided that a new one works. Otherwise,
	// calls fail after three times as long.
	Ping time.Duration
	// Call limits how long a call may make no progress, if its context has no deadline: 30 s.
	Call time.Duration
	// Idle is the time after which an unused connection is closed: 2 min.
	Idle time.Duration
	// Backoff is the maximum wait between attempts to reach a peer: 500 ms.
	Backoff time.Duration

	// Pending is the maximum number of connections in their handshake: 128.
	Pending int
	// PerPeer is the maximum number of open connections from one peer to this node: 32. At that
	// limit, a new connection replaces a silent one.
	PerPeer int
	// Handlers is the maximum number of calls in progress per connection, and HandlerBytes the
	// maximum total size of their requests: 4,096 and 64 MiB.
	Handlers     int
	HandlerBytes int
	// CallFrame is the maximum size of a call's request or answer: 8 MiB.
	CallFrame int
	// RaftFrame is the maximum size of a raft RPC, without a snapshot's data: 64 MiB. Long appends are sent in parts.
	RaftFrame int
}

func (l Limits) withDefaults() Limits {
	duration := func(d *time.Duration, v time.Duration) {
		if *d == 0 {
			*d = v
		}
	}
	count := func(n *int, v int) {
		if *n == 0 {
			*n = v
		}
	}
	duration(&l.Dial, 3*time.Second)
	duration(&l.Handshake, 5*time.Second)
	duration(&l.RPC, 10*time.Second)
	duration(&l.Beat, 2*time.Second)
	duration(&l.Ping, 2*time.Second)
	duration(&l.Call, 30*time.Second)
	duration(&l.Idle, 2*time.Minute)
	duration(&l.Backoff, 500*time.Millisecond)
	count(&l.Pending, 128)
	count(&l.PerPeer, 32)
	count(&l.Handlers, 4096)
	count(&l.HandlerBytes, 64<<20)
	count(&l.CallFrame, 8<<20)
	count(&l.RaftFrame, 64<<20)
	return l
}

func (c *Config) validate() error {
	switch {
	case c.Identity == nil:
		return errors.New("transport: config: no identity")
	case !validIncarnation(c.Incarnation):
		return fmt.Errorf("transport: config: invalid incarnation %q", c.Incarnation)
	case c.Listener == nil:
		return errors.New("transport: config: no listener")
	case c.Members == nil:
		return errors.New("transport: config: no members")
	case c.Resolve == nil:
		return errors.New("transport: config: no resolver")
	case c.Secret.IsZero():
		return errors.New("transport: config: no secret")
	case c.Logger == nil:
		return errors.New("transport: config: no logger")
	}
	return nil
}

// Peer identifies the node at the other end, as the connection has proven.
type Peer struct {
	NodeID string
	// ServerID is the member's raft server ID. It is empty on fetch and join connections.
	ServerID raft.ServerID
	// PublicKey is the peer's TLS key. NodeID is the hash of its first one.
	PublicKey ed25519.PublicKey
	Class     Class
	// Addr is the connection's remote address, "host:port".
	Addr string

	// keys lead from the first key to PublicKey.
	keys succession.Keys
	// joinKey is the transport's key as of the handshake. It is nil for a peer that has yet to be dialled.
	joinKey *[]byte
}

// PeerRef identifies a peer to call.
type PeerRef struct {
	// NodeID is the node that must answer. In ClassJoin it may be empty, which accepts any node.
	NodeID string
	// Addr is the peer's host:port. If it is empty, Config.Resolve is asked.
	Addr string
}

// Handler answers a call. It may keep the request. If it returns a *RemoteError, the caller gets it
// unchanged. Any other error gets a code from the transport. The context ends with the caller's
// deadline, its cancellation or the connection. A handler that ignores that delays Close.
type Handler func(ctx context.Context, from Peer, request []byte) ([]byte, error)
