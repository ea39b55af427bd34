package idtoken

import (
	"bytes"
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"
)

// MaxSize is the maximum size of an ID token in bytes.
const MaxSize = 64 << 10

// keyCacheTime is how long a provider's keys are cached. A withdrawn key stays valid for that long
// at most. A new key is fetched as soon as a token uses it.
const keyCacheTime = 5 * time.Minute

// Claims are a token's claims as text. A list has one value per element. Nested objects have none.
type Claims map[string][]string

// ErrUnavailable means that the provider's configuration or keys could not be read. The token may be valid: retry.
var ErrUnavailable = errors.New("the OpenID Connect provider is unavailable")

// errMalformed doesn't quote the text, which may be another secret.
var errMalformed = errors.New("this is not an ID token: want a signed JWT with an issuer")

// Issuer returns the issuer that a token names, without verifying it.
func Issuer(token string) (string, error) {
	parts := strings.SplitN(token, ".", 4)
	if len(token) > MaxSize || len(parts) != 3 {
		return "", errMalformed
	}
	var claims struct {
		Issuer string `json:"iss"`
	}
	payload, err := base64.RawURLEncoding.DecodeString(parts[1])
	if err != nil || json.Unmarshal(payload, &claims) != nil || claims.Issuer == "" {
		return "", errMalformed
	}
	return claims.Issuer, nil
}

// Verifier verifies ID tokens, and caches their providers' keys. The zero value is ready, and safe for concurrent use.
type Verifier struct {
	mu        sync.Mutex
	providers map[string]cached // by issuer
}

type cached struct {
	provider *oidc.Provider
	at       time.Time
}

// Verify checks a token's signature, issuer and period of validity, and returns its claims. It contacts the issuer,
// so the caller must trust it. The caller must also check the audience, which is the claim "aud".
func (v *Verifier) Verify(ctx context.Context, token, issuer string, now time.Time) (Claims, error) {
	p, err := v.provider(ctx, issuer, now)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrUnavailable, err)
	}
	verified, err := p.Verifier(&oidc.Config{SkipClientIDCheck: true, Now: func() time.Time { return now }}).Verify(ctx, token)
	if expired, ok := errors.AsType[*oidc.TokenExpiredError](err); ok {
		return nil, fmt.Errorf("the ID token expired at %s", expired.Expiry.UTC().Format(time.RFC3339))
	}
	if err != nil && strings.HasPrefix(err.Error(), "failed to verify signature: fetching keys") { // the library has no type for it
		return nil, fmt.Errorf("%w: read the keys of %s: %.300s", ErrUnavailable, issuer, err)
	}
	if err != nil {
		return nil, fmt.Errorf("the ID token is not valid: %.300s", err)
	}
	var payload json.RawMessage
	if err := verified.Claims(&payload); err != nil {
		return nil, errMalformed
	}
	return readClaims(payload)
}

func (v *Verifier) provider(ctx context.Context, issuer string, now time.Time) (*oidc.Provider, error) {
	v.mu.Lock()
	c, ok := v.providers[issuer]
	v.mu.Unlock()
	if ok && now.Sub(c.at).Abs() < keyCacheTime {
		return c.provider, nil
	}
	p, err := discover(ctx, issuer) // without the lock, so that a slow provider doesn't delay the others
	if err != nil {
		return nil, err
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.providers == nil {
		v.providers = make(map[string]cached)
	}
	v.providers[issuer] = cached{p, now}
	return p, nil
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
		list, ok := value.([]any)
		if !ok {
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
