package chain

import (
	"context"
	"fmt"
	"iter"
)

// Source provides a chain to Verify: from a store, an export or another node.
type Source interface {
	// Size returns the number of entries up to the end of the source. Earlier entries may only be
	// missing if Verify starts after them. A stream may return math.MaxUint64 until Records has reached its end.
	Size() uint64
	// Records yields the entries in [from, to) in order. Each Record is valid until the next one is
	// requested. An error ends the sequence. If it wraps ErrNotFound or is a [*BadEntryError], the
	// chain is bad; otherwise reading failed. Verify requests one range, from one goroutine.
	Records(ctx context.Context, from, to uint64) iter.Seq2[Record, error]
}

// Indexed is a Source that also has indexes. Verify calls CheckIndexes last, after all entries have
// passed. Its errors have the same meaning as those of Records.
type Indexed interface {
	Source
	CheckIndexes(ctx context.Context) error
}

// Growing is a Source whose chain is still growing. An entry is redacted or swept by a later one. If an
// envelope is missing and no such entry was found up to the end, Verify asks for a newer end
// and continues there.
type Growing interface {
	Source
	// Grow returns the current head and root. Afterwards Records yields entries up to that head.
	Grow(ctx context.Context) (Head, Hash, error)
}

// Part is the part of an entry or chain that failed verification.
type Part string

// The parts of a BadEntryError.
const (
	PartRecord   Part = "record"   // the entry is missing or out of place
	PartIndex    Part = "index"    // an index of the source has a wrong reference
	PartHeader   Part = "header"   // the header's bytes, or one of its fields
	PartLink     Part = "link"     // the link to the previous entry
	PartTime     Part = "time"     // not later than the previous entry's time
	PartEpoch    Part = "epoch"    // changed without chain.recover, or to a wrong number
	PartEnvelope Part = "envelope" // altered, or missing without a redaction, sweep or loss (for the second envelope, too)
	PartBeside   Part = "beside"   // the second envelope of a governance.escalate entry, altered or out of place
	PartTile     Part = "tile"     // a stored tile differs from the headers
	PartHead     Part = "head"     // the chain doesn't end in the expected head
	PartRoot     Part = "root"     // the tree's root isn't the expected one, or differs from a chain.checkpoint
	PartCheck    Part = "check"    // rejected by VerifyOptions.Check
)

// BadEntryError identifies the first entry that failed verification.
type BadEntryError struct {
	// Sequence is that of the bad entry. For PartTile it is the first entry under the hash that
	// differs. For PartHead and PartRoot it is the last entry of the chain, or the chain.checkpoint
	// entry.
	Sequence uint64
	Part     Part
	Err      error
}

// Error implements error.
func (e *BadEntryError) Error() string {
	return fmt.Sprintf("chain: entry %d: %s: %v", e.Sequence, e.Part, e.Err)
}

// Unwrap returns the reason.
func (e *BadEntryError) Unwrap() error { return e.Err }

// TileError identifies a stored tile that doesn't match the headers.
type TileError struct {
	Level int
	Index uint64
	// From (inclusive) and To (exclusive) are the sequences under the first hash that differs.
	From, To uint64
}

// Error implements error.
func (e *TileError) Error() string {
	return fmt.Sprintf("tile %d/%d differs from the headers at entries %d to %d", e.Level, e.Index, e.From, e.To-1)
}

// Entry is a decoded record that has passed all checks so far.
type Entry struct {
	// Record is the entry as it was read.
	Record Record
	// Hash is the header hash.
	Hash   Hash
	Header Header
	// Envelope is nil if it was redacted. Beside is nil if there is none or if it was redacted.
	Envelope, Beside *Envelope
	// Leaf is the LeafHash of the header. Only Verify sets it.
	Leaf Hash
	// Prepared is nil, unless VerifyOptions.Prepare has set it.
	Prepared any
}

// Start is a trusted point of a chain from which Verify can continue.
type Start struct {
	ChainID ID
	Epoch   uint64
	Head    Head
	// Tree is the tree over the first Head.Size headers. Verify doesn't change it.
	Tree *Tree
}

// VerifyOptions sets what to check a chain against. With the zero value, Verify checks from entry 0
// that the chain is consistent. Only Head, Root or a checkpoint can show which chain it is and that
// it is complete.
type VerifyOptions struct {
	// ChainID is the expected chain id. If it is nil, the id of entry 0 counts.
	ChainID *ID
	// Start is where to start. If it is nil, Verify starts before entry 0.
	Start *Start
	// Head and Root are the expected head and root at the end of the chain. Nil accepts any.
	Head *Head
	Root *Hash
	// Tiles are stored tiles to compare with the headers. Verify compares every full tile that it
	// completes. Nil compares none.
	Tiles TileReader
	// Check is called for each entry in order, on the calling goroutine, after all other checks of
	// the entry have passed. The Entry and its byte slices are only valid during the call; its
	// strings remain valid.
	Check func(*Entry) error
	// Prepare does a part of Check's work ahead of it, on several goroutines at once and in any order. It gets
	// consecutive entries of one tile, and may only set their field Prepared. The entries are valid by themselves, but may
	// not belong to the chain. Check may get entries that Prepare hasn't seen.
	Prepare func([]Entry)
	// Progress is called on the calling goroutine every few hundred entries, and at the end.
	Progress func(Progress)
	// Workers is the number of goroutines that decode and hash. 0 means GOMAXPROCS.
	Workers int
	// Scratch creates a temporary file, if a great many envelopes are absent. With nil, each takes about
	// 8 bytes of memory.
	Scratch func() (Scratch, error)
}

// Progress describes how far a verification has come.
type Progress struct {
	// Done and Total count entries, from the start of this verification.
	Done, Total uint64
	// Bytes is the size of the headers and envelopes so far.
	Bytes uint64
}

// VerifyReport is the result of Verify.
type VerifyReport struct {
	ChainID ID
	Epoch   uint64
	Head    Head
	Root    Hash
	// Tree is the right edge of the tree. A later verification can start from it.
	Tree *Tree
	// Entries and Bytes count what was verified. Redacted counts entries without an envelope
	// because of a valid redaction. Tiles and Checkpoints count the stored tiles and the recorded
	// checkpoints whose hashes were compared.
	Entries, Bytes, Redacted, Tiles, Checkpoints uint64
	// Expired counts the other entries without an envelope, which a sweep covers.
	Expired uint64
	// Lost counts the entries without an envelope that were recorded as lost before any redaction or sweep covered
	// them. They count neither as Redacted nor as Expired.
	Lost uint64
	// ReadOn counts the entries after the source's initial Size. Only a Growing source has them.
	ReadOn uint64
}

// Start returns the point from which a later verification can continue.
func (r *VerifyReport) Start() *Start {
	return &Start{ChainID: r.ChainID, Epoch: r.Epoch, Head: r.Head, Tree: r.Tree}
}

// The kinds that verification has to know, and their workspace.
const (
	systemWorkspace = "system"
	kindGenesis     = "chain.genesis"
	kindRecover     = "chain.recover"
	kindRedact      = "chain.redact"
	kindEscalate    = "governance.escalate"
	kindCheckpoint  = "chain.checkpoint"
	kindCall        = "governance.call"
	// sourceGovernance is the source of requests.
	sourceGovernance = "exonode:governance"
)
