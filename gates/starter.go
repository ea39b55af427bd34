package gates

import "github.com/exonode/exonode/catalog"

// starterRules returns the rules of the built-in policies for staging and production. Most are only
// recorded in the verdict, and the others block floods. Some run in shadow mode until an amendment
// enforces them. No window exceeds an hour, which keeps the meter small.
func starterRules() []Rule {
	gate := func(name, and string) string { return "gate == '" + name + "' && " + and }
	p := Policy{Rules: []Rule{
		// Amendments should be rare, signed, and made on working days.
		{ID: "amend.again", Branch: Legislative, Severity: Warning, When: gate(catalog.GateGovernanceAmend, "rate_all(60) >= 3")},
		{ID: "amend.delegated", Branch: Legislative, Severity: Advisory, When: gate(catalog.GateGovernanceAmend, "on_behalf_of != ''")},
		{ID: "amend.unsigned", Branch: Legislative, Severity: Advisory, When: gate(catalog.GateGovernanceAmend, "!signed")},
		{ID: "amend.weekend", Branch: Legislative, Severity: Advisory, When: gate(catalog.GateGovernanceAmend, "weekday in [0, 6]")},
		{ID: "catalog.churn", Branch: Legislative, Severity: Advisory, When: "kind in ['catalog.register', 'catalog.retire'] && rate(60) >= 100"},

		{ID: "agent.first", Branch: Executive, Severity: Advisory, When: gate(catalog.GateAgentSpawn, "first_time")},
		{ID: "agent.reaper", Branch: Executive, Severity: Blocking, When: gate(catalog.GateAgentKill, "rate(5) >= 10000")},
		{ID: "agent.swarm", Branch: Executive, Severity: Blocking, When: gate(catalog.GateAgentSpawn, "rate(5) >= 10000"), Shadow: true},
		{ID: "cron.churn", Branch: Executive, Severity: Advisory, When: gate(catalog.GateCronCreate, "rate(60) >= 100")},
		{ID: "mesh.churn", Branch: Executive, Severity: Advisory, When: "gate in ['mesh.connect', 'mesh.disconnect'] && rate_all(10) >= 100"},
		{ID: "secret.unsigned", Branch: Executive, Severity: Advisory, When: "kind == 'config.secret.set' && !signed"},
		{ID: "tool.burst", Branch: Executive, Severity: Advisory, When: gate(catalog.GateToolExecute, "rate(1) >= 10000")},
		{ID: "tool.unsigned", Branch: Executive, Severity: Advisory, When: gate(catalog.GateToolSign, "!signed")},
		{ID: "workspace.purge", Branch: Executive, Severity: Blocking, When: gate(catalog.GateWorkspaceDelete, "rate(60) >= 10000")},

		// These rules watch how principals use their power over others.
		{ID: "elevate.first", Branch: Judicial, Severity: Advisory, When: gate(catalog.GateAgentElevate, "first_time")},
		{ID: "elevate.often", Branch: Judicial, Severity: Critical, When: gate(catalog.GateAgentElevate, "rate(60) >= 50"), Shadow: true},
		{ID: "emergency.again", Branch: Judicial, Severity: Warning, When: gate(catalog.GateChainEmergency, "rate_all(60) >= 1")},
		{ID: "grant.flood", Branch: Judicial, Severity: Blocking, When: gate(catalog.GateAuthGrant, "rate(60) >= 10000")},
		{ID: "power.night", Branch: Judicial, Severity: Advisory, When: "gate in ['agent.elevate', 'auth.grant', 'workspace.delete'] && (hour < 6 || hour >= 22)"},
		{ID: "revoke.mass", Branch: Judicial, Severity: Critical, When: gate(catalog.GateAuthRevoke, "rate(10) >= 100"), Shadow: true},
	}}
	p.SortGovernment()
	return p.Rules
}
