package console

import (
	"crypto/ed25519"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/exonode/exonode/chaos/lab"
)

// provider starts an OpenID provider that only publishes its key. It returns its URL, and a file with an ID token for
// eve@example.com. Module test/signin has real providers.
func provider(t *testing.T) (issuer, idTokenFile string) {
	encode := base64.RawURLEncoding.EncodeToString
	public, private, err := ed25519.GenerateKey(nil)
	must(t, err)
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/keys" {
			fmt.Fprintf(w, `{"keys":[{"kty":"OKP","crv":"Ed25519","kid":"1","x":%q}]}`, encode(public))
			return
		}
		fmt.Fprintf(w, `{"issuer":"http://%s","jwks_uri":"http://%[1]s/keys","id_token_signing_alg_values_supported":["EdDSA"]}`, r.Host)
	}))
	t.Cleanup(s.Close)
	claims, err := json.Marshal(map[string]any{
		"iss": s.URL, "aud": "exonode", "sub": "17", "iat": time.Now().Unix(), "exp": time.Now().Add(time.Hour).Unix(),
		"email": "eve@example.com", "email_verified": true, "groups": []string{"oncall"},
	})
	must(t, err)
	signed := encode([]byte(`{"alg":"EdDSA","kid":"1"}`)) + "." + encode(claims)
	idTokenFile = filepath.Join(t.TempDir(), "id.token")
	must(t, os.WriteFile(idTokenFile, []byte(signed+"."+encode(ed25519.Sign(private, []byte(signed)))), 0o600))
	return s.URL, idTokenFile
}

// TestSignInThroughProvider opens the console after `exonode login`, approves for a team that a group has given, and outlasts the session.
func TestSignInThroughProvider(t *testing.T) {
	t.Parallel()
	issuer, idToken := provider(t)
	policy := reviewedPolicy + fmt.Sprintf("sign_in: [{issuer: %q, audience: exonode, domain: example.com, teams: {oncall: sre}}]\n", issuer)
	c := start(t, lab.Config{Nodes: 1, Principals: true, Chaos: true, Policy: []byte(policy)})
	o := &office{c, newPage(t)}
	home := t.TempDir()
	eve := func(args ...string) string {
		t.Helper()
		cmd := c.command("", args...)
		cmd.Env = append(lab.Environment(), "EXONODE_ADDR="+c.Addrs()[0], "HOME="+home, "XDG_CONFIG_HOME="+home, "XDG_STATE_HOME="+home)
		var stderr strings.Builder
		cmd.Stderr = &stderr
		out, err := cmd.Output()
		if err != nil {
			t.Fatalf("exonode %q: %v\n%s", args, err, &stderr)
		}
		return strings.TrimSpace(string(out))
	}
	eve("login", "--id-token-file", idToken)
	eve("key", "new", o.keyFile("eve"))
	eve("key", "register", o.keyFile("eve"))
	request := o.ask("submitter", "submit", "--kind", "app.deploy", "--subject", "web", "--data", "{}")

	p := o.p
	p.visit(eve("ui", "inbox/"+request, "--print"))
	o.importKey(o.keyFile("eve"))
	p.click("Approve")
	p.sees("You approved the request")
	p.show("people")
	p.sees("eve (you)", "team sre")
	p.looks("people-signed-in")

	c.restartAhead(day)
	p.sees("Your token has expired", "exonode login")
	o.as("operator", "people/eve")
	p.sees("The access of eve has expired")
}
