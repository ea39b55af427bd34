package signing

import (
	"errors"
	"fmt"
	"time"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/checkpoint"
)

// Tree is this node's copy of a log. It consists of entries that the node has applied itself,
// never of claims by others.
type Tree interface {
	// Size returns the number of leaves.
	Size() uint64
	// RootAt returns the root over the first size leaves. size must not exceed Size.
	RootAt(size uint64) (chain.Hash, error)
}

// Errors of Cosign, in addition to Memory's.
var (
	// ErrBehind: the node has not applied that many entries yet. The caller can retry.
	ErrBehind = errors.New("this node is behind")
	// ErrNotTheLog: no key of the log signed the checkpoint.
	ErrNotTheLog = errors.New("not signed by the log")
)

// Log signs its own checkpoints.
type Log struct {
	memory *Memory
	signer *checkpoint.Signer
}

// NewLog returns a signer of one log's checkpoints. The memory must not be shared with other
// keys.
func NewLog(m *Memory, s *checkpoint.Signer) (*Log, error) {
	if t := s.Key().Type; t != checkpoint.Log {
		return nil, fmt.Errorf("signing: a key of type 0x%02x cannot sign a log's checkpoints", byte(t))
	}
	return &Log{memory: m, signer: s}, nil
}

// Sign signs the current tree. It records the tree on disk first. The error wraps ErrContradicts
// if the tree does not extend the last signed one.
func (l *Log) Sign(t Tree) (*checkpoint.Note, error) {
	origin := l.signer.Key().Name
	head := Head{Size: t.Size()}
	var err error
	if head.Root, err = t.RootAt(head.Size); err != nil {
		return nil, fmt.Errorf("signing: root of %d entries: %w", head.Size, err)
	}
	if err := l.memory.Advance(origin, head, beginsIn(t)); err != nil {
		return nil, err
	}
	n := &checkpoint.Note{Checkpoint: checkpoint.Checkpoint{Origin: origin, Size: head.Size, Root: head.Root}}
	signature, err := l.signer.Sign(&n.Checkpoint, 0)
	if err != nil {
		return nil, err
	}
	n.Add(signature)
	return n, nil
}

// beginsIn returns a function for Memory.Advance that checks whether a tree extends the last
// signed one.
func beginsIn(t Tree) func(Head) error {
	return func(last Head) error {
		root, err := t.RootAt(last.Size)
		if err != nil {
			return err
		}
		if root != last.Root {
			return fmt.Errorf("%w: its first %d entries have root %v, the signed checkpoint has %v", chain.ErrProof, last.Size, root, last.Root)
		}
		return nil
	}
}

// cosigningKeys sign a checkpoint together, with a timestamp.
type cosigningKeys struct {
	signers []*checkpoint.Signer
	now     func() time.Time
}

func newCosigningKeys(signers []*checkpoint.Signer, now func() time.Time) (cosigningKeys, error) {
	for _, s := range signers {
		if t := s.Key().Type; t == checkpoint.Log {
			return cosigningKeys{}, fmt.Errorf("signing: a key of type 0x%02x cannot cosign", byte(t))
		}
	}
	return cosigningKeys{signers, now}, nil
}

// Keys returns the public keys.
func (c cosigningKeys) Keys() []checkpoint.Key { return PublicKeys(c.signers) }

// PublicKeys returns the public keys of some signers.
func PublicKeys(signers []*checkpoint.Signer) (keys []checkpoint.Key) {
	for _, s := range signers {
		keys = append(keys, s.Key())
	}
	return keys
}

func (c cosigningKeys) sign(p *checkpoint.Checkpoint) (out []checkpoint.Signature, err error) {
	for _, s := range c.signers {
		signature, err := s.Sign(p, uint64(max(c.now().Unix(), 0)))
		if err != nil {
			return nil, err
		}
		out = append(out, signature)
	}
	return out, nil
}

// Cosigner cosigns checkpoints of logs that this node has a copy of.
type Cosigner struct {
	cosigningKeys
	memory *Memory
	// check returns an error unless the first size entries may be cosigned.
	check func(size uint64) error
}

// NewCosigner returns a cosigner with one or more keys. Each of them signs every checkpoint. The
// memory must not be shared with other keys.
//
// Before it signs, the cosigner calls check, which returns an error unless the first size entries
// may be cosigned: their timestamps must not be far ahead of the node's clock, and their verdicts
// must be valid.
func NewCosigner(m *Memory, check func(size uint64) error, now func() time.Time, signers ...*checkpoint.Signer) (*Cosigner, error) {
	keys, err := newCosigningKeys(signers, now)
	if err != nil {
		return nil, err
	}
	return &Cosigner{keys, m, check}, nil
}

// Cosign returns a signature by each key over a checkpoint. One of the log's keys must have
// signed the checkpoint, and its tree must be a prefix of t. Cosign records the tree on disk
// before it signs. The error wraps ErrNotTheLog, ErrBehind, ErrOlder, ErrContradicts,
// durable.ErrUnwritten or ErrBroken, or comes from check.
func (c *Cosigner) Cosign(n *checkpoint.Note, log []checkpoint.Key, t Tree) ([]checkpoint.Signature, error) {
	p := &n.Checkpoint
	signed, err := n.Verify(log...)
	if err != nil {
		return nil, fmt.Errorf("signing: %w: %w", ErrNotTheLog, err)
	}
	if len(signed) == 0 {
		return nil, fmt.Errorf("signing: %w: %s", ErrNotTheLog, p.Origin)
	}
	if have := t.Size(); have < p.Size {
		return nil, fmt.Errorf("signing: %w: %d of %d entries", ErrBehind, have, p.Size)
	}
	root, err := t.RootAt(p.Size)
	if err != nil {
		return nil, fmt.Errorf("signing: root of %d entries: %w", p.Size, err)
	}
	if root != p.Root {
		return nil, fmt.Errorf("signing: %w: the checkpoint has root %v for %d entries, this node's entries have %v", ErrContradicts, p.Root, p.Size, root)
	}
	if err := c.check(p.Size); err != nil {
		return nil, err
	}
	if err := c.memory.Advance(p.Origin, Head{Size: p.Size, Root: p.Root}, beginsIn(t)); err != nil {
		return nil, err
	}
	return c.sign(p)
}
