package gates_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
)

// proposed returns the leader's objection to an act that needs no approval.
func (a act) proposed(t testing.TB, s gates.State) error {
	t.Helper()
	return after(t, s, a).KeepsHolders(s, a.by, now)
}

// staffed returns a chain with one operator, approver and legislator, and two judges. Each has a
// key and a token that are named after them. nina has neither, nor a role.
func staffed(t *testing.T, env gates.Environment, more ...gates.FirstGrant) gates.State {
	t.Helper()
	grants := append([]gates.FirstGrant{
		{Principal: "olga", Role: gates.Operator}, {Principal: "anna", Role: gates.Approver}, {Principal: "lena", Role: gates.Legislator},
		{Principal: "jane", Role: gates.Judge}, {Principal: "joel", Role: gates.Judge},
	}, more...)
	var keys []gates.FirstKey
	var tokens []gates.FirstToken
	for _, g := range grants {
		keys = append(keys, gates.FirstKey{Principal: g.Principal, PublicKey: hexOf(public(g.Principal))})
		tokens = append(tokens, gates.FirstToken{ID: g.Principal + "token", Principal: g.Principal, Hash: hexOf([32]byte{1})})
	}
	p := builtIn(t, env)
	s, err := gates.NewState(hash).Found(p, texts(t, grants...), texts(t, keys...), texts(t, tokens...))
	if err != nil {
		t.Fatal(err)
	}
	return fold(t, s, "system", catalog.KindGovernanceGenesis, gates.GenesisPayload(p, hash))
}

// TestKeepsHolders checks which acts the leader refuses. All of them fold, since existing chains
// may contain them.
func TestKeepsHolders(t *testing.T) {
	const last, only, most = "is the last", "would be the only", int64(gates.MaxStop)
	s, dev := staffed(t, gates.Production), staffed(t, gates.Development)
	otto := staffed(t, gates.Production, gates.FirstGrant{Principal: "otto", Role: gates.Operator})
	scoped := staffed(t, gates.Production, gates.FirstGrant{Principal: "abel", Role: gates.Approver, Scope: "workspace=prod"})
	jude := staffed(t, gates.Production, gates.FirstGrant{Principal: "jude", Role: gates.Judge})
	both := after(t, staffed(t, gates.Production, gates.FirstGrant{Principal: "otto", Role: gates.Operator}), grant("otto", "olga", gates.Approver, ""), revoke("otto", "otto", gates.Operator, ""))
	lone := after(t, s, revoke("joel", "joel", gates.Judge, ""))
	successor := after(t, s, grant("olga", "nina", gates.Approver, ""), issue("olga", "ninatoken", "nina", 0))
	for _, test := range []struct {
		name  string
		state gates.State
		act   act
		want  string // "" means no error
	}{
		{"the last approver's role", s, revoke("olga", "anna", gates.Approver, ""), last},
		{"the last approver resigns", s, revoke("anna", "anna", gates.Approver, ""), last},
		{"the other approver has a scope", scoped, revoke("olga", "anna", gates.Approver, ""), last},
		{"the successor has no key", successor, revoke("anna", "anna", gates.Approver, ""), "last approver with a registered key"},
		{"the successor has a key", after(t, successor, register("nina", "nina", "nina", "")), revoke("anna", "anna", gates.Approver, ""), ""},
		{"the other approver is the only operator", both, revoke("anna", "anna", gates.Approver, ""), "last approver who can approve"},
		{"a role without a capable holder", after(t, s, end("anna", "annatoken")), revoke("olga", "anna", gates.Approver, ""), ""},

		{"the last operator's token", s, end("olga", "olgatoken"), last},
		{"the last operator's token, without separation", dev, end("olga", "olgatoken"), last},
		{"the last legislator's token", s, end("jane", "lenatoken"), last},
		{"a token is rotated", after(t, s, issue("olga", "olgaother", "olga", 60)), end("olga", "olgatoken"), ""},
		{"the last judge's key", lone, disown("jane", "jane", "jane"), last},
		{"a key is rotated", after(t, lone, register("jane", "jane", "jane2", "jane")), disown("jane", "jane", "jane"), ""},

		{"a suspension without an end", s, suspend("jane", "olga", "", "", 0), last},
		{"a long suspension", s, suspend("jane", "olga", "", "", now+most+1), last},
		{"a suspension from one gate", s, suspend("jane", "lena", "gate=governance.amend", "", 0), last},
		{"a temporary suspension", s, suspend("jane", "olga", "", "", now+most), ""},
		{"a suspension from a gate that no act passes", s, suspend("jane", "olga", "gate=tool.execute", "", 0), ""},
		{"a suspension elsewhere", s, suspend("jane", "olga", "workspace=prod", "", 0), ""},

		{"the other judge is suspended", s, suspend("jane", "joel", "", "", now+int64(time.Hour)), only},
		{"the other judge's token", s, end("jane", "joeltoken"), only},
		{"the other judge's key", s, disown("jane", "joel", "joel"), only},
		{"one of two judges resigns", s, revoke("joel", "joel", gates.Judge, ""), ""},
		{"one of three judges", jude, suspend("jane", "joel", "", "", 0), ""},
		{"the second of three judges", after(t, jude, suspend("jane", "joel", "", "", now+1)), suspend("jane", "jude", "", "", now+1), only},
		{"the other judge, without separation", dev, end("jane", "joeltoken"), ""},
		{"the other operator's token", otto, end("olga", "ottotoken"), only},
		{"the other operator's role", otto, revoke("olga", "otto", gates.Operator, ""), only},
		{"the other operator's token, by a judge", otto, end("jane", "ottotoken"), ""},
		{"the other operator's role, after that", after(t, otto, end("jane", "ottotoken")), revoke("olga", "otto", gates.Operator, ""), ""},
	} {
		err := test.act.proposed(t, test.state)
		if test.want == "" && err != nil || test.want != "" && (!errors.Is(err, gates.ErrLastHolder) || !strings.Contains(err.Error(), test.want)) {
			t.Errorf("%s: %v, want %q", test.name, err, test.want)
		}
	}
	if err := after(t, otto, revoke("olga", "otto", gates.Operator, "")).KeepsHolders(otto, "", now); err != nil {
		t.Errorf("the other operator's role, with approval: %v", err)
	}
}

// TestRulesSpareLastOfBranch checks that a critical rule doesn't suspend a branch's last member.
func TestRulesSpareLastOfBranch(t *testing.T) {
	s := staffed(t, gates.Production)
	v := &chain.Verdict{Gate: catalog.GateToolExecute, Rules: []chain.RuleOutcome{{ID: "r.s", Severity: string(gates.Critical)}}}
	for who, want := range map[string]bool{"olga": true, "jane": true, "lena": false} {
		if _, due := s.Suspends(gates.Event{Workspace: "prod", Principal: who}, v, now); due != want {
			t.Errorf("%s is suspended: %t, want %t", who, due, want)
		}
	}
}

// TestAmendedWithKeys checks that a policy is rejected if nobody with a key could
// approve its amendment.
func TestAmendedWithKeys(t *testing.T) {
	s := founded(t, gates.Development)
	amend := act{by: "lena", kind: catalog.KindGovernanceAmend, payload: s.AmendPayload(builtIn(t, gates.Staging), "")}
	if err := amend.try(t, s); !errors.Is(err, gates.ErrHolders) || !strings.Contains(err.Error(), "currently registered keys") {
		t.Errorf("no legislator has a key: %v", err)
	}
	if err := amend.try(t, after(t, s, register("luis", "luis", "luis", ""))); err != nil {
		t.Errorf("one has: %v", err)
	}
}
