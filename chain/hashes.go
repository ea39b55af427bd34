package chain

import "github.com/exonode/exonode/internal/crypto/blake3lanes"

// The context strings for BLAKE3's derive-key mode, one per purpose. They are part of the format:
// changing one changes every hash.
const (
	ContextHeader      = "exonode 2026 v1 chain entry header"
	ContextEnvelope    = "exonode 2026 v1 chain entry envelope"
	ContextEventDigest = "exonode 2026 v1 event digest"
	ContextState       = "exonode 2026 v1 folded state"
	ContextKey         = "exonode 2026 v1 event key"
	ContextPolicy      = "exonode 2026 v1 governance policy"
	ContextGenesis     = "exonode 2026 v1 genesis document"
	ContextNodeID      = "github.com/exonode/exonode 2026 node id v1"
)

// Each hasher derives its context's key only once, since this takes longer than hashing a header.
var (
	headerHasher   = blake3lanes.DeriveKey(ContextHeader)
	envelopeHasher = blake3lanes.DeriveKey(ContextEnvelope)
	digestHasher   = blake3lanes.DeriveKey(ContextEventDigest)
	stateHasher    = blake3lanes.DeriveKey(ContextState)
	keyHasher      = blake3lanes.DeriveKey(ContextKey)
	policyHasher   = blake3lanes.DeriveKey(ContextPolicy)
	genesisHasher  = blake3lanes.DeriveKey(ContextGenesis)
)

// HeaderHash returns the hash of an encoded header. The next header contains it as Previous.
func HeaderHash(header []byte) Hash { return headerHasher.Sum(header) }

// EnvelopeHash returns the hash of an encoded envelope. The entry's header contains it.
func EnvelopeHash(envelope []byte) Hash { return envelopeHasher.Sum(envelope) }

// EntryHashes returns HeaderHash and EnvelopeHash for each of n entries, several times faster than they do.
func EntryHashes(n int, entry func(i int) (header, envelope []byte)) (headers, envelopes [][32]byte) {
	parts := make([][]byte, 2*n)
	sums := make([][32]byte, 2*n)
	for i := range n {
		parts[i], parts[n+i] = entry(i)
	}
	headerHasher.SumAll(sums, parts[:n])
	envelopeHasher.SumAll(sums[n:], parts[n:])
	return sums[:n], sums[n:]
}

// StateDigest returns the digest of an encoded folded state. Snapshots contain it.
func StateDigest(state []byte) Hash { return stateHasher.Sum(state) }

// PolicyHash returns the hash of a policy document. Verdicts identify their policy by it.
func PolicyHash(policy []byte) Hash { return policyHasher.Sum(policy) }

// GenesisHash returns the hash of a genesis document. Peers announce it to each other, and joining
// nodes can pin it.
func GenesisHash(document []byte) Hash { return genesisHasher.Sum(document) }
