package nodeapi

import (
	"context"
	"crypto/x509"
	"fmt"
	"log/slog"
	"time"

	"github.com/exonode/exonode/gates"
)

// Caller is an authenticated caller.
type Caller struct {
	// Principal is "local" in an open cluster.
	Principal string
	// Credential is "token:" or "mtls:", followed by the token's ID.
	Credential string
	// Token is the caller's token or certificate. The leader checks it again. It is never stored.
	Token Secret `json:"-"`
	// Via is the node that forwarded the request to the leader, as its connection identifies it.
	Via string `json:"-"`
	// Line is where the caller's events wait. Only Writer.Submit reads it.
	Line Line `json:"-"`
}

// Secret is a caller's credential: the text of a token, or the client certificate (DER) of its TLS
// connection. It is hidden in logs and JSON; code that forwards it must convert it to a string.
type Secret string

// Certificate returns s as a certificate, or nil if it isn't one. A certificate proves nothing by itself:
// accept it only from a TLS handshake, or from a node that had the handshake.
func (s Secret) Certificate() *x509.Certificate {
	c, err := x509.ParseCertificate([]byte(s))
	if err != nil {
		return nil
	}
	return c
}

// String implements fmt.Stringer.
func (Secret) String() string { return "[secret]" }

// Format implements fmt.Formatter, for all verbs.
func (Secret) Format(f fmt.State, _ rune) { _, _ = f.Write([]byte("[secret]")) }

// LogValue implements slog.LogValuer.
func (Secret) LogValue() slog.Value { return slog.StringValue("[secret]") }

// MarshalText implements encoding.TextMarshaler.
func (Secret) MarshalText() ([]byte, error) { return []byte("[secret]"), nil }

// Tokens reports the use of tokens.
type Tokens interface {
	// TokenUse returns the last use of each token on any node, by ID. It skips members that don't respond quickly.
	TokenUse(ctx context.Context) (map[string]TokenUse, error)
	// LastUse returns the last recorded use of a token, or the zero time. It asks no other member, and never waits.
	LastUse(token *gates.Token) time.Time
	// KnownTokens returns the tokens of a folded state, and those that it has dropped lately because they had expired.
	KnownTokens(state gates.State) []gates.Token
}

// TokenUse is what the members have seen of a token; see exonode.v1.Token.
type TokenUse struct {
	// Last and UnknownBefore are in Unix nanoseconds, or 0.
	Last, UnknownBefore int64
	// CertificateExpires is zero unless a certificate with the token's key has been seen.
	CertificateExpires time.Time
	// Idle is how long the token has gone unused since a later token of its principal was first used.
	Idle time.Duration
}
