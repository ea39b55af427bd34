package idtoken

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"testing"

	"golang.org/x/oauth2"
)

// demands describe a provider. Module test/signin has real ones.
type demands struct {
	metadata object
	// secret is the client's, which must be in a header if basic is set.
	secret        string
	basic, pkce   bool
	refusedScopes []string
	// redirect replaces parameters of the redirect, and token claims of the ID token.
	redirect url.Values
	token    object
}

// serve starts the provider. Its access token lists the scopes that were granted.
func (d demands) serve(t *testing.T) string {
	var mu sync.Mutex
	var asked url.Values
	return startServer(t, endpoints(d.metadata, func(w http.ResponseWriter, r *http.Request) {
		mu.Lock()
		defer mu.Unlock()
		_ = r.ParseForm()
		issuer, secret, refusal := "http://"+r.Host, r.Form.Get("client_secret"), ""
		_, password, _ := r.BasicAuth()
		if d.basic {
			secret, _ = url.QueryUnescape(password)
		}
		switch {
		case r.URL.Path != "/auth" && secret != d.secret:
			refusal = "invalid_client"
		case r.URL.Path == "/token":
			if verifier := r.Form.Get("code_verifier"); (verifier != "" || asked.Has("code_challenge")) && oauth2.S256ChallengeFromVerifier(verifier) != asked.Get("code_challenge") {
				refusal = "invalid_grant"
			}
		case slices.ContainsFunc(strings.Fields(r.Form.Get("scope")), func(s string) bool { return slices.Contains(d.refusedScopes, s) }):
			refusal = "invalid_scope"
		case d.pkce && r.Form.Get("code_challenge_method") != "S256":
			refusal = "invalid_request"
		default:
			asked = r.Form
		}
		switch {
		case r.URL.Path == "/auth":
			answer := url.Values{"state": {r.Form.Get("state")}, "iss": {issuer}, "code": {"c"}}
			if refusal != "" {
				answer.Set("error", refusal)
			}
			maps.Copy(answer, d.redirect)
			http.Redirect(w, r, r.Form.Get("redirect_uri")+"?"+answer.Encode(), http.StatusFound)
		case refusal != "":
			w.WriteHeader(http.StatusBadRequest)
			_ = json.NewEncoder(w).Encode(object{"error": refusal})
		case r.URL.Path == "/device":
			_ = json.NewEncoder(w).Encode(object{"device_code": "d", "user_code": "u", "verification_uri": issuer, "interval": 1})
		default:
			_ = json.NewEncoder(w).Encode(object{"access_token": asked.Get("scope"), "id_token": signed(0, object{"iss": issuer, "nonce": asked.Get("nonce")}, d.token)})
		}
	}))
}

func TestFlows(t *testing.T) {
	groups := object{"scopes_supported": []string{"groups"}}
	promise := object{"authorization_response_iss_parameter_supported": true}
	const granted = "granted openid email profile;"
	redirect, err := ParseRedirect("http://127.0.0.1/callback", 0)
	if err != nil {
		t.Fatal(err)
	}
	var wg sync.WaitGroup // the device flow waits a second before it polls
	for name, c := range map[string]struct {
		demands
		secret, want string
		onlyBrowser  bool
	}{
		"no scope for groups": {want: granted},
		"scope for groups":    {demands: demands{metadata: groups}, want: "granted openid email profile groups;"},
		"groups refused":      {demands: demands{metadata: groups, refusedScopes: []string{"groups"}}, want: granted},
		"profile refused":     {demands: demands{metadata: groups, refusedScopes: []string{"profile"}}, want: "granted openid email groups;"},
		"email refused":       {demands: demands{refusedScopes: []string{"email"}}, want: "invalid_scope"},
		"PKCE":                {demands: demands{pkce: true}, want: granted},
		"secret in the form":  {demands: demands{secret: "a+b c"}, secret: "a+b c", want: granted},
		"secret in a header":  {demands: demands{secret: "a+b c", basic: true}, secret: "a+b c", want: granted},
		"all at once":         {demands: demands{metadata: groups, refusedScopes: []string{"groups"}, pkce: true, secret: "s", basic: true}, secret: "s", want: granted},
		"wrong secret":        {demands: demands{secret: "s"}, secret: "t", want: "invalid_client"},
		"no secret":           {demands: demands{secret: "s"}, want: "needs a secret"},
		"another nonce":       {demands: demands{token: object{"nonce": "old"}}, want: "nonce", onlyBrowser: true},
		"no nonce":            {demands: demands{token: object{"nonce": nil}}, want: "nonce", onlyBrowser: true},
		"another issuer":      {demands: demands{redirect: url.Values{"iss": {"https://example.com"}}}, want: "returned from issuer", onlyBrowser: true},
		"no issuer":           {demands: demands{redirect: url.Values{"iss": nil}}, want: granted, onlyBrowser: true},
		"no promised issuer":  {demands: demands{metadata: promise, redirect: url.Values{"iss": nil}}, want: "without the parameter iss", onlyBrowser: true},
	} {
		flows := map[string]func(Login, context.Context) (Tokens, error){
			"browser": func(l Login, ctx context.Context) (Tokens, error) { return l.Browser(ctx, redirect) },
			"device":  Login.Device,
		}
		if c.onlyBrowser {
			delete(flows, "device")
		}
		for flow, run := range flows {
			l := Login{Issuer: c.serve(t), ClientID: "exonode", ClientSecret: c.secret, Groups: true, Visit: func(page, code string) {
				if code != "" {
					return
				}
				if res, err := http.Get(page); err != nil || res.Body.Close() != nil {
					t.Errorf("%s: visit the page: %v", name, err)
				}
			}}
			wg.Go(func() {
				tokens, err := run(l, t.Context())
				got := "granted " + tokens.Access + ";"
				if err != nil {
					got = err.Error()
				}
				if !strings.Contains(got, c.want) {
					t.Errorf("%s, %s: %s, want %s", name, flow, got, c.want)
				}
			})
		}
	}
	wg.Wait()
}

func TestParseRedirect(t *testing.T) {
	for text, want := range map[string]string{
		"http://localhost":            "http://localhost:8400",
		"http://[::1]:1/a":            "http://[::1]:8400/a",
		"https://localhost/a":         "is not an http URI",
		"http://example.com/callback": "is not an http URI",
		"http://0.0.0.0/callback":     "is not an http URI",
		"localhost:1":                 "is not an http URI",
	} {
		u, err := ParseRedirect(text, 8400)
		if got := fmt.Sprint(u.String(), err); !strings.Contains(got, want) {
			t.Errorf("%s: %s, want %s", text, got, want)
		}
	}
}
