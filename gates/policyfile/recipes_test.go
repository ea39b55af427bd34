package policyfile_test

import (
	"fmt"
	"maps"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/gates/policyfile"
)

type claims = map[string][]string

const protectedBySRE = "environment: production\nprotect: [{what: app.deploy, by: sre}]\nteams: {sre: [ann, bob]}\n"

// recipes returns the policies in docs/run/SIGN-IN.md by the headings of their sections.
func recipes(t *testing.T) map[string]gates.Policy {
	page, err := os.ReadFile("../../docs/run/SIGN-IN.md")
	if err != nil {
		t.Fatal(err)
	}
	policies := make(map[string]gates.Policy)
	for _, section := range regexp.MustCompile(`(?m)^#+ `).Split(string(page), -1) {
		heading, _, _ := strings.Cut(section, "\n")
		for _, block := range regexp.MustCompile("(?s)```yaml\n(sign_in:.*?)```").FindAllStringSubmatch(section, -1) {
			p, doubts, err := policyfile.Check([]byte(protectedBySRE+block[1]), nil)
			if err != nil || strings.Contains(fmt.Sprint(doubts), "sign_in") {
				t.Errorf("%s: error %v, doubts %v", heading, err, doubts)
			}
			policies[heading] = p
		}
	}
	if want := strings.Count(string(page), "\nsign_in:"); len(policies) != want {
		t.Errorf("found %d of %d policies", len(policies), want)
	}
	return policies
}

// TestRecipes gives each recipe the claims that its provider documents.
func TestRecipes(t *testing.T) {
	policies := recipes(t)
	ann := func(more claims) claims {
		more["email"] = []string{"ann@example.com"}
		return more
	}
	yes := []string{"true"}
	for _, c := range []struct {
		recipe        string
		claims        claims
		missing, want string
	}{
		{"Okta", ann(claims{}), "[email_verified groups]", "email_verified is missing"},
		{"Okta", ann(claims{"email_verified": yes, "groups": {"Everyone", "oncall"}}), "[]", "is ann [sre]"},
		{"Google", ann(claims{"email_verified": yes, "hd": {"example.com"}}), "[]", "is ann []"},
		{"Google", ann(claims{"email_verified": yes}), "[hd]", "hd is missing"},
		{"Microsoft Entra", ann(claims{"xms_edov": yes, "roles": {"oncall"}, "_claim_names": {"groups"}}), "[]", "is ann [sre]"},
		{"Microsoft Entra", ann(claims{"roles": {"oncall"}}), "[email_verified]", "xms_edov"},
		{"Keycloak", ann(claims{"email_verified": yes, "groups": {"/oncall"}}), "[]", "is ann [sre]"},
		{"Dex", ann(claims{"email_verified": yes, "groups": {"acme:oncall"}}), "[]", "is ann [sre]"},
		{"Kubernetes", claims{"sub": {"system:serviceaccount:shop:billing"}}, "[]", "is billing []"},
	} {
		p, ok := policies[c.recipe]
		if !ok {
			t.Fatalf("there is no recipe for %s", c.recipe)
		}
		in := p.SignIn[0]
		all := claims{"sub": {"1"}, "aud": {in.Audience}}
		maps.Copy(all, c.claims)
		who, err := p.Identify(in.Issuer, all)
		got, missing := fmt.Sprint("is ", who.Principal, " ", who.Teams, err), fmt.Sprint(p.MissingClaims(in.Issuer, all))
		if !strings.Contains(got, c.want) || missing != c.missing {
			t.Errorf("%s with %v: %s, missing %s; want %s, missing %s", c.recipe, c.claims, got, missing, c.want, c.missing)
		}
	}
}

func TestDoubtfulSignIn(t *testing.T) {
	for item, want := range map[string]string{
		"https://accounts.google.com":  "whose claim hd is example.com",
		"https://accounts.google.com/": "Google's issuer is exactly",
		"https://accounts.google.com, match: {hd: example.com}, teams: {oncall: sre}": "Google sends no groups",
		"https://login.microsoftonline.com/common/v2.0":                               "the tenant's ID",
		"https://login.microsoftonline.com/example.com/v2.0":                          "the tenant's ID",
		"https://login.example.com/.well-known/openid-configuration":                  "before /.well-known/",
	} {
		_, doubts, err := policyfile.Check([]byte(protectedBySRE+"sign_in: [{audience: x, domain: example.com, issuer: "+item+"}]"), nil)
		if err != nil || !strings.Contains(fmt.Sprint(doubts), want) {
			t.Errorf("%s: error %v, doubts %v, want %q", item, err, doubts, want)
		}
	}
}
