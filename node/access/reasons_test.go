package access

import (
	"crypto/ed25519"
	"crypto/x509"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/node/nodeapi"
)

// TestCredentialReasons checks the reasons by which clients decide to renew a credential.
func TestCredentialReasons(t *testing.T) {
	var keys []ed25519.PrivateKey
	var tokens []gates.FirstToken
	for i := range 3 {
		key := ed25519.NewKeyFromSeed(append(make([]byte, ed25519.SeedSize-1), byte(i)))
		public, err := x509.MarshalPKIXPublicKey(key.Public())
		if err != nil {
			t.Fatal(err)
		}
		id, hash := gates.CertificateToken(public)
		keys, tokens = append(keys, key), append(tokens, gates.FirstToken{ID: id, Principal: "olga", Hash: fmt.Sprintf("%x", hash)})
	}
	tokens[1].Expires = began.Add(time.Hour).UnixNano()
	w := newWatched(t, nil, tokens[:2]...)
	w.now = began.Add(2 * time.Hour)
	for _, test := range []struct {
		shown  nodeapi.Secret
		start  string
		reason api.Reason
	}{
		{"", "the request has no token", "credential_missing"},
		{"exo_abc", "the token is incomplete or mistyped", "credential_unknown"},
		{"password", "the credential is not an Exonode token", "credential_unknown"},
		{goodToken + "0", "the token is unknown or revoked", "credential_unknown"},
		{lateToken, "the token has expired", "credential_expired"},
		{certified(t, keys[0], began), "the certificate has expired", "credential_expired"},
		{certified(t, keys[1], w.now), "the certificate has expired", "credential_expired"},
		{certified(t, keys[2], w.now), "the certificate is unknown or revoked", "credential_unknown"},
	} {
		_, err := w.Identify(test.shown)
		e := api.AsError(err)
		if e == nil || e.Code != api.Unauthorized || e.Reason != test.reason || !strings.HasPrefix(e.Message, test.start) {
			t.Errorf("got %#v, want %q and %s", e, test.start, test.reason)
		}
	}
}
