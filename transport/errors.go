package transport

import (
	"context"
	"errors"
	"fmt"
)

// These are the errors of Call and of raft's RPCs, and what the caller should do about them.
var (
	// ErrUnreachable: there was no connection to the peer, so nothing was sent. Try again, or try
	// another peer. It wraps the reason, which may be one of the errors below.
	ErrUnreachable = errors.New("peer unreachable, nothing was sent")
	// ErrInterrupted: the connection broke after the request was queued. The peer may have executed
	// it. Retry only with the same ID.
	ErrInterrupted = errors.New("connection lost, outcome unknown")
	// ErrClosed: this transport, or its raft session, is closed.
	ErrClosed = errors.New("transport closed")
	// ErrTooLarge: the message exceeds its frame limit. Send less.
	ErrTooLarge = errors.New("message exceeds the frame limit")
)

// These errors say why a connection couldn't be established. All of them except ErrNotReady,
// ErrBusy and ErrBackoff persist until their cause is fixed.
var (
	// ErrWrongSecret: the peer has the same genesis hash but another secret. Check the cluster file
	// of the newer node.
	ErrWrongSecret = errors.New("wrong cluster secret")
	// ErrForeignCluster: the peer belongs to another cluster. Check the address.
	ErrForeignCluster = errors.New("peer belongs to another cluster")
	// ErrNotMember: the acceptor doesn't know the dialer as a member, or the other way round. Join
	// first.
	ErrNotMember = errors.New("not a member of the cluster")
	// ErrRemoved: the peer says that the dialer was removed from the cluster. The dialer can't come
	// back with the same identity.
	ErrRemoved = errors.New("removed from the cluster")
	// ErrRetiredKey: the peer says that the dialer's node has rotated this key. The dialer runs on an
	// old copy of the data directory.
	ErrRetiredKey = errors.New("the node's key was rotated, and this one is retired")
	// ErrWrongIdentity: another node's key answered at this address. Look the address up again.
	ErrWrongIdentity = errors.New("another node responded at that address")
	// ErrSelf: the address is this node's own. Leave it out.
	ErrSelf = errors.New("the address belongs to this node")
	// ErrWrongServer: the node has a different incarnation. Its data was wiped, and one of the two
	// nodes still has the old incarnation. The node must join again.
	ErrWrongServer = errors.New("the node restarted with different data")
	// ErrNotReady: the peer doesn't run raft, or not yet. Try again.
	ErrNotReady = errors.New("peer not ready")
	// ErrBusy: this node has too many connections to the peer. Try again.
	ErrBusy = errors.New("too many connections")
	// ErrBackoff: the last attempt has just failed, and it is too early for the next. The error
	// also wraps that of the last attempt.
	ErrBackoff = errors.New("waiting before the next attempt")
	// ErrVersion: one of the two builds is too old for the protocol, or for the rules in force.
	// Upgrade the older of the two.
	ErrVersion = errors.New("the peer runs an incompatible version: upgrade the older of the two")
	// ErrProtocol: the peer violated the protocol.
	ErrProtocol = errors.New("protocol violation")
)

// PeerBuildError is an ErrVersion that is due to the peer's build.
type PeerBuildError struct {
	// InForce is the rules version in force, and Newest the newest one that the peer supports.
	InForce, Newest uint64
	// Floor is Config.RulesFloor. It is set instead of InForce if the peer supports the version in force.
	Floor uint64
	// Protocol is the peer's Version. It is only set if the other fields are 0.
	Protocol byte
}

// Error implements error.
func (e *PeerBuildError) Error() string {
	return fmt.Sprintf("%v: the peer %s", ErrVersion, e.Describe("this node"))
}

// Unwrap returns ErrVersion.
func (e *PeerBuildError) Unwrap() error { return ErrVersion }

// Describe returns a phrase about the peer, such as "has protocol version 3, this node 4". self names this node.
func (e *PeerBuildError) Describe(self string) string {
	if e.Floor != 0 {
		return fmt.Sprintf("supports rules up to version %d, but %s needs version %d", e.Newest, self, e.Floor)
	}
	if e.InForce == 0 {
		return fmt.Sprintf("has protocol version %d, %s %d", e.Protocol, self, Version)
	}
	return fmt.Sprintf("supports rules up to version %d, but version %d is in force", e.Newest, e.InForce)
}

// RemoteError is an error that the peer answered with. It comes from the handler, or Code says why
// the call didn't reach it.
type RemoteError struct {
	// Code is stable, so programs can match on it. Handlers may use other codes than the constants
	// below.
	Code    string
	Message string
}

// Error implements error.
func (e *RemoteError) Error() string { return fmt.Sprintf("%s: %s", e.Code, e.Message) }

// Is implements errors.Is. If the caller's deadline has passed at the peer, it has passed here too,
// or is about to. Either deadline may end the call first.
func (e *RemoteError) Is(target error) bool {
	return e.Code == CodeDeadline && target == context.DeadlineExceeded
}

// These are the transport's own codes.
const (
	CodeInternal      = "internal"       // the handler failed with a plain error
	CodeCanceled      = "canceled"       // the handler stopped because the caller had given up
	CodeDeadline      = "deadline"       // the caller's deadline passed at the peer
	CodeUnknownMethod = "unknown_method" // no handler is registered yet, or the peer's release lacks the method
	CodeBusy          = "busy"           // too many calls from this peer are in progress; back off
	CodeRefused       = "refused"        // not allowed, or no longer allowed
	CodeTooLarge      = "too_large"      // the request or the answer exceeds the frame limit
	CodeRaft          = "raft"           // raft answered an RPC with an error
)

// status is the result in a welcome.
type status byte

// The statuses, with their values on the wire.
const (
	statusOK          status = 0
	statusForeign     status = 1
	statusWrongSecret status = 2
	statusNotMember   status = 3
	statusRemoved     status = 4
	statusWrongServer status = 5
	statusNotReady    status = 6
	statusBusy        status = 7
	statusBadHello    status = 8
	statusRules       status = 9
	statusRetiredKey  status = 10
)

// statusErrors maps statuses to errors and back. The index is the status.
var statusErrors = [...]error{
	nil, ErrForeignCluster, ErrWrongSecret, ErrNotMember, ErrRemoved,
	ErrWrongServer, ErrNotReady, ErrBusy, ErrProtocol, ErrVersion, ErrRetiredKey,
}

func (s status) err() error {
	if int(s) >= len(statusErrors) {
		return fmt.Errorf("%w: status %d", ErrProtocol, s)
	}
	return statusErrors[s]
}

func statusOf(err error) status {
	for s, target := range statusErrors {
		if target != nil && errors.Is(err, target) {
			return status(s)
		}
	}
	return statusBadHello
}
