package client

import (
	"fmt"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chain"
)

// Ack is the position of an event in the chain. A quorum of the voters has it on disk.
type Ack struct {
	// Key identifies the event, including the fields that the client filled in.
	Key chain.Key
	// Sequence, Hash and Time (Unix nanoseconds) are those of the event's entry. If the error is an
	// [*api.Error] for a denial or a pending approval, they are those of the entry that records it.
	Sequence uint64
	Hash     chain.Hash
	Time     int64
	// Duplicate reports that the event was in the chain before this call, or before its last
	// attempt.
	Duplicate bool
	// Verdict is the gate's decision. It is nil if no gate was evaluated.
	Verdict *chain.Verdict
}

// Result is the outcome of one event in a batch. Err is as Append returns it.
type Result struct {
	Ack Ack
	Err error
}

// Head is the chain's newest entry as reported by a node, with the Merkle root over all headers.
type Head struct {
	Chain chain.ID
	Epoch uint64
	// Size is the number of entries. It is 0 if the chain is empty.
	Size uint64
	// Hash and Time are those of entry Size-1.
	Hash chain.Hash
	Time int64
	Root chain.Hash
}

// String returns a description for people.
func (h Head) String() string {
	if h.Size == 0 {
		return fmt.Sprintf("chain %v epoch %d: empty", h.Chain, h.Epoch)
	}
	return fmt.Sprintf("chain %v epoch %d: %d entries, head hash %v, root %v", h.Chain, h.Epoch, h.Size, h.Hash, h.Root)
}

// Consistency is how fresh a read must be.
type Consistency uint8

// The consistency levels.
const (
	// Linearizable reads see every event that was acknowledged to any client before the read began.
	// They need a leader.
	Linearizable Consistency = iota
	// Session reads see at least everything that this Client has had acknowledged or has read. Any
	// node that has caught up that far can serve them.
	Session
	// Stale reads see whatever the node has.
	Stale
)

// String returns the name of the level.
func (c Consistency) String() string {
	return nameOf(c, "Consistency", "linearizable", "session", "stale")
}

// nameOf returns the name of a constant of a type, given the names of its constants in order.
func nameOf[T ~uint8](value T, typeName string, names ...string) string {
	if int(value) < len(names) {
		return names[value]
	}
	return fmt.Sprintf("%s(%d)", typeName, uint8(value))
}

// Entry is an entry whose bytes were checked. Header and Envelope are decoded from Record. The
// header hashes to Hash, and the envelope matches the hash in the header.
type Entry struct {
	// Record holds the exact bytes.
	chain.Record
	Hash   chain.Hash
	Header chain.Header
	// Envelope is nil if it was redacted. Only `exonode verify`, which sees the whole chain, can
	// check that the redaction is legitimate.
	Envelope *chain.Envelope
}

// Status is one node's view of itself and of the cluster.
type Status struct {
	// Address is that of the node that answered.
	Address                string
	NodeID, Version, Phase string
	Leader                 string // node id; "" if no leader is known
	State                  string // Leader, Follower, Candidate, Shutdown
	Term                   uint64
	CommitIndex            uint64
	AppliedIndex           uint64
	LastLogIndex           uint64
	Head                   Head
	CatchUp                *Progress // nil if it is not catching up
	QueueLength            uint64
	Started                time.Time
	Members                []Member
	Ready                  bool
	NotReady               string // what it waits for
	Checkpoint             CheckpointStatus
	// ClockAhead is how far the node's clock is ahead of a quorum's; it is negative if the clock is
	// behind, and nil if the node has not compared the clocks yet.
	ClockAhead *time.Duration
	Warning    string // a problem that needs an operator; "" if there is none
	Rules      uint64 // the rules version in force; 0 from nodes of version 0.1
	// Destinations receive entries while the node leads.
	Destinations []Destination
	// Storage is the state of the node's files and disk. It is nil if the node's build doesn't report it.
	Storage *api.StorageStatus
}

// Destination is a receiver to which the cluster forwards entries.
type Destination struct {
	Name, Target string
	// Sending is set on the leader. The fields below are only meaningful then.
	Sending bool
	// All matching entries before Next were delivered. Behind is the number of later entries, whether or
	// not they match, and Lag is the age of the oldest.
	Next, Behind uint64
	Lag          time.Duration
	Problem      string // why the last attempt failed; "" if it succeeded
}

// CheckpointStatus is a node's view of the log's checkpoints.
type CheckpointStatus struct {
	// Size is the tree size of the newest final checkpoint, or 0. At is when the node received it.
	// Cosigned is the number of voters that cosigned it.
	Size     uint64
	At       time.Time
	Cosigned uint32
	// Problem is why no newer checkpoint becomes final, or "". On the leader, Refusals has the
	// voters' reasons by node ID.
	Problem  string
	Refusals map[string]string
	// Witnessed is the size of the newest checkpoint that a quorum of outside witnesses cosigned.
	// On the leader, Witnesses has the reasons of those that don't cosign, by name.
	Witnessed uint64
	Witnesses map[string]string
}

// Progress is how many of the wanted entries a node has.
type Progress struct{ Have, Want uint64 }

// Member is a server of the cluster, or a node that only gossips with it (Suffrage "none").
type Member struct {
	NodeID, ServerID, Name string
	PeerAddr, APIAddr      string
	Suffrage               string // voter, nonvoter, none
	Gossip                 string // alive, suspect, dead, left, unknown
	Leader                 bool
	// LastContact is the time since the leader last heard from the member. It is negative if
	// unknown.
	LastContact time.Duration
	Applied     uint64
	Version     string
	// Removing reports that the member's removal is committed, but not carried out yet. Until then
	// the member takes part as before.
	Removing bool
	// State and Entries are reported by the member itself, if ClusterStatus was called and the
	// member answered. Otherwise they are "" and 0.
	State   string
	Entries uint64
	// The member also reports its program's revision, the newest rules version that it supports, and
	// whether it keeps the leader from raising the version in force.
	Build      string
	Rules      uint64
	HoldsRules bool
	// Storage is the state of its files and disk. It is nil if the member didn't report it.
	Storage *api.StorageStatus
}

// Lookup is the outcome of an event.
type Lookup struct {
	State LookupState
	// Entry is the event's entry, or the governance entry that decided it. It is nil if State is
	// Unknown.
	Entry *Entry
}

// LookupState says whether an event was committed.
type LookupState uint8

// The outcomes of an event.
const (
	Unknown LookupState = iota // never committed, denied or held for approval
	Sealed                     // in the chain
	Denied                     // by its gate; its id can't be used again
	Pending                    // waiting for approval
	Closed                     // its request was rejected or expired
)

// String returns the name of the state.
func (s LookupState) String() string {
	return nameOf(s, "LookupState", "unknown", "sealed", "denied", "pending", "closed")
}
