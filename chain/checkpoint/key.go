package checkpoint

import (
	"bytes"
	"crypto/ed25519"
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"filippo.io/mldsa"

	"github.com/exonode/exonode/internal/crypto/eddsa"
)

// KeyType is the signature type of a signed note. c2sp.org/signed-note and
// c2sp.org/tlog-cosignature assign the numbers.
type KeyType byte

// The supported types.
const (
	// Log signs the text of a checkpoint with Ed25519.
	Log KeyType = 0x01
	// Cosigner signs the text and the time with Ed25519.
	Cosigner KeyType = 0x04
	// MLDSACosigner signs the size, the root and the time with ML-DSA-44.
	MLDSACosigner KeyType = 0x06
)

// keyTypes has the sizes of public keys and signatures in bytes. In a cosignature, 8 bytes of time
// precede the signature.
var keyTypes = map[KeyType]struct{ public, signature int }{
	Log:           {ed25519.PublicKeySize, ed25519.SignatureSize},
	Cosigner:      {ed25519.PublicKeySize, 8 + ed25519.SignatureSize},
	MLDSACosigner: {mldsa.MLDSA44PublicKeySize, 8 + mldsa.MLDSA44SignatureSize},
}

// Key is a public key for signed notes. Its signatures in a note are those with its Name and ID.
type Key struct {
	// Name has 1 to 255 bytes, without white space or plus signs. For a log it is the origin.
	Name string
	Type KeyType
	// Public is the encoded public key: 32 bytes for Ed25519, 1,312 for ML-DSA-44.
	Public []byte
}

// Validate returns an error if k is invalid. The error wraps ErrFormat.
func (k *Key) Validate() error {
	t, known := keyTypes[k.Type]
	switch {
	case !known:
		return formatError("key %q has type 0x%02x, want 0x01, 0x04 or 0x06", k.Name, byte(k.Type))
	case len(k.Public) != t.public:
		return formatError("key %q of type 0x%02x has %d bytes, want %d", k.Name, byte(k.Type), len(k.Public), t.public)
	case k.Type != MLDSACosigner && eddsa.Keyless(k.Public):
		return formatError("key %q has a small order, so anybody can forge its signatures", k.Name)
	case len(k.Name) == 0 || len(k.Name) > 255 || !validName(k.Name):
		return formatError("key name %q: want 1 to 255 bytes without white space or plus signs", k.Name)
	}
	return nil
}

func validName(name string) bool {
	return utf8.ValidString(name) && !strings.ContainsFunc(name, func(r rune) bool {
		return r == '+' || r < ' ' || unicode.IsSpace(r)
	})
}

// ID returns the key's id as defined by c2sp.org/signed-note.
func (k *Key) ID() uint32 {
	h := sha256.New()
	h.Write([]byte(k.Name))
	h.Write([]byte{'\n', byte(k.Type)})
	h.Write(k.Public)
	return binary.BigEndian.Uint32(h.Sum(nil))
}

// Equal reports whether both keys have the same name, type and public key.
func (k *Key) Equal(other *Key) bool {
	return k.Name == other.Name && k.Type == other.Type && bytes.Equal(k.Public, other.Public)
}

// String returns the key as a vkey, which ParseKey can read.
func (k *Key) String() string {
	return fmt.Sprintf("%s+%08x+%s", k.Name, k.ID(), base64.StdEncoding.EncodeToString(append([]byte{byte(k.Type)}, k.Public...)))
}

// MarshalText implements encoding.TextMarshaler with String.
func (k *Key) MarshalText() ([]byte, error) { return []byte(k.String()), nil }

// UnmarshalText implements encoding.TextUnmarshaler with ParseKey.
func (k *Key) UnmarshalText(text []byte) (err error) {
	*k, err = ParseKey(string(text))
	return err
}

// ParseKey parses a vkey (c2sp.org/signed-note): name, id in hexadecimal and key in base64,
// separated by plus signs. The error wraps ErrFormat.
func ParseKey(vkey string) (Key, error) {
	parts := strings.SplitN(vkey, "+", 3)
	if len(parts) != 3 {
		return Key{}, formatError("%q is not a key; want name+id+key", vkey)
	}
	b, err := base64.StdEncoding.Strict().DecodeString(parts[2])
	if err != nil || len(b) == 0 || strings.ContainsAny(parts[2], "\r\n") {
		return Key{}, formatError("key %q is not base64", parts[0])
	}
	k := Key{Name: parts[0], Type: KeyType(b[0]), Public: b[1:]}
	if err := k.Validate(); err != nil {
		return Key{}, err
	}
	id, err := strconv.ParseUint(parts[1], 16, 32)
	if err != nil || len(parts[1]) != 8 || uint32(id) != k.ID() {
		return Key{}, formatError("key %q has id %s, want %08x", k.Name, parts[1], k.ID())
	}
	return k, nil
}

// verify checks a signature of this key, without the id. It returns the time of the signature in
// Unix seconds, or 0 for a log's signature. c is the parsed text.
func (k *Key) verify(text string, c *Checkpoint, signature []byte) (time uint64, ok bool) {
	if len(signature) != keyTypes[k.Type].signature {
		return 0, false
	}
	if k.Type == Log {
		return 0, ed25519.Verify(k.Public, []byte(text), signature)
	}
	time = binary.BigEndian.Uint64(signature)
	signature = signature[8:]
	if time >= 1<<63 {
		return 0, false
	}
	if k.Type == Cosigner {
		return time, ed25519.Verify(k.Public, cosignedText(text, time), signature)
	}
	public, err := mldsa.NewPublicKey(mldsa.MLDSA44(), k.Public)
	if err != nil {
		return 0, false
	}
	return time, mldsa.Verify(public, cosignedMessage(k.Name, time, c), signature, nil) == nil
}

// cosignedText returns the message that an Ed25519 cosigner signs.
func cosignedText(text string, time uint64) []byte {
	return fmt.Appendf(nil, "cosignature/v1\ntime %d\n%s", time, text)
}

// cosignedMessage returns the message that an ML-DSA-44 cosigner signs: cosigned_message from
// c2sp.org/tlog-cosignature, for the whole tree.
func cosignedMessage(name string, time uint64, c *Checkpoint) []byte {
	b := append([]byte("subtree/v1\n\x00"), byte(len(name)))
	b = append(b, name...)
	b = binary.BigEndian.AppendUint64(b, time)
	b = append(append(b, byte(len(c.Origin))), c.Origin...)
	b = binary.BigEndian.AppendUint64(b, 0) // start
	b = binary.BigEndian.AppendUint64(b, c.Size)
	return append(b, c.Root[:]...)
}
