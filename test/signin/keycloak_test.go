package signin

import (
	"bytes"
	"encoding/json"
	"flag"
	"fmt"
	"html"
	"io"
	"maps"
	"net"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"regexp"
	"strings"
	"testing"

	"github.com/exonode/exonode/test/kit/level"
)

var keycloakURL = flag.String("keycloak", "", "`URL` of a Keycloak on loopback whose administrator is admin/admin; see keycloak.sh")

const lightweight = "client.use.lightweight.access.token.enabled"

type object = map[string]any

// realm is a realm of Keycloak that a test has created.
type realm struct {
	t                   *testing.T
	name, issuer, admin string
}

// newRealm creates a realm with Keycloak's defaults, and users like those of the other provider.
func newRealm(t *testing.T, name string) *realm {
	r := &realm{t: t, name: name, issuer: *keycloakURL + "/realms/" + name}
	r.admin = grant(t, *keycloakURL+"/realms/master", url.Values{"client_id": {"admin-cli"}, "username": {"admin"}, "password": {"admin"}}).Access
	var users []object
	for _, user := range []string{"ann", "joe", "eve"} {
		u := object{
			"username": user, "email": user + "@example.com", "emailVerified": user != "eve", "firstName": user, "lastName": "Example", "enabled": true,
			"credentials": []object{{"type": "password", "value": "secret"}},
		}
		if user != "joe" {
			u["groups"] = []string{"/oncall"}
		}
		users = append(users, u)
	}
	r.call(http.MethodDelete, "/"+name, nil, nil) // from an earlier run, if any
	r.call(http.MethodPost, "", object{"realm": name, "enabled": true, "groups": []object{{"name": "oncall"}}, "users": users, "oauth2DevicePollingInterval": 1}, nil)
	return r
}

// call uses the administration API.
func (r *realm) call(method, path string, body, result any) {
	r.t.Helper()
	b, err := json.Marshal(body)
	check(r.t, err)
	req, err := http.NewRequestWithContext(r.t.Context(), method, *keycloakURL+"/admin/realms"+path, bytes.NewReader(b))
	check(r.t, err)
	req.Header = http.Header{"Authorization": {"Bearer " + r.admin}, "Content-Type": {"application/json"}}
	res, err := http.DefaultClient.Do(req)
	check(r.t, err)
	defer res.Body.Close()
	b, err = io.ReadAll(res.Body)
	check(r.t, err)
	if res.StatusCode >= 300 && method != http.MethodDelete {
		r.t.Fatalf("%s %s: %s: %s", method, path, res.Status, b)
	}
	if result != nil {
		check(r.t, json.Unmarshal(b, result))
	}
}

// client registers a client as docs/run/SIGN-IN.md says, with changes. It returns the policy's item for it.
func (r *realm) client(id string, attributes, changes object) string {
	all := object{"oauth2.device.authorization.grant.enabled": "true"}
	maps.Copy(all, attributes)
	c := object{"clientId": id, "publicClient": true, "redirectUris": []string{"http://127.0.0.1/callback"}, "attributes": all, "protocolMappers": groupsMapper(true)}
	maps.Copy(c, changes)
	r.call(http.MethodPost, "/"+r.name+"/clients", c, nil)
	return fmt.Sprintf("  - {issuer: %q, audience: %s, domain: example.com, teams: {/oncall: sre}}\n", r.issuer, id)
}

func groupsMapper(inIDToken bool) []object {
	return []object{{"name": "groups", "protocol": "openid-connect", "protocolMapper": "oidc-group-membership-mapper", "config": object{
		"claim.name": "groups", "full.path": "true", "id.token.claim": fmt.Sprint(inIDToken), "userinfo.token.claim": "true",
	}}}
}

// thin removes the claims of the scope "email" from the realm's ID tokens.
func (r *realm) thin() {
	var scopes []struct {
		ID, Name        string
		ProtocolMappers []object
	}
	r.call(http.MethodGet, "/"+r.name+"/client-scopes", nil, &scopes)
	for _, scope := range scopes {
		for _, m := range scope.ProtocolMappers {
			if scope.Name == "email" {
				m["config"].(object)["id.token.claim"] = "false"
				r.call(http.MethodPut, fmt.Sprintf("/%s/client-scopes/%s/protocol-mappers/models/%s", r.name, scope.ID, m["id"]), m, nil)
			}
		}
	}
}

type tokens struct {
	ID     string `json:"id_token"`
	Access string `json:"access_token"`
}

// grant gets tokens without a browser: a user's if the form has a password, and otherwise the client's own.
func grant(t *testing.T, issuer string, form url.Values) (got tokens) {
	t.Helper()
	form.Set("scope", "openid")
	form.Set("grant_type", "client_credentials")
	if form.Has("password") {
		form.Set("grant_type", "password")
	}
	res, err := http.PostForm(issuer+"/protocol/openid-connect/token", form)
	check(t, err)
	defer res.Body.Close()
	if err := json.NewDecoder(res.Body).Decode(&got); err != nil || got.Access == "" {
		t.Fatalf("get tokens: %s, error %v", res.Status, err)
	}
	return got
}

var (
	formAction = regexp.MustCompile(`<form[^>]* action="([^"]+)"`)
	consentID  = regexp.MustCompile(`name="code" value="([^"]+)"`)
)

// browseKeycloak submits forms until a page has none: the password, and then the consent.
func browseKeycloak(t *testing.T, user, page, code string) {
	t.Helper()
	jar, err := cookiejar.New(nil)
	check(t, err)
	browser := &http.Client{Jar: jar}
	if code != "" {
		page += "?user_code=" + code
	}
	res, err := browser.Get(page)
	for range 5 {
		check(t, err)
		body, readErr := io.ReadAll(res.Body)
		res.Body.Close()
		if readErr != nil || res.StatusCode != http.StatusOK {
			t.Fatalf("%s: %s, error %v\n%s", res.Request.URL, res.Status, readErr, body)
		}
		action := formAction.FindSubmatch(body)
		if action == nil {
			return
		}
		form := url.Values{"username": {user}, "password": {"secret"}}
		if id := consentID.FindSubmatch(body); id != nil {
			form = url.Values{"code": {string(id[1])}, "accept": {"Yes"}}
		}
		target, parseErr := res.Request.URL.Parse(html.UnescapeString(string(action[1])))
		check(t, parseErr)
		res, err = browser.PostForm(target.String(), form)
	}
	t.Fatal("Keycloak keeps showing forms")
}

func freePort(t *testing.T) int {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	check(t, err)
	defer l.Close()
	return l.Addr().(*net.TCPAddr).Port
}

func TestKeycloak(t *testing.T) {
	level.Nightly(t, "keycloak")
	if *keycloakURL == "" {
		t.Skip("run .ci/nightly keycloak")
	}
	items := "environment: staging\nprotect: [{what: app.deploy, by: sre}]\nteams: {sre: []}\nsign_in:\n"

	plain := newRealm(t, "plain")
	items += plain.client("exonode", nil, nil)
	items += plain.client("shared-secret", object{"id.token.signed.response.alg": "HS256"}, nil)
	items += plain.client("light-full", object{lightweight: "true"}, nil)
	plain.client("job", nil, object{"publicClient": false, "secret": "s", "serviceAccountsEnabled": true})
	items += fmt.Sprintf("  - {issuer: %q, audience: job, match: {preferred_username: service-account-job}, principal: ci}\n", plain.issuer)

	// This realm lists a scope "groups" that its clients may not use. Nor may they use "profile".
	strict, redirect := newRealm(t, "strict"), fmt.Sprintf("http://localhost:%d/signed-in", freePort(t))
	strict.thin()
	strict.call(http.MethodPost, "/strict/client-scopes", object{"name": "groups", "protocol": "openid-connect"}, nil)
	strictClient := func(id, algorithm string, attributes, changes object) string {
		all := object{"pkce.code.challenge.method": "S256", "id.token.signed.response.alg": algorithm, "user.info.response.signature.alg": algorithm}
		maps.Copy(all, attributes)
		c := object{
			"consentRequired": true, "fullScopeAllowed": false, "redirectUris": []string{redirect}, "protocolMappers": groupsMapper(false),
			"defaultClientScopes": []string{"basic"}, "optionalClientScopes": []string{"email"},
		}
		maps.Copy(c, changes)
		return strict.client(id, all, c)
	}
	algorithms := []string{"PS256", "ES256", "ES512", "EdDSA"}
	for _, algorithm := range algorithms {
		items += strictClient(algorithm, algorithm, nil, nil)
	}
	items += strictClient("confidential", "ES256", nil, object{"publicClient": false, "secret": "a+b c%"})
	items += strictClient("basic", "ES256", object{"client.secret.authentication.allowed.method": "client_secret_basic"}, object{"publicClient": false, "secret": "a+b c%"})
	items += strictClient("light", "ES256", object{lightweight: "true"}, nil)
	items += strictClient("light-allowed", "ES256", object{lightweight: "true", "allow.userinfo.with.lightweight.access.token": "true"}, nil)
	direct := object{"consentRequired": false, "directAccessGrantsEnabled": true, "defaultClientScopes": []string{"basic", "email"}, "optionalClientScopes": []string{}}
	items += strictClient("direct", "ES256", nil, direct)
	strictClient("foreign", "ES256", nil, direct)

	w := start(t, items)
	w.browse = browseKeycloak
	const member = `signed in as ann \(team sre\)`
	bothFlows := func(t *testing.T, flags, pattern string, env ...string) {
		t.Helper()
		w.user(t, "ann", env...).login("login "+flags, pattern)
		w.user(t, "ann", env...).login("login --device "+flags, pattern)
	}
	t.Run("defaults", func(t *testing.T) {
		bothFlows(t, "", member)
		w.user(t, "joe").login("login", "(?s)the provider sent no groups.*signed in as joe until")
		w.user(t, "eve").login("login", `its claim email_verified is "false"`)
		w.user(t, "ann").login("login --audience shared-secret", "HS256")
		job := grant(t, plain.issuer, url.Values{"client_id": {"job"}, "client_secret": {"s"}})
		w.user(t, "job", "EXONODE_ID_TOKEN="+job.ID).ok("login", "signed in as ci")
	})
	exact := "EXONODE_REDIRECT_URI=" + redirect
	for _, client := range append(algorithms, "light-allowed") {
		t.Run(client, func(t *testing.T) { bothFlows(t, "--audience "+client, member, exact) })
	}
	t.Run("unverified in userinfo", func(t *testing.T) {
		w.user(t, "eve", exact).login("login --audience ES256", `its claim email_verified is "false"`)
	})
	t.Run("secrets", func(t *testing.T) {
		bothFlows(t, "--audience confidential", member, exact, "EXONODE_CLIENT_SECRET=a+b c%")
		bothFlows(t, "--audience basic", member, exact, "EXONODE_CLIENT_SECRET=a+b c%")
		bothFlows(t, "--audience confidential", "needs a secret", exact)
	})
	t.Run("lightweight", func(t *testing.T) { // the userinfo endpoint refuses such tokens by default
		w.user(t, "ann").login("login --audience light-full", member)
		w.user(t, "joe").login("login --audience light-full", "(?s)no team.*refused the access token.*signed in as joe until")
		w.user(t, "ann", exact).login("login --audience light", "lacks email, email_verified, groups: .*lightweight")
	})
	t.Run("tokens in files", func(t *testing.T) {
		of := func(client, user string) tokens {
			return grant(t, strict.issuer, url.Values{"client_id": {client}, "username": {user}, "password": {"secret"}})
		}
		own, foreign, joes := of("direct", "ann"), of("foreign", "ann"), of("direct", "joe")
		ann := w.user(t, "ann", "EXONODE_ID_TOKEN="+own.ID)
		ann.fails("login", "its claim email is missing; with the access token")
		for token, pattern := range map[string]string{own.Access: member, foreign.Access: "at_hash", joes.Access: "at_hash"} {
			w.write(t, "access.token", token)
			ann.run(ann.command("login --access-token-file access.token"), pattern == member, pattern)
		}
		signature := func(token string) string { return token[strings.LastIndex(token, "."):] }
		w.nowhere(t, signature(own.Access), signature(foreign.Access), signature(joes.Access))
	})
	w.founder(t, "olga").ok("verify", "")
}
