package membership

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"

	"github.com/exonode/exonode/chain"
)

// Methods of the calls that forming and joining nodes make.
const (
	MethodHello      = "hello"
	MethodPromise    = "promise"
	MethodWithdraw   = "withdraw"
	MethodJoinBegin  = "join-begin"
	MethodJoinCommit = "join-commit"
)

// Call sends one request to a peer listener. It returns the answer, and the node ID that the
// connection authenticated. If the peer rejects the cluster secret, the error wraps
// ErrWrongSecret. It must honour ctx.
type Call func(ctx context.Context, addr, method string, payload []byte) (reply []byte, peerNodeID string, err error)

// maxMessage limits the size of a request or reply, in bytes.
const maxMessage = 256 << 10

// State says whether a node already has raft state.
type State string

// The states.
const (
	Forming State = "forming" // no raft state
	InRaft  State = "member"  // has raft state
)

// Hello is how a node introduces itself. It is both the request and the reply of MethodHello.
type Hello struct {
	Genesis chain.Hash `json:"genesis"`
	Self    Member     `json:"self"`
	Expect  int        `json:"expect"`
	State   State      `json:"state"`
	// Promise is the promise that a forming node holds, or nil.
	Promise *PromiseRef `json:"promise,omitempty"`
	// Members is the latest configuration that a member knows, and Epoch the epoch of its chain.
	Members []Member `json:"members,omitempty"`
	Epoch   uint64   `json:"epoch,omitempty"`
	// Lineage identifies the last recovery from a lost quorum that was in the node's chain
	// when it started: the epoch, a slash, and the beginning of the recovery entry's hash. It
	// is "" if there was none. If two nodes have different lineages of one epoch, their
	// chains have diverged.
	Lineage string `json:"lineage,omitempty"`
	// Peers lists the addresses of other nodes that this one has heard of. So one seed is
	// enough for all nodes to find each other.
	Peers []string `json:"peers,omitempty"`
}

// Includes reports whether the node's configuration contains a server.
func (h Hello) Includes(serverID string) bool { return hasServer(h.Members, serverID) }

// PromiseRef identifies a promised proposal.
type PromiseRef struct {
	Digest chain.Hash `json:"digest"`
	// Proposer is the proposer's server ID.
	Proposer string `json:"proposer"`
}

// PromiseRequest asks for a promise. Only the proposer may send it.
type PromiseRequest struct {
	Proposal Proposal `json:"proposal"`
}

// PromiseReply names the proposal that the node has promised: the requested one, or an earlier one.
type PromiseReply struct {
	Held PromiseRef `json:"held"`
}

// WithdrawRequest releases a node from a promise. Only the proposer may send it, with the
// server ID that it had when it proposed.
type WithdrawRequest struct {
	Genesis  chain.Hash `json:"genesis"`
	Digest   chain.Hash `json:"digest"`
	ServerID string     `json:"server_id"`
}

// Done is the empty reply. After MethodWithdraw, the node doesn't hold the promise. After
// MethodJoinCommit, a configuration with the node is committed.
type Done struct{}

// JoinRequest asks a member to admit a node. It is the request of MethodJoinBegin, which
// changes nothing, and of MethodJoinCommit, which has the leader add the node.
type JoinRequest struct {
	Genesis chain.Hash `json:"genesis"`
	Self    Member     `json:"self"`
}

// JoinBeginReply tells a joining node which members to pin, and how much of the
// chain to fetch first.
type JoinBeginReply struct {
	Members []Member   `json:"members"`
	Head    chain.Head `json:"head"`
	// In reports whether the configuration contains the joining node's server ID.
	In bool `json:"in"`
}

func (h Hello) validate() error {
	if err := h.Self.validate(); err != nil {
		return fmt.Errorf("self.%w", err)
	}
	if h.State != Forming && h.State != InRaft {
		return fmt.Errorf("state: unknown %q", h.State)
	}
	if h.Promise != nil && (h.Promise.Proposer == "" || len(h.Promise.Proposer) > maxID) {
		return errors.New("promise.proposer: no server id")
	}
	if len(h.Peers) > maxPeers {
		return fmt.Errorf("peers: want at most %d, got %d", maxPeers, len(h.Peers))
	}
	for i, p := range h.Peers {
		if p == "" || len(p) > maxAddr {
			return fmt.Errorf("peers[%d]: bad address", i)
		}
	}
	return validateMembers(h.Members)
}

func validateMembers(ms []Member) error {
	if len(ms) > maxMembers {
		return fmt.Errorf("members: want at most %d, got %d", maxMembers, len(ms))
	}
	for i, m := range ms {
		if err := m.validate(); err != nil {
			return fmt.Errorf("members[%d].%w", i, err)
		}
	}
	return nil
}

func (r PromiseRequest) validate() error {
	if err := r.Proposal.validate(); err != nil {
		return fmt.Errorf("proposal.%w", err)
	}
	return nil
}

func (r PromiseReply) validate() error {
	if r.Held.Proposer == "" || len(r.Held.Proposer) > maxID {
		return errors.New("held.proposer: no server id")
	}
	return nil
}

func (r WithdrawRequest) validate() error {
	if r.ServerID == "" || len(r.ServerID) > maxID {
		return errors.New("server_id: missing or too long")
	}
	return nil
}

func (r JoinRequest) validate() error {
	if err := r.Self.validate(); err != nil {
		return fmt.Errorf("self.%w", err)
	}
	return nil
}

func (Done) validate() error             { return nil }
func (r JoinBeginReply) validate() error { return validateMembers(r.Members) }

// message is a type that decode can read.
type message interface{ validate() error }

// decode is strict: unknown fields, values out of bounds and trailing bytes are ErrMalformed.
func decode[T message](data []byte) (T, error) {
	var m T
	if len(data) > maxMessage {
		return m, fmt.Errorf("%w: %d bytes, want at most %d", ErrMalformed, len(data), maxMessage)
	}
	d := json.NewDecoder(bytes.NewReader(data))
	d.DisallowUnknownFields()
	if err := d.Decode(&m); err != nil {
		return m, fmt.Errorf("%w: %w", ErrMalformed, err)
	}
	if _, err := d.Token(); !errors.Is(err, io.EOF) {
		return m, fmt.Errorf("%w: bytes after the message", ErrMalformed)
	}
	if err := m.validate(); err != nil {
		return m, fmt.Errorf("%w: %w", ErrMalformed, err)
	}
	return m, nil
}

// envelope is a reply on the wire: a result or a refusal.
type envelope struct {
	OK json.RawMessage `json:"ok,omitempty"`
	// Code is a key of codes if the peer refused, or "".
	Code string `json:"code,omitempty"`
	Text string `json:"text,omitempty"`
}

func (e envelope) validate() error {
	if (e.Code == "") == (len(e.OK) == 0) {
		return errors.New("want a result or a code")
	}
	return nil
}

// codes lists the errors that have a code on the wire.
var codes = map[string]error{
	"removed":         ErrRemoved,
	"foreign_cluster": ErrForeignCluster,
	"wrong_secret":    ErrWrongSecret,
	"unavailable":     ErrUnavailable,
	"refused":         ErrRefused,
	"malformed":       ErrMalformed,
	"has_state":       ErrHasState,
}

// encodeReply encodes the answer of a handler. An error without a code is sent as unavailable,
// so that the caller tries again.
func encodeReply(result any, err error) []byte {
	var e envelope
	if err == nil {
		e.OK, err = json.Marshal(result)
	}
	if err != nil {
		e = envelope{Code: "unavailable", Text: err.Error()}
		for code, sentinel := range codes {
			if errors.Is(err, sentinel) {
				e.Code = code
				break
			}
		}
	}
	out, _ := json.Marshal(e) // strings and valid JSON always encode
	return out
}

// decodeReply decodes an envelope. If the peer refused, the error wraps the one that the
// code stands for.
func decodeReply[T message](data []byte) (T, error) {
	var zero T
	e, err := decode[envelope](data)
	if err != nil {
		return zero, err
	}
	if e.Code == "" {
		return decode[T](e.OK)
	}
	sentinel, ok := codes[e.Code]
	if !ok {
		sentinel = ErrRefused
	}
	return zero, fmt.Errorf("%w (peer says: %s)", sentinel, e.Text)
}

// ask makes one typed call, within the time limit of its method.
func ask[Reply message](ctx context.Context, call Call, addr, method string, request message) (Reply, string, error) {
	limit := callLimit
	if method == MethodJoinCommit {
		limit = commitLimit
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	var zero Reply
	payload, err := json.Marshal(request)
	if err != nil {
		return zero, "", fmt.Errorf("membership: %s: %w", method, err)
	}
	data, peer, err := call(ctx, addr, method, payload)
	if err != nil {
		return zero, "", fmt.Errorf("membership: %s to %s: %w", method, addr, err)
	}
	reply, err := decodeReply[Reply](data)
	if err != nil {
		return zero, peer, fmt.Errorf("membership: %s to %s: %w", method, addr, err)
	}
	return reply, peer, nil
}
