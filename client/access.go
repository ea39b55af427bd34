package client

import (
	"context"
	"crypto/sha256"
	"crypto/x509"
	"fmt"
	"time"

	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
)

// Principal is a user or service with its grants, keys, tokens and suspensions.
type Principal struct {
	Name        string       `json:"name"`
	Grants      []Grant      `json:"grants,omitempty"`
	Keys        []Key        `json:"keys,omitempty"`
	Tokens      []Token      `json:"tokens,omitempty"`
	Suspensions []Suspension `json:"suspensions,omitempty"`
	// Teams are those in which the policy lists the principal. A grant of the role "team:NAME" adds others.
	Teams []string `json:"teams,omitempty"`
}

// Grant is a role with a scope, such as "workspace=prod kind=agent source=ci". An empty scope
// covers everything.
type Grant struct {
	Role  string `json:"role"`
	Scope string `json:"scope,omitempty"`
	// Sequence is the entry that granted the role; 0 is the genesis entry.
	Sequence uint64 `json:"sequence"`
	By       string `json:"granted_by,omitempty"`
	// Expires is zero if the grant doesn't expire.
	Expires time.Time `json:"expires,omitzero"`
}

// Key is a public key with which a principal signs decisions.
type Key struct {
	ID       string `json:"id"`
	Public   []byte `json:"public_key"` // Ed25519, 32 bytes
	Revoked  bool   `json:"revoked,omitempty"`
	Sequence uint64 `json:"sequence"`
}

// Token describes an API token or client certificate. It doesn't contain the secret.
type Token struct {
	ID       string    `json:"id"`
	Name     string    `json:"name,omitempty"`
	Expires  time.Time `json:"expires,omitzero"`
	Sequence uint64    `json:"sequence"`
	By       string    `json:"issued_by,omitempty"`
	// LastUsed is the last use on any node, to within an hour, or zero if none is recorded. In that
	// case, UseUnknownBefore is when recording began, if the token is older. Only
	// [Reader.PrincipalsWithUse] sets them.
	LastUsed         time.Time `json:"last_used,omitzero"`
	UseUnknownBefore time.Time `json:"use_unknown_before,omitzero"`
	// CertificateExpires is the end of the certificate that was last seen with this key, or zero. Only
	// [Reader.PrincipalsWithUse] sets it.
	CertificateExpires time.Time `json:"certificate_expires,omitzero"`
	// Expired is set if the token or that certificate has expired by the cluster's clock.
	Expired bool `json:"expired,omitempty"`
	// Idle is how long the token has gone unused since a later token of its principal was first used. Only
	// [Reader.PrincipalsWithUse] sets it.
	Idle time.Duration `json:"-"`
}

// Suspension suspends a principal's grants. Scope is such as "workspace=prod gate=tool.execute"; an
// empty scope covers everything.
type Suspension struct {
	Scope    string    `json:"scope,omitempty"`
	Rule     string    `json:"rule,omitempty"`
	Until    time.Time `json:"until,omitzero"` // zero: until a judge lifts it
	Sequence uint64    `json:"sequence"`
}

// Identity is the principal that the cluster recognises in the caller.
type Identity struct {
	Principal
	// Open reports that the chain defines no principals: every caller may do everything.
	Open bool `json:"open,omitempty"`
	// ChainID is the chain's ID, which every signature covers.
	ChainID string `json:"chain_id"`
}

// WhoAmI returns the caller's identity, as the cluster sees it.
func (r Reader) WhoAmI(ctx context.Context) (Identity, error) {
	res, err := invoke(ctx, r, repeatable, (*services).WhoAmI, &exonodev1.WhoAmIRequest{})
	return Identity{Principal: principal(res.GetPrincipal()), Open: res.GetOpen(), ChainID: res.GetChainId()}, err
}

// Principals returns the principals, sorted by name. If at isn't nil, it returns them as they were
// after that entry.
func (r Reader) Principals(ctx context.Context, at *uint64) ([]Principal, error) {
	res, err := invoke(ctx, r, repeatable, (*services).ListPrincipals, &exonodev1.ListPrincipalsRequest{At: at})
	return listOf(res.GetPrincipals(), err, principal)
}

// PrincipalsWithUse returns the current principals, with the last use of each token. The node asks all
// members for that.
func (r Reader) PrincipalsWithUse(ctx context.Context) ([]Principal, error) {
	res, err := invoke(ctx, r, repeatable, (*services).ListPrincipals, &exonodev1.ListPrincipalsRequest{TokenUse: true})
	return listOf(res.GetPrincipals(), err, principal)
}

func principal(p *exonodev1.Principal) Principal {
	out := Principal{Name: p.GetName(), Teams: p.GetTeams()}
	for _, g := range p.GetGrants() {
		out.Grants = append(out.Grants, Grant{Role: g.GetRole(), Scope: g.GetScope(), Sequence: g.GetSequence(), By: g.GetGrantedBy(), Expires: unix(g.GetExpiresUnixNano())})
	}
	for _, k := range p.GetKeys() {
		out.Keys = append(out.Keys, Key{ID: k.GetId(), Public: k.GetPublicKey(), Revoked: k.GetRevoked(), Sequence: k.GetSequence()})
	}
	for _, t := range p.GetTokens() {
		out.Tokens = append(out.Tokens, token(t))
	}
	for _, x := range p.GetSuspensions() {
		out.Suspensions = append(out.Suspensions, Suspension{Scope: x.GetScope(), Rule: x.GetRule(), Until: unix(x.GetUntilUnixNano()), Sequence: x.GetSequence()})
	}
	return out
}

func token(t *exonodev1.Token) Token {
	out := Token{
		ID: t.GetId(), Name: t.GetName(), Expires: unix(t.GetExpiresUnixNano()), Sequence: t.GetSequence(), By: t.GetIssuedBy(),
		LastUsed: unix(t.GetLastUsedUnixNano()), UseUnknownBefore: unix(t.GetUseUnknownBeforeUnixNano()), Expired: t.GetExpired(),
		Idle: time.Duration(t.GetIdleSeconds()) * time.Second,
	}
	if seconds := t.GetCertificateExpiresUnix(); seconds != 0 {
		out.CertificateExpires = time.Unix(seconds, 0).UTC()
	}
	return out
}

func unix(ns int64) time.Time {
	if ns == 0 {
		return time.Time{}
	}
	return time.Unix(0, ns).UTC()
}

// Grant gives a principal a role, and returns the sequence of the entry that records it.
//
// If policy requires approval, the error is an [*api.Error] with the code api.Escalated, and the
// change takes effect once it is approved. This applies to all changes of principals, tokens and
// keys.
func (c *Client) Grant(ctx context.Context, principal, role, scope string) (uint64, error) {
	return c.GrantFor(ctx, principal, role, scope, 0)
}

// GrantFor is like Grant, but the grant expires ttl after it takes effect, rounded up to whole
// seconds. 0 means never. The role "team:NAME" makes the principal a member of a team.
func (c *Client) GrantFor(ctx context.Context, principal, role, scope string, ttl time.Duration) (uint64, error) {
	seconds := int64(ttl / time.Second)
	if rest := ttl % time.Second; rest != 0 {
		seconds += int64(rest / rest.Abs())
	}
	return sequenceOf(invoke(ctx, c.Reader, once, (*services).Grant, &exonodev1.GrantRequest{Principal: principal, Role: role, Scope: scope, TtlSeconds: seconds}))
}

// Revoke takes a role from a principal. Role and scope must be those of the grant.
func (c *Client) Revoke(ctx context.Context, principal, role, scope string) (uint64, error) {
	return sequenceOf(invoke(ctx, c.Reader, once, (*services).Revoke, &exonodev1.RevokeRequest{Principal: principal, Role: role, Scope: scope}))
}

// NewToken describes a token that the caller has generated. The cluster only gets its hash.
type NewToken struct {
	ID, Principal, Name string
	Hash                [32]byte // see docs/FORMAT.md; for client certificates, too
	// TTL is rounded down to whole seconds. 0 means that the token never expires.
	TTL time.Duration
}

// RegisterCertificate registers the key of a client certificate as a principal's token, and returns the sequence of the entry.
// A renewed certificate with the same key needs no new registration. ttl is as in NewToken.
func (c *Client) RegisterCertificate(ctx context.Context, principal, name string, cert *x509.Certificate, ttl time.Duration) (uint64, error) {
	hash := sha256.Sum256(cert.RawSubjectPublicKeyInfo) // see docs/FORMAT.md
	return sequenceOf(invoke(ctx, c.Reader, once, (*services).IssueToken, &exonodev1.IssueTokenRequest{
		Principal: principal, Name: name, TokenId: fmt.Sprintf("cert%x", hash[:8]), TokenHash: hash[:], TtlSeconds: int64(ttl / time.Second), Certificate: cert.Raw,
	}))
}

// IssueToken registers a token, so that the cluster accepts it.
func (c *Client) IssueToken(ctx context.Context, t NewToken) (uint64, error) {
	return c.IssueTokenWith(ctx, t, nil)
}

// IssueTokenWith is like IssueToken. If the token needs approval, its request includes the caller's pending requests
// for the principal's roles submitter, reader or auditor. Approvers then see and decide them together.
func (c *Client) IssueTokenWith(ctx context.Context, t NewToken, requests []uint64) (uint64, error) {
	return sequenceOf(invoke(ctx, c.Reader, once, (*services).IssueToken, &exonodev1.IssueTokenRequest{
		Principal: t.Principal, Name: t.Name, TokenId: t.ID, TokenHash: t.Hash[:], TtlSeconds: int64(t.TTL / time.Second), Includes: requests,
	}))
}

// RevokeToken revokes a token.
func (c *Client) RevokeToken(ctx context.Context, id string) (uint64, error) {
	sequence, _, err := c.RevokeTokenWithWarning(ctx, id)
	return sequence, err
}

// RevokeTokenWithWarning is like RevokeToken. If the token was in use, warning says so.
func (c *Client) RevokeTokenWithWarning(ctx context.Context, id string) (sequence uint64, warning string, err error) {
	res, err := invoke(ctx, c.Reader, once, (*services).RevokeToken, &exonodev1.RevokeTokenRequest{TokenId: id})
	return res.GetSequence(), res.GetWarning(), err
}

// NewKey is a public key, with the signatures that prove who owns it (see docs/FORMAT.md).
type NewKey struct {
	Principal, ID string
	Public, Proof []byte
	// VoucherID and VoucherProof are of a key that the principal already has. They are empty for a
	// principal's first key.
	VoucherID    string
	VoucherProof []byte
}

// RegisterKey registers a principal's signing key.
func (c *Client) RegisterKey(ctx context.Context, k NewKey) (uint64, error) {
	return sequenceOf(invoke(ctx, c.Reader, once, (*services).RegisterKey, &exonodev1.RegisterKeyRequest{
		Principal: k.Principal, KeyId: k.ID, PublicKey: k.Public, Proof: k.Proof, VoucherId: k.VoucherID, VoucherProof: k.VoucherProof,
	}))
}

// RevokeKey revokes a signing key. The chain records the reason.
func (c *Client) RevokeKey(ctx context.Context, principal, id, reason string) (uint64, error) {
	return sequenceOf(invoke(ctx, c.Reader, once, (*services).RevokeKey, &exonodev1.RevokeKeyRequest{Principal: principal, KeyId: id, Reason: reason}))
}

// Suspend suspends a principal's grants until a time. If until is zero, the suspension lasts until
// a judge lifts it.
func (c *Client) Suspend(ctx context.Context, principal, scope string, until time.Time) (uint64, error) {
	ns := int64(0)
	if !until.IsZero() {
		ns = until.UnixNano()
	}
	return sequenceOf(invoke(ctx, c.Reader, once, (*services).Suspend, &exonodev1.SuspendRequest{Principal: principal, Scope: scope, UntilUnixNano: ns}))
}

// Restore lifts a suspension.
func (c *Client) Restore(ctx context.Context, principal, scope string) (uint64, error) {
	return sequenceOf(invoke(ctx, c.Reader, once, (*services).Restore, &exonodev1.RestoreRequest{Principal: principal, Scope: scope}))
}
