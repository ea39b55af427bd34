// Package selectors lets a legal hold that lists its entries cover later matches too. The hold's entry has the selection in
// encrypted form, and the key comes from payloads that the hold keeps. So the selection is gone once they are.
// Decision 24 has the reasons. Package acts calls this one.
package selectors

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/zeebo/blake3"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates/about"
)

const (
	contextKey   = "github.com/exonode/exonode 2027 key of a hold's selector v1"
	contextNonce = "github.com/exonode/exonode 2027 nonce of a hold's selector v1"
	nonceSize    = 12
	// padTo hides the length of a name.
	padTo = 256
)

// Payload is that of a chain.hold entry that lists entries. The fold and verifiers ignore the members beside ChainHold.
type Payload struct {
	catalog.ChainHold
	Selector *Sealed `json:"selector,omitempty"`
	// Ends is set instead of Selector if no later entry can match.
	Ends bool `json:"ends,omitempty"`
}

// Sealed is a selection as the chain keeps it.
type Sealed struct {
	// From is the first entry that the hold's own search didn't examine.
	From uint64 `json:"from"`
	// Workspace is the selection's, or "". If the selection can't be read, the hold covers all of it.
	Workspace string `json:"workspace,omitempty"`
	// Anchors are the entries whose envelopes give the key. Erasing any one of them erases the selector.
	Anchors []uint64 `json:"anchors"`
	// Replaces has the hold's earlier entries whose selectors were already unreadable, and which this one stands in for.
	Replaces []uint64 `json:"replaces,omitempty"`
	// Box is a nonce, followed by the encrypted selection.
	Box []byte `json:"box"`
}

// ErasablePart returns the envelope that a redaction of an entry deletes, or nil if that is gone.
func ErasablePart(e *chain.Entry) []byte {
	if about.IsRequest(&e.Header) {
		return e.Record.Beside
	}
	return e.Record.Envelope
}

// Seal encrypts a selection for the entries from a sequence on. The anchors must have their payloads. Equal arguments give
// an equal Box.
func Seal(selection map[string]string, from uint64, anchors []*chain.Entry) (*Sealed, error) {
	s := &Sealed{From: from, Workspace: selection["workspace"]}
	for _, e := range anchors {
		s.Anchors = append(s.Anchors, e.Header.Sequence)
	}
	var err error
	s.Box, err = Encrypt(keyOf(anchors), selection)
	return s, err
}

// open decrypts the selection. It fails if the payload of an anchor is gone.
func (s *Sealed) open(anchors []*chain.Entry) (map[string]string, error) {
	return Decrypt(keyOf(anchors), s.Box)
}

// Encrypt returns a nonce, followed by the encrypted selection. Equal arguments give an equal result.
func Encrypt(key []byte, selection map[string]string) (box []byte, _ error) {
	plain, err := json.Marshal(selection)
	if err != nil {
		return nil, err
	}
	plain = append(plain, bytes.Repeat([]byte(" "), padTo-len(plain)%padTo)...)
	aead, err := newCipher(key)
	if err != nil {
		return nil, err
	}
	nonce := make([]byte, nonceSize)
	blake3.DeriveKey(contextNonce, slices.Concat(key, plain), nonce)
	return aead.Seal(nonce, nonce, plain, nil), nil
}

// Decrypt reverses Encrypt.
func Decrypt(key, box []byte) (selection map[string]string, _ error) {
	if len(box) < nonceSize {
		return nil, fmt.Errorf("the selector has only %d bytes", len(box))
	}
	aead, err := newCipher(key)
	if err != nil {
		return nil, err
	}
	plain, err := aead.Open(nil, box[:nonceSize], box[nonceSize:], nil)
	if err != nil {
		return nil, err
	}
	err = json.Unmarshal(plain, &selection)
	return selection, err
}

// keyOf derives a key from envelopes. Each has a random salt, which its header's hash doesn't reveal.
func keyOf(anchors []*chain.Entry) []byte {
	h := blake3.NewDeriveKey(contextKey)
	for _, e := range anchors {
		_, _ = h.Write(ErasablePart(e)) // never fails
	}
	return h.Sum(nil)
}

func newCipher(key []byte) (cipher.AEAD, error) {
	block, err := aes.NewCipher(key)
	if err != nil {
		return nil, err
	}
	return cipher.NewGCM(block)
}
