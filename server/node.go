// Package server serves the API of a node on one port: RPCs over gRPC, gRPC-Web, Connect and HTTP/JSON, CloudEvents
// over HTTP, plain JSON reads, health and metrics. It converts requests and responses. All decisions about events
// belong to the node, which it calls through the interface Node.
package server

import (
	"context"
	"iter"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/gates"
)

// Node is the part of a node that the server uses. All methods are safe for concurrent use. Errors are *api.Error or
// context errors, except for those of Prover.
type Node interface {
	Writer
	Reader
	Prover
	Operator
	Acts
	Tiles
	Checkpoints
	Witness
	Tokens
}

// Caller is an authenticated caller.
type Caller struct {
	// Principal is "local" in an open cluster.
	Principal string
	// Credential is "token:" or "mtls:", followed by the token's ID.
	Credential string
	// Token is the caller's token or certificate. The leader checks it again. It is never stored.
	Token Secret `json:"-"`
	// Via is the node that forwarded the request to the leader, as its connection identifies it.
	Via string `json:"-"`
}

// Writer submits events.
type Writer interface {
	// Submit checks events, queues them in order, and returns without waiting for consensus. Events of
	// consecutive calls commit in order, unless they are retried. The caller must not change events
	// afterwards. If the queue is full, the error is api.QueueFull. An event that is refused gets its error
	// in its Ack, and doesn't affect the rest.
	Submit(ctx context.Context, caller Caller, events []chain.Event) (Pending, error)
}

// Pending is the result of a Submit.
type Pending interface {
	// Wait returns one Ack per event, in order, once all have a result. If ctx ends first, it returns the
	// error of ctx, and the events may still commit. Call it only once.
	Wait(ctx context.Context) ([]Ack, error)
}

// Ack is the result of one event.
type Ack struct {
	// Sequence, Hash and Time belong to the event's entry, or to the governance entry that denied it or
	// records its request. In the latter cases, Err is set.
	Sequence  uint64
	Hash      chain.Hash
	Time      int64
	Duplicate bool
	// Verdict is nil if no gate was evaluated.
	Verdict *chain.Verdict
	// Err is an *api.Error if the event isn't in the chain as it was sent.
	Err error
}

// Consistency is how current a read must be.
type Consistency struct {
	Level Level
	// Sequence is the entry that a Session read must see.
	Sequence uint64
}

// Level is a read's consistency level.
type Level uint8

// The levels.
const (
	Linearizable Level = iota // sees every event acknowledged before the read began
	Session                   // sees at least Consistency.Sequence
	Stale                     // whatever this node has
)

// Head is a node's newest entry with the root of the tree.
type Head struct {
	chain.Head
	Root  chain.Hash
	Chain chain.ID
	Epoch uint64
}

// Lookup is the outcome of the event with a key.
type Lookup struct {
	// State is "sealed", "denied", "pending" or "closed".
	State    string
	Sequence uint64
}

// Reader reads the local chain. Call Await first for the consistency that you need.
type Reader interface {
	// Await returns the chain's size once reads below it satisfy c.
	Await(ctx context.Context, c Consistency) (size uint64, err error)
	// View returns the folded state, and Now the chain's time, by which credentials and permits expire.
	View() *fsm.View
	Now() time.Time
	// PolicyAt returns the policy after the first size entries of the chain. The chain must have them.
	PolicyAt(ctx context.Context, size uint64) (Policy, error)
	Head(ctx context.Context) (Head, error)
	// Record returns api.NotFound beyond the head.
	Record(ctx context.Context, seq uint64) (chain.Record, error)
	Lookup(ctx context.Context, key chain.Key) (Lookup, error)
	// Scan yields matching entries of [from, to) in order. If reverse is set, it starts at to-1.
	Scan(ctx context.Context, f chain.Filter, from, to uint64, reverse bool) iter.Seq2[chain.Record, error]
	// Grown returns a channel that closes once the chain has more than size entries.
	Grown(size uint64) <-chan struct{}
}

// Prover reads the Merkle tree of the local chain. Sizes must not exceed the chain's. Proofs have the order of
// RFC 6962. Errors are those of the store.
type Prover interface {
	InclusionProof(seq, size uint64) ([]chain.Hash, error)
	ConsistencyProof(from, to uint64) ([]chain.Hash, error)
	RootAt(size uint64) (chain.Hash, error)
}

// Checkpoints returns signed statements about the chain.
type Checkpoints interface {
	// FinalCheckpoint waits for a final checkpoint that covers size entries, and returns the newest one. If
	// witnessed is set, outside witnesses must have cosigned it.
	FinalCheckpoint(ctx context.Context, size uint64, witnessed bool) (Checkpoint, error)
	// Checkpoint returns the newest published signed note, or nil. A later TreeSize covers its tree.
	Checkpoint(ctx context.Context) ([]byte, error)
	// TrustPolicy returns the C2SP tlog-policy that final checkpoints currently satisfy.
	TrustPolicy(ctx context.Context) (string, error)
}

// Tokens reports the use of tokens.
type Tokens interface {
	// TokenUse returns the last use of each token on any node, by ID. It skips members that don't respond quickly.
	TokenUse(ctx context.Context) (map[string]TokenUse, error)
}

// TokenUse is a token's last use; see exonode.v1.Token. Times are in Unix nanoseconds, or 0.
type TokenUse struct{ Last, UnknownBefore int64 }

// Witness cosigns checkpoints of other logs (c2sp.org/tlog-witness).
type Witness interface {
	// AddCheckpoint answers a request to cosign. ok is false if this node isn't a witness.
	AddCheckpoint(body []byte) (answer WitnessAnswer, ok bool)
}

// WitnessAnswer is an HTTP response of the tlog-witness protocol.
type WitnessAnswer struct {
	Status      int
	ContentType string
	Body        []byte
}

// Checkpoint is a signed note with its contents.
type Checkpoint struct {
	Note []byte
	Size uint64
	Root chain.Hash
}

// CheckpointStatus is the state of checkpoints.
type CheckpointStatus struct {
	Size     uint64 // of the newest final one
	At       time.Time
	Cosigned int
	Problem  string            // why nothing newer is final
	Refusals map[string]string // by node id
	// Witnessed is the size of the newest checkpoint with a quorum of outside witnesses. Witnesses
	// contains the errors of the witnesses that don't cosign, by name.
	Witnessed uint64
	Witnesses map[string]string
}

// Tiles is the local chain as a tiled log (c2sp.org/tlog-tiles).
type Tiles interface {
	// TreeSize returns the number of committed entries. These never change.
	TreeSize(ctx context.Context) (uint64, error)
	// ReadTile returns at least the first width hashes of a tile. The tree must have them, and the caller
	// must not change them.
	ReadTile(ctx context.Context, level int, index uint64, width int) ([]byte, error)
	// Headers yields the encoded headers of [from, to), which the tree must have. Each is valid until the next
	// one. An error ends the sequence.
	Headers(ctx context.Context, from, to uint64) iter.Seq2[[]byte, error]
}

// Operator shows and changes the cluster.
type Operator interface {
	Status(ctx context.Context) (Status, error)
	// AskMembers adds the state that each member reports, and the leader's state of checkpoints. It skips
	// members that don't respond quickly.
	AskMembers(ctx context.Context, s *Status)
	// Remove permanently removes a node from the cluster, on behalf of a caller. A leader that removes itself
	// transfers leadership first. If approval is required, the error has the code api.Escalated and names the
	// request, and the node is removed once it is approved.
	Remove(ctx context.Context, caller Caller, nodeID string) error
	// Leave removes this node, which then stops.
	Leave(ctx context.Context, caller Caller) error
	// Transfer transfers leadership to a node. "" selects the best one.
	Transfer(ctx context.Context, caller Caller, nodeID string) error
	// RotateLogKey replaces the log's signing key, on behalf of a caller, and returns the new public key.
	// Approval works as for Remove.
	RotateLogKey(ctx context.Context, caller Caller) ([]byte, error)
	// Purged asks all members whether they have deleted from their disks the payloads that were redacted up
	// to an entry.
	Purged(ctx context.Context, sequence uint64) ([]MemberPurge, error)
	// Ready returns nil if the node serves, and otherwise an error that says why not.
	Ready() error
}

// Status is a node's view of the cluster. GET /v1/status returns it as JSON.
type Status struct {
	NodeID  string `json:"node_id"`
	Version string `json:"version"`
	Phase   string `json:"phase"`
	// Ready and NotReady are the result of Operator.Ready. The server sets them.
	Ready        bool      `json:"ready"`
	NotReady     string    `json:"not_ready,omitempty"`
	State        string    `json:"state"`            // Leader, Follower, Candidate, Shutdown
	Leader       string    `json:"leader,omitempty"` // node id, or "" if none is known
	Term         uint64    `json:"term"`
	CommitIndex  uint64    `json:"commit_index"`
	AppliedIndex uint64    `json:"applied_index"`
	Head         Head      `json:"head"`
	QueueLength  int       `json:"queue_length"`
	Started      time.Time `json:"started,omitzero"`
	Members      []Member  `json:"members"`
	// Storage is the state of the node's files and disk, or nil.
	Storage *api.StorageStatus `json:"storage,omitempty"`

	Chain        chain.ID         `json:"-"`
	LastLogIndex uint64           `json:"-"`
	CatchUp      *Progress        `json:"-"` // nil unless the node is catching up
	Checkpoint   CheckpointStatus `json:"-"`
	// ClockAhead is how far the node's clock is ahead of a quorum's, negative if it is behind; nil
	// if it has not compared them yet.
	ClockAhead *time.Duration `json:"-"`
	// Warning is a problem that an operator must solve, or "".
	Warning string `json:"-"`
	// SnapshotProblem says why the node can't take a snapshot, or is "".
	SnapshotProblem string `json:"-"`
	// Rules is the rules version in force.
	Rules uint64 `json:"-"`
	// Joined is set if the node has joined a running cluster since its start.
	Joined bool `json:"-"`
	// Open is set if the cluster has no principals and the node serves it beyond this machine.
	Open bool `json:"-"`
	// ForgottenTokens never expire, and were not used for 90 days. AskMembers sets them.
	ForgottenTokens []gates.Token `json:"-"`
	// Destinations receive entries while the node leads.
	Destinations []Destination `json:"-"`
}

// Destination is the state of a receiver of entries. Its message in exonode.proto explains the fields.
type Destination struct {
	Name, Target, Settings string
	Sending                bool
	Next, Behind           uint64
	Lag                    time.Duration
	Problem                string
	// These count entries and attempts since the node started, for metrics.
	Sent, Shortened, Failures uint64
}

// Progress is a number of entries out of a total.
type Progress struct{ Have, Want uint64 }

// Member is a server of the raft configuration, or a gossip member outside it (Suffrage "none").
type Member struct {
	NodeID   string `json:"node_id"`
	ServerID string `json:"-"`
	Name     string `json:"name,omitempty"`
	PeerAddr string `json:"peer_addr,omitempty"`
	APIAddr  string `json:"api_addr,omitempty"`
	Suffrage string `json:"suffrage"`         // voter, nonvoter, none
	Gossip   string `json:"gossip,omitempty"` // alive, suspect, dead, left, unknown
	Leader   bool   `json:"leader"`
	// LastContact is the time since the leader last heard from the member. It is negative if unknown; only the
	// leader knows it.
	LastContact time.Duration `json:"-"`
	Applied     uint64        `json:"-"`
	Version     string        `json:"version,omitempty"`
	// Removing is set if the member's removal is committed but not complete. Until then, it takes part.
	Removing bool `json:"-"`
	// State and Entries are reported by the member. They are "" and 0 if it wasn't asked or didn't respond.
	State   string `json:"-"`
	Entries uint64 `json:"-"`
	// The member also reports its program's revision, the newest rules version that it supports, and whether
	// it holds the version in force.
	Build      string `json:"-"`
	Rules      uint64 `json:"-"`
	HoldsRules bool   `json:"-"`
	// Storage is the state of its files and disk. It is nil if the member didn't report it.
	Storage *api.StorageStatus `json:"-"`
}

// Policy is a policy of the chain.
type Policy struct {
	// Document is the canonical form.
	Document []byte
	Hash     chain.Hash
	// Revision counts the chain's policies from 1. Sequence is the entry that put this one in force.
	Revision, Sequence uint64
}

// MemberPurge is a member's progress in deleting payloads from its disk.
type MemberPurge struct {
	NodeID, Name string
	// Answers is false if the member is unreachable or doesn't know the call.
	Answers bool
	// Gone is a time at which the payloads were gone, or zero if they still exist.
	Gone    time.Time
	Problem string
}
