package main

import (
	"slices"
	"strconv"
	"strings"

	"github.com/exonode/exonode/gates"
)

// application is the principal of a teamPlan for applications and CI jobs.
const application = "ci"

// teamPlan describes a cluster that a few people run as equals, and that none of them controls alone.
type teamPlan struct {
	// people are at least two.
	people []string
	// items say what is protected, without By.
	items []gates.Protection
	// sharedToken is set if the people may have the application's token. One approval of its request
	// could then be the requester's own, so it needs two.
	sharedToken bool
}

// founders gives the people every role except the one that skips approval.
func (t *teamPlan) founders() (all []founder) {
	roles := slices.DeleteFunc(gates.Roles(), func(r gates.Role) bool { return r == gates.Responder })
	for _, name := range t.people {
		all = append(all, founder{name: name, roles: roles})
	}
	return append(all, founder{name: application, roles: []gates.Role{gates.Submitter, gates.Reader}})
}

// single returns the items that need only one approval.
func (t *teamPlan) single() []gates.Protection {
	return slices.DeleteFunc(slices.Clone(t.items), func(x gates.Protection) bool { return x.Approvals > 1 })
}

// document returns the policy file.
func (t *teamPlan) document() []byte {
	var p page
	names := make([]string, len(t.people))
	for i, name := range t.people {
		names[i] = strconv.Quote(name) // YAML gives some names a meaning, such as null
	}
	p.printf(`# The cluster's first policy. To change it, edit this file and run:
#   exonode policy amend policy.yaml --reason TEXT
# Another person must approve the change, which takes effect a day later.
environment: production
separation: dynamic # people have several roles, but can't approve their own requests

# The required reviewers.
teams:
  reviewers: [%s]

# What needs approval. If several items match an event, each must be met.
protect:
`, strings.Join(names, ", "))
	item := func(what, condition string, approvals int) {
		if condition != "" {
			condition = ", if: " + strconv.Quote(condition)
		}
		p.printf("  - {what: %q%s, approvals: %d, by: reviewers}\n", what, condition, approvals)
	}
	for _, x := range t.items {
		item(x.What, x.If, x.Approvals)
	}
	if t.sharedToken {
		p.printf("  # With the token of %s, a reviewer could approve their own request. So it needs two approvals.\n", application)
		for _, x := range t.single() {
			condition := "event.principal == '" + application + "'"
			if x.If != "" {
				condition += " && (" + x.If + ")"
			}
			item(x.What, condition, 2)
		}
	}
	if others := len(t.people) - 1; others < len(gates.Branches()) {
		p.printf(`
# By default, "policy amend --supersede" needs three approvals, which is too many for this team.
approvals:
  - {kind: governance.supersede, count: %d, roles: [legislator], ttl: 7d, wait: 1d}
`, others)
	}
	return []byte(p.String())
}
