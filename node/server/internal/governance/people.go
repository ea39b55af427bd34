package governance

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"crypto/x509"
	"encoding/hex"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/exonode/exonode/api"
	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/node/server/describe"
)

// WhoAmI implements exonodev1connect.AccessServiceHandler.
func (s *Service) WhoAmI(ctx context.Context, _ *exonodev1.WhoAmIRequest) (*exonodev1.WhoAmIResponse, error) {
	head, err := s.Reader.Head(ctx)
	name := s.Reader.Caller(ctx).Principal
	state := s.Reader.View().Gates()
	me := cmp.Or(principals(state)[name], &exonodev1.Principal{Name: name})
	markRights(me, state, name)
	markExpired(me, s.Reader.Now())
	return &exonodev1.WhoAmIResponse{Principal: me, Open: s.Reader.Visibility(ctx).Open(), ChainId: head.Chain.String(), Limited: s.Reader.Limited(ctx)}, err
}

// ListPrincipals implements exonodev1connect.AccessServiceHandler.
func (s *Service) ListPrincipals(ctx context.Context, req *exonodev1.ListPrincipalsRequest) (_ *exonodev1.ListPrincipalsResponse, err error) {
	view := s.Reader.View()
	state := view.Gates()
	at := req.GetAt()
	if req.At != nil {
		if at >= view.Head().Size {
			return nil, &api.Error{Code: api.NotFound, Message: "the chain does not have this entry yet", Sequence: at, HasSequence: true}
		}
		if state, err = s.Reader.GatesAfter(ctx, at); err != nil {
			return nil, err
		}
	}
	all := principals(state)
	if req.At == nil {
		addLapsed(all, s.Node.KnownTokens(state))
	}
	if req.GetTokenUse() && req.At == nil {
		use, err := s.Node.TokenUse(ctx)
		if err != nil {
			return nil, err
		}
		for _, p := range all {
			for _, t := range p.GetTokens() {
				t.LastUsedUnixNano = use[t.GetId()].Last
				t.UseUnknownBeforeUnixNano = use[t.GetId()].UnknownBefore
				t.IdleSeconds = int64(use[t.GetId()].Idle / time.Second)
				if expires := use[t.GetId()].CertificateExpires; !expires.IsZero() {
					t.CertificateExpiresUnix = expires.Unix()
				}
			}
		}
	}
	if req.At == nil {
		for _, p := range all {
			markExpired(p, s.Reader.Now())
			markRights(p, state, s.Reader.Caller(ctx).Principal)
		}
	}
	limited := s.Reader.Limited(ctx)
	if limited {
		s.Reader.Visibility(ctx).HidePeople(all)
	}
	byName := func(a, b *exonodev1.Principal) int { return cmp.Compare(a.GetName(), b.GetName()) }
	return &exonodev1.ListPrincipalsResponse{Principals: slices.SortedFunc(maps.Values(all), byName), Partial: limited}, nil
}

// addLapsed gives each principal without a token the known one that expired last. Without that, a sender whose access has expired
// would look like a stranger.
func addLapsed(all map[string]*exonodev1.Principal, known []gates.Token) {
	latestFirst := func(a, b gates.Token) int { return cmp.Compare(b.Expires, a.Expires) }
	for _, t := range slices.SortedStableFunc(slices.Values(known), latestFirst) {
		p := cmp.Or(all[t.Principal], &exonodev1.Principal{Name: t.Principal})
		if len(p.GetTokens()) == 0 {
			p.Tokens = append(p.Tokens, tokenToProto(&t))
			all[t.Principal] = p
		}
	}
}

func tokenToProto(t *gates.Token) *exonodev1.Token {
	return &exonodev1.Token{Id: t.ID, Name: t.Name, ExpiresUnixNano: t.Expires, Sequence: t.Sequence, IssuedBy: t.By}
}

// markRights says what a caller may do with a principal's tokens.
func markRights(p *exonodev1.Principal, state gates.State, caller string) {
	p.MayIssueToken = state.MayIssueToken(caller, p.GetName())
	p.MayRevokeToken = state.MayRevokeToken(caller, p.GetName())
}

// markExpired marks the tokens of a principal that have expired at a time.
func markExpired(p *exonodev1.Principal, now time.Time) {
	for _, t := range p.GetTokens() {
		tokenExpired := t.GetExpiresUnixNano() != 0 && t.GetExpiresUnixNano() <= now.UnixNano()
		certificateExpired := t.GetCertificateExpiresUnix() != 0 && now.After(time.Unix(t.GetCertificateExpiresUnix(), 0))
		t.Expired = tokenExpired || certificateExpired
	}
}

// principals returns, by name, everyone whom the state mentions in a grant, team, key, token or suspension.
func principals(s gates.State) map[string]*exonodev1.Principal {
	all := make(map[string]*exonodev1.Principal)
	of := func(name string) *exonodev1.Principal {
		all[name] = cmp.Or(all[name], &exonodev1.Principal{Name: name})
		return all[name]
	}
	for _, g := range s.Grants() {
		p := of(g.Principal)
		p.Grants = append(p.Grants, &exonodev1.RoleGrant{Role: string(g.Role), Scope: g.Scope.String(), Sequence: g.Sequence, GrantedBy: g.By, ExpiresUnixNano: g.Expires})
	}
	if policy := s.Policy(); policy != nil {
		for _, t := range policy.Teams {
			for _, name := range t.Members {
				p := of(name)
				p.Teams = append(p.Teams, t.Name)
			}
		}
	}
	for _, k := range s.Keys() {
		p := of(k.Principal)
		p.Keys = append(p.Keys, &exonodev1.PublicKey{Id: k.ID, PublicKey: k.Public[:], Revoked: k.Revoked, Sequence: k.Sequence})
	}
	for _, t := range s.Tokens() {
		p := of(t.Principal)
		p.Tokens = append(p.Tokens, tokenToProto(&t))
	}
	for _, x := range s.Suspensions() {
		p := of(x.Principal)
		p.Suspensions = append(p.Suspensions, &exonodev1.Suspension{Scope: x.Scope(), Rule: x.Rule, UntilUnixNano: x.Until, Sequence: x.Sequence})
	}
	return all
}

// seal commits an act of the caller. Each call has a new ID, so a repeated change is refused as already made.
func (s *Service) seal(ctx context.Context, payload any) (uint64, error) {
	ack, err := s.Node.Seal(ctx, s.Reader.Caller(ctx), nodeapi.Act{Payload: payload})
	return ack.Sequence, err
}

// Grant implements exonodev1connect.AccessServiceHandler.
func (s *Service) Grant(ctx context.Context, req *exonodev1.GrantRequest) (*exonodev1.GrantResponse, error) {
	if req.GetTtlSeconds() < 0 {
		return nil, &api.Error{Code: api.BadField, Field: "ttl_seconds", Message: "ttl_seconds is negative", Hint: "use 0 for a grant that does not expire"}
	}
	seq, err := s.seal(ctx, catalog.AuthGrant{
		Principal: req.GetPrincipal(), Role: req.GetRole(), Scope: req.GetScope(), GrantedBy: s.Reader.Caller(ctx).Principal, TTLSecs: req.GetTtlSeconds(),
	})
	return &exonodev1.GrantResponse{Sequence: seq}, err
}

// Revoke implements exonodev1connect.AccessServiceHandler.
func (s *Service) Revoke(ctx context.Context, req *exonodev1.RevokeRequest) (*exonodev1.RevokeResponse, error) {
	seq, err := s.seal(ctx, catalog.AuthRevoke{
		Principal: req.GetPrincipal(), Role: req.GetRole(), Scope: req.GetScope(), RevokedBy: s.Reader.Caller(ctx).Principal,
	})
	return &exonodev1.RevokeResponse{Sequence: seq}, err
}

// IssueToken implements exonodev1connect.AccessServiceHandler.
func (s *Service) IssueToken(ctx context.Context, req *exonodev1.IssueTokenRequest) (*exonodev1.IssueTokenResponse, error) {
	if req.GetTtlSeconds() < 0 {
		return nil, &api.Error{Code: api.BadField, Field: "ttl_seconds", Message: "ttl_seconds is negative", Hint: "use 0 for a token that does not expire"}
	}
	cert, err := certificateOf(req)
	if err != nil {
		return nil, err
	}
	if len(req.GetIncludes()) > describe.MaxIncluded {
		return nil, &api.Error{Code: api.BadField, Field: "includes", Message: fmt.Sprintf("includes has more than %d requests", describe.MaxIncluded)}
	}
	act := nodeapi.Act{Payload: catalog.AuthTokenIssue{
		TokenID: req.GetTokenId(), CredentialName: req.GetName(), AgentID: req.GetPrincipal(), TTLSecs: req.GetTtlSeconds(),
		TokenHash: hex.EncodeToString(req.GetTokenHash()),
	}}
	if len(req.GetIncludes()) > 0 {
		act.ID = describe.IncludingID(req.GetIncludes(), rand.Text())
	}
	ack, err := s.Node.Seal(ctx, s.Reader.Caller(ctx), act)
	registers := cert != nil && (err == nil || api.CodeOf(err) == api.Escalated)
	if registers {
		s.Node.NoteCertificate(cert)
	}
	return &exonodev1.IssueTokenResponse{Sequence: ack.Sequence}, err
}

// certificateOf returns the certificate that a request registers, or nil if it has none.
func certificateOf(req *exonodev1.IssueTokenRequest) (*x509.Certificate, error) {
	if len(req.GetCertificate()) == 0 {
		return nil, nil
	}
	cert := nodeapi.Secret(req.GetCertificate()).Certificate()
	if cert == nil {
		return nil, &api.Error{Code: api.BadField, Field: "certificate", Message: "certificate is not an X.509 certificate", Hint: "send it in DER form"}
	}
	id, hash := gates.CertificateToken(cert.RawSubjectPublicKeyInfo)
	if id != req.GetTokenId() || !bytes.Equal(hash[:], req.GetTokenHash()) {
		return nil, &api.Error{Code: api.BadField, Field: "certificate", Message: "token_id and token_hash don't belong to the certificate's key", Hint: "see docs/FORMAT.md"}
	}
	return cert, nil
}

// RevokeToken implements exonodev1connect.AccessServiceHandler.
func (s *Service) RevokeToken(ctx context.Context, req *exonodev1.RevokeTokenRequest) (*exonodev1.RevokeTokenResponse, error) {
	warning := s.inUse(ctx, req.GetTokenId()) // the record of a token's use ends with the token
	seq, err := s.revokeToken(ctx, req.GetTokenId())
	if err != nil {
		return nil, err
	}
	return &exonodev1.RevokeTokenResponse{Sequence: seq, Warning: warning}, nil
}

// inUseFor is how long a token counts as in use after a call. Some jobs run only once a week.
const inUseFor = 8 * 24 * time.Hour

// inUse returns the warning for the revocation of a token that is in use, or "". It doesn't wait for anything.
func (s *Service) inUse(ctx context.Context, id string) string {
	token, known := s.Reader.View().Gates().Token(id)
	now := s.Reader.Now()
	expired := token.Expires != 0 && token.Expires <= now.UnixNano()
	usedByThisCall := strings.HasSuffix(s.Reader.Caller(ctx).Credential, ":"+id)
	if !known || expired || usedByThisCall {
		return ""
	}
	last := s.Node.LastUse(&token)
	if now.Sub(last) > inUseFor {
		return ""
	}
	return fmt.Sprintf("token %s of %s was in use at %s, and may have been since. A program that still has it is refused until it gets a new token.",
		id, token.Principal, last.UTC().Format(time.RFC3339))
}

func (s *Service) revokeToken(ctx context.Context, id string) (uint64, error) {
	caller := s.Reader.Caller(ctx)
	if seq, err := s.Node.RevokeExpired(ctx, caller, id); seq != 0 || err != nil {
		return seq, err
	}
	seq, refusal := s.seal(ctx, catalog.AuthTokenRevoke{TokenID: id})
	if api.CodeOf(refusal) != api.NotFound {
		return seq, refusal
	}
	// The leader may have just dropped the token as expired, which this node didn't know yet.
	if _, err := s.Reader.AwaitConsistency(ctx, nil); err != nil {
		return 0, err
	}
	if seq, err := s.Node.RevokeExpired(ctx, caller, id); seq != 0 || err != nil {
		return seq, err
	}
	return 0, refusal
}

// RegisterKey implements exonodev1connect.AccessServiceHandler.
func (s *Service) RegisterKey(ctx context.Context, req *exonodev1.RegisterKeyRequest) (*exonodev1.RegisterKeyResponse, error) {
	seq, err := s.seal(ctx, catalog.AuthKeyRegister{
		Principal: req.GetPrincipal(), KeyID: req.GetKeyId(), PublicKey: hex.EncodeToString(req.GetPublicKey()), Proof: hex.EncodeToString(req.GetProof()),
		VoucherID: req.GetVoucherId(), VoucherProof: hex.EncodeToString(req.GetVoucherProof()),
	})
	return &exonodev1.RegisterKeyResponse{Sequence: seq}, err
}

// RevokeKey implements exonodev1connect.AccessServiceHandler.
func (s *Service) RevokeKey(ctx context.Context, req *exonodev1.RevokeKeyRequest) (*exonodev1.RevokeKeyResponse, error) {
	seq, err := s.seal(ctx, catalog.AuthKeyRevoke{
		Principal: req.GetPrincipal(), KeyID: req.GetKeyId(), Reason: req.GetReason(),
	})
	return &exonodev1.RevokeKeyResponse{Sequence: seq}, err
}

// Suspend implements exonodev1connect.AccessServiceHandler.
func (s *Service) Suspend(ctx context.Context, req *exonodev1.SuspendRequest) (*exonodev1.SuspendResponse, error) {
	seq, err := s.seal(ctx, catalog.AuthSuspend{
		Principal: req.GetPrincipal(), Scope: req.GetScope(), Until: req.GetUntilUnixNano(),
	})
	return &exonodev1.SuspendResponse{Sequence: seq}, err
}

// Restore implements exonodev1connect.AccessServiceHandler.
func (s *Service) Restore(ctx context.Context, req *exonodev1.RestoreRequest) (*exonodev1.RestoreResponse, error) {
	seq, err := s.seal(ctx, catalog.AuthRestore{
		Principal: req.GetPrincipal(), Scope: req.GetScope(), Judge: s.Reader.Caller(ctx).Principal,
	})
	return &exonodev1.RestoreResponse{Sequence: seq}, err
}
