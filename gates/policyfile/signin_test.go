package policyfile_test

import (
	"reflect"
	"strings"
	"testing"

	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/gates/policyfile"
)

const beforeSignIn = "environment: production\nteams: {sre: []}\nsign_in:\n"

func TestSignIn(t *testing.T) {
	p, err := policyfile.Parse([]byte(beforeSignIn + `
  - {issuer: https://login.example.com, audience: 42, domain: example.com, teams: {'R&D "a"': sre}}
  - {issuer: https://gitlab.com, audience: exonode, match: {ref_protected: true, project_id: 7}, principal: ci}`))
	if err != nil {
		t.Fatal(err)
	}
	const frozen = `"sign_in":[{"issuer":"https://login.example.com","audience":"42","domain":"example.com","teams":{"R\u0026D \"a\"":"sre"},"ttl":28800},` +
		`{"issuer":"https://gitlab.com","audience":"exonode","match":{"project_id":"7","ref_protected":"true"},"principal":"ci","ttl":3600}]}`
	if !strings.HasSuffix(string(p.Encode()), frozen) {
		t.Errorf("the canonical form is %s", p.Encode())
	}
	if decoded, err := gates.DecodePolicy(p.Encode()); err != nil || !reflect.DeepEqual(decoded.SignIn, p.SignIn) {
		t.Errorf("decoded %+v, error %v", decoded.SignIn, err)
	}
	formatted, err := policyfile.Format(&p)
	if err != nil {
		t.Fatal(err)
	}
	if again, err := policyfile.Parse(formatted); err != nil || !reflect.DeepEqual(again.SignIn, p.SignIn) {
		t.Errorf("read %+v, error %v, from\n%s", again.SignIn, err, formatted)
	}
	less := p
	less.SignIn = p.SignIn[:1]
	if d := policyfile.Compare(&less, &p); len(d) != 6 || d[2].Path != "sign_in[1].match.project_id" {
		t.Errorf("the differences are %v", d)
	}
}

func TestUnsafeSignIn(t *testing.T) {
	const at = "issuer: https://a.example, audience: x, "
	for item, want := range map[string]string{
		at + "principal: ci":                                                         "every user of the provider",
		at + "principal: ci, match: {aud: x}":                                        "every user of the provider",
		at + "principal: ci, match: {sub: 'repo:*'}":                                 "not a wildcard",
		at + "principal: ci, match: {sub: [a, b]}":                                   "want one value",
		at + "principal: ci, match: {sub: ''}":                                       "printable",
		at + "match: {sub: a}":                                                       "either domain",
		at + "domain: '@a.example'":                                                  "after the @",
		at + "domain: a.example, ttl: 8d":                                            "7 days",
		at + "domain: a.example, teams: {oncall: sr}":                                "no team",
		at + "domain: a.example}\n- {" + at + "domain: b.example":                    "the same principal",
		at + "domain: a.example}\n- {" + at + "domain: a.example":                    "the same tokens",
		"issuer: https://a.example, domain: a.example":                               "audience: missing",
		"issuer: http://a.example, audience: x, domain: a.example":                   "https",
		"issuer: http://localhost.example, audience: x, domain: a.example":           "https",
		"issuer: https://gitlab.com, audience: x, principal: ci, match: {ref: main}": "anyone's project",
	} {
		if _, err := policyfile.Parse([]byte(beforeSignIn + "- {" + item + "}")); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: error %v, want %q", item, err, want)
		}
	}
}
