package visibility_test

import (
	"testing"

	"google.golang.org/protobuf/proto"

	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/node/server/internal/visibility"
)

// unlimited lists the callers that have an unscoped role, or that may read the policy's entries.
const unlimited = "reader auditor operator approver legislator judge submitter system-auditor curbed-auditor curbed-operator"

func TestTeamsHaveTheScopeOfTheirItems(t *testing.T) {
	const teams = "teams: {ours: [shop-reader], theirs: [judge]}\n"
	for item, everywhere := range map[string]bool{
		"{what: app.deploy, by: ours}":           true,
		"{what: app.deploy, by: [theirs, ours]}": true,
		"{what: app.deploy}":                     true,
		"{what: app.deploy, by: theirs}":         false,
		"{what: shop/app.deploy, by: ours}":      false,
		"{what: app.deploy, deny: never}":        false,
		"{what: chain.redact}":                   false,

		`{what: app.deploy, if: "event.workspace == 'shop'", by: ours}`: false,

		`{what: a.b, if: tenant == 1, by: ours}`:                                           true,
		`{what: a.b, if: tenant == 1, by: ours}, {what: a.b, if: tenant == 2, by: theirs}`: false,
		`{what: a.b, if: tenant == 1, by: ours}, {what: "other/*", by: theirs}`:            false,
	} {
		callers := unlimited
		if everywhere {
			callers += " shop-reader"
		}
		c := newCluster(t, teams+"protect: ["+item+"]")
		c.allows(item, callers, func(v visibility.Visibility) bool { return v.Unlimited(c.State, "the nodes") == nil })
	}
}

// withPrivatePolicy returns a cluster whose policy is hidden from limited callers. Submitters approve amendments.
func withPrivatePolicy(t *testing.T) *cluster {
	c := newCluster(t, "approvals: [{kind: governance.amend, roles: [submitter], ttl: 1d}]")
	next := *c.Policy()
	next.ReadLogging = []string{"shop"} // any amendment makes it private
	c.act(2, "legislator", c.AmendPayload(&next, ""))
	if !c.PolicyIsPrivate() {
		t.Fatal("the policy is not private")
	}
	return c
}

func TestWhoMayReadThePolicy(t *testing.T) {
	c := withPrivatePolicy(t)
	reads := func(v visibility.Visibility) bool { return v.MayReadPolicy(c.State) == nil }
	c.allows("without requests", unlimited, reads)

	c.act(3, "submitter", catalog.GovernanceEscalate{Gate: catalog.GateToolExecute, Workspace: "shop", Kind: "tool.execute", ExpiresAt: 1})
	c.allows("with a request for an event", unlimited, reads)

	c.act(4, "legislator", catalog.GovernanceEscalate{
		Gate: catalog.GateGovernanceAmend, Workspace: catalog.SystemWorkspace, Kind: catalog.KindGovernanceAmend, ExpiresAt: 1,
	})
	c.allows("with a request for an amendment", unlimited+" system-submitter", reads)
}

func TestWhoMayQuoteThePolicy(t *testing.T) {
	c := withPrivatePolicy(t)
	for name, test := range map[string]struct {
		item    visibility.Item
		callers string
	}{
		"a denial":          {visibility.Item{}, ""},
		"an own request":    {visibility.Item{Owner: "shop-reader"}, "shop-reader"},
		"a decided request": {visibility.Item{Deciders: []string{"shop-auditor"}}, "shop-auditor"},
		"a pending request": {visibility.Item{Request: &gates.Request{Workspace: "shop", Kind: "order.refund"}}, "shop-approver"},
	} {
		c.allows(name, unlimited+" "+test.callers, func(v visibility.Visibility) bool { return v.MayQuotePolicy(c.State, test.item) })
	}
}

func TestHidePeople(t *testing.T) {
	grants := func(scopes ...string) (list []*exonodev1.RoleGrant) {
		for _, scope := range scopes {
			list = append(list, &exonodev1.RoleGrant{Scope: scope})
		}
		return list
	}
	// full returns a principal with a token, a key, and suspensions from some scopes.
	full := func(grants []*exonodev1.RoleGrant, teams []string, suspensions ...string) *exonodev1.Principal {
		p := &exonodev1.Principal{Grants: grants, Teams: teams, Tokens: []*exonodev1.Token{{}}, Keys: []*exonodev1.PublicKey{{}}}
		for _, scope := range suspensions {
			p.Suspensions = append(p.Suspensions, &exonodev1.Suspension{Scope: scope})
		}
		return p
	}
	const shop, clinic, gate = "workspace=shop", "workspace=clinic", "gate=tool.execute"
	onlyShop := &exonodev1.Principal{Grants: grants(shop)}
	c := newCluster(t, "")
	for name, test := range map[string]struct{ has, want *exonodev1.Principal }{
		"shop-operator":  {full(grants(shop, clinic), nil, clinic), full(grants(shop, clinic), nil, clinic)},
		"in the shop":    {full(grants(shop), nil, "", gate, shop+" "+gate, clinic), full(grants(shop), nil, "", gate, shop+" "+gate)},
		"in both":        {full(grants(shop, clinic), nil, shop), onlyShop},
		"in a team":      {full(grants(shop), []string{"sre"}, shop), onlyShop},
		"in the clinic":  {full(grants(clinic), nil), nil},
		"everywhere":     {full(grants(""), nil), nil},
		"in a bad scope": {full(grants(shop+" colour=red"), nil), nil},
	} {
		all := map[string]*exonodev1.Principal{name: test.has}
		c.of("shop-operator").HidePeople(all)
		if got := all[name]; !proto.Equal(got, test.want) {
			t.Errorf("%s: got %v, want %v", name, got, test.want)
		}
	}
	all := map[string]*exonodev1.Principal{"bob": full(grants(shop), nil)}
	c.of("shop-reader").HidePeople(all)
	if len(all) > 0 {
		t.Errorf("a reader sees %v", all)
	}
}
