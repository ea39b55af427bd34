package transport

import (
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base32"
	"encoding/binary"
	"fmt"
	"io"
	"log/slog"
	"strings"

	"github.com/zeebo/blake3"
)

// base32Lower is RFC 4648 base32 in lower case, without padding.
var base32Lower = base32.NewEncoding("abcdefghijklmnopqrstuvwxyz234567").WithPadding(base32.NoPadding)

// BLAKE3 derive-key contexts, one for each use of the cluster's secret, and one
// for the tag that tells clusters apart.
const (
	contextHooks  = "github.com/exonode/exonode 2027 secret for the IDs of hooks v1"
	contextGossip = "github.com/exonode/exonode 2026 gossip key v1"
	contextJoin   = "github.com/exonode/exonode 2026 join proof key v1"
	contextTag    = "github.com/exonode/exonode 2026 cluster tag v1"
)

const (
	// secretPrefix starts a secret's text, so that people and scanners
	// recognise one.
	secretPrefix = "exosecret1"
	secretSize   = 32
	proofSize    = sha256.Size
	tagSize      = 16
	exporterSize = 32
	// exporterLabel is the RFC 8446 7.5 exporter label of the material that
	// binds a proof to one TLS session.
	exporterLabel = "EXPORTER-exonode-join-proof"
)

// Secret is a cluster's secret: 32 random bytes that every node has. It is only used to derive the
// gossip key, the join proofs and its own fingerprint. Formatting or logging it gives a
// placeholder; only Reveal returns its text. New rejects the zero Secret.
type Secret struct {
	// key is a function so that fmt prints at most an address. fmt can't call the methods of a Secret
	// in an unexported field, and would follow a pointer.
	key func() []byte
}

func secretOf(raw []byte) Secret { return Secret{key: func() []byte { return raw }} }

// NewSecret generates a random secret.
func NewSecret() (Secret, error) {
	raw := make([]byte, secretSize)
	if _, err := rand.Read(raw); err != nil {
		return Secret{}, fmt.Errorf("transport: new secret: %w", err)
	}
	return secretOf(raw), nil
}

// ParseSecret parses the text that Reveal returns. Its error never quotes the text.
func ParseSecret(text string) (Secret, error) {
	digits, ok := strings.CutPrefix(text, secretPrefix)
	raw, err := base32Lower.DecodeString(digits)
	if !ok || err != nil || len(raw) != secretSize || base32Lower.EncodeToString(raw) != digits {
		return Secret{}, fmt.Errorf("transport: not a cluster secret: want %s and 52 base32 digits", secretPrefix)
	}
	return secretOf(raw), nil
}

// Reveal returns the secret's text, for the cluster file.
func (s Secret) Reveal() string { return secretPrefix + base32Lower.EncodeToString(s.key()) }

// IsZero reports whether s is the zero Secret, which has no key.
func (s Secret) IsZero() bool { return s.key == nil }

// GossipKey returns the 32-byte key that encrypts gossip (AES-256).
func (s Secret) GossipKey() []byte { return s.derive(contextGossip) }

// HookSecret returns the secret from which hooks derive the key for their IDs.
func (s Secret) HookSecret() []byte { return s.derive(contextHooks) }

// String returns a placeholder.
func (Secret) String() string { return "[secret]" }

// Format implements fmt.Formatter for every verb with a placeholder.
func (Secret) Format(f fmt.State, _ rune) { _, _ = io.WriteString(f, "[secret]") }

// LogValue implements slog.LogValuer with a placeholder.
func (Secret) LogValue() slog.Value { return slog.StringValue("[secret]") }

func (s Secret) derive(context string) []byte {
	out := make([]byte, 32)
	blake3.DeriveKey(context, s.key(), out)
	return out
}

// session holds the values that both ends of a join or fetch connection share.
type session struct {
	exporter         []byte // keying material that is unique to this TLS session
	class            Class
	dialer, acceptor string // node IDs, as the handshake proved them
	genesis          [32]byte
}

// role says which end made a proof, so that neither end can echo the other's.
type role byte

const (
	roleDialer   role = 1
	roleAcceptor role = 2
)

// proof returns an HMAC-SHA256 with the join key. It covers the role, the exporter (32 bytes), the
// genesis hash (32 bytes), the class and both node IDs. Each of the last three follows its length
// as a big-endian uint16.
func (s session) proof(joinKey []byte, r role) []byte {
	mac := hmac.New(sha256.New, joinKey)
	mac.Write([]byte{byte(r)})
	mac.Write(s.exporter)
	mac.Write(s.genesis[:])
	for _, field := range []string{string(s.class), s.dialer, s.acceptor} {
		var n [2]byte
		binary.BigEndian.PutUint16(n[:], uint16(len(field)))
		mac.Write(n[:])
		_, _ = io.WriteString(mac, field)
	}
	return mac.Sum(nil)
}

// tag returns a hash of the genesis hash and this session's keying material. Only a peer that knows
// the genesis hash can recognise the dialer's cluster from it. So the acceptor can tell a foreign
// cluster from a wrong secret, and the cluster is never named.
func (s session) tag() []byte {
	out := make([]byte, tagSize)
	blake3.DeriveKey(contextTag, append(s.genesis[:], s.exporter...), out)
	return out
}
