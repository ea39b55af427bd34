package fsm

import (
	"crypto/ed25519"

	"github.com/exonode/exonode/chain"
)

// CommandVersion is the version of commands, and of the rules by which this package applies and
// folds them. Raise it, together with transport.Version, whenever the format of a command or of the
// folded state changes, or when a rule changes the outcome of an existing command or entry.
//
// Two builds that apply the same log differently produce different chains. Nodes with different
// versions therefore don't talk to each other, and a node folds its state again when a newer
// version first starts (see Renew).
const CommandVersion = 4

// oldestCommand is the CommandVersion of the first release. After an upgrade, raft's log may end
// with commands that the previous build wrote but didn't apply.
const oldestCommand = 3

// MaxCommandEvents limits the number of events per command. A leader's limit on bytes applies long
// before.
const MaxCommandEvents = 1 << 14

// Command is a raft log entry. Exactly one of its fields is set.
type Command struct {
	Batch   *Batch
	Genesis *GenesisCommand
}

// Batch appends events in order.
type Batch struct {
	// Older is the version of the older build that wrote the command, or 0 for a command of this
	// build. Some nodes may have applied the command with that build already, so Apply follows
	// that build's rules for it.
	Older uint64
	// Stamp is the leader's clock in Unix nanoseconds. An entry's time is Stamp or the previous
	// entry's time plus one, whichever is later.
	Stamp int64
	// Node is the ID of the node that seals the entries.
	Node string
	// Revision is the governance revision at which the events were evaluated. Events that an
	// approval in the same batch lets in are an exception: their verdicts have the revision.
	Revision uint64
	// Events are in the order in which they are appended.
	Events []Proposal
}

// Proposal is an event with the leader's decision. Either Salt or Digest is set, and SchemaVersion
// comes from the catalog.
type Proposal struct {
	chain.Event
	Principal  string
	Credential string
	// OnBehalfOf is reserved. Apply refuses a proposal that has it.
	OnBehalfOf string
	// Attestation is a follower's attestation of a client certificate.
	Attestation []byte
	// Verdict is nil if no gate was evaluated.
	Verdict *chain.Verdict
	// Digest is set if the event is denied (see View.Withhold). It is the event's digest, and
	// replaces payload and salt.
	Digest chain.Hash
}

func (p *Proposal) withheld() bool { return p.Digest != chain.Hash{} }

// EpochsPerLedger is the number of epochs reserved for each ledger. A ledger's first epoch is a
// multiple of it.
const EpochsPerLedger = 10_000

// GenesisCommand starts the chain. It does nothing if the chain has already started.
type GenesisCommand struct {
	// Epoch is the first epoch, a multiple of EpochsPerLedger.
	Epoch uint64
	// Stamp and Node have the same meaning as in Batch.
	Stamp int64
	Node  string
	// Document is the encoded genesis document, unchanged.
	Document []byte
	// LogKey is the log's public key.
	LogKey [ed25519.PublicKeySize]byte
}
