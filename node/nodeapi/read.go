package nodeapi

import (
	"context"
	"encoding/json"
	"iter"
	"time"

	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/entryjson"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/node/ledger/seek"
)

// Consistency is how current a read must be.
type Consistency struct {
	Level Level
	// Sequence is the entry that a Session read must see.
	Sequence uint64
}

// Level is a read's consistency level.
type Level uint8

// The consistency levels.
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

// MarshalJSON returns the plain JSON form of a head.
func (h Head) MarshalJSON() ([]byte, error) {
	at := ""
	if h.Size > 0 {
		at = entryjson.Time(h.Time)
	}
	return json.Marshal(struct {
		Size  uint64     `json:"size"`
		Hash  chain.Hash `json:"hash"`
		Time  string     `json:"time,omitempty"`
		Root  chain.Hash `json:"root"`
		Chain chain.ID   `json:"chain"`
		Epoch uint64     `json:"epoch"`
	}{h.Size, h.Hash, at, h.Root, h.Chain, h.Epoch})
}

// HeadToProto returns h as a message.
func HeadToProto(h Head) *exonodev1.ChainHead {
	return &exonodev1.ChainHead{
		Size:         h.Size,
		Hash:         h.Hash[:],
		TimeUnixNano: h.Time,
		Root:         h.Root[:],
		ChainId:      h.Chain.String(),
		Epoch:        h.Epoch,
	}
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

// ContextProver is a node whose proofs may have to wait, as for an archive.
type ContextProver interface {
	// ProverFor returns a Prover that waits only until ctx ends.
	ProverFor(ctx context.Context) Prover
}

// EventCounter is a node that counts by its indexes.
type EventCounter interface {
	// CountEvents counts the matching entries below to that aren't in workspace system, newest first. After an error, n
	// covers those from rest on.
	CountEvents(ctx context.Context, f chain.Filter, to uint64) (n, rest uint64, err error)
}

// NameIndex is a node that lists the names in its indexes.
type NameIndex interface {
	// WorkspaceNames and KindNames return the names that entries have and that begin with prefix, in order. If there are
	// thousands, they return only the first ones.
	WorkspaceNames(ctx context.Context, prefix string) ([]string, error)
	KindNames(ctx context.Context, prefix string) ([]string, error)
}

// Searcher is a node that can pass over entries by its indexes.
type Searcher interface {
	// Search is like Reader.Scan.
	Search(ctx context.Context, q seek.Query) iter.Seq2[chain.Record, error]
	// Topic returns the topic of an entry, and reads the entry only if it must.
	Topic(ctx context.Context, seq uint64) (seek.Topic, error)
}

// Outliner is a node that describes entries by its indexes, without reading them.
type Outliner interface {
	// Outlines passes the outlines of the entries [from, to) to visit, newest first. It may leave out lost entries.
	Outlines(ctx context.Context, from, to uint64, visit func(*seek.Outline)) error
}

// Prefetcher is a node whose entries may be in a distant archive.
type Prefetcher interface {
	// Prefetch loads up to PrefetchEntries entries into the cache, with many requests at once. Reader.Record then needn't
	// wait for the archive under WithBrief, nor for entries of workspace system. It returns the headers of archived entries.
	// It fails only if the archive does: the later read reports an entry that is missing or damaged.
	Prefetch(ctx context.Context, seqs []uint64) ([]chain.Header, error)
}

// PrefetchEntries is a number of entries that fit into the cache, with those that they refer to.
const PrefetchEntries = 100

type scanCaller struct{}

// WithScanLimit returns a context that interrupts a Reader.Scan after a time. Unlike the end of ctx, that doesn't end a
// wait for the next entries, so that each scan makes progress.
func WithScanLimit(ctx context.Context, limit time.Duration) (context.Context, context.CancelFunc) {
	withCaller := context.WithValue(ctx, scanCaller{}, ctx)
	return context.WithTimeout(withCaller, limit)
}

// WithoutScanLimit undoes WithScanLimit. It returns other contexts as they are.
func WithoutScanLimit(ctx context.Context) context.Context {
	if caller, ok := ctx.Value(scanCaller{}).(context.Context); ok {
		return caller
	}
	return ctx
}

type headerFallback struct{}

// WithHeaderFallback returns a context for callers that can do without payloads. If the archive lacks an entry's envelopes,
// or has damaged them, Reader.Record and a forward Reader.Scan return the entry with only its header. So a missing envelope
// doesn't mean that it was erased, and even an entry of workspace system may have none.
func WithHeaderFallback(ctx context.Context) context.Context {
	return context.WithValue(ctx, headerFallback{}, true)
}

// HeaderFallback reports whether ctx comes from WithHeaderFallback.
func HeaderFallback(ctx context.Context) bool { return ctx.Value(headerFallback{}) != nil }

type brief struct{}

// WithBrief is like WithHeaderFallback, for callers that use only the payloads of workspace system. Any other entry may then
// come with only its header, which saves a download if it is archived.
func WithBrief(ctx context.Context) context.Context {
	return context.WithValue(WithHeaderFallback(ctx), brief{}, true)
}

// Brief reports whether ctx comes from WithBrief.
func Brief(ctx context.Context) bool { return ctx.Value(brief{}) != nil }

// Policy is a policy of the chain.
type Policy struct {
	// Document is the canonical form.
	Document []byte
	Hash     chain.Hash
	// Revision counts the chain's policies from 1. Sequence is the entry that put this one in force.
	Revision, Sequence uint64
}
