package fsm_test

import (
	"encoding/json"
	"errors"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/gates"
)

// TestTrial checks that differing verdicts are grouped and counted with examples, within the
// bounds, and that a trial still finds entries that don't follow.
func TestTrial(t *testing.T) {
	r, h := begun(t, gates.Production)
	v := r.View()
	r.results(h.batch(1, h.event("plain", "{}"), h.gated(v, "a", 0), h.gated(v, "b", 6_000), h.gated(v, "c", 9_000), h.gated(v, "d", 100),
		h.gated(v, "e", 6_000), h.gated(v, "f", 0), h.gated(v, "g", 0)))
	staging, err := gates.BuiltIn(gates.Staging)
	if err != nil {
		t.Fatal(err)
	}
	warn := staging
	warn.Overrides = []gates.Override{{Kind: "tool.execute", AtLeast: chain.Warn}}
	production, err := gates.BuiltIn(gates.Production)
	if err != nil {
		t.Fatal(err)
	}
	group := func(was, would chain.Decision) fsm.TrialGroup {
		return fsm.TrialGroup{Gate: "tool.execute", Kind: "tool.execute", Was: was, Would: would}
	}
	for name, test := range map[string]struct {
		policy   gates.Policy
		from, to uint64
		want     fsm.TrialReport
	}{
		"the same": {production, 0, 100, fsm.TrialReport{Verdicts: 7}},
		"milder": {staging, 0, 100, fsm.TrialReport{Verdicts: 7, Changes: []fsm.TrialChange{
			{TrialGroup: group(chain.Escalate, chain.Permit), Count: 2, Examples: []uint64{5, 8}},
			{TrialGroup: group(chain.Deny, chain.Escalate), Count: 1, Examples: []uint64{6}, Reasons: []string{"risk>elevate"}},
		}}},
		"warns": {warn, 0, 100, fsm.TrialReport{Verdicts: 7, Changes: []fsm.TrialChange{
			{TrialGroup: group(chain.Permit, chain.Warn), Count: 4, Examples: []uint64{4, 7, 9}, Reasons: []string{"override"}},
			{TrialGroup: group(chain.Escalate, chain.Warn), Count: 2, Examples: []uint64{5, 8}, Reasons: []string{"override"}},
			{TrialGroup: group(chain.Deny, chain.Escalate), Count: 1, Examples: []uint64{6}, Reasons: []string{"risk>elevate"}},
		}}},
		"a part": {staging, 6, 8, fsm.TrialReport{Verdicts: 2, Changes: []fsm.TrialChange{
			{TrialGroup: group(chain.Deny, chain.Escalate), Count: 1, Examples: []uint64{6}, Reasons: []string{"risk>elevate"}},
		}}},
	} {
		t.Run(name, func(t *testing.T) {
			trial := fsm.NewTrial(&test.policy, test.from, test.to)
			list := entries(r)
			for i := range list {
				if err := trial.Check(&list[i]); err != nil {
					t.Fatalf("entry %d: %v", i, err)
				}
			}
			if diff := cmp.Diff(test.want, trial.Report()); diff != "" {
				t.Errorf("report (-want +got):\n%s", diff)
			}
		})
	}
	trial := fsm.NewTrial(&staging, 0, 100)
	list := entries(r)
	list[4].Header.Verdict.Decision = chain.Warn
	for i := range list {
		if err := trial.Check(&list[i]); i == 4 && !errors.Is(err, fsm.ErrReplay) {
			t.Errorf("a forged verdict: %v, want ErrReplay", err)
		} else if i < 4 && err != nil {
			t.Fatal(err)
		}
	}
}

// TestTrialEmergency checks that an event that an emergency let in is compared as one that required
// approval.
func TestTrialEmergency(t *testing.T) {
	r, h := begun(t, gates.Production)
	p := h.urgently(r, "site")
	entry := r.results(h.batch(r.View().Revision(), p))[0].Sequence
	for env, want := range map[gates.Environment][]fsm.TrialChange{
		gates.Production: nil,
		gates.Staging: {{
			TrialGroup: fsm.TrialGroup{Gate: "tool.execute", Kind: "tool.execute", Was: chain.Emergency, Would: chain.Permit},
			Count:      1, Examples: []uint64{entry},
		}},
	} {
		policy, err := gates.BuiltIn(env)
		if err != nil {
			t.Fatal(err)
		}
		trial := fsm.NewTrial(&policy, entry, entry+1)
		for _, e := range entries(r) {
			if err := trial.Check(&e); err != nil {
				t.Fatal(err)
			}
		}
		if diff := cmp.Diff(want, trial.Report().Changes); diff != "" {
			t.Errorf("%v (-want +got):\n%s", env, diff)
		}
	}
}

// TestTrialRefuses checks that a trial lists the clients' events that the other policy would
// refuse, with or without a gate.
func TestTrialRefuses(t *testing.T) {
	r, h := begun(t, gates.Development)
	v := r.View()
	unknown := h.event("unknown", "{}")
	unknown.Kind = "my.deploy"
	r.results(h.batch(1, h.event("plain", "{}"), h.gated(v, "a", 0), unknown, h.gated(v, "b", 0), h.system(v, "s", "agent.exit", "{}")))
	signed, err := gates.BuiltIn(gates.Development)
	if err != nil {
		t.Fatal(err)
	}
	production, err := gates.BuiltIn(gates.Production)
	if err != nil {
		t.Fatal(err)
	}
	signed.Overrides = []gates.Override{{Kind: "agent.exit", Signed: true}, {Kind: "tool.execute", Signed: true}}
	ungated, err := gates.BuiltIn(gates.Development)
	if err != nil {
		t.Fatal(err)
	}
	ungated.Overrides = []gates.Override{{Kind: "my.deploy", AtLeast: chain.Escalate}}
	refused := func(gate, kind string, was chain.Decision, why string, examples ...uint64) fsm.TrialChange {
		return fsm.TrialChange{
			TrialGroup: fsm.TrialGroup{Gate: gate, Kind: kind, Was: was}, Count: uint64(len(examples)), Examples: examples, Reasons: []string{why},
		}
	}
	for name, test := range map[string]struct {
		policy   gates.Policy
		from, to uint64
		want     fsm.TrialReport
	}{
		"unsigned": {signed, 0, 100, fsm.TrialReport{Verdicts: 3, Changes: []fsm.TrialChange{
			refused("tool.execute", "tool.execute", chain.Permit, "unsigned", 4, 6),
			refused("", "agent.exit", 0, "unsigned", 3),
		}}},
		"unknown": {production, 0, 100, fsm.TrialReport{Verdicts: 3, Changes: []fsm.TrialChange{refused("", "my.deploy", 0, "kind-unknown", 5)}}},
		"no gate": {ungated, 0, 100, fsm.TrialReport{Verdicts: 3, Changes: []fsm.TrialChange{refused("", "my.deploy", 0, "no-gate", 5)}}},
		"a part":  {production, 6, 100, fsm.TrialReport{Verdicts: 1}},
	} {
		trial := fsm.NewTrial(&test.policy, test.from, test.to)
		for _, e := range entries(r) {
			if err := trial.Check(&e); err != nil {
				t.Fatal(err)
			}
		}
		if diff := cmp.Diff(test.want, trial.Report()); diff != "" {
			t.Errorf("%s (-want +got):\n%s", name, diff)
		}
	}
}

// TestTrialCounts checks that the other policy's rules see earlier events, even if the policy in
// force counted none.
func TestTrialCounts(t *testing.T) {
	r, h := begun(t, gates.Development)
	v := r.View()
	r.results(h.batch(1, h.gated(v, "a", 0), h.gated(v, "b", 0), h.gated(v, "c", 0), h.gated(v, "d", 0)))
	p, err := gates.BuiltIn(gates.Development)
	if err != nil {
		t.Fatal(err)
	}
	p.Rules = []gates.Rule{{ID: "too.often", Branch: gates.Executive, Severity: gates.Blocking, When: "rate(60) >= 2"}}
	trial := fsm.NewTrial(&p, 5, 100)
	list := entries(r)
	for i := range list {
		if err := trial.Check(&list[i]); err != nil {
			t.Fatalf("entry %d: %v", i, err)
		}
	}
	want := fsm.TrialReport{Verdicts: 2, Changes: []fsm.TrialChange{{
		TrialGroup: fsm.TrialGroup{Gate: "tool.execute", Kind: "tool.execute", Was: chain.Permit, Would: chain.Deny},
		Count:      2, Examples: []uint64{5, 6}, Reasons: []string{"too.often"},
	}}}
	if diff := cmp.Diff(want, trial.Report()); diff != "" {
		t.Errorf("report (-want +got):\n%s", diff)
	}
}

// TestShadowRule checks that a shadow rule is recorded, but decides nothing.
func TestShadowRule(t *testing.T) {
	r, h := begun(t, gates.Development)
	p, err := gates.BuiltIn(gates.Development)
	if err != nil {
		t.Fatal(err)
	}
	p.Rules = []gates.Rule{{ID: "any.tool", Branch: gates.Executive, Severity: gates.Blocking, When: "kind == 'tool.execute'", Shadow: true}}
	payload, err := json.Marshal(r.View().Gates().AmendPayload(&p, ""))
	if err != nil {
		t.Fatal(err)
	}
	r.results(h.batch(1, h.system(r.View(), "amend", catalog.KindGovernanceAmend, string(payload))))
	results := r.results(h.batch(r.View().Revision(), h.gated(r.View(), "a", 0)))
	want := []chain.RuleOutcome{{ID: "any.tool", Severity: "shadow"}}
	if v := r.header(results[0].Sequence).Verdict; v == nil || v.Decision != chain.Permit || !cmp.Equal(v.Rules, want) {
		t.Errorf("%+v: verdict %+v", results[0], v)
	}
	r.verify()
}

// TestShadowTrial checks that the decisions that shadow rules would have changed are counted per
// rule, since the policy came into force.
func TestShadowTrial(t *testing.T) {
	rule := func(id string, s gates.Severity, when string) gates.Rule {
		return gates.Rule{ID: id, Branch: gates.Executive, Severity: s, When: when, Shadow: true}
	}
	r, h := begun(t, gates.Development, rule("all.noted", gates.Advisory, "true"), rule("all.tools", gates.Warning, "kind == 'tool.execute'"),
		rule("too.often", gates.Blocking, "kind == 'tool.execute' && rate(60) >= 2"))
	seal := func(ids ...string) {
		var events []fsm.Proposal
		v := r.View()
		for _, id := range ids {
			events = append(events, h.gated(v, id, 0))
		}
		r.results(h.batch(v.Revision(), events...))
	}
	check := func(from uint64, want fsm.TrialReport, since uint64) {
		t.Helper()
		trial := fsm.NewShadowTrial(from, r.store.Meta().Head.Size)
		for _, e := range entries(r) {
			if err := trial.Check(&e); err != nil {
				t.Fatal(err)
			}
		}
		if diff := cmp.Diff(want, trial.Report()); diff != "" || trial.From != since {
			t.Errorf("from %d, want %d; report (-want +got):\n%s", trial.From, since, diff)
		}
	}
	changes := func(rules []string, would chain.Decision, examples ...uint64) fsm.TrialChange {
		return fsm.TrialChange{
			TrialGroup: fsm.TrialGroup{Gate: "tool.execute", Kind: "tool.execute", Was: chain.Permit, Would: would, Rules: strings.Join(rules, ", ")},
			Count:      uint64(len(examples)), Examples: examples, Reasons: rules,
		}
	}
	warned, denied := []string{"all.tools"}, []string{"all.tools", "too.often"}
	seal("a", "b", "c")
	first := r.store.Meta().Head.Size - 3
	check(0, fsm.TrialReport{Verdicts: 3, Changes: []fsm.TrialChange{changes(warned, chain.Warn, first, first+1), changes(denied, chain.Deny, first+2)}}, 3)
	check(first+1, fsm.TrialReport{Verdicts: 2, Changes: []fsm.TrialChange{changes(warned, chain.Warn, first+1), changes(denied, chain.Deny, first+2)}}, first+1)

	next := *r.View().Gates().Policy()
	next.Rules = next.Rules[1:2]
	payload, err := json.Marshal(r.View().Gates().AmendPayload(&next, ""))
	if err != nil {
		t.Fatal(err)
	}
	amended := r.results(h.batch(r.View().Revision(), h.system(r.View(), "amend", catalog.KindGovernanceAmend, string(payload))))[0].Sequence
	seal("d")
	check(0, fsm.TrialReport{Verdicts: 1, Changes: []fsm.TrialChange{changes(warned, chain.Warn, amended+1)}}, amended+1)
}
