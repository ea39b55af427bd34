package runout

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/gates"
)

// step takes a step, and checks what it warns of.
func (w *world) step(take func(), want ...string) []Item {
	w.t.Helper()
	before := w.input()
	take()
	items := Consequences(before, w.input())
	w.check(items, want...)
	return items
}

func TestLockOut(t *testing.T) {
	w := newWorld(t)
	w.step(func() { w.rotate(90*day, "ann") })
	// cho can't approve his own request.
	warning := w.step(func() { w.rotate(90*day, "bob") }, "administrators")[0]
	w.says(warning, "locks the administrators out", "2030-04-01")
	w.step(func() { w.rotate(90*day, "cho") }, "approvers auth.suspend")

	w.pass(67 * day)
	w.shows()
	w.pass(day)
	notice := w.shows("administrators")[0] // although nobody has used the tokens
	for _, name := range []string{"ann", "bob", "cho"} {
		w.says(notice, "`exonode token issue "+name+" --ttl 90d --out FILE`")
	}
	w.pass(15 * day)
	w.shows("administrators!")
	rescued := *w
	w.pass(7 * day)
	w.says(w.shows("administrators!")[0], "recovery")

	rescued.step(func() { rescued.issue("ann", 90*day) })
	rescued.shows("administrators!")
	rescued.step(func() { rescued.issue("bob", 90*day) })
	rescued.shows()
}

// With separate people for the branches, a judge can give the only operator a new token, if the other branches agree.
func TestJudgeCanRescueTheOperator(t *testing.T) {
	w := newWorld(t)
	for name, roles := range map[string][]string{"ann": {"approver", "judge"}, "bob": {"operator", "judge"}, "cho": {"operator", "approver"}} {
		for _, role := range roles {
			w.act("ann", catalog.AuthRevoke{Principal: name, Role: role, RevokedBy: "ann"})
		}
	}
	w.act("ann", catalog.AuthGrant{Principal: "eve", Role: "approver", GrantedBy: "ann"})
	w.rotate(90*day, "ann")
	w.pass(89 * day)
	w.says(w.shows("administrators")[0], "only a judge can")
	w.pass(day)
	w.says(w.shows("administrators")[0], "A judge can still help", "`exonode token issue ann --ttl 90d --out FILE`")
	w.revoke(firstToken("bob"))
	w.says(w.shows("administrators!")[0], "recovery")
}

// The healthy side: administrators with tokens of an hour, who replace and revoke them in time.
func TestRotationInTimeIsQuiet(t *testing.T) {
	w := newWorld(t)
	everyone := []string{"ann", "bob", "cho", "eve", "joe"}
	w.rotate(time.Hour, everyone...)
	for range 5 {
		w.pass(44 * time.Minute)
		w.shows()
		for _, old := range w.state.Tokens() {
			if old.Expires != 0 {
				w.step(func() { w.use(w.issue(old.Principal, time.Hour)) })
				w.step(func() { w.revoke(old.ID) })
			}
		}
	}
}

func TestAdministratorsCertificateCounts(t *testing.T) {
	w := newWorld(t)
	for _, name := range []string{"ann", "bob"} {
		id := w.register(name, 0)
		w.uses[id] = Use{Certificate: Period{beginning, beginning.Add(90 * day)}}
		w.revoke(firstToken(name))
	}
	w.pass(85 * day)
	w.says(w.shows("administrators!")[0], "renew the certificate of ann")
}

func TestTeamTooSmall(t *testing.T) {
	key := gates.KeyID(publicKey("eve"))
	for why, take := range map[string]func(*world){
		"eve has no token":                func(w *world) { w.revoke(firstToken("eve")) },
		"eve is suspended":                func(w *world) { w.act("bob", catalog.AuthSuspend{Principal: "eve"}) },
		"eve has no key that can approve": func(w *world) { w.act("bob", catalog.AuthKeyRevoke{Principal: "eve", KeyID: key}) },
	} {
		w := newWorld(t)
		request := &gates.Request{Workspace: "shop", Kind: "refund.issue", Actor: "shop", Expires: beginning.Add(day).UnixNano()}
		if NewRoster(w.state, w.now, "").Stuck(request) {
			t.Error("a request is stuck although the team is whole")
		}
		w.says(w.step(func() { take(w) }, "approvers refund.issue")[0], why, "finance")
		if item := w.shows("approvers refund.issue")[0]; item.Left != 1 || item.Limit != 2 {
			t.Errorf("%s: %d of %d are left", why, item.Left, item.Limit)
		}
		roster := NewRoster(w.state, w.now, "")
		who := roster.Able(request, w.state.Missing(request).Teams[0].Who)
		if !roster.Stuck(request) || !slices.Equal(who, []string{"joe"}) {
			t.Errorf("%s: stuck is %t, and the request names %v", why, roster.Stuck(request), who)
		}
		w.step(func() { w.act("ann", catalog.AuthGrant{Principal: "cho", Role: "team:finance", GrantedBy: "ann"}) })
		w.shows()
	}
}

// A policy with a domain would let almost any name sign in.
const domainPolicy = teamPolicy + `  - {issuer: "https://id.example.com", audience: exonode, domain: example.com}`

func TestLastTokenOfSomeoneWhoMaySignIn(t *testing.T) {
	w := newWorldUnder(t, domainPolicy)
	warning := w.step(func() { w.revoke(firstToken("eve")) }, "approvers refund.issue")[0]
	w.says(warning, "eve has no token", "If eve can sign in, `exonode login`")
}

func TestSessionsCountOnlyWhileThePolicyHasSignIn(t *testing.T) {
	for policy, want := range map[string][]string{domainPolicy: nil, teamPolicy: {"administrators!"}} {
		w := newWorldUnder(t, policy)
		w.rotate(90*day, "ann", "bob", "cho")
		w.pass(89 * day)
		in := w.input()
		for _, name := range []string{"ann", "bob", "cho"} {
			session := gates.Token{ID: name + "session", Principal: name, Name: "sign-in", Sequence: 1, Expires: w.now.Add(-day).UnixNano()}
			in.Tokens = append(slices.Clone(in.Tokens), session)
		}
		w.check(List(in), want...)
	}
}

func TestTeamRunsOut(t *testing.T) {
	w := newWorld(t)
	w.step(func() { w.rotate(90*day, "eve") }, "approvers refund.issue")
	w.shows()
	w.pass(89 * day)
	w.says(w.shows("approvers refund.issue")[0], "`exonode token issue eve --ttl 90d --out FILE`")

	w.act("ann", catalog.AuthGrant{Principal: "cho", Role: "team:finance", GrantedBy: "ann", TTLSecs: 40 * 86400})
	w.shows()
	w.pass(31 * day)
	w.says(w.shows("approvers refund.issue")[0], "`exonode grant add cho finance --for 40d`")
}

func TestShortSuspensionsAreNoAlarm(t *testing.T) {
	w := newWorld(t)
	suspend := func(name string, d time.Duration) func() {
		return func() { w.act("cho", catalog.AuthSuspend{Principal: name, Until: w.now.Add(d).UnixNano()}) }
	}
	w.step(suspend("eve", time.Hour))
	w.step(suspend("ann", 30*day))
	w.step(suspend("bob", 30*day))
	w.step(suspend("eve", 7*day), "approvers refund.issue")
}

func TestNamelessHasNoNames(t *testing.T) {
	w := newWorld(t)
	w.rotate(90*day, "ann", "bob", "cho", "eve")
	w.use(w.issue("shop", 90*day))
	w.use(w.issue("olga", 90*day))
	w.pass(89 * day)
	items := Nameless(w.shows("administrators!", "approvers refund.issue", "token shop", "token olga"))
	w.check(items, "administrators!", "approvers", "token")
	for _, item := range items {
		for _, name := range []string{"ann", "eve", "finance", "refund", "shop", "token0"} {
			if strings.Contains(item.Problem+item.Remedy, name) {
				t.Errorf("%+v names %s", item, name)
			}
		}
	}
	for _, kind := range Kinds() {
		if namelessProblems[kind] == "" {
			t.Errorf("%s has no text without names", kind)
		}
	}
}
