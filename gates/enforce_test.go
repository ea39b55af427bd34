package gates_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/test/kit/property"
)

// noon is noon on a Wednesday.
const noon = int64(1_700_049_600_000_000_000)

// under returns a state with a policy in force.
func under(p *gates.Policy) gates.State { return gates.NewState(hash).Under(p) }

func rule(severity gates.Severity, when string) gates.Rule {
	return gates.Rule{ID: "the.rule", Branch: gates.Executive, Severity: severity, When: when}
}

func judged(t interface{ Fatalf(string, ...any) }, s gates.State, e gates.Event) chain.Verdict {
	v, gated, err := s.Evaluate(e)
	if err != nil || !gated {
		t.Fatalf("%+v: gated %t, %v", e, gated, err)
	}
	return v
}

func TestSeverities(t *testing.T) {
	const fails = "1 / (risk - 3000) == 1"
	for _, test := range []struct {
		rule gates.Rule
		want chain.Decision
	}{
		{rule(gates.Advisory, "true"), chain.Permit},
		{rule(gates.Warning, "true"), chain.Warn},
		{rule(gates.Blocking, "true"), chain.Deny},
		{rule(gates.Critical, "true"), chain.Deny},
		{rule(gates.Advisory, fails), chain.Permit},
		{rule(gates.Warning, fails), chain.Warn},
		{rule(gates.Blocking, fails), chain.Escalate},
		{rule(gates.Critical, fails), chain.Escalate},
		{rule(gates.Critical, "no condition"), chain.Escalate},
	} {
		p := builtIn(t, gates.Development)
		p.Rules = []gates.Rule{test.rule}
		v := judged(t, under(p), gates.Event{Workspace: "w", Kind: catalog.KindToolExecute, Time: noon})
		outcome := chain.RuleOutcome{ID: "the.rule", Severity: string(test.rule.Severity), Failed: test.rule.When != "true"}
		var reasons []string
		if test.want > chain.Permit {
			reasons = []string{"the.rule"}
		}
		if v.Decision != test.want || v.Profile != "cel/1" || !cmp.Equal(v.Rules, []chain.RuleOutcome{outcome}) || !cmp.Equal(v.Reasons, reasons) {
			t.Errorf("%+v: %+v", test.rule, v)
		}

		p.Rules = []gates.Rule{test.rule}
		p.Rules[0].Shadow = true
		outcome.Severity = gates.ShadowSeverity
		v = judged(t, under(p), gates.Event{Workspace: "w", Kind: catalog.KindToolExecute, Time: noon})
		if v.Decision != chain.Permit || !cmp.Equal(v.Rules, []chain.RuleOutcome{outcome}) || v.Reasons != nil {
			t.Errorf("in the shadow, %+v: %+v", test.rule, v)
		}

		p.Rules = []gates.Rule{rule(test.rule.Severity, "false")}
		if v = judged(t, under(p), gates.Event{Workspace: "w", Kind: catalog.KindToolExecute, Time: noon}); v.Decision != chain.Permit || v.Rules != nil {
			t.Errorf("%s that does not fire: %+v", test.rule.Severity, v)
		}
	}
}

// TestBeyondRules checks that no rule can deny an amendment or a veto, whatever its condition is.
func TestBeyondRules(t *testing.T) {
	for _, kind := range []string{catalog.KindGovernanceAmend, catalog.KindGovernanceSupersede, catalog.KindGovernanceVeto} {
		for _, when := range []string{"true", "gate.startsWith('governance.')", "kind == '" + kind + "'", "principal == 'jane'"} {
			for _, severity := range []gates.Severity{gates.Blocking, gates.Critical} {
				s := founded(t, gates.Development)
				p := *s.Policy()
				p.Rules = []gates.Rule{rule(severity, when)}
				s, e := s.Under(&p), gates.Event{Workspace: "system", Kind: kind, Principal: "jane", Time: noon}
				v := judged(t, s, e)
				if _, suspends := s.Suspends(e, &v, noon); v.Decision != chain.Escalate || len(v.Rules) != 1 || suspends {
					t.Errorf("%s rule for %s, %s: %+v, suspends %t", severity, kind, when, v, suspends)
				}
			}
		}
	}
}

// TestSigned checks that an event counts as signed only if the key belongs to its principal.
func TestSigned(t *testing.T) {
	s := under(counting(t, "signed")).WithKey("ann-key", "ann")
	for e, want := range map[[2]string]bool{
		{"ann", "ann-key"}: true, {"ann", ""}: false, {"ann", "other"}: false, {"bob", "ann-key"}: false,
	} {
		v := judged(t, s, gates.Event{Workspace: "w", Kind: catalog.KindToolExecute, Principal: e[0], SignedBy: e[1], Time: noon})
		if (len(v.Rules) == 1) != want {
			t.Errorf("%v is signed: %t", e, !want)
		}
	}
}

// TestCounts checks that a verdict names exactly the counts that its rules have read, and that
// these are correct until another event comes to the gate.
func TestCounts(t *testing.T) {
	s := under(counting(t, "risk > 1 && (rate(5) + rate_all(60) > 100 || rate(5) > 3 || !first_time && rate(7) > 1000)"))
	e := gates.Event{Workspace: "w", Kind: catalog.KindToolExecute, Principal: "ann", Time: noon}
	s = s.Count("ann", "tool.execute", noon-10*minute).Count("ann", "tool.execute", noon).Count("bob", "tool.execute", noon).Count("ann", "tool.sign", noon)
	v := judged(t, s, e)
	want := []chain.Count{{Name: "first_time"}, {Name: "rate(5)", Value: 1}, {Name: "rate(7)", Value: 1}, {Name: "rate_all(60)", Value: 3}}
	if diff := cmp.Diff(want, v.Counts); diff != "" {
		t.Error(diff)
	}
	next := s.Count("bob", "tool.execute", noon)
	for _, c := range v.Counts {
		if !s.StandsIn(c, catalog.SystemWorkspace, "ann", "tool.execute", noon) {
			t.Errorf("%+v does not stand where it was read", c)
		}
		if next.StandsIn(c, catalog.SystemWorkspace, "ann", "tool.execute", noon) != (c.Name != "rate_all(60)") {
			t.Errorf("%+v after another principal's event", c)
		}
	}
	if !s.StandsIn(chain.Count{Name: "of a later version", Value: 7}, catalog.SystemWorkspace, "ann", "tool.execute", noon) {
		t.Error("an unknown count does not stand: its event would be evaluated for ever")
	}
	e.Kind = catalog.KindAgentSpawn
	if v = judged(t, s, e); !slices.Contains(v.Counts, chain.Count{Name: "first_time", Value: 1}) {
		t.Errorf("at another gate: %+v", v.Counts)
	}
}

// TestManyRules checks that a verdict fits into the chain's format. Otherwise its event
// would be rejected.
func TestManyRules(t *testing.T) {
	p := builtIn(t, gates.Development)
	for i := range 200 {
		r := gates.Rule{ID: fmt.Sprintf("rule.%03d", i), Branch: gates.Judicial, Severity: gates.Advisory, When: fmt.Sprintf("rate(%d) >= 0", i%100+1)}
		if i == 150 {
			r.Severity, r.When = gates.Blocking, "true"
		}
		p.Rules = append(p.Rules, r)
	}
	v := judged(t, under(p), gates.Event{Workspace: "w", Kind: catalog.KindToolExecute, Time: noon})
	ids := func(a, b chain.RuleOutcome) int { return strings.Compare(a.ID, b.ID) }
	if v.Decision != chain.Deny || len(v.Rules) != 48 || !slices.IsSortedFunc(v.Rules, ids) || len(v.Counts) != 48 ||
		!slices.Contains(v.Rules, chain.RuleOutcome{ID: "rule.150", Severity: "blocking"}) {
		t.Errorf("%s, %d rules, %d counts", v.Decision, len(v.Rules), len(v.Counts))
	}
	if found := p.CheckRules(); len(found) == 0 || !errors.Is(found[0], gates.ErrCounts) || found[0].Rule != 48 {
		t.Errorf("%v", found)
	}
}

// TestStarterRules has two events for each built-in rule: one for which it fires, and one for
// which it just doesn't.
func TestStarterRules(t *testing.T) {
	type event struct {
		gates.Event
		// before is how many events of ann, who submits this one, have just come to its gate.
		before int
	}
	const night, saturday = noon + 11*60*minute, noon + 3*24*60*minute
	kinds := func(kind string) event {
		return event{Event: gates.Event{Kind: kind, SignedBy: "ann-key", Time: noon}, before: 1}
	}
	with := func(e event, change func(*event)) event { change(&e); return e }
	often := func(kind string, n int) [2]event {
		return [2]event{with(kinds(kind), func(e *event) { e.before = n }), with(kinds(kind), func(e *event) { e.before = n - 1 })}
	}
	unsigned := func(kind string) [2]event {
		return [2]event{with(kinds(kind), func(e *event) { e.SignedBy = "" }), kinds(kind)}
	}
	first := func(kind string) [2]event {
		return [2]event{with(kinds(kind), func(e *event) { e.before = 0 }), kinds(kind)}
	}
	at := func(kind string, time int64) [2]event {
		return [2]event{with(kinds(kind), func(e *event) { e.Time = time }), kinds(kind)}
	}
	tests := map[string][2]event{
		"agent.first":     first(catalog.KindAgentSpawn),
		"agent.reaper":    often(catalog.KindAgentKill, 10_000),
		"agent.swarm":     often(catalog.KindAgentSpawn, 10_000),
		"amend.again":     often(catalog.KindGovernanceAmend, 3),
		"amend.delegated": {kinds(catalog.KindGovernanceAmend), kinds(catalog.KindGovernanceAmend)},
		"amend.unsigned":  unsigned(catalog.KindGovernanceAmend),
		"amend.weekend":   at(catalog.KindGovernanceAmend, saturday),
		"catalog.churn":   often(catalog.KindCatalogRetire, 100),
		"cron.churn":      often(catalog.KindCronAdd, 100),
		"elevate.first":   first(catalog.KindCapabilityElevate),
		"elevate.often":   often(catalog.KindCapabilityElevate, 50),
		"emergency.again": often(catalog.KindChainEmergency, 1),
		"grant.flood":     often(catalog.KindAuthGrant, 10_000),
		"mesh.churn":      often(catalog.KindMeshPeerAdd, 100),
		"power.night":     at(catalog.KindAuthGrant, night),
		"revoke.mass":     often(catalog.KindAuthRevoke, 100),
		"secret.unsigned": unsigned(catalog.KindConfigSecretSet),
		"tool.burst":      often(catalog.KindToolExecute, 10_000),
		"tool.unsigned":   unsigned(catalog.KindToolSigned),
		"workspace.purge": often(catalog.KindWorkspaceDelete, 10_000),
	}
	p := builtIn(t, gates.Production)
	if found := p.CheckRules(); found != nil {
		t.Fatal(found)
	}
	if !cmp.Equal(p.Rules, builtIn(t, gates.Staging).Rules) || len(p.Rules) != len(tests) {
		t.Errorf("%d rules, %d tests", len(p.Rules), len(tests))
	}
	for _, r := range p.Rules {
		for i, e := range tests[r.ID] {
			s := under(p).WithKey("ann-key", "ann")
			e.Workspace, e.Principal = "w", "ann"
			for range e.before {
				s = s.Count("ann", s.Gate(e.Kind), e.Time)
			}
			v := judged(t, s, e.Event)
			fired := slices.IndexFunc(v.Rules, func(o chain.RuleOutcome) bool { return o.ID == r.ID && !o.Failed })
			// amend.delegated never fires, because on_behalf_of is always empty.
			if (fired >= 0) != (i == 0 && r.ID != "amend.delegated") {
				t.Errorf("%s, for %+v: %+v", r.ID, e, v.Rules)
			}
		}
	}
}

// TestRaisingNeverLowersWithRules checks that a higher effect never gets a milder verdict if
// all rules only compare effects with lower limits.
func TestRaisingNeverLowersWithRules(t *testing.T) {
	property.Check(t, func(t *rapid.T) {
		p, err := gates.BuiltIn(rapid.SampledFrom(environments()).Draw(t, "environment"))
		if err != nil {
			t.Fatal(err)
		}
		p.Rules = nil
		for i := range rapid.IntRange(1, 6).Draw(t, "rules") {
			dimensions := gates.Dimensions()
			above := func() string {
				return fmt.Sprintf("%s > %d", rapid.SampledFrom(dimensions[:]).Draw(t, "dimension"), rapid.IntRange(0, 10_000).Draw(t, "limit"))
			}
			p.Rules = append(p.Rules, gates.Rule{
				ID: fmt.Sprint("a.", i), Branch: gates.Judicial, Severity: rapid.SampledFrom(gates.Severities()).Draw(t, "severity"),
				When:   above() + rapid.SampledFrom([]string{" && ", " || "}).Draw(t, "join") + above(),
				Shadow: rapid.Bool().Draw(t, "shadow"),
			})
		}
		s := under(&p)
		var low, high chain.Effect
		for i := range low {
			low[i] = uint16(rapid.IntRange(0, gates.Scale).Draw(t, "low"))
			high[i] = uint16(rapid.IntRange(int(low[i]), gates.Scale).Draw(t, "high"))
		}
		e := gates.Event{Workspace: "w", Kind: catalog.KindToolExecute, Time: noon}
		e.Declared = &low
		before := judged(t, s, e)
		e.Declared = &high
		if after := judged(t, s, e); after.Decision < before.Decision {
			t.Fatalf("%v has %s, %v has %s", low, before.Decision, high, after.Decision)
		}
	})
}

// BenchmarkEvaluateRules measures a verdict with the twenty starter rules.
func BenchmarkEvaluateRules(b *testing.B) {
	s := under(builtIn(b, gates.Production))
	for i := range int64(10_000) {
		s = s.Count(fmt.Sprint("p", i%100), catalog.GateToolExecute, noon+i*minute/100)
	}
	e := gates.Event{Workspace: "w", Kind: catalog.KindToolExecute, Principal: "p7", Time: noon + 101*minute}
	b.ReportAllocs()
	for b.Loop() {
		if v := judged(b, s, e); v.Decision != chain.Permit || len(v.Counts) != 1 {
			b.Fatalf("%+v", v)
		}
	}
}
