package checkpoint

import (
	"bytes"
	"crypto/ed25519"
	"fmt"

	"filippo.io/mldsa"

	"github.com/exonode/exonode/chain"
)

// possessionLabel is the first line of the message that proves possession of a private key. No
// other signed message starts like this: an origin contains no space, and other messages have their
// own labels.
const possessionLabel = "exonode key possession v1"

// Possession returns the message to sign: one line each for the label, the chain's id in
// hexadecimal, the node's id, and all keys of the node. The node's identity key signs it, too.
// Otherwise anybody who can add the entry to the chain could register keys for other nodes.
func Possession(id chain.ID, node string, keys ...Key) []byte {
	var b bytes.Buffer
	fmt.Fprintf(&b, "%s\n%s\n%s\n", possessionLabel, id, node)
	for i := range keys {
		fmt.Fprintln(&b, keys[i].String())
	}
	return b.Bytes()
}

// ProvePossession signs with this key that a node of a chain owns all these keys. This prevents a
// node from registering another node's key, or one that nobody has. keys are in the order in which
// the node registers them, and include this one.
func (s *Signer) ProvePossession(id chain.ID, node string, keys ...Key) ([]byte, error) {
	return s.signMessage(Possession(id, node, keys...))
}

// signMessage signs a message that starts with its own label.
func (s *Signer) signMessage(message []byte) ([]byte, error) {
	if s.mldsa == nil {
		return ed25519.Sign(s.ed25519, message), nil
	}
	proof, err := s.mldsa.Sign(nil, message, nil)
	if err != nil {
		return nil, fmt.Errorf("checkpoint: sign with ML-DSA-44: %w", err)
	}
	return proof, nil
}

// VerifyPossession reports whether proof is the result of ProvePossession for key k and the same
// arguments.
func (k *Key) VerifyPossession(proof []byte, id chain.ID, node string, keys ...Key) bool {
	return k.verifyMessage(Possession(id, node, keys...), proof)
}

// verifyMessage checks the result of signMessage.
func (k *Key) verifyMessage(message, proof []byte) bool {
	if k.Type != MLDSACosigner {
		return len(k.Public) == ed25519.PublicKeySize && ed25519.Verify(k.Public, message, proof)
	}
	public, err := mldsa.NewPublicKey(mldsa.MLDSA44(), k.Public)
	return err == nil && mldsa.Verify(public, message, proof, nil) == nil
}
