package acts

import (
	"crypto/ed25519"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/internal/network/idtoken"
)

// TestUserInfo checks when the leader asks the userinfo endpoint, and what it does without an answer.
func TestUserInfo(t *testing.T) {
	type object = map[string]any
	now, key, encode := time.Unix(1e9, 0), ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize)), base64.RawURLEncoding.EncodeToString
	var asked atomic.Bool
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/keys":
			fmt.Fprintf(w, `{"keys":[{"kty":"OKP","crv":"Ed25519","x":%q}]}`, encode(key.Public().(ed25519.PublicKey)))
		case "/userinfo":
			asked.Store(true)
			w.WriteHeader(map[string]int{"Bearer good": 200, "Bearer refused": 401, "Bearer down": 503}[r.Header.Get("Authorization")])
			fmt.Fprint(w, `{"sub":"1","email":"ann@example.com","email_verified":true,"groups":["oncall"]}`)
		default:
			fmt.Fprintf(w, `{"issuer":"http://%s","jwks_uri":"http://%[1]s/keys","userinfo_endpoint":"http://%[1]s/userinfo","id_token_signing_alg_values_supported":["EdDSA"]}`, r.Host)
		}
	}))
	defer s.Close()
	staff := gates.SignIn{Issuer: s.URL, Audience: "exonode", Domain: "example.com", Teams: []gates.Pair{{Key: "oncall", Value: "sre"}}}
	policy := &gates.Policy{SignIn: []gates.SignIn{staff}}
	a := &Acts{cfg: Config{Clock: func() time.Time { return now }}}
	overage := object{"xms_edov": true, "_claim_names": object{"groups": "src1"}, "_claim_sources": object{"src1": object{"endpoint": s.URL + "/userinfo"}}}
	for _, c := range []struct {
		claims object
		access string
		asks   bool
		want   string
	}{
		{nil, "good", true, "is ann [sre]"},
		{object{"email_verified": true}, "good", true, "is ann [sre]"},
		{object{"email_verified": true, "groups": "oncall"}, "good", false, "is ann [sre]"},
		{object{"email_verified": true, "groups": []string{}}, "good", false, "is ann [] this session adds you to no team"},
		{object{"email_verified": true, "groups": "/oncall"}, "good", false, `to one: "/oncall"`},
		{object{"email_verified": false, "groups": "oncall"}, "good", false, `email_verified is "false"`},
		{object{"aud": "other"}, "good", false, "its audience"},
		{overage, "good", false, "groups overage"},
		{nil, "", false, "with the access token"},
		{object{"email_verified": true}, "", false, `is ann [] this session adds you to no team: the provider sent no groups in the claim "groups"; with the access token`},
		{nil, "refused", true, "is  []  the ID token lacks email_verified, groups"},
		{object{"email_verified": true}, "refused", true, `is ann [] this session adds you to no team: the provider sent no groups in the claim "groups", and the leader failed`},
		{object{"email_verified": true}, "down", true, `is ann [] this session adds you to no team: the provider sent no groups in the claim "groups", and the leader failed`},
		{nil, "down", true, "is  []  the ID token lacks email_verified, groups"},
	} {
		claims := object{"iss": s.URL, "aud": "exonode", "sub": "1", "exp": now.Unix() + 60, "email": "ann@example.com"}
		maps.Copy(claims, c.claims)
		payload, _ := json.Marshal(claims)
		text := encode([]byte(`{"alg":"EdDSA"}`)) + "." + encode(payload)
		asked.Store(false)
		who, noTeam, err := a.identify(t.Context(), policy, idtoken.Tokens{ID: text + "." + encode(ed25519.Sign(key, []byte(text))), Access: c.access})
		if got := fmt.Sprintln("is", who.Principal, who.Teams, noTeam, err); !strings.Contains(got, c.want) || asked.Load() != c.asks {
			t.Errorf("%v, token %q: asked: %t, %s want %s", c.claims, c.access, asked.Load(), got, c.want)
		}
	}
}

func TestKeptTeams(t *testing.T) {
	const issuer = "https://login.example.com"
	member := func(principal, team, by string, expires int64) gates.Grant {
		return gates.Grant{Principal: principal, Role: gates.TeamRole(team), By: by, Expires: expires * 1e9}
	}
	grants := []gates.Grant{member("ann", "sre", issuer, 60), member("ann", "dba", issuer, 60), member("ann", "old", issuer, 1), member("ann", "ops", "olga", 60), member("bob", "web", issuer, 60)}
	got := keptTeams(grants, gates.Identity{Item: &gates.SignIn{Issuer: issuer}, Principal: "ann", Teams: []string{"dba"}}, time.Unix(30, 0))
	if want := "an earlier session keeps you in team sre until 1970-01-01T00:01:00Z, unless its token is revoked"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
