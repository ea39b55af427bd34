//level:full

package policyfile_test

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/gates/policyfile"
)

// TestEnvironmentAlone checks that a document without a protect list has the defaults of commit 51b0d3d,
// which printed these hashes. With one, it has the built-in policy's.
func TestEnvironmentAlone(t *testing.T) {
	for env, released := range map[gates.Environment]string{
		gates.Development: "769c000a9910fde3a7ad8c6188db7d2dc34ebc8ddc891b2474cb3a2fec8da5f9",
		gates.Staging:     "67096fc8a66521d4cde6f9477bff1794a48f59942e605ec4db3da7d1003a91ee",
		gates.Production:  "b64454a7e726df509395bda20bde7ee440625cc7e6c7381cb9060aa2cc49047a",
	} {
		old := parse(t, "environment: "+string(env))
		old.KindsWait = false
		if chain.PolicyHash(old.Encode()).String() != released {
			t.Errorf("%s has other defaults than it had: %s", env, old.Encode())
		}
		want, err := gates.BuiltIn(env)
		if err != nil {
			t.Fatal(err)
		}
		got, err := policyfile.Parse([]byte("protect: [{what: a.b}]\nenvironment: " + string(env)))
		got.Protect = nil
		if err != nil || !cmp.Equal(got, want) {
			t.Errorf("%s: %v\n%s", env, err, cmp.Diff(want, got))
		}
		// The canonical form is YAML too.
		got, err = policyfile.Parse(want.Encode())
		if err != nil || !cmp.Equal(got, want) {
			t.Errorf("%s: %v\n%s", env, err, cmp.Diff(want, got))
		}
	}
}

// everything is a document that uses every feature.
const everything = `# What we run by.
version: 1
environment: production
elevate: {risk: 0.5, fairness: 0.4, privacy: 0.3, novelty: 0.2, security: 0.1}
norm: 1
reject: 0.7001
unknown_kinds: accept
separation: dynamic
overrides:
  - workspace: payments
    kind: shell.exec
    at_least: escalate
  - kind: shell.exec
    norm: 2.2361
  - gate: governance.veto
    elevate: 0.05
  - gate: chain.emergency
    remove: true
rules:
  - {id: z.last, branch: judicial, severity: critical, when: 'kind == "b\\c"', shadow: true}
  - id: a.first
    branch: executive
    severity: advisory
    when: |
      signed
        && hour < 6
approvals:
  - roles: [operator, approver]
    ttl: 90m
  - gate: governance.amend
    count: 2
    roles: [legislator, judge]
    branches: [judicial]
    ttl: 24h
    wait: 7d1s
  - kind: governance.supersede
    remove: true
read_logging: [payments, city]
`

func TestDocument(t *testing.T) {
	got, err := policyfile.Parse([]byte(everything))
	if err != nil {
		t.Fatal(err)
	}
	want, err := policyfile.Parse([]byte("environment: production"))
	if err != nil {
		t.Fatal(err)
	}
	norm := uint16(gates.MaxNorm)
	want.Elevate = chain.Effect{5000, 4000, 3000, 2000, 1000}
	want.Norm = 10_000
	want.Reject = chain.Effect{7001, 7001, 7001, 7001, 7001}
	want.UnknownKinds = gates.AcceptUnknown
	builtIn := want.Overrides
	want.Overrides = []gates.Override{
		{Kind: "shell.exec", Norm: &norm},
		{Workspace: "payments", Kind: "shell.exec", AtLeast: chain.Escalate},
	}
	for _, o := range builtIn {
		if o.Gate == catalog.GateGovernanceVeto {
			o.Elevate = &chain.Effect{500, 500, 500, 500, 500}
		}
		if o.Gate != catalog.GateChainEmergency {
			want.Overrides = append(want.Overrides, o)
		}
	}
	slices.SortFunc(want.Overrides, gates.CompareOverrides)
	want.Separation = gates.DynamicSeparation
	want.Rules = append(want.Rules, []gates.Rule{
		{ID: "a.first", Branch: gates.Executive, Severity: gates.Advisory, When: "signed && hour < 6"},
		{ID: "z.last", Branch: gates.Judicial, Severity: gates.Critical, When: `kind == "b\\c"`, Shadow: true},
	}...)
	slices.SortFunc(want.Rules, func(a, b gates.Rule) int { return strings.Compare(a.ID, b.ID) })
	veto := want.Approvals[len(want.Approvals)-1]
	want.Approvals = []gates.Approval{
		{Needs: gates.Needs{Count: 1, Roles: []gates.Role{gates.Approver, gates.Operator}, TTL: 90 * time.Minute}},
		{Gate: catalog.GateGovernanceAmend, Needs: gates.Needs{
			Count: 2, Roles: []gates.Role{gates.Judge, gates.Legislator}, Branches: []gates.Branch{gates.Judicial},
			TTL: 24 * time.Hour, Wait: 7*24*time.Hour + time.Second,
		}},
		veto,
	}
	want.ReadLogging = []string{"city", "payments"}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("policy (-want +got):\n%s", diff)
	}
}

// TestOverridesKeepBuiltIn checks that an override changes only the values that it sets. The
// other values of the built-in override with the same selector stay, unless they are set to null.
func TestOverridesKeepBuiltIn(t *testing.T) {
	got := parse(t, `environment: production
overrides:
  - {gate: governance.veto, at_least: escalate}
  - {gate: chain.emergency, elevate: 0.5, reject: null}
  - {kind: catalog.register, norm: 0.5}
  - {kind: catalog.retire, norm: 0.5, at_least: null}
`)
	want, err := policyfile.Parse([]byte("environment: production"))
	if err != nil {
		t.Fatal(err)
	}
	norm := uint16(5000)
	for i := range want.Overrides {
		switch o := &want.Overrides[i]; {
		case o.Gate == catalog.GateGovernanceVeto:
			o.AtLeast = chain.Escalate
		case o.Gate == catalog.GateChainEmergency:
			o.Elevate, o.Reject = &chain.Effect{5000, 5000, 5000, 5000, 5000}, nil
		case o.Kind == catalog.KindCatalogRegister:
			o.Norm = &norm
		case o.Kind == catalog.KindCatalogRetire:
			o.Norm, o.AtLeast = &norm, 0
		}
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("policy (-want +got):\n%s", diff)
	}
	if again := parse(t, string(format(t, &got))); !cmp.Equal(got, again) {
		t.Errorf("what is shown is another policy (-shown +read):\n%s", cmp.Diff(got, again))
	}
}

// TestMisnamed checks names that select nothing, and so protect nothing. An unknown gate is an
// error, since the program has a fixed set of gates. An unknown kind is a warning, since it may
// still be registered.
func TestMisnamed(t *testing.T) {
	_, err := policyfile.Parse([]byte(`environment: production
overrides:
  - gate: tool.exec
    at_least: deny
approvals:
  - gate: agent.elevat
    roles: [judge]
    ttl: 1h
rules:
  - {id: a.b, branch: judicial, severity: blocking, when: gate == 'cron.crate' && signed}
`))
	want := "policy: line 3: overrides[0].gate: there is no gate \"tool.exec\": the nearest is tool.execute\n" +
		"policy: line 6: approvals[0].gate: there is no gate \"agent.elevat\": the nearest is agent.elevate\n" +
		"policy: line 10: rules[0].when: there is no gate \"cron.crate\": the nearest is cron.create"
	if err == nil || err.Error() != want {
		t.Errorf("gates: %v", err)
	}
	document := []byte(`environment: production
overrides:
  - {kind: shel.exec, at_least: deny}
  - {kind: shell.exec, at_least: deny}
  - {kind: artifact.store, at_least: deny}
  - {kind: artifact.stored, signed: true}
  - {kind: agent.exit, signed: true}
approvals:
  - {kind: app.deploy, roles: [judge], ttl: 1h}
  - {kind: artifact.store, roles: [judge], ttl: 1h}
  - {gate: tool.execute, roles: [judge], ttl: 1h}
  - {gate: agent.elevate, roles: [judge], ttl: 1h}
`)
	doubts := func(kinds map[string]string) (lines []string) {
		_, list, err := policyfile.Check(document, kinds)
		if err != nil {
			t.Fatal(err)
		}
		for _, d := range list {
			lines = append(lines, d.String())
		}
		return lines
	}
	if diff := cmp.Diff([]string{
		"line 1: environment: the file lets an operator redact without approval, so `exonode init` and `exonode policy amend` add the override {kind: chain.redact, at_least: escalate}",
		"line 3: overrides[0]: shel.exec is not a built-in kind: its events are refused until it is registered with a gate. " +
			"To make them wait for approval, replace this override with an approval for the kind. Did you mean shell.exec?",
		"line 6: overrides[3]: artifact.stored is not a built-in kind: this item applies once it is registered. Did you mean artifact.store?",
		"line 9: approvals[0]: app.deploy is not a built-in kind: this item applies once it is registered",
		"line 11: approvals[2]: gate tool.execute holds an event for approval only if the event declares a higher effect, or if a rule or an override requires it. " +
			"To hold all its events, add an override for the gate with at_least: escalate",
	}, doubts(nil)); diff != "" {
		t.Errorf("kinds (-want +got):\n%s", diff)
	}
	if got := doubts(map[string]string{"shel.exec": "tool.execute", "artifact.stored": "tool.execute", "app.deploy": "tool.execute", "agent.exit": "tool.execute"}); len(got) != 2 || !strings.Contains(got[1], "gate tool.execute") {
		t.Errorf("with kinds that are registered: %v", got)
	}
}

// TestOverrideWithoutGate checks overrides for a kind that is registered without a gate. They would
// have all its events refused, so they are errors, unless an approval makes the events pass a gate.
func TestOverrideWithoutGate(t *testing.T) {
	for items, ok := range map[string]bool{
		"overrides: [{kind: refund.issue, at_least: escalate}]":                                                       false,
		"overrides: [{kind: refund.issue, at_least: escalate, signed: true}]":                                         false,
		"overrides: [{kind: refund.issue, signed: true}]":                                                             true,
		"approvals: [{kind: refund.issue, roles: [approver], ttl: 1h}]":                                               true,
		"overrides: [{kind: refund.issue, norm: 0.5}]\napprovals: [{kind: refund.issue, roles: [approver], ttl: 1h}]": true,
	} {
		_, doubts, err := policyfile.Check([]byte("environment: development\n"+items+"\nseparation: dynamic"), map[string]string{"refund.issue": ""})
		if ok != (err == nil) || len(doubts) > 0 || !ok && !strings.Contains(err.Error(), "line 2: overrides[0]: refund.issue has no gate, so this override would have all its events refused") {
			t.Errorf("%s: %v, %v", items, doubts, err)
		}
	}
}

// TestOwnApproval checks that people who require an approval learn if requesters could give it.
func TestOwnApproval(t *testing.T) {
	for separation, want := range map[string]int{"none": 1, "dynamic": 0} {
		_, doubts, err := policyfile.Check([]byte("environment: development\nseparation: "+separation+`
approvals:
  - {kind: artifact.store, roles: [approver], ttl: 1h}
  - {kind: agent.exit, roles: [approver], ttl: 1h}
`), nil)
		if err != nil || len(doubts) != want || want > 0 && !strings.Contains(doubts[0].Text, "requesters can approve their own requests") {
			t.Errorf("%s: %v, %v", separation, doubts, err)
		}
	}
}

// TestShownWithoutDoubts checks that a policy as people get it from `exonode policy show` has no
// warnings about items that they didn't write.
func TestShownWithoutDoubts(t *testing.T) {
	for _, env := range []gates.Environment{gates.Development, gates.Staging, gates.Production} {
		p, err := gates.BuiltIn(env)
		if err != nil {
			t.Fatal(err)
		}
		if _, doubts, err := policyfile.Check(format(t, &p), nil); err != nil || len(doubts) > 0 {
			t.Errorf("%s: %v, %v", env, doubts, err)
		}
	}
}

// TestNeverWaits checks that an approval is an error if no event could ever need it.
func TestNeverWaits(t *testing.T) {
	for selector, ok := range map[string]bool{
		"kind: auth.suspend":                        false,
		"kind: governance.approve":                  false,
		"{workspace: system, kind: boot.ready}":     false,
		"kind: auth.grant":                          true,
		"{workspace: payments, kind: auth.suspend}": true, // clients can submit this kind, too
		"kind: boot.ready":                          true,
		"kind: app.unheard_of":                      true,
	} {
		selector = strings.Trim(selector, "{}")
		p, err := policyfile.Parse([]byte("environment: production\napprovals:\n  - {" + selector + ", roles: [judge], ttl: 1h}\n"))
		if ok != (err == nil) || !ok && !strings.Contains(err.Error(), "never wait") {
			t.Errorf("%s: %v", selector, err)
		}
		if ok && p.CheckReach() != nil {
			t.Errorf("%s: %v", selector, p.CheckReach())
		}
	}
}

func TestProblems(t *testing.T) {
	for _, test := range []struct{ name, document, want string }{
		{"all at once", `environment: moon
elevate: {risk: 1.5, zeal: 0.1, fairness: 0.1, privacy: "0.1", novelty: 1e-1}
norm: [1]
colour: red
overrides:
  - gate: tool.execute
  - kind: a.b
    at_least: often
  - kind: a.b
    at_least: deny
  - {kind: a.b, at_least: warn}
rules: [x]
norm: 2
`, `line 1: environment: want development, staging or production
line 2: elevate.zeal: unknown field: want one of risk, fairness, privacy, novelty, security
line 2: elevate.risk: out of range: 1.5 is not in 0 to 1
line 2: elevate.privacy: want a number, without quotes
line 2: elevate.novelty: malformed: "1e-1" is not a decimal with at most four places
line 2: elevate.security: missing: give one number, or all of risk, fairness, privacy, novelty, security
line 3: norm: want a number, without quotes
line 4: colour: unknown field: want one of version, environment, protect, teams, kinds, elevate, norm, reject, unknown_kinds, separation, overrides, rules, approvals, read_logging, kinds_wait, sign_in, retain, erasable_names
line 6: overrides[0]: changes nothing
line 8: overrides[1].at_least: want warn, escalate or deny
line 9: overrides[2]: selects the same as an earlier item
line 11: overrides[3]: selects the same as an earlier item
line 12: rules[0]: want a mapping
line 13: norm: is set twice`},
		{"empty", "", "the document is empty"},
		{"comment", "# nothing", "the document is empty"},
		{"two documents", "environment: staging\n---\nenvironment: staging\n", "more than one document: remove the second --- and what follows it"},
		{"list", "- environment", "line 1: want a mapping\nline 1: environment: missing: want development, staging or production"},
		{"not yaml", "a: [", "line 1: did not find expected node content"},
		{"tabs", "environment: staging\noverrides:\n\t- gate: tool.execute", "line 3 is indented with a tab: use spaces"},
		{"version", "version: 2\nenvironment: staging", "line 1: version: want 1"},
		{"alias", "environment: staging\nreject: &x 0.5\nelevate: *x", "line 2: reject: anchors and aliases are not allowed\nline 3: elevate: anchors and aliases are not allowed"},
		{"overrides", "environment: staging\noverrides: {a: 1}", "line 2: overrides: want a list"},
		{"override", "environment: staging\noverrides: [7]", "line 2: overrides[0]: want a mapping"},
		{"gate name", "environment: staging\noverrides:\n- {gate: X, at_least: warn}", `line 3: overrides[0].gate: want two or more words joined by dots, such as tool.burst, each of a-z, 0-9, _ and -`},
		{"rules", `environment: staging
rules:
  - id: X
    branch: military
    severity: [blocking]
    when: true
    shadow: yes
  - {id: a.b, branch: judicial, severity: warning}
  - {id: a.b, branch: judicial, severity: warning, when: signed, at_least: deny}
  - {id: Y, branch: judicial, severity: warning, when: "signed"}
  - {id: a.c, branch: judicial, severity: warning, when: "signed\n"}
  - {id: a.b, remove: true}
  - {id: a.d, remove: true, when: x}
  - {id: a.f, branch: judicial, severity: warning, when: hour < now}
  - id: a.e
    branch: judicial
    severity: warning
    when: |
      x // first
      && y
`, `line 3: rules[0].id: want two or more words joined by dots, such as tool.burst, each of a-z, 0-9, _ and -
line 4: rules[0].branch: want legislative, executive or judicial
line 5: rules[0].severity: want advisory, warning, blocking or critical
line 6: rules[0].when: want text
line 7: rules[0].shadow: want true or false, without quotes
line 8: rules[1].when: missing
line 9: rules[2].at_least: unknown field: want one of id, branch, severity, when, shadow, remove
line 9: rules[2]: selects the same as an earlier item
line 10: rules[3].id: want two or more words joined by dots, such as tool.burst, each of a-z, 0-9, _ and -
line 11: rules[4].when: has a control character, or is not UTF-8
line 12: rules[5]: selects the same as an earlier item
line 13: rules[6].when: can't be combined with remove
line 14: rules[7].when: column 8: undeclared reference to 'now'
line 18: rules[8].when: has a // comment in a block of lines: write the condition in one line, in quotes`},
		{"a rule's name and condition", `environment: production
rules:
  - {id: nightly, branch: executive, severity: blocking, when: "risk > foo"}`, `line 3: rules[0].id: want two or more words joined by dots, such as tool.burst, each of a-z, 0-9, _ and -
line 3: rules[0].when: column 8: undeclared reference to 'foo'`},
		{"one hides no other", `environment: production
unknown_kinds: maybe
overrides:
  - {gate: tool.exec, elevat: 0.1, signed: true}
  - {gate: tool.execute, signed: true, at_least: often}
  - {kind: X}
rules:
  - {id: night, branch: exec, severity: warning, when: "foo == 1 && bar == 2 && rate(9999) > 1 || risk in [1, privacy]"}
  - {id: a.night, branch: exec, severity: warning, when: "gate in ['tool.exec', 'x.y'] && rate(0) + foo > 1 &&\t''"}
  - {id: a.night, branch: executive, severity: warning, when: ""}
  - {id: a.day, branch: executive, severity: warning, when: "rate(0) > 1 || rate_all(1441) > 1 || risk in [privacy, 1 + 1]"}
approvals:
  - {gate: agent.elevate, count: 0, roles: [judge], branches: [executive], ttl: 91d, wait: 92d}
  - {gate: agent.elevate, kind: a.b, count: 1, roles: [judge], branches: [executive, judicial], ttl: 1h}
  - {gate: agent.elevate, cuont: 0, roles: [judge], ttl: 1h}
`, `line 2: unknown_kinds: want accept or refuse
line 4: overrides[0].elevat: unknown field: want one of gate, workspace, kind, elevate, norm, reject, at_least, signed, remove
line 4: overrides[0].gate: there is no gate "tool.exec": the nearest is tool.execute
line 5: overrides[1].at_least: want warn, escalate or deny
line 5: overrides[1]: signed is for a kind
line 6: overrides[2].kind: want two or more words joined by dots, such as tool.burst, each of a-z, 0-9, _ and -
line 6: overrides[2]: changes nothing
line 8: rules[0].id: want two or more words joined by dots, such as tool.burst, each of a-z, 0-9, _ and -
line 8: rules[0].branch: want legislative, executive or judicial
line 8: rules[0].when: column 1: undeclared reference to 'foo'
line 8: rules[0].when: column 13: undeclared reference to 'bar'
line 8: rules[0].when: column 30: want the number of minutes as a literal, 1 to 1440
line 8: rules[0].when: column 55: want a literal of the same type as the other elements
line 9: rules[1].branch: want legislative, executive or judicial
line 9: rules[1].when: has a control character, or is not UTF-8
line 9: rules[1].when: column 38: want the number of minutes as a literal, 1 to 1440
line 9: rules[1].when: column 43: undeclared reference to 'foo'
line 9: rules[1].when: column 54: expected type 'bool' but found 'string'
line 9: rules[1].when: there is no gate "tool.exec": the nearest is tool.execute
line 9: rules[1].when: there is no gate "x.y": the nearest is eml.load
line 10: rules[2]: selects the same as an earlier item
line 10: rules[2].when: has 0 bytes, want 1 to 2048
line 11: rules[3].when: column 6: want the number of minutes as a literal, 1 to 1440
line 11: rules[3].when: column 25: want the number of minutes as a literal, 1 to 1440
line 11: rules[3].when: column 47: want a literal of the same type as the other elements
line 11: rules[3].when: column 58: want a literal of the same type as the other elements
line 13: approvals[0].count: want an integer of 1 to 16
line 13: approvals[0]: branch executive must approve, but none of the roles belongs to it
line 13: approvals[0]: ttl is 2184h0m0s, want whole seconds from 1 s to 2160h0m0s
line 13: approvals[0]: wait is 2208h0m0s, want whole seconds up to 2160h0m0s
line 14: approvals[1]: selects by both gate and kind: use one of them
line 14: approvals[1]: branch executive must approve, but none of the roles belongs to it
line 14: approvals[1]: 2 branches must approve, but the count is 1
line 15: approvals[2].cuont: unknown field: want one of gate, workspace, kind, count, roles, branches, ttl, wait, remove
line 15: approvals[2]: selects the same as an earlier item`},
		{"gate in a workspace", `environment: staging
overrides:
  - {gate: cron.create, workspace: payments, at_least: escalate}
`, `line 3: overrides[0]: selects by both gate and workspace: select the workspace's kinds instead`},
		{"approvals", `environment: staging
separation: strict
approvals:
  - {count: 17, roles: approver, ttl: 1.5}
  - {roles: [king, judge, judge], branches: [party], ttl: 1 fortnight}
  - {gate: tool.sign, count: 0, ttl: 24h}
  - {gate: tool.execute, roles: [judge], branches: [executive], ttl: 24h}
  - {gate: tool.sign, kind: a.b, roles: [judge], ttl: 24h}
  - {kind: a.c, roles: [judge], ttl: 91d}
  - {kind: a.d, roles: [judge], ttl: 99999999d}
  - {kind: a.e, roles: [judge], ttl: 24h, wait: 1h2d}
  - {kind: a.f, roles: [judge], ttl: 0}
  - {kind: a.b, remove: true}
  - {gate: governance.veto, remove: true}
  - {gate: governance.veto, roles: [judge], ttl: 1h}
`, `line 2: separation: want static, dynamic or none
line 4: approvals[0].count: want an integer of 1 to 16
line 4: approvals[0].roles: want a list
line 4: approvals[0].ttl: want a time such as 24h, 7d or 1h30m
line 5: approvals[1]: selects the same as an earlier item
line 5: approvals[1].roles[0]: want reader, submitter, auditor, emergency, approver, operator, legislator or judge
line 5: approvals[1].roles[2]: is listed twice
line 5: approvals[1].branches[0]: want legislative, executive or judicial
line 5: approvals[1].ttl: want a time such as 24h, 7d or 1h30m
line 6: approvals[2].count: want an integer of 1 to 16
line 6: approvals[2].roles: missing
line 7: approvals[3]: branch executive must approve, but none of the roles belongs to it
line 8: approvals[4]: selects by both gate and kind: use one of them
line 9: approvals[5]: ttl is 2184h0m0s, want whole seconds from 1 s to 2160h0m0s
line 10: approvals[6].ttl: is too long: the limit is 90d
line 11: approvals[7].wait: want a time such as 24h, 7d or 1h30m
line 12: approvals[8]: ttl is 0s, want whole seconds from 1 s to 2160h0m0s
line 13: approvals[9]: there is no built-in item to remove
line 15: approvals[11]: selects the same as an earlier item`},
		{"no time for the next", "environment: staging\napprovals:\n- {gate: governance.amend, roles: [legislator], ttl: 60s}",
			"line 3: approvals[0]: this policy could never be amended: approvals of governance.amend expire after 1m0s, want at least 10m0s"},
		{"denies the next", "environment: staging\noverrides:\n- {gate: governance.amend, at_least: deny}",
			"line 3: overrides[0]: this policy could never be amended: it denies governance.amend: the effect as a whole is above what passes without approval; the policy has a special rule, an override, for this kind; risk is above what passes without approval"},
		{"denies vetoes", `environment: production
overrides:
- {gate: governance.veto, reject: 0.75}
approvals:
- {gate: governance.veto, roles: [judge], ttl: 1m}`,
			`line 3: overrides[0]: this policy would make vetoes impossible: it denies governance.veto: fairness is above what the policy permits, even with approval
line 5: approvals[0]: this policy would make vetoes impossible: approvals of governance.veto expire after 1m0s, want at least 10m0s`},
		{"takes away what lets vetoes through", "environment: production\noverrides:\n- {gate: governance.veto, remove: true}",
			"line 3: overrides[0]: this policy would make vetoes impossible: it denies governance.veto: fairness is above what the policy permits, even with approval"},
		{"an override of nothing", "environment: production\noverrides:\n- {gate: governance.veto}", "line 3: overrides[0]: changes nothing"},
		{"denies the next, beside all else", `environment: production
norm: high
reject: low
overrides:
- {kind: governance.amend, reject: 1}
- {gate: governance.amend, remove: true}
approvals:
- {roles: [approver], ttl: 1m}
- {kind: governance.supersede, remove: true}
- {gate: governance.amend, remove: true}
`, `line 2: norm: want a number, without quotes
line 3: reject: want a number, without quotes
line 6: overrides[1]: this policy could never be amended: it denies governance.supersede: risk is above what the policy permits, even with approval
line 8: approvals[0]: this policy could never be amended: approvals of governance.amend expire after 1m0s, want at least 10m0s`},
		{"denies most, the next too", "environment: staging\nreject: 0.5\nseparation: some",
			`line 2: reject: this policy could never be amended: it denies governance.amend: fairness is above what the policy permits, even with approval; risk is above what the policy permits, even with approval
line 2: reject: this policy would make vetoes impossible: it denies governance.veto: fairness is above what the policy permits, even with approval
line 3: separation: want static, dynamic or none`},
		{"many rates", rates(), "line 51: rules[48]: too many different rates: more than 48"},
		{"read logging", "environment: staging\nread_logging: {a: b}", "line 2: read_logging: want a list"},
		{"read logging of what is no workspace", "environment: staging\nread_logging: [a, A, 1, a]", `line 2: read_logging[1]: bad workspace name "A"
line 2: read_logging[2]: want text
line 2: read_logging[3]: is listed twice`},
		{"unknown kinds", "environment: staging\nunknown_kinds: maybe", "line 2: unknown_kinds: want accept or refuse"},
		{"too large", "environment: staging\n#" + strings.Repeat("x", policyfile.MaxSize), "too large: at most 1048576 bytes"},
	} {
		t.Run(test.name, func(t *testing.T) {
			_, err := policyfile.Parse([]byte(test.document))
			var problems *policyfile.Error
			if !errors.As(err, &problems) {
				t.Fatalf("got %v, want an Error", err)
			}
			var got []string
			for _, p := range problems.Problems {
				got = append(got, p.String())
			}
			if diff := cmp.Diff(strings.Split(test.want, "\n"), got); diff != "" {
				t.Errorf("problems (-want +got):\n%s", diff)
			}
			if n := strings.Count(err.Error(), "policy: "); n != len(got) {
				t.Errorf("the text has %d lines for %d problems: %v", n, len(got), err)
			}
		})
	}
}

// rates returns a document whose rules read more counts than a verdict has room for.
func rates() string {
	var b strings.Builder
	b.WriteString("environment: development\nrules:\n")
	for i := range 49 {
		fmt.Fprintf(&b, "  - {id: r.r%02d, branch: judicial, severity: warning, when: rate(%d) > 1}\n", i, i+1)
	}
	return b.String()
}

// TestCompare checks that each differing value is listed with its path, in the form
// that documents use.
func TestCompare(t *testing.T) {
	from := parse(t, `environment: production
rules:
  - {id: a.gone, branch: executive, severity: warning, when: signed}
  - {id: b.kept, branch: executive, severity: warning, when: signed}
`)
	to := parse(t, `environment: production
separation: none
elevate: {risk: 0.5, fairness: 0.55, privacy: 0.45, novelty: 0.55, security: 0.65}
overrides:
  - {gate: tool.execute, norm: 0.3}
  - {kind: catalog.retire, remove: true}
  - {workspace: w, kind: catalog.retire, at_least: deny}
rules:
  - {id: a.first, branch: executive, severity: warning, when: signed}
  - {id: b.kept, branch: executive, severity: blocking, when: signed, shadow: true}
approvals:
  - {roles: [operator], ttl: 24h, wait: 1h}
read_logging: [a, b]
`)
	want := []policyfile.Difference{
		{Path: "separation", From: "static", To: "none"},
		{Path: "elevate.risk", From: "0.55", To: "0.5"},
		{Path: "overrides[kind=catalog.retire].at_least", From: "escalate"},
		{Path: "overrides[workspace=w kind=catalog.retire].at_least", To: "deny"},
		{Path: "overrides[gate=tool.execute].norm", To: "0.3"},
		{Path: "rules[a.gone].branch", From: "executive"},
		{Path: "rules[a.gone].severity", From: "warning"},
		{Path: "rules[a.gone].when", From: "signed"},
		{Path: "rules[b.kept].severity", From: "warning", To: "blocking"},
		{Path: "rules[a.first].branch", To: "executive"},
		{Path: "rules[a.first].severity", To: "warning"},
		{Path: "rules[a.first].when", To: "signed"},
		{Path: "rules[b.kept].shadow", To: "true"},
		{Path: "approvals[default].roles", From: "approver", To: "operator"},
		{Path: "approvals[default].wait", From: "0s", To: "1h"},
		{Path: "read_logging", To: "a, b"},
	}
	if diff := cmp.Diff(want, policyfile.Compare(&from, &to), cmpopts.IgnoreUnexported(policyfile.Difference{})); diff != "" {
		t.Errorf("differences (-want +got):\n%s", diff)
	}
	if same := policyfile.Compare(&to, &to); same != nil {
		t.Errorf("a policy differs from itself: %v", same)
	}
}

func parse(t *testing.T, document string) gates.Policy {
	t.Helper()
	p, err := policyfile.Parse([]byte(document))
	if err != nil {
		t.Fatal(err)
	}
	return p
}

// TestFormat pins the documents that Format writes, and checks that Parse reads them back.
func TestFormat(t *testing.T) {
	for _, env := range environments {
		p := parse(t, "environment: "+string(env))
		golden(t, filepath.Join("testdata", string(env)+".yaml"), format(t, &p))
	}
	// Policies of older chains have no approvals and no separation.
	old, err := gates.BuiltIn(gates.Production)
	if err != nil {
		t.Fatal(err)
	}
	old.Approvals, old.Separation = nil, ""
	got := parse(t, string(format(t, &old)))
	if got.Separation != gates.NoSeparation || got.Approvals != nil {
		t.Errorf("separation %q, approvals %v", got.Separation, got.Approvals)
	}
	if _, err := policyfile.Format(&gates.Policy{}); !errors.Is(err, gates.ErrPolicy) {
		t.Errorf("the zero policy: %v", err)
	}
}

var environments = []gates.Environment{gates.Development, gates.Staging, gates.Production}

var update = flag.Bool("update", false, "write the golden files anew")

func golden(t *testing.T, path string, got []byte) {
	t.Helper()
	if *update {
		if err := os.WriteFile(path, got, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(string(want), string(got)); diff != "" {
		t.Errorf("%s is stale; write it anew with -update:\n%s", path, diff)
	}
}

// documents returns valid documents, including the examples in the manual.
func documents(t *testing.T) map[string][]byte {
	all := map[string][]byte{"everything": []byte(everything), "protecting": []byte(protecting), "empty lists": []byte("environment: staging\noverrides: []\nrules:\nread_logging: []")}
	all["protecting, canonical"] = new(parse(t, protecting)).Encode()
	for _, env := range environments {
		p := parse(t, "environment: "+string(env))
		all[string(env)], all[string(env)+", canonical"] = format(t, &p), p.Encode()
	}
	var guide []byte
	for _, page := range []string{"require-approval.md", "APPROVALS.md", "GATES.md"} {
		b, err := os.ReadFile(filepath.Join("..", "..", "docs", "govern", page))
		if err != nil {
			t.Fatal(err)
		}
		guide = append(guide, b...)
	}
	examples := strings.Split(string(guide), "```yaml\n")[1:]
	if len(examples) < 3 {
		t.Fatalf("the manual has %d examples, want a policy, and further sections for it", len(examples))
	}
	for i := range examples {
		examples[i], _, _ = strings.Cut(examples[i], "```")
	}
	all["the guide's first"] = []byte(examples[0])
	all["the guide's"] = []byte(strings.Join(examples, ""))
	for _, document := range all {
		parse(t, string(document))
	}
	return all
}

func format(t *testing.T, p *gates.Policy) []byte {
	t.Helper()
	b, err := policyfile.Format(p)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// FuzzParse checks that a policy that was parsed is valid, and can be read back from its
// canonical form and from the document that Format writes.
func FuzzParse(f *testing.F) {
	f.Add([]byte("environment: production\noverrides:\n- {gate: a.b, at_least: warn}\n"))
	f.Add([]byte("environment: staging\nrules:\n- {id: a.b, branch: judicial, severity: warning, when: 'kind == \"\\ # x: y\"'}\napprovals:\n- {remove: true}\n- {kind: a.b, roles: [judge], ttl: 1h1s}\n"))
	f.Add([]byte(`{environment: staging, rules: [{id: a.b, branch: judicial, severity: warning, when: " kind == '\u0085\u2028\ufeff\uffff😀- ' "}]}`))
	f.Add([]byte(protecting))
	f.Add([]byte("protect: [{what: '*', by: 1}]\nteams: {1: [2, 'null']}\nkinds: {1.5: {facts: y}}"))
	f.Add([]byte("? {a: b}\n: [c]"))
	f.Fuzz(func(t *testing.T, text []byte) {
		p, err := policyfile.Parse(text)
		if err != nil {
			return
		}
		if got, err := gates.DecodePolicy(p.Encode()); err != nil || !cmp.Equal(got, p) {
			t.Fatalf("%q is no policy: %v", text, err)
		}
		document := format(t, &p)
		if got, err := policyfile.Parse(document); err != nil || !cmp.Equal(got, p) {
			t.Fatalf("%q is shown as\n%s\nwhich is another: %v\n%s", text, document, err, cmp.Diff(p, got))
		}
	})
}
