package fsm

import (
	"crypto/ed25519"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
)

// CommandVersion is the version of commands, manifests and the folded state until the chain puts a later
// rules version in force (see gates.NewestRules). From then on, they are written with that version.
//
// Older versions were not recorded in the chain. Their nodes can't share a cluster with this build, which
// folds their state again when it first starts (see Renew).
const CommandVersion = gates.FirstRules

// writtenAs returns the version to write for a field Rules.
func writtenAs(rules uint64) uint64 { return max(rules, CommandVersion) }

// rulesOf returns the field Rules for a version that was read.
func rulesOf(version uint64) uint64 {
	if version <= CommandVersion {
		return 0
	}
	return version
}

// oldestCommand is the version of the first release. After an upgrade, raft's log may end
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
	// Rules is the rules version in force when the command was written; 0 means CommandVersion. It selects
	// only the command's format. The outcome depends on the version in force when the command is applied.
	Rules uint64
	// Older is the command's version if it is below CommandVersion, or else 0. Some nodes may have
	// applied the command with an older build already, so Apply follows that build's rules for it.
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
	// Arguments is set for the permit of a call. It is the payload of the call's entry, which the gate reads in
	// place of the permit's. Only the leader has it: commands leave it out.
	Arguments []byte
	// Target is set for a redaction, from gates.ArchiveRules on. It is the encoded header of the entry to redact.
	Target []byte
	// Request is set for the redaction of a request, from gates.HoldRules on. It is the request's own envelope, encoded.
	// It is nil if the leader can't read that envelope.
	Request []byte
}

func (p *Proposal) withheld() bool { return p.Digest != chain.Hash{} }

// EpochsPerLedger is the number of epochs reserved for each ledger. A ledger's first epoch is a
// multiple of it.
const EpochsPerLedger = 10_000

// GenesisCommand starts the chain. It does nothing if the chain has already started.
type GenesisCommand struct {
	// Rules is the rules version that the chain starts with; 0 means CommandVersion.
	Rules uint64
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
