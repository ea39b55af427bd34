package gates_test

import (
	"errors"
	"slices"
	"testing"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
)

// TestCriticalRuleSuspends checks that a rule suspends a principal even if others are
// suspended, unless it is the last one of its branch that can still act there.
func TestCriticalRuleSuspends(t *testing.T) {
	v := chain.Verdict{Gate: catalog.GateToolExecute, Rules: []chain.RuleOutcome{{ID: "a.b", Severity: string(gates.Critical)}}}
	e := gates.Event{Workspace: "prod", Kind: catalog.KindToolExecute, Principal: "olga"}
	for scope, want := range map[string]bool{
		"workspace=junk": true, "workspace=prod gate=agent.spawn": true, "gate=agent.spawn": true,
		"": false, "workspace=prod": false, "gate=tool.execute": false, "workspace=prod gate=tool.execute": false,
	} {
		s := founded(t, gates.Production)
		for _, who := range []string{"omar", "anna", "abel"} {
			s = after(t, s, suspend("jane", who, scope, "", now+1))
		}
		x, due := s.Suspends(e, &v, now)
		if due != want {
			t.Errorf("the others of the branch are suspended for %q: suspended %t", scope, due)
		}
		sealed := act{by: "cluster", kind: catalog.KindAuthSuspend, payload: catalog.AuthSuspend{Principal: x.Principal, Scope: x.Scope(), Rule: x.Rule, Until: x.Until}}
		if err := sealed.try(t, s); (err == nil) != due {
			t.Errorf("the others of the branch are suspended for %q: suspended %t, and sealing it: %v", scope, due, err)
		}
		if _, due := passed(t, s, now+1).Suspends(e, &v, now+2); !due {
			t.Errorf("the others' suspensions for %q are over: not suspended", scope)
		}
	}
}

// TestRestoredDecidesAnew checks that an approval doesn't count again when its approver is restored
// or gets a new key. The approver must repeat it.
func TestRestoredDecidesAnew(t *testing.T) {
	s, err := approves("anna", 10).on(t, court(t))
	if err != nil {
		t.Fatal(err)
	}
	for name, test := range map[string]struct {
		then []act
		key  string
	}{
		"suspended": {[]act{suspend("jane", "anna", "", "", 0), restore("jane", "anna", "")}, "anna"},
		"revoked":   {[]act{revoke("olga", "anna", gates.Approver, ""), grant("olga", "anna", gates.Approver, "")}, "anna"},
		"new key":   {[]act{register("anna", "anna", "anna2", "anna"), disown("anna", "anna", "anna")}, "anna2"},
	} {
		s := after(t, s, test.then...)
		if err := s.Granted(10); !errors.Is(err, gates.ErrUnapproved) {
			t.Errorf("%s: the old approval: %v", name, err)
		}
		again := approves("anna", 10)
		again.key = test.key
		if s, err := again.on(t, s); err != nil || s.Granted(10) != nil {
			t.Errorf("%s: approved anew: %v, %v", name, err, s.Granted(10))
		}
	}
	// Nor does it with a policy that was in force when it was given, and is again.
	was, strict := *s.Policy(), *s.Policy()
	strict.Approvals = slices.Clone(was.Approvals)
	strict.Approvals[0].Count = 2
	back := after(t, s, enact(s, &strict), revoke("olga", "anna", gates.Approver, ""), grant("olga", "anna", gates.Approver, ""))
	back = after(t, back, enact(back, &was))
	if err := back.Granted(10); !errors.Is(err, gates.ErrUnapproved) {
		t.Errorf("revoked under another policy: the old approval: %v", err)
	}
	other := after(t, s, suspend("jane", "anna", "workspace=test", "", 0), restore("jane", "anna", "workspace=test"))
	if err := other.Granted(10); err != nil {
		t.Errorf("suspended elsewhere: %v", err)
	}
}
