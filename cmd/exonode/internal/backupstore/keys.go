package backupstore

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strings"

	"filippo.io/age"
)

// ErrKey means that a series is encrypted to a key that the caller hasn't given.
var ErrKey = errors.New("the backup is encrypted")

// Keys are the public keys to which parts are encrypted. The zero value encrypts nothing.
type Keys struct {
	recipients   []age.Recipient
	fingerprints []string
}

// ParseKeys reads public keys as age-keygen prints them. Its errors quote none, since one may be private.
func ParseKeys(texts []string) (k Keys, _ error) {
	for i, text := range texts {
		text = strings.TrimSpace(text)
		if strings.Contains(strings.ToUpper(text), "AGE-SECRET-KEY-") {
			return k, fmt.Errorf("key %d is private, and must stay away from this host: `age-keygen -y FILE` prints its public key", i+1)
		}
		parsed, err := age.ParseRecipients(strings.NewReader(text))
		if err != nil || strings.Contains(text, "\n") {
			return k, fmt.Errorf("key %d is not one public key from age-keygen, which begins with age1: `age-keygen -y FILE` prints it", i+1)
		}
		k.recipients = append(k.recipients, parsed...)
		digest := sha256.Sum256([]byte(text))
		k.fingerprints = append(k.fingerprints, hex.EncodeToString(digest[:8]))
	}
	slices.Sort(k.fingerprints)
	k.fingerprints = slices.Compact(k.fingerprints)
	if len(k.recipients) == 0 {
		return k, nil
	}
	_, err := age.Encrypt(new(strings.Builder), k.recipients...) // age refuses to mix post-quantum keys with others
	return k, err
}

// opensWith reports whether one of the people who can read an old series can read this one too.
func (s *Series) opensWith(old *Series) bool {
	return len(s.Keys) == 0 || slices.ContainsFunc(s.Keys, func(key string) bool { return slices.Contains(old.Keys, key) })
}
