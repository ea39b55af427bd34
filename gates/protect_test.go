package gates_test

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/gates/facts"
	"github.com/exonode/exonode/gates/policyfile"
)

const (
	teams  = "teams: {sre: [ann, bob], finance: [eve, joe, kim]}\n"
	guards = teams + `protect:
  - {what: app.deploy, by: sre, ttl: 2h}
  - {what: payment.send, if: amount > 1000, approvals: 2, by: finance}
  - {what: "prod/*"}
`
)

func parsed(t testing.TB, document string) *gates.Policy {
	t.Helper()
	p, err := policyfile.Parse([]byte(document))
	if err != nil {
		t.Fatal(err)
	}
	return &p
}

// protected returns a state under a policy. Its members and dan have keys.
func protected(t testing.TB, document string) gates.State {
	t.Helper()
	s := founded(t, gates.Production)
	for _, name := range []string{"ann", "bob", "eve", "joe", "kim", "dan", "luis", "joel"} {
		s = after(t, s, register(name, name, name, ""))
	}
	return after(t, s, enact(s, parsed(t, document)))
}

// submitted returns an event with the facts of a payload.
func submitted(s gates.State, by, what, payload string) gates.Event {
	e := gates.Event{Principal: by, Source: "ci", ID: "1"}
	e.Workspace, e.Kind, _ = strings.Cut(what, "/")
	e.Kind, e.Subject, _ = strings.Cut(e.Kind, " ")
	e.Facts = s.FactsOf(&e, []byte(payload))
	return e
}

// waits opens request 10 for an event.
func waits(t testing.TB, s gates.State, e gates.Event) gates.State {
	t.Helper()
	o := s.Foresee(e)
	if o.Verdict.Decision != chain.Escalate {
		t.Fatalf("%+v", o)
	}
	s, err := s.Fold(gates.Fact{
		Sequence: 10, Time: now, Workspace: "system", Kind: catalog.KindGovernanceEscalate, Principal: e.Principal, Facts: e.Facts,
		Payload: marshal(t, catalog.GovernanceEscalate{
			Gate: o.Verdict.Gate, Workspace: e.Workspace, Source: e.Source, ID: e.ID, Kind: e.Kind, Subject: e.Subject, ExpiresAt: now + int64(o.Needs.TTL),
		}),
	})
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// approvedBy adds approvals of request 10.
func approvedBy(t testing.TB, s gates.State, by ...string) (gates.State, error) {
	t.Helper()
	for _, name := range by {
		r, _ := s.Request(10)
		branch, _ := s.BranchFor(&r, name) // the fold must refuse by itself
		var err error
		if s, err = (decides{by: name, key: name, branch: string(branch), word: gates.Approve, request: 10}).on(t, s); err != nil {
			return s, err
		}
	}
	return s, s.Granted(10)
}

func TestProtectNeeds(t *testing.T) {
	s := protected(t, guards+`  - {what: "refund.*", approvals: 2, by: [sre, finance]}
  - {what: catalog.retire, by: finance}
  - {what: shell.exec, by: sre}
kinds: {db.drop: {risk: high}, db.read: {risk: low}, refund.issue: }
approvals: [{gate: tool.execute, roles: [judge], ttl: 1h}]`)
	s = after(t, s, grant("olga", "nora", gates.Approver, ""))
	for _, test := range []struct{ what, payload, want string }{
		{"dev/app.deploy", ``, "from=sre:1"},
		{"prod/app.deploy", ``, "from=sre:1"},
		{"dev/payment.send", `{"amount":1000}`, ""},
		{"dev/payment.send", `{"amount":1001}`, "from=finance:2"},
		{"dev/payment.send", `{}`, "from=finance:2"},
		{"prod/payment.send", `{"amount":5}`, "from=*:1"},
		{"prod/agent.exit", ``, "from=*:1"},
		{"production/agent.exit", ``, ""},
		{"dev/refund.issue", ``, "from=finance|sre:2"},
		{"dev/db.read", ``, ""},
		{"dev/db.drop", ``, "approvals=1 role=approver"},
		{"dev/shell.exec", ``, "approvals=1 role=judge from=sre:1"},
		{"system/catalog.retire", ``, "from=finance:1"},
		{"system/boot.ready", ``, ""},
		// Acts that give someone a say need the same approvals, however few could give them.
		{"system/auth.grant reader dan", ``, "approvals=1 role=approver"},
		{"system/auth.grant approver dan", ``, "from=*:1"},
		{"system/auth.grant team:finance dan", ``, "from=finance:2"},
		{"system/auth.grant emergency dan", ``, "from=sre:1 from=finance:2"},
		{"system/auth.grant team:sre dan", ``, "from=sre:1 from=finance|sre:2"},
		// A token gives a say only with a key, but it can register the first one.
		{"system/auth.token.issue token eve", ``, "approvals=1 role=approver"},
		{"system/auth.token.issue token nora", ``, "from=*:1"},
	} {
		o := s.Foresee(submitted(s, "olga", test.what, test.payload))
		if got := strings.Join(o.Needs.NeedsText(), " "); got != test.want || o.Refused != "" {
			t.Errorf("%s %s needs %q (%s), want %q", test.what, test.payload, got, o.Refused, test.want)
		}
	}
	if o := s.Foresee(submitted(s, "olga", "prod/app.deploy2", "")); o.Refused != gates.ReasonKindUnknown {
		t.Errorf("a wildcard admits an unknown kind: %+v", o)
	}
	if ttl := s.Foresee(submitted(s, "olga", "prod/app.deploy", "")).Needs.TTL; ttl != 2*time.Hour {
		t.Errorf("ttl %v", ttl)
	}
}

func TestProtectHolds(t *testing.T) {
	for _, separation := range []string{"static", "none"} {
		s := protected(t, guards+"  - {what: payment.send, if: amount > 9000, by: sre}\nseparation: "+separation)
		s = waits(t, s, submitted(s, "eve", "dev/payment.send", `{"amount":9500}`))
		for by, want := range map[string]error{
			"eve": gates.ErrOwnRequest, "anna": gates.ErrNotApprover, "dan": gates.ErrNotApprover, "joe joe": gates.ErrDecidedTwice,
			"joe kim": gates.ErrUnapproved, "joe ann bob": gates.ErrUnapproved, "joe ann kim": nil,
		} {
			if _, err := approvedBy(t, s, strings.Fields(by)...); !errors.Is(err, want) {
				t.Errorf("%s, approved by %s: %v, want %v", separation, by, err, want)
			}
		}
		s, _ = approvedBy(t, s, "joe")
		r, _ := s.Request(10)
		if m := s.Missing(&r); m.Approvals != 1 || len(m.Teams) != 2 || !slices.Equal(m.Teams[0].Who, []string{"kim"}) {
			t.Errorf("the request lacks %+v", m)
		}
	}
}

// TestProtectAmended checks what an amendment does to a pending request.
func TestProtectAmended(t *testing.T) {
	s := protected(t, guards)
	s, _ = approvedBy(t, waits(t, s, submitted(s, "sven", "dev/payment.send", `{"amount":5000,"fee":1}`)), "joe")
	under := func(s gates.State, old, new string) gates.State {
		return after(t, s, enact(s, parsed(t, strings.Replace(guards, old, new, 1))))
	}
	if _, err := approvedBy(t, under(s, "2h", "3h"), "kim"); err != nil {
		t.Errorf("after an unrelated change: %v", err)
	}
	if _, err := approvedBy(t, under(under(s, "joe, ", ""), "2h", "3h"), "kim"); !errors.Is(err, gates.ErrUnapproved) {
		t.Errorf("the approval of a member who left and returned counts: %v", err)
	}
	if _, err := approvedBy(t, under(s, "amount > 1000", "fee > 9"), "anna"); !errors.Is(err, gates.ErrNotApprover) {
		t.Errorf("a fact that the request lacks must count as unknown: %v", err)
	}
	for document, want := range map[string]error{
		strings.Replace(guards, "kim", "kym", 1):                   gates.ErrKeyless,
		strings.Replace(guards, "approvals: 2", "approvals: 4", 1): gates.ErrHolders,
	} {
		if _, err := enact(s, parsed(t, document)).on(t, s); !errors.Is(err, want) {
			t.Errorf("%v, want %v", err, want)
		}
	}
	if _, err := gates.NewState(hash).Found(parsed(t, guards), nil, nil, nil); !errors.Is(err, gates.ErrOpen) {
		t.Errorf("in an open chain: %v", err)
	}
}

// TestApproversCannotBeMade checks the ways in which a few people could act for further approvers.
func TestApproversCannotBeMade(t *testing.T) {
	s := protected(t, "protect: [{what: a.b, approvals: 2}]")
	s = after(t, s, revoke("olga", "abel", gates.Approver, ""))
	if needs := s.Foresee(submitted(s, "olga", "system/auth.grant approver dan", "")).Needs; needs.Describe() != "2 approvals by any approver or team member" {
		t.Errorf("after a revocation, a new approver needs %s", needs.Describe())
	}
	if err := s.Check(catalog.KindAuthGrant, marshal(t, grant("olga", "dan", gates.Approver, "").payload), now); !errors.Is(err, gates.ErrTooFew) {
		t.Errorf("a grant that can never be approved: %v", err)
	}
	s = protected(t, guards)
	for a, want := range map[act]error{
		register("jane", "eve", "other", "jane"): gates.ErrVouched, register("eve", "eve", "other", "jane"): gates.ErrVouched,
		register("jane", "anna", "other", "jane"): gates.ErrVouched,
		register("eve", "eve", "other", "eve"):    nil, register("jane", "dan", "other", "jane"): nil,
	} {
		if _, err := a.on(t, s); !errors.Is(err, want) {
			t.Errorf("%+v: %v, want %v", a, err, want)
		}
	}
}

// TestVouchedKeysApproveNothing checks that a judge gains nothing by vouching before someone joins.
func TestVouchedKeysApproveNothing(t *testing.T) {
	s := after(t, protected(t, guards),
		register("jane", "dan", "spare", "jane"), register("dan", "dan", "heir", "spare"), register("dan", "dan", "next", "dan"), lends("dan", gates.TeamRole("sre"), 0))
	encoded, _ := waits(t, s, submitted(s, "sven", "dev/app.deploy", "")).AppendBinary(nil)
	s, err := gates.DecodeState(encoded, hash)
	if err != nil {
		t.Fatal(err)
	}
	for key, want := range map[string]error{"spare": gates.ErrVouched, "heir": gates.ErrVouched, "dan": nil, "next": nil} {
		if _, err := (decides{by: "dan", key: key, word: gates.Approve, request: 10}).on(t, s); !errors.Is(err, want) {
			t.Errorf("key %s: %v, want %v", key, err, want)
		}
	}
}

func TestTeamKeepsKeys(t *testing.T) {
	all := protected(t, guards)
	all = waits(t, all, submitted(all, "sven", "dev/payment.send", ""))
	two := after(t, all, disown("jane", "eve", "eve"))
	if who := two.Missing(two.Requests()[0]).Teams[0].Who; two.KeepsHolders(all, "jane", now) != nil || !slices.Equal(who, []string{"joe", "kim"}) {
		t.Errorf("with two keys left, %v can approve: %v", who, two.KeepsHolders(all, "jane", now))
	}
	if err := after(t, two, disown("jane", "joe", "joe")).KeepsHolders(two, "jane", now); !errors.Is(err, gates.ErrLastHolder) {
		t.Errorf("with one key left: %v", err)
	}
}

// TestProtectNeverLowers checks that the policy's own approval for all requests also applies to protected ones.
func TestProtectNeverLowers(t *testing.T) {
	s := protected(t, guards+"approvals: [{count: 2, roles: [approver], ttl: 1h, wait: 1m}]")
	needs := s.Foresee(submitted(s, "sven", "dev/app.deploy", "")).Needs
	if got := strings.Join(needs.NeedsText(), " "); got != "approvals=2 role=approver wait=60 from=sre:1" {
		t.Error(got)
	}
}

// TestAmendmentCancelsPermits checks that permits don't outlast a stricter protect list.
func TestAmendmentCancelsPermits(t *testing.T) {
	s := protected(t, guards)
	for i, amount := range []facts.Set{"amount=5", "amount=900", "amount=5000"} {
		var err error
		s, err = s.Fold(gates.Fact{
			Sequence: uint64(20 + i), Time: now, Workspace: "system", Kind: catalog.KindGovernancePermit, Principal: "sven", Facts: amount,
			Subject: gates.PermitSubject("dev", "payment.send", "", ""), Payload: marshal(t, catalog.GovernancePermit{Workspace: "dev", Kind: "payment.send"}),
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	s = after(t, s, enact(s, parsed(t, strings.Replace(guards, "1000", "500", 1))))
	if p := s.Permits(); len(p) != 2 || p[0].Sequence != 20 || p[1].Sequence != 22 {
		t.Errorf("%d permits are left", len(p))
	}
}

func lends(to string, role gates.Role, ttl time.Duration) act {
	a := grant("olga", to, role, "")
	a.payload = catalog.AuthGrant{Principal: to, Role: string(role), GrantedBy: "olga", TTLSecs: int64(ttl.Seconds())}
	return a
}

func TestGrantExpires(t *testing.T) {
	s := after(t, protected(t, guards), lends("dan", gates.TeamRole("finance"), time.Hour))
	s = waits(t, s, submitted(s, "sven", "dev/payment.send", `{"amount":5000}`))
	end := now + int64(time.Hour)
	late := marshal(t, catalog.GovernanceApprove{RequestSeq: 10, Approver: "dan"})
	if err := s.Check(catalog.KindGovernanceApprove, late, end); !errors.Is(err, gates.ErrNotApprover) {
		t.Errorf("the leader takes an approval after the grant's end: %v", err)
	}
	s, _ = approvedBy(t, s, "dan")
	encoded, _ := s.AppendBinary(nil)
	s, err := gates.DecodeState(encoded, hash)
	if again, _ := s.AppendBinary(nil); err != nil || !bytes.Equal(again, encoded) || s.Requests()[0].Facts != "amount=5000" {
		t.Fatalf("the state changed in its encoding: %v", err)
	}
	expire := act{by: "node:n1", kind: catalog.KindGovernanceGrantExpire, payload: catalog.GovernanceGrantExpire{Principal: "dan", GrantSeq: 7}}
	if _, err := expire.on(t, s); err == nil || s.Due().Next != end {
		t.Errorf("before its time: %v, due %+v", err, s.Due())
	}
	if s = passed(t, s, end); len(s.Due().Lapsed) != 1 {
		t.Fatalf("due: %+v", s.Due())
	}
	s = after(t, s, expire)
	if s.Member("dan", "finance") || s.Has("dan", gates.AnyTeam) || !s.Has("kim", gates.AnyTeam) {
		t.Error("dan is still a member, or kim isn't")
	}
	if _, err := approvedBy(t, after(t, s, lends("dan", gates.TeamRole("finance"), 0)), "kim"); !errors.Is(err, gates.ErrUnapproved) {
		t.Errorf("an approval outlasts its grant: %v", err)
	}
	// A temporary operator is no successor.
	s = after(t, s, lends("dan", gates.Operator, time.Hour))
	if _, err := revoke("olga", "olga", gates.Operator, "").on(t, s); !errors.Is(err, gates.ErrLastHolder) {
		t.Errorf("the last permanent operator leaves: %v", err)
	}
}

// BenchmarkProtect shows what a protect list adds to the evaluation of an event that needs no approval.
func BenchmarkProtect(b *testing.B) {
	for _, items := range []int{0, 3, 30, gates.MaxProtections} {
		document := "environment: production\nunknown_kinds: accept\n"
		if items > 0 {
			document += guards
		}
		for i := range items - 3 {
			document += fmt.Sprintf("  - {what: other.kind%d, if: n > 1}\n", i)
		}
		s := protected(b, strings.Replace(document, "payment.send", "tool.execute", 1))
		b.Run(fmt.Sprint(items), func(b *testing.B) {
			for b.Loop() {
				if v, _, err := s.Verdict(submitted(s, "sven", "dev/tool.execute", `{"amount":999.5,"payee":"acme"}`), nil); err != nil || v.Decision != chain.Permit {
					b.Fatal(v, err)
				}
			}
		})
	}
}
