package fsm

import (
	"crypto/ed25519"
	"encoding/hex"
	"errors"
	"fmt"

	"github.com/exonode/exonode/chain/checkpoint"
	"github.com/exonode/exonode/gates/fields"
	"github.com/exonode/exonode/internal/crypto/eddsa"
)

// readLogKey reads a public key of the log.
func readLogKey(m *fields.Reader, name string) [ed25519.PublicKeySize]byte {
	key := m.Hex32(name)
	if eddsa.Keyless(key[:]) {
		m.Fail(name, fmt.Errorf("%x has a small order, so anyone could sign with it", key))
	}
	return key
}

// foldRotate replaces the log's signing key if both the old and the new key signed the change.
func (s *state) foldRotate(f fact) error {
	m := fields.Read(f.payload)
	old := readLogKey(m, "old_key")
	next := readLogKey(m, "new_key")
	var proofs [2][]byte
	for i, name := range []string{"old_proof", "new_proof"} {
		b, err := hex.DecodeString(m.Text(name))
		m.Fail(name, err)
		proofs[i] = b
	}
	if m.Err != nil {
		return m.Err
	}
	switch {
	case s.genesis == nil || old != s.genesis.LogKey:
		return errors.New("the old key is not the log's")
	case old == next:
		return errors.New("the new key is the old one")
	case !checkpoint.VerifyRotation(f.header.ChainID, old[:], next[:], proofs[0], proofs[1]):
		return errors.New("the two keys did not both sign")
	}
	g := *s.genesis
	g.LogKey = next
	s.genesis = &g
	s.rotated = len(s.trusted) > 0
	return nil
}
