package transport

import (
	"crypto/hmac"
	"encoding/hex"
)

const contextFingerprint = "github.com/exonode/exonode 2026 secret fingerprint v1"

// Fingerprint identifies a secret without revealing it.
func (s Secret) Fingerprint() string { return hex.EncodeToString(s.derive(contextFingerprint)[:16]) }

// Equal reports whether two secrets are the same, in constant time.
func (s Secret) Equal(other Secret) bool { return hmac.Equal(s.key(), other.key()) }

// SetSecret replaces the secret, and closes the connections that have proven the previous one. Connections
// between members for raft and calls stay open.
func (t *Transport) SetSecret(s Secret) {
	key := s.derive(contextJoin)
	t.joinKey.Store(&key)
	t.Recheck()
}

// Allowed returns an error if the caller of a Handler may no longer use its connection, for example because the
// secret that it has proven was replaced.
func (t *Transport) Allowed(p Peer) error { return t.checkPeer(p) }
