//race:never

package govern

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/gates/policyfile"
	"github.com/exonode/exonode/node/server/describe"
)

// TestRequestShowsAll checks that approvers see the whole command, whatever it contains. They must
// also see if there is none, or if the permit is for another command.
func TestRequestShowsAll(t *testing.T) {
	hidden := []string{"rm", "-r", "\x1b[8m/srv\nstate      ready"}
	for _, test := range []struct {
		name string
		asks catalog.GovernancePermit
		want string
	}{
		{"hidden", catalog.GovernancePermit{Command: hidden, ArgsHash: catalog.ArgsHash(hidden, "")}, "runs       rm -r '\\x1b[8m/srv\\nstate      ready'\n"},
		{"data", catalog.GovernancePermit{Data: `{"n":1}`, ArgsHash: catalog.ArgsHash(nil, `{"n":1}`)}, "reports    {\"n\":1}\n"},
		{"another", catalog.GovernancePermit{Command: []string{"true"}, ArgsHash: catalog.ArgsHash(hidden, "")}, "runs       an unknown command"},
		{"untold", catalog.GovernancePermit{ArgsHash: "c0ffee"}, "runs       unknown arguments with the hash c0ffee\n"},
		{"anything", catalog.GovernancePermit{}, "runs       anything"},
	} {
		t.Run(test.name, func(t *testing.T) {
			data, err := json.Marshal(test.asks)
			if err != nil {
				t.Fatal(err)
			}
			v := requestView{Request: client.Request{Workspace: "system", Kind: catalog.KindGovernancePermit}, Event: &eventView{Data: string(data)}}
			if out := cli.Render(v.print); !strings.Contains(out, "\n"+test.want) {
				t.Error(out)
			}
		})
	}
}

// TestRequestIsReadable checks that approvers see the event as readable text, whatever it contains.
func TestRequestIsReadable(t *testing.T) {
	act := func(payload any) requestView {
		data, err := json.Marshal(payload)
		if err != nil {
			t.Fatal(err)
		}
		return requestView{Request: client.Request{Workspace: "system", Kind: catalog.KindOf(payload)}, Event: &eventView{Data: string(data)}}
	}
	deep := strings.Repeat("[", 100) + strings.Repeat("]", 100)
	for _, test := range []struct {
		name string
		view requestView
		want string
	}{
		{"JSON", requestView{Event: &eventView{ContentType: "application/json", Data: `{"amount":12345678901234567890.50, "payee" : {"name":"Zo\u00eb & Co"},"to":["a",{"b":null},[ ]]}`}}, `
data       application/json
  amount: 12345678901234567890.50
  payee:
    name: Zoë & Co
  to:
    - a
    -
      b: null
    - [ ]
`},
		{"values that look like others", requestView{Event: &eventView{Data: `{"n":1,"n":"1","n: 2":" x","":"","s":"\ud800","t":"a\nn: 3"}`}}, `
  n: 1
  n: "1"
  "n: 2": " x"
  "": ""
  s: "\ud800"
  t: "a\nn: 3"
`},
		{"binary", requestView{Event: &eventView{Data: "a\xff\x00"}}, `
  "a\xff\x00"
`},
		{"a grant", act(catalog.AuthGrant{Principal: "dan", Role: "operator", Scope: "workspace=prod"}), `
grants     role operator (scope: workspace=prod) to dan, until revoked
`},
		{"a membership", act(catalog.AuthGrant{Principal: "dan", Role: "team:sre", TTLSecs: 8 * 3600}), `
grants     membership of team sre to dan, for 8h
`},
		{"a revocation", act(catalog.AuthRevoke{Principal: "dan", Role: "judge"}), `
revokes    role judge (scope: everything) from dan
`},
		{"a token", act(catalog.AuthTokenIssue{TokenID: "3k5ma7qwzx", AgentID: "ci", CredentialName: "farm"}), `
issues     token 3k5ma7qwzx, whose holder acts as ci, until revoked
purpose    farm
`},
		{"what would rewrite the terminal", requestView{Event: &eventView{ContentType: "application/json", Data: "{\"a\":\"\u009b2J\u202e\"}"}}, `
  a: "\u009b2J\u202e"
`},
		{"text that looks like a line of ours", requestView{Event: &eventView{ContentType: "text/plain", Data: "fine\nstate      ready\r\x1b[1A"}}, `
data       text/plain
  fine
  state      ready\r\x1b[1A
`},
		{"deeply nested", requestView{Event: &eventView{ContentType: "application/json", Data: deep}}, "\n  " + deep + "\n"},
		{"nested behind brackets in a string", requestView{Event: &eventView{Data: `["]]]]",` + deep + `]`}}, "\n  [\"]]]]\"," + deep + "]\n"},
		{"an amendment", requestView{Event: &eventView{Data: "{}"}, Amends: &amendsView{Revision: 3, From: 3, Reason: "tidy\nup", Changes: []policyfile.Difference{{Path: "norm", From: "0.75", To: "2"}}}}, `
reason     tidy\nup
changes    to policy 3, which is in force
  ~ norm: 0.75 -> 2
`},
		{"an amendment of an older policy", requestView{Event: &eventView{}, Amends: &amendsView{Revision: 3, From: 2}}, `
  The amendment was written for policy 2, so it cannot take effect.
`},
		{"why, of a kind without an effect", requestView{why: describe.Why("", "", &chain.Verdict{Reasons: []string{"approval"}}, nil)}, `
why        the policy requires approval of this kind
`},
		{"why, of an override", requestView{Held: "reworded", why: describe.Why("", "", &chain.Verdict{Reasons: []string{"override"}}, nil)}, `
why        the policy requires approval of this kind
`},
		{"why, of an override that may only warn", requestView{why: describe.Why("", "", &chain.Verdict{Reasons: []string{"override", "protected"}}, nil)}, `
why        the policy has a special rule, an override, for this kind; the policy protects this event
`},
		{"why, of two rules", requestView{Findings: []string{"a needs 1 approval", "a needs 2 approvals"}}, `
why        a needs 2 approvals
           Each of these rules must be met, but one approval can count for several.
`},
		{"why", requestView{why: describe.Why("", "", &chain.Verdict{Reasons: []string{"approval", "ops.night", "risk>elevate"}, Effective: chain.Effect{6000}}, nil)}, `
why        the policy requires approval of this kind; rule ops.night; risk is above what passes without approval (risk=0.6)
`},
	} {
		t.Run(test.name, func(t *testing.T) {
			if out := cli.Render(test.view.print); !strings.Contains(out, test.want) {
				t.Errorf("%s\nwant %s", out, test.want)
			}
		})
	}
}

// TestRequestShowsSignedFields checks that approvers see the fields that their signature covers.
func TestRequestShowsSignedFields(t *testing.T) {
	v := requestView{Event: newEventView(chain.ID{0xab}, 77, &chain.Event{
		ContentType: "text/csv", DataSchema: "urn:payment", Priority: 1, ClientTime: 1500, ClientKeyID: "key7",
		Extensions: []chain.Extension{{Name: "payee", Value: "ACME"}},
	})}
	data, err := json.Marshal(v)
	for _, out := range []string{cli.Render(v.print), string(data)} {
		for _, want := range []string{"text/csv", "urn:payment", "priority", "1970-01-01T00:00:00.0000015Z", "key7", "payee", `"ACME"`, chain.ID{0xab}.String(), "77"} {
			if err != nil || !strings.Contains(out, want) {
				t.Errorf("want %s, got error %v and\n%s", want, err, out)
			}
		}
	}
}
