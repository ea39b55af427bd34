package server

import "github.com/exonode/exonode/node/nodeapi"

// These types live in package nodeapi, so that the parts of a node don't import the server. That package documents
// their fields and methods.

// Caller is an authenticated caller.
type Caller = nodeapi.Caller

// Secret is a caller's credential: the text of a token, or the client certificate (DER) of its TLS
// connection. It is hidden in logs and JSON; code that forwards it must convert it to a string.
type Secret = nodeapi.Secret

// Writer submits events.
type Writer = nodeapi.Writer

// Pending is the result of a Submit.
type Pending = nodeapi.Pending

// Ack is the result of one event.
type Ack = nodeapi.Ack

// Consistency is how current a read must be.
type Consistency = nodeapi.Consistency

// Level is a read's consistency level.
type Level = nodeapi.Level

// The levels.
const (
	Linearizable = nodeapi.Linearizable // sees every event acknowledged before the read began
	Session      = nodeapi.Session      // sees at least Consistency.Sequence
	Stale        = nodeapi.Stale        // whatever this node has
)

// Head is a node's newest entry with the root of the tree.
type Head = nodeapi.Head

// Lookup is the outcome of the event with a key.
type Lookup = nodeapi.Lookup

// Reader reads the local chain. Call Await first for the consistency that you need.
type Reader = nodeapi.Reader

// Prover reads the Merkle tree of the local chain. Sizes must not exceed the chain's. Proofs have the order of
// RFC 6962. Errors are those of the store.
type Prover = nodeapi.Prover

// Policy is a policy of the chain.
type Policy = nodeapi.Policy

// Interrupted is the error of a Reader.Scan whose context ended.
type Interrupted = nodeapi.Interrupted

// Acts commits entries of workspace system in a caller's name. Each passes its gate like any event. If an act
// requires approval, the error has the code api.Escalated and names the request. The act then takes effect
// once it is approved. Methods return once this node has applied the entry whose sequence they return.
type Acts = nodeapi.Acts

// Act is an event of workspace system.
type Act = nodeapi.Act

// Decision is a caller's approval or rejection of a request.
type Decision = nodeapi.Decision

// Authorization is a request for a permit.
type Authorization = nodeapi.Authorization

// Emergency is a declaration that lets one event commit without approval.
type Emergency = nodeapi.Emergency

// Amendment proposes a new policy; see exonode.v1.AmendRequest.
type Amendment = nodeapi.Amendment

// Redaction names a redacted entry and the entry that redacts it.
type Redaction = nodeapi.Redaction

// SignedIn describes a new session; see exonode.v1.SignInResponse.
type SignedIn = nodeapi.SignedIn

// Checkpoints returns signed statements about the chain.
type Checkpoints = nodeapi.Checkpoints

// Witness cosigns checkpoints of other logs (c2sp.org/tlog-witness).
type Witness = nodeapi.Witness

// WitnessAnswer is an HTTP response of the tlog-witness protocol.
type WitnessAnswer = nodeapi.WitnessAnswer

// Checkpoint is a signed note with its contents.
type Checkpoint = nodeapi.Checkpoint

// Tiles is the local chain as a tiled log (c2sp.org/tlog-tiles).
type Tiles = nodeapi.Tiles

// Tokens reports the use of tokens.
type Tokens = nodeapi.Tokens

// TokenUse is a token's last use; see exonode.v1.Token. Times are in Unix nanoseconds, or 0.
type TokenUse = nodeapi.TokenUse

// Operator shows and changes the cluster.
type Operator = nodeapi.Operator

// MemberPurge is a member's progress in deleting payloads from its disk.
type MemberPurge = nodeapi.MemberPurge

// Status is a node's view of the cluster. GET /v1/status returns it as JSON.
type Status = nodeapi.Status

// Destination is the state of a receiver of entries. Its message in exonode.proto explains the fields.
type Destination = nodeapi.Destination

// Progress is a number of entries out of a total.
type Progress = nodeapi.Progress

// Member is a server of the raft configuration, or a gossip member outside it (Suffrage "none").
type Member = nodeapi.Member

// CheckpointStatus is the state of checkpoints.
type CheckpointStatus = nodeapi.CheckpointStatus

// NoRequest returns the error for a request that doesn't exist, or that the caller may not see.
func NoRequest(request uint64) error { return nodeapi.NoRequest(request) }

// StoreError converts a store's own errors to api.Internal. It keeps nil, API errors and context errors.
func StoreError(err error) error { return nodeapi.StoreError(err) }
