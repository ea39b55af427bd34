package policyfile_test

import (
	"strings"
	"testing"

	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/gates/policyfile"
)

// TestReach checks that an item that can never apply is an error that says what to write
// instead. Each case is one item of a policy. want is "" if the item is valid.
func TestReach(t *testing.T) {
	for _, test := range []struct{ section, item, want string }{
		{"overrides", "workspace: payments, kind: chain.redact, at_least: escalate", "leave workspace out"},
		{"overrides", "workspace: payments, kind: governance.amend, at_least: escalate", "leave workspace out"},
		{"overrides", "kind: chain.redact, at_least: escalate", ""},
		{"overrides", "workspace: system, kind: chain.redact, at_least: escalate", ""},
		{"overrides", "workspace: system, kind: tool.execute, at_least: deny", "leave workspace out"},
		{"overrides", "kind: chain.redact, signed: true", "signed is for events that clients submit"},
		{"overrides", "kind: governance.permit, at_least: deny", "pass no gate"},
		{"overrides", "kind: artifact.store, at_least: deny", "add an approval for the kind"},
		{"overrides", "kind: artifact.store, signed: true", ""},
		{"overrides", "kind: chain.emergency, at_least: escalate", "an emergency never waits"},
		{"overrides", "gate: chain.emergency, at_least: escalate", "an emergency never waits"},
		{"overrides", "kind: chain.emergency, at_least: deny", ""},

		{"approvals", "workspace: payments, kind: chain.redact", "leave workspace out"},
		{"approvals", "workspace: payments, kind: catalog.register", ""}, // clients can submit this kind, too
		{"approvals", "kind: chain.redact", ""},
		{"approvals", "kind: order.*", "add {what: order.*} to protect"},
		{"approvals", "kind: chain.emergency", "an emergency never waits"},
		{"approvals", "gate: chain.emergency", "an emergency never waits"},
		{"approvals", "kind: cluster.promote", "never waits"},
		{"approvals", "kind: cluster.peer.remove", ""},
		{"approvals", "kind: governance.rule", "the cluster submits no events"},
		{"approvals", "gate: event.submit", "an approval names their kind"},
		{"approvals", "workspace: payments, kind: artifact.store", ""},

		{"rules", "when: workspace == 'payments' && kind == 'chain.redact'", "leave workspace out"},
		{"rules", "when: rate(5) > 3 && kind in ['agent.exit', 'artifact.store']", "pass no gate"},
		{"rules", "when: kind in ['agent.exit', 'agent.kill']", ""},
		{"rules", "when: kind == 'order.*'", `write kind.startsWith("order.")`},
		{"rules", "when: kind.startsWith('order.')", ""},
		{"rules", "when: kind == 'agent.exit' || risk > 5000", ""},
		{"rules", "when: workspace == 'payments' && kind == 'app.unheard_of'", ""},
	} {
		item := test.item
		switch test.section {
		case "approvals":
			item = "{" + item + ", roles: [judge], ttl: 1h}"
		case "rules":
			item = "{id: a.b, branch: judicial, severity: warning, " + strings.Replace(item, "when: ", `when: "`, 1) + `"}`
		default:
			item = "{" + item + "}"
		}
		_, err := policyfile.Parse([]byte("environment: staging\n" + test.section + ":\n  - " + item + "\n"))
		if test.want == "" && err != nil {
			t.Errorf("%s: %v", item, err)
		} else if test.want != "" && (err == nil || !strings.Contains(err.Error(), test.want) || !strings.Contains(err.Error(), "line 3: ")) {
			t.Errorf("%s: %v, want %q", item, err, test.want)
		}
	}
}

// TestOnlyClients checks that an item that leaves out the cluster's own events is valid, but
// causes a warning.
func TestOnlyClients(t *testing.T) {
	_, doubts, err := policyfile.Check([]byte("environment: staging\napprovals:\n  - {workspace: payments, kind: auth.grant, roles: [judge], ttl: 1h}\n"), nil)
	if err != nil || len(doubts) != 1 || !strings.Contains(doubts[0].Text, "leave workspace out") {
		t.Errorf("%v, %v", doubts, err)
	}
}

// TestBuiltInReach checks that all built-in items can apply.
func TestBuiltInReach(t *testing.T) {
	for _, environment := range []gates.Environment{gates.Development, gates.Staging, gates.Production} {
		p, err := gates.BuiltIn(environment)
		if err != nil {
			t.Fatal(err)
		}
		if err := p.CheckReach(); err != nil {
			t.Errorf("%s: %v", environment, err)
		}
		for _, bad := range p.CheckRules() {
			t.Errorf("%s: %v", environment, bad)
		}
	}
}
