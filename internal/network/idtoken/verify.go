package idtoken

import (
	"bytes"
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"
)

// MaxSize is the maximum size of an ID token or an access token in bytes.
const MaxSize = 64 << 10

// keyCacheTime is how long a provider's keys are cached. A withdrawn key stays valid for that long
// at most. A new key is fetched as soon as a token uses it.
const keyCacheTime = 5 * time.Minute

// maxAhead is how far a provider's clock may be ahead of ours. The library allows the same for the claim "nbf".
const maxAhead = 5 * time.Minute

// Claims are a token's claims as text. A list has one value per element. Nested objects are left out, except that
// "_claim_names" has the names of its members: the claims that the provider keeps elsewhere.
type Claims map[string][]string

// ErrUnavailable means that the provider's configuration, keys or userinfo could not be read. The token may be valid: retry.
var ErrUnavailable = errors.New("the OpenID Connect provider is unavailable")

// errMalformed doesn't quote the text, which may be another secret.
var errMalformed = errors.New("this is not an ID token: want a signed JWT with an issuer")

// Tokens are what a provider issues for one sign-in. Access may be empty.
type Tokens struct{ ID, Access string }

// Check returns an error if the tokens can't be valid. It doesn't verify them.
func (t Tokens) Check() error {
	if len(t.Access) > MaxSize || strings.ContainsFunc(t.Access, func(c rune) bool { return c < ' ' || c > '~' }) {
		return fmt.Errorf("this is not an access token: want at most %d printable ASCII characters", MaxSize)
	}
	_, err := Issuer(t.ID)
	return err
}

// unverified contains the claims of a JWT that are needed before its signature is checked.
type unverified struct {
	Issuer string `json:"iss"`
	Nonce  any    `json:"nonce"`
	Expiry any    `json:"exp"`
}

func peek(token string) (claims unverified, err error) {
	if len(token) > MaxSize {
		return claims, fmt.Errorf("the ID token is larger than %d bytes", MaxSize)
	}
	parts := strings.SplitN(token, ".", 6)
	if len(parts) == 5 {
		return claims, fmt.Errorf("%w, not an encrypted one", errMalformed)
	}
	if len(parts) != 3 {
		return claims, errMalformed
	}
	payload, err := base64.RawURLEncoding.DecodeString(parts[1])
	if err != nil || json.Unmarshal(payload, &claims) != nil || claims.Issuer == "" {
		return unverified{}, errMalformed
	}
	return claims, nil
}

// Issuer returns the issuer that a token names, without verifying it.
func Issuer(token string) (string, error) {
	claims, err := peek(token)
	if claims.Issuer == "accounts.google.com" { // Google documents both forms
		return "https://accounts.google.com", nil
	}
	return claims.Issuer, err
}

// Expired reports whether a token says that it has expired, without verifying it.
func Expired(token string, now time.Time) bool {
	claims, _ := peek(token) // a malformed token has no expiry
	seconds, ok := claims.Expiry.(float64)
	return ok && seconds <= float64(now.Unix())
}

// Verifier verifies ID tokens, and caches their providers' keys. The zero value is ready, and safe for concurrent use.
type Verifier struct {
	// KubernetesAccount is the directory of a service account, with which to read the keys of its own issuer. It may
	// be empty.
	KubernetesAccount string

	mu        sync.Mutex
	providers map[string]cached // by issuer
}

type cached struct {
	*provider
	keys oidc.KeySet // for signed userinfo
	at   time.Time
}

// Verify checks a token's signature, issuer and period of validity, and returns its claims. It contacts the issuer,
// so the caller must trust it. The caller must also check the audience, which is the claim "aud".
func (v *Verifier) Verify(ctx context.Context, token, issuer string, now time.Time) (Claims, error) {
	p, err := v.provider(ctx, issuer, now)
	if err != nil {
		return nil, err
	}
	_, claims, err := p.verify(ctx, token, issuer, now)
	return claims, err
}

func (p *provider) verify(ctx context.Context, token, issuer string, now time.Time) (*oidc.IDToken, Claims, error) {
	verified, err := p.Verifier(&oidc.Config{SkipClientIDCheck: true, Now: func() time.Time { return now }}).Verify(ctx, token)
	expired, isExpired := errors.AsType[*oidc.TokenExpiredError](err)
	switch {
	case isExpired && expired.Expiry.IsZero():
		return nil, nil, errors.New("the ID token has no claim exp")
	case isExpired:
		return nil, nil, fmt.Errorf("the ID token expired at %s", expired.Expiry.UTC().Format(time.RFC3339))
	case keysFailed(err):
		return nil, nil, fmt.Errorf("%w: read the keys of %s: %s", ErrUnavailable, issuer, explain(err))
	case err != nil:
		return nil, nil, fmt.Errorf("the ID token is not valid: %.300s", err)
	case verified.IssuedAt.After(now.Add(maxAhead)):
		return nil, nil, fmt.Errorf("the ID token was issued in the future, at %s: check the clocks of the provider and the leader", verified.IssuedAt.UTC().Format(time.RFC3339))
	}
	var payload json.RawMessage
	if err := verified.Claims(&payload); err != nil {
		return nil, nil, errMalformed
	}
	claims, err := readClaims(payload)
	return verified, claims, err
}

// keysFailed reports whether the library failed to fetch a provider's keys. It has no type for that.
func keysFailed(err error) bool {
	return err != nil && strings.HasPrefix(strings.TrimPrefix(err.Error(), "failed to verify signature: "), "fetching keys")
}

func (v *Verifier) provider(ctx context.Context, issuer string, now time.Time) (cached, error) {
	v.mu.Lock()
	c, ok := v.providers[issuer]
	v.mu.Unlock()
	if ok && now.Sub(c.at).Abs() < keyCacheTime {
		return c, nil
	}
	next, accountErr := account(v.KubernetesAccount).transportFor(issuer)
	p, err := discover(ctx, issuer, next) // without the lock, so that a slow provider doesn't delay the others
	if err != nil && accountErr != nil {
		err = fmt.Errorf("%w; %w", err, accountErr)
	}
	if err != nil {
		return c, fmt.Errorf("%w: %w", ErrUnavailable, err)
	}
	c = cached{p, oidc.NewRemoteKeySet(oidc.ClientContext(context.Background(), p.client), p.metadata.Keys), now}
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.providers == nil {
		v.providers = make(map[string]cached)
	}
	v.providers[issuer] = c
	return c, nil
}

func readClaims(payload []byte) (Claims, error) {
	var values map[string]any
	d := json.NewDecoder(bytes.NewReader(payload))
	d.UseNumber() // keeps the digits of large IDs
	if err := d.Decode(&values); err != nil {
		return nil, errMalformed
	}
	claims := make(Claims, len(values))
	for name, value := range values {
		if members, ok := value.(map[string]any); ok && name == "_claim_names" {
			claims[name] = slices.Sorted(maps.Keys(members))
		}
		list, ok := value.([]any)
		if ok {
			claims[name] = []string{} // an empty list is not a missing claim
		} else {
			list = []any{value}
		}
		for _, element := range list {
			switch element.(type) {
			case string, bool, json.Number:
				claims[name] = append(claims[name], fmt.Sprint(element))
			}
		}
	}
	return claims, nil
}
