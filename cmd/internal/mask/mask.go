// Package mask replaces the secrets in a call's arguments before they leave the machine. It must not hide what a call
// does, so in doubt a text stays. exoguard calls it for every call, and `exonode exec` for its command line. It compiles
// nothing at start-up, and reads its key only once it has found a secret.
//
// The tests of those two callers run the cases in testdata/calls.txt.
package mask

import (
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync"

	"github.com/exonode/exonode/internal/files/outfile"
)

const keySize = 32

// Masker masks secrets under one key. A nil Masker masks nothing. It is safe for concurrent use.
type Masker struct {
	file string

	mu  sync.Mutex
	key []byte
}

// New returns a Masker whose key is in a folder below state.
func New(state string) *Masker { return &Masker{file: filepath.Join(state, "masking", "key")} }

// NewInMemory returns a Masker with a random key that is never stored. No other Masker makes the same masks.
func NewInMemory() *Masker { return &Masker{key: newKey()} }

func newKey() []byte {
	key := make([]byte, keySize)
	rand.Read(key)
	return key
}

// Prefixes returns the well-known prefixes of tokens.
func Prefixes() []string { return slices.Clone(prefixes) }

// Launchers returns the last words of the names of settings that start a program.
func Launchers() []string { return slices.Clone(launchers) }

// load returns the key. Of several processes that create it at once, one succeeds, and all read that one's.
func (m *Masker) load() ([]byte, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.key != nil {
		return m.key, nil
	}
	key, err := os.ReadFile(m.file)
	if errors.Is(err, fs.ErrNotExist) {
		key, err = m.create()
	}
	if err != nil {
		return nil, fmt.Errorf("the call has a secret, and the key that masks it is unavailable: %w: name another directory with --state", err)
	}
	if len(key) != keySize {
		return nil, fmt.Errorf("the call has a secret, and the key that masks it is damaged: delete %s to get a new one", m.file)
	}
	m.key = key
	return key, nil
}

// create writes a new key, unless another process has just done so. It returns the key that the file then has.
func (m *Masker) create() ([]byte, error) {
	err := outfile.MakeSecretDir(filepath.Dir(m.file))
	if err == nil {
		err = outfile.Create(m.file, newKey(), 0o600)
	}
	if err != nil && !errors.Is(err, fs.ErrExist) {
		return nil, err
	}
	return os.ReadFile(m.file)
}

// masked returns what stands for a secret, such as ghp_[masked:5f0c1e9a7b3d2c48].
func masked(key []byte, secret string) string {
	mac := hmac.New(sha256.New, key)
	mac.Write([]byte(secret))
	return fmt.Sprintf("%s[masked:%x]", prefixOf(secret), mac.Sum(nil)[:8])
}

// Text returns the mask for a text that is known to be a secret. Without the key, that mask has no digest.
func (m *Masker) Text(secret string) string {
	key, err := m.load()
	if err != nil {
		return "[masked]"
	}
	return masked(key, secret)
}

// Hash returns a hash as it may be recorded. If one of the texts behind it has a secret, readers could test their
// guesses against the hash, so it is masked too.
func (m *Masker) Hash(hash string, texts ...[]byte) string {
	if m == nil || !slices.ContainsFunc(texts, hasSecret) {
		return hash
	}
	return m.Text(hash)
}
