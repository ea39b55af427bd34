// Package credential creates the tokens and key statements of principals, and finds a token in text
// that a person has pasted. It reads and writes no files.
package credential

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base32"
	"encoding/hex"
	"encoding/json"
	"errors"
	"slices"
	"strings"
	"unicode"

	"github.com/exonode/exonode/gates"
)

// Token is a new token, exo_<id>_<secret>. The cluster stores only its hash, so the caller must keep it.
type Token struct{ ID, secret string }

// NewToken returns a random token.
func NewToken() Token {
	// At least 50 and 256 random bits. The id only has to be unique.
	return Token{ID: strings.ToLower(rand.Text()[:10]), secret: strings.ToLower(rand.Text() + rand.Text())}
}

// successorMark begins the ID of a token that replaces another. No random ID has this digit.
const successorMark = "8"

// successorPrefix returns the beginning of the IDs of a token's successors.
func successorPrefix(oldID string) string {
	sum := sha256.Sum256([]byte(oldID))
	return successorMark + strings.ToLower(base32.StdEncoding.EncodeToString(sum[:])[:3])
}

// NewSuccessor returns a random token whose ID shows which token it replaces.
func NewSuccessor(oldID string) Token {
	t := NewToken()
	prefix := successorPrefix(oldID)
	t.ID = prefix + t.ID[len(prefix):]
	return t
}

// SucceedsAnother reports whether a token's ID is from NewSuccessor, for another token than the one with oldID.
func SucceedsAnother(id, oldID string) bool {
	return strings.HasPrefix(id, successorMark) && !strings.HasPrefix(id, successorPrefix(oldID))
}

// Text returns the token as callers send it.
func (t Token) Text() string { return "exo_" + t.ID + "_" + t.secret }

// Hash returns the hash that the cluster stores instead of the token.
func (t Token) Hash() [32]byte { return gates.TokenHash(t.ID, t.secret) }

// tokenLabels are the words that people copy along with a token, from a shell script, an HTTP header or
// PowerShell.
var tokenLabels = []string{"export", "set", "$env", "exonode_token", "authorization", "bearer"}

// FindToken returns the token in text, without the quotes and labels around it, or "" if text is blank. The error
// never quotes any part of the token.
func FindToken(text string) (token string, err error) {
	var issued struct{ Token string } // the output of `token issue -o json`
	if json.Unmarshal([]byte(text), &issued) == nil {
		text = issued.Token
	}
	for word := range strings.FieldsFuncSeq(text, func(r rune) bool {
		return !unicode.IsPrint(r) || unicode.IsSpace(r) || strings.ContainsRune("\"'`“”‘’=:;,", r)
	}) {
		switch {
		case strings.HasPrefix(word, "exo_") && token == "":
			token = word
		case strings.HasPrefix(word, "exo_"):
			return "", errors.New("has more than one token")
		case !slices.Contains(tokenLabels, strings.ToLower(word)):
			return "", errors.New("must contain a token, which begins with exo_, and nothing else")
		}
	}
	return token, nil
}

// PublicKey returns the public half of a key.
func PublicKey(key ed25519.PrivateKey) [32]byte { return [32]byte(key.Public().(ed25519.PublicKey)) }

// Vouch signs the statement that a public key belongs to a principal.
func Vouch(key ed25519.PrivateKey, chain, principal string, public [32]byte) (id string, signature []byte) {
	id = gates.KeyID(PublicKey(key))
	return id, ed25519.Sign(key, gates.KeyMessage(chain, principal, public, id))
}

// Hex returns a public key or a token's hash in the form that the chain records.
func Hex(public [32]byte) string { return hex.EncodeToString(public[:]) }
