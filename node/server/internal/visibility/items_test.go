package visibility_test

import (
	"testing"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/node/server/internal/visibility"
)

// systemReaders lists the callers who read workspace system, and aren't suspended.
const systemReaders = "auditor operator approver legislator judge system-auditor "

func TestWhoSeesRequestsAndPermits(t *testing.T) {
	const curbed = "curbed-auditor curbed-operator "
	event := func(workspace string) *gates.Request {
		return &gates.Request{Workspace: workspace, Kind: "order.refund", Source: "till", Actor: "submitter"}
	}
	permit := &gates.Request{
		Workspace: catalog.SystemWorkspace, Kind: catalog.KindGovernancePermit, Actor: "submitter",
		Subject: gates.PermitSubject("shop", "order.refund", "till", ""),
	}
	approved := event("clinic")
	approved.Approvals = []gates.Given{{Principal: "shop-judge"}}
	c := newCluster(t, "")
	for name, test := range map[string]struct {
		item    visibility.Item
		callers string
	}{
		"the shop's request":     {visibility.RequestItem(event("shop")), curbed + "submitter reader shop-reader shop-auditor shop-approver"},
		"the clinic's request":   {visibility.RequestItem(event("clinic")), "submitter reader"},
		"a request's entry":      {visibility.RequestedItem(event("clinic")), "reader"},
		"an approved request":    {visibility.RequestItem(approved), "submitter reader shop-judge"},
		"a request for a permit": {visibility.RequestItem(permit), curbed + "submitter shop-auditor shop-approver"},
		"a permit":               {visibility.PermitItem(&gates.OpenPermit{Workspace: "shop", Kind: "order.refund", Principal: "submitter"}), curbed + "submitter shop-auditor"},
		"an act without events":  {visibility.Item{Entry: visibility.Act(catalog.KindAuthGrant, "")}, curbed},
		"an approval":            {visibility.Item{Entry: visibility.Act(catalog.KindGovernanceApprove, ""), About: gates.Scope{Workspace: "clinic"}}, ""},
	} {
		c.allows(name, systemReaders+test.callers, func(v visibility.Visibility) bool { return v.Sees(test.item) })
	}
}

func TestWhoSeesAllThatAFilterSelects(t *testing.T) {
	c := newCluster(t, "")
	for filter, callers := range map[chain.Filter]string{
		{}:                                     "auditor",
		{Kind: "order.placed"}:                 "reader auditor",
		{Kind: "order.*"}:                      "reader auditor",
		{Kind: "*"}:                            "auditor",
		{Kind: "auth.*"}:                       "auditor",
		{Kind: catalog.KindAuthGrant}:          "auditor",
		{Workspace: "shop"}:                    "reader auditor shop-reader shop-auditor curbed-auditor",
		{Workspace: "clinic"}:                  "reader auditor",
		{Workspace: "system"}:                  "auditor",
		{Workspace: "system", Kind: "auth.*"}:  systemReaders,
		{Kind: catalog.KindGovernanceEscalate}: "auditor",
	} {
		c.allows(filter.Workspace+"/"+filter.Kind, callers, func(v visibility.Visibility) bool { return v.Covers(filter) })
	}
}

func TestWhoGoverns(t *testing.T) {
	const others = "shop-auditor shop-operator shop-approver shop-legislator shop-judge curbed-auditor curbed-operator"
	newCluster(t, "").allows("governs", systemReaders+others, visibility.Visibility.Governs)
}
