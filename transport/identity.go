package transport

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"encoding/hex"
	"encoding/pem"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"

	"github.com/hashicorp/raft"

	"github.com/exonode/exonode/chain/succession"
	"github.com/exonode/exonode/internal/files/atomicfile"
	"github.com/exonode/exonode/internal/files/outfile"
	"github.com/exonode/exonode/internal/files/smallfile"
	"github.com/exonode/exonode/internal/standby"
)

// These files contain an identity and an incarnation.
const (
	KeyFile         = "node.key"
	IncarnationFile = "incarnation"
)

const (
	nodeIDLen       = 26 // see chain.NodeID
	incarnationSize = 8
)

// Types of the PEM blocks in KeyFile. A rotated key is followed by its succession.
const (
	pemKey        = "PRIVATE KEY"
	pemSuccession = "EXONODE KEY SUCCESSION"
)

// Identity is a node's own key, with the public keys that it replaces. It is immutable and safe for
// concurrent use.
type Identity struct {
	key    ed25519.PrivateKey
	keys   succession.Keys
	nodeID string
}

// NewIdentity returns the identity of an Ed25519 seed. Nodes create and load theirs in a directory.
// Simulations use known seeds.
func NewIdentity(seed [ed25519.SeedSize]byte) *Identity {
	key := ed25519.NewKeyFromSeed(seed[:])
	keys := succession.First(key.Public().(ed25519.PublicKey))
	return &Identity{key: key, keys: keys, nodeID: keys.NodeID()}
}

func randomIdentity() *Identity {
	var seed [ed25519.SeedSize]byte
	rand.Read(seed[:])
	return NewIdentity(seed)
}

// Next returns an identity with a new key and the same node ID. Save it before using it.
func (id *Identity) Next() (_ *Identity, err error) {
	next := randomIdentity()
	next.nodeID = id.nodeID
	if next.keys, err = id.keys.Extend(id.key, next.PublicKey()); err != nil {
		return nil, err
	}
	return next, nil
}

// Save replaces the identity in dir. After a crash or an error, dir has one of the two.
func (id *Identity) Save(dir string) error {
	text, err := id.encode()
	if err == nil {
		err = atomicfile.Replace(atomicfile.OS{}, filepath.Join(dir, KeyFile), text)
	}
	if err != nil {
		return fmt.Errorf("transport: save identity: %w", err)
	}
	return nil
}

func (id *Identity) encode() ([]byte, error) {
	der, err := x509.MarshalPKCS8PrivateKey(id.key)
	if err != nil {
		return nil, err
	}
	text := pem.EncodeToMemory(&pem.Block{Type: pemKey, Bytes: der})
	if id.keys.Rotations() > 0 {
		text = append(text, pem.EncodeToMemory(&pem.Block{Type: pemSuccession, Bytes: id.keys.Bytes()})...)
	}
	return text, nil
}

// CreateIdentity generates a key and stores it in dir, which must exist. The file is KeyFile, in
// PKCS #8 and PEM, with mode 0600. If it exists, the error is fs.ErrExist. When CreateIdentity
// returns, the file and its directory entry are on disk. A crash before that leaves no KeyFile.
func CreateIdentity(dir string) (*Identity, error) {
	id := randomIdentity()
	text, err := id.encode()
	if err != nil {
		return nil, fmt.Errorf("transport: create identity: %w", err)
	}
	if err := createFile(dir, KeyFile, text); err != nil {
		return nil, fmt.Errorf("transport: create identity: %w", err)
	}
	return id, nil
}

// LoadIdentity reads the identity that CreateIdentity or Save stored in dir. If there is none, the
// error is fs.ErrNotExist. It is also an error if anyone but the owner can read the key.
func LoadIdentity(dir string) (*Identity, error) {
	path := filepath.Join(dir, KeyFile)
	info, err := os.Stat(path)
	if err != nil {
		return nil, fmt.Errorf("transport: load identity: %w", err)
	}
	// Windows has no such permission bits.
	if perm := info.Mode().Perm(); perm&0o077 != 0 && runtime.GOOS != "windows" {
		return nil, fmt.Errorf("transport: load identity: %s has mode %#o, want 0600: others may have read the key", path, perm)
	}
	text, err := smallfile.Text(path, smallfile.Secret)
	if err != nil {
		return nil, fmt.Errorf("transport: load identity: %w", err)
	}
	block, rest := pem.Decode(text)
	earlier, rest := pem.Decode(rest)
	if block == nil || block.Type != pemKey || earlier != nil && earlier.Type != pemSuccession || len(rest) != 0 {
		return nil, fmt.Errorf("transport: load identity: %s is not one PEM private key", path)
	}
	parsed, err := x509.ParsePKCS8PrivateKey(block.Bytes)
	if err != nil {
		return nil, fmt.Errorf("transport: load identity: %s: %w", path, err)
	}
	key, ok := parsed.(ed25519.PrivateKey)
	if !ok {
		return nil, fmt.Errorf("transport: load identity: %s is not an Ed25519 key", path)
	}
	id := NewIdentity([ed25519.SeedSize]byte(key.Seed()))
	if earlier == nil {
		return id, nil
	}
	if id.keys, err = succession.Parse(earlier.Bytes); err != nil || !id.keys.Current().Equal(id.PublicKey()) {
		return nil, fmt.Errorf("transport: load identity: %s is damaged: its succession does not lead to its key", path)
	}
	id.nodeID = id.keys.NodeID()
	// A crash may have interrupted Save before its sync. Once peers know this key, the previous one must
	// not come back.
	if err := atomicfile.SyncDir(dir); err != nil {
		return nil, fmt.Errorf("transport: load identity: %w", err)
	}
	return id, nil
}

// NodeID returns the node's id.
func (id *Identity) NodeID() string { return id.nodeID }

// PublicKey returns the node's TLS public key.
func (id *Identity) PublicKey() ed25519.PublicKey { return id.key.Public().(ed25519.PublicKey) }

// Keys returns the node's public keys, from the first to the current one.
func (id *Identity) Keys() succession.Keys { return id.keys }

// Sign signs a message. The message must begin with its own label, so that it can't be mistaken for
// what TLS signs, which begins with 64 spaces (RFC 8446, section 4.4.3).
func (id *Identity) Sign(message []byte) []byte { return ed25519.Sign(id.key, message) }

// String returns the node id, never the key.
func (id *Identity) String() string { return id.nodeID }

// ParseNodeID returns s if it has the form of a node ID.
func ParseNodeID(s string) (string, error) {
	if len(s) != nodeIDLen || s[0] != 'n' {
		return "", fmt.Errorf("transport: %q is not a node id: want n and %d base32 digits", s, nodeIDLen-1)
	}
	for _, r := range s[1:] {
		if (r < 'a' || r > 'z') && (r < '2' || r > '7') {
			return "", fmt.Errorf("transport: %q is not a node id: %q is not a base32 digit", s, r)
		}
	}
	return s, nil
}

// CreateIncarnation generates an incarnation and stores it in dir, with the guarantees of
// CreateIdentity. dir must also contain raft's state, so that both are wiped together: a node that
// came back with an empty disk and its old server ID could vote twice in one term.
func CreateIncarnation(dir string) (string, error) {
	inc, err := NewIncarnation()
	if err != nil {
		return "", err
	}
	if err := createFile(dir, IncarnationFile, []byte(inc+"\n")); err != nil {
		return "", fmt.Errorf("transport: create incarnation: %w", err)
	}
	return inc, nil
}

// NewIncarnation generates an incarnation: 8 random bytes in hex.
func NewIncarnation() (string, error) {
	var b [incarnationSize]byte
	if _, err := rand.Read(b[:]); err != nil {
		return "", fmt.Errorf("transport: draw an incarnation: %w", err)
	}
	incarnation := hex.EncodeToString(b[:])
	if standby.Marked(incarnation) {
		return NewIncarnation()
	}
	return incarnation, nil
}

// LoadIncarnation reads the incarnation that CreateIncarnation stored in dir. If there is none, the
// error is fs.ErrNotExist.
func LoadIncarnation(dir string) (string, error) {
	text, err := os.ReadFile(filepath.Join(dir, IncarnationFile))
	if err != nil {
		return "", fmt.Errorf("transport: load incarnation: %w", err)
	}
	inc, ok := strings.CutSuffix(string(text), "\n")
	if !ok || !validIncarnation(inc) {
		return "", fmt.Errorf("transport: load incarnation: %s is damaged", filepath.Join(dir, IncarnationFile))
	}
	return inc, nil
}

// ServerID returns the raft server ID of a node ID and an incarnation: "<node ID>.<incarnation>".
func ServerID(nodeID, incarnation string) raft.ServerID {
	return raft.ServerID(nodeID + "." + incarnation)
}

// SplitServerID splits a raft server ID into its node ID and incarnation.
func SplitServerID(id raft.ServerID) (nodeID, incarnation string, err error) {
	nodeID, incarnation, ok := strings.Cut(string(id), ".")
	if !ok || !validIncarnation(incarnation) {
		return "", "", fmt.Errorf("transport: %q is not a server id: want a node id, a dot and %d hex digits", id, 2*incarnationSize)
	}
	if nodeID, err = ParseNodeID(nodeID); err != nil {
		return "", "", err
	}
	return nodeID, incarnation, nil
}

func validIncarnation(s string) bool {
	if len(s) != 2*incarnationSize || strings.ToLower(s) != s {
		return false
	}
	_, err := hex.DecodeString(s)
	return err == nil
}

// createFile writes dir/name, which must not exist. A crash leaves the whole content, or at most a temporary
// file, which the next attempt removes.
func createFile(dir, name string, content []byte) error {
	if err := outfile.Create(filepath.Join(dir, name), content, 0o600); err != nil {
		return err
	}
	return atomicfile.SyncDir(dir)
}
