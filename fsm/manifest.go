package fsm

import (
	"errors"
	"fmt"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/internal/statecodec"
)

// Manifest is a snapshot. It names a head of the chain, and the digest of the state folded up to
// that head. It contains neither the entries nor the state, so it is small however long the chain
// is. A node that installs it fetches the entries that it lacks, and folds them.
type Manifest struct {
	// Rules is the rules version in force at the head; 0 means CommandVersion.
	Rules   uint64
	ChainID chain.ID
	// Epoch is the chain's epoch.
	Epoch uint64
	Head  chain.Head
	Root  chain.Hash
	// Applied and AppliedTerm are the index and term of the last log entry that the state machine
	// applied. Raft's own index of the snapshot may be higher, because the state machine never sees
	// no-ops and barriers.
	Applied, AppliedTerm, RaftEpoch uint64
	// Digest is the digest of the encoded state.
	Digest chain.Hash
	// State is the encoded state if the reader can't fold it from entries: before the chain has
	// started, and in the manifest of a Replay. Otherwise it is nil.
	State []byte
}

// ErrManifest is wrapped by errors of DecodeManifest. The manifest is damaged, or was written by
// another version.
var ErrManifest = errors.New("cannot read the manifest")

// AppendBinary implements encoding.BinaryAppender. The error is always nil.
func (m *Manifest) AppendBinary(b []byte) ([]byte, error) {
	version := writtenAs(m.Rules)
	return statecodec.Encode(b, statecodec.CBOR, func(c *statecodec.Coder) { m.code(c, &version) }), nil
}

// code defines the encoding of a manifest. version names the rules by which the state is folded.
// The manifests of the first release have version 1, and always contain the state.
func (m *Manifest) code(c *statecodec.Coder, version *uint64) {
	c.Map()
	c.Key(0).Uint(version)
	c.Check(func() error { return gates.Supported(*version) })
	c.Key(1).Fixed(m.ChainID[:])
	c.Key(2).Uint(&m.Epoch)
	c.Key(3).Uint(&m.Head.Size)
	c.Key(4).Fixed(m.Head.Hash[:])
	c.Key(5).Int(&m.Head.Time)
	c.Key(6).Fixed(m.Root[:])
	c.Key(7).Uint(&m.Applied)
	c.Key(8).Uint(&m.AppliedTerm)
	c.Key(9).Uint(&m.RaftEpoch)
	c.Key(10).Fixed(m.Digest[:])
	if c.Optional(11, m.State != nil) {
		c.Bytes(&m.State)
	}
}

// DecodeManifest decodes a manifest that this build or an older one wrote.
func DecodeManifest(data []byte) (*Manifest, error) {
	m, _, err := decodeManifest(data)
	if err != nil && !errors.Is(err, errUpgrade) {
		return nil, err
	}
	return m, nil
}

// decodeManifest also returns the decoded state, if there is one. If an older build wrote the
// manifest, it returns the manifest with errUpgrade, because this build may fold a state with another
// digest.
func decodeManifest(data []byte) (*Manifest, state, error) {
	m := new(Manifest)
	var version uint64
	if err := statecodec.Decode(data, statecodec.CBOR, func(c *statecodec.Coder) { m.code(c, &version) }); err != nil {
		return nil, state{}, fmt.Errorf("%w: %w", ErrManifest, err)
	}
	m.Rules = rulesOf(version)
	if m.State != nil && m.Digest != chain.StateDigest(m.State) {
		return nil, state{}, fmt.Errorf("%w: the saved state does not match its digest", ErrManifest)
	}
	if version < CommandVersion {
		return m, state{}, fmt.Errorf("%w: %w", ErrManifest, errUpgrade)
	}
	s, err := m.check()
	if err != nil {
		return nil, state{}, fmt.Errorf("%w: %w", ErrManifest, err)
	}
	return m, s, nil
}

// check decodes the state, if there is one, and checks that it matches the manifest.
func (m *Manifest) check() (s state, err error) {
	begun := m.Head.Size > 0
	switch {
	case !begun && (m.Head != chain.Head{} || m.Epoch != 0 || m.Root != chain.EmptyRoot()):
		return s, errors.New("the empty chain has a head")
	case !begun && m.State == nil:
		return s, errors.New("the saved state is missing")
	case m.State == nil:
		return s, nil
	}
	if s, err = decodeState(m.State); err != nil {
		return s, err
	}
	switch {
	case begun != (s.genesis != nil):
		err = errors.New("the head and the saved state disagree about whether the chain is empty")
	case begun && s.genesis.ChainID != m.ChainID:
		err = errors.New("the saved state belongs to another chain")
	case s.epoch != m.Epoch:
		err = errors.New("the saved state belongs to another epoch")
	}
	return s, err
}

// older reports whether a comes before b in raft's numbering, which restarts with each raft epoch.
func older(epochA, appliedA, epochB, appliedB uint64) bool {
	return epochA < epochB || epochA == epochB && appliedA < appliedB
}
