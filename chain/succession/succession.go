// Package succession links a node's current identity key to its ID, which is the hash of its first
// key. Each key signs the next one. A succession doesn't show that its last key is still in use: the
// caller must check that it contains the key that the chain records.
//
// The transport reads successions from certificates, and the state machine from cluster.peer.keys.
package succession

import (
	"bytes"
	"crypto/ed25519"
	"errors"
	"fmt"
	"slices"

	"github.com/exonode/exonode/chain"
)

// MaxRotations is the maximum number of keys after the first one. It limits the work that a stranger's
// certificate can cause.
const MaxRotations = 256

// ErrFull means that a node has used up its rotations. Replace the node.
var ErrFull = errors.New("the node's key was rotated too often")

const (
	keySize  = ed25519.PublicKeySize
	linkSize = ed25519.SignatureSize + keySize
)

// Keys are a node's verified keys, oldest first. They are immutable. The encoding is
//
//	first key (32 bytes), then per rotation: the previous key's signature (64), the next key (32)
type Keys struct{ encoded []byte }

// First returns the succession of a node that has never rotated its key.
func First(key ed25519.PublicKey) Keys { return Keys{bytes.Clone(key)} }

// Parse decodes a succession, and verifies its signatures.
func Parse(b []byte) (Keys, error) {
	if len(b)%linkSize != keySize {
		return Keys{}, fmt.Errorf("succession: invalid length of %d bytes", len(b))
	}
	k := Keys{bytes.Clone(b)}
	if k.Rotations() > MaxRotations {
		return Keys{}, fmt.Errorf("succession: %w: the limit is %d", ErrFull, MaxRotations)
	}
	node := k.NodeID()
	for i := range k.Rotations() {
		signature := b[i*linkSize+keySize : (i+1)*linkSize]
		if !ed25519.Verify(k.key(i), message(node, k.key(i), k.key(i+1)), signature) {
			return Keys{}, fmt.Errorf("succession: key %d of node %s is not signed by the previous key", i+1, node)
		}
	}
	return k, nil
}

// Extend returns the succession with one more key. current must be the private half of Current.
func (k Keys) Extend(current ed25519.PrivateKey, next ed25519.PublicKey) (Keys, error) {
	return Parse(slices.Concat(k.encoded, ed25519.Sign(current, message(k.NodeID(), k.Current(), next)), next))
}

func message(node string, old, next []byte) []byte {
	return fmt.Appendf(nil, "exonode node key rotation v1\n%s\n%x\n%x\n", node, old, next)
}

func (k Keys) key(i int) ed25519.PublicKey { return k.encoded[i*linkSize:][:keySize:keySize] }

// Bytes returns the encoding. The caller must not change it.
func (k Keys) Bytes() []byte { return k.encoded }

// NodeID returns the ID of the node that owns the keys.
func (k Keys) NodeID() string { return chain.NodeID(k.key(0)) }

// Rotations returns the number of keys after the first one.
func (k Keys) Rotations() int { return len(k.encoded) / linkSize }

// Current returns the last key.
func (k Keys) Current() ed25519.PublicKey { return k.key(k.Rotations()) }

// Contains reports whether key is the last key, or one that it descends from.
func (k Keys) Contains(key ed25519.PublicKey) bool {
	for i := k.Rotations(); i >= 0; i-- {
		if bytes.Equal(k.key(i), key) {
			return true
		}
	}
	return false
}
