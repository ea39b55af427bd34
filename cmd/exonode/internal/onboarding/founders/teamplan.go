package founders

import (
	"bytes"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
)

// TeamPlan describes a cluster that a few people run as equals, and that none of them controls alone.
type TeamPlan struct {
	// People are at least two.
	People []string
	// Others are people with roles of their own. Services are applications and CI jobs.
	Others, Services []Founder
	// Kinds are the application's kinds and families, which need no registration.
	Kinds []string
	// Items say what is protected, without By. There may be none.
	Items []gates.Protection
	// SharedToken is set if the people may have a service's token. One approval of its request
	// could then be the requester's own, so it needs two.
	SharedToken bool
	// ErasableNames is the policy's setting.
	ErasableNames bool
}

// Founders gives the people every role except the one that skips approval, and adds the other principals.
func (t *TeamPlan) Founders() (all []Founder) {
	for _, name := range t.People {
		all = append(all, Founder{Name: name, Roles: equalRoles()})
	}
	return slices.Concat(all, t.Others, t.Services)
}

// ServiceNames returns the names of the services.
func (t *TeamPlan) ServiceNames() (names []string) {
	for _, f := range t.Services {
		names = append(names, f.Name)
	}
	return names
}

// Single returns the items that need only one approval.
func (t *TeamPlan) Single() []gates.Protection {
	return slices.DeleteFunc(slices.Clone(t.Items), func(x gates.Protection) bool { return x.Approvals > 1 })
}

// Document returns the policy file.
func (t *TeamPlan) Document() []byte {
	var b bytes.Buffer
	b.WriteString(`# The cluster's first policy. To change it, edit this file and run:
#   exonode policy amend policy.yaml --reason TEXT
# Another person must approve the change, which takes effect a day later.
environment: production
separation: dynamic # people have several roles, but can't approve their own requests
`)
	if t.ErasableNames {
		b.WriteString("erasable_names: true # an event's actor and subject are erased with its payload\n")
	}
	if len(t.Kinds) > 0 {
		b.WriteString("\n# Your kinds of events. The cluster refuses others, unless they are built in or registered.\nkinds:\n")
		for _, kind := range t.Kinds {
			fmt.Fprintf(&b, "  %q: {}\n", kind)
		}
	}
	if len(t.Items) > 0 {
		t.writeProtect(&b)
	} else {
		b.WriteString("\n# No event needs approval. To change that, add a protect list: see docs/govern/APPROVALS.md.\n")
	}
	fmt.Fprintf(&b, `
# Whatever can delete payloads waits for a second person. Placing a legal hold doesn't.
overrides:
  - {kind: %s, at_least: escalate} # redactions, erasures and recorded losses
  - {kind: %s, at_least: escalate} # the release of a legal hold
`, chain.RedactKind, catalog.KindChainRelease)
	if len(t.Items) == 0 {
		fmt.Fprintf(&b, "  - {kind: %s, remove: true} # by default, events of this built-in kind wait too\n", catalog.KindWorkspaceDelete)
	}
	if item := SupersedeApproval(len(t.People)); item != "" {
		fmt.Fprintf(&b, `
# By default, "policy amend --supersede" needs three approvals, which is too many if one of you leaves.
approvals:
  - %s
`, item)
	}
	return b.Bytes()
}

// SupersedeApproval returns the item of a policy's approvals that a number of equals can meet, or "" if they can meet
// the built-in one. A cluster refuses every amendment that asks for more approvers than it has. So the item counts
// neither the requester, nor one person who may leave.
func SupersedeApproval(equals int) string {
	approvers := max(equals-2, 1)
	if approvers >= len(gates.Branches()) {
		return ""
	}
	return fmt.Sprintf("{kind: governance.supersede, count: %d, roles: [legislator], ttl: 7d, wait: 1d}", approvers)
}

// writeProtect writes the team and the protect list.
func (t *TeamPlan) writeProtect(b *bytes.Buffer) {
	names := make([]string, len(t.People))
	for i, name := range t.People {
		names[i] = strconv.Quote(name) // YAML gives some names a meaning, such as null
	}
	fmt.Fprintf(b, `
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
		fmt.Fprintf(b, "  - {what: %q%s, approvals: %d, by: reviewers}\n", what, condition, approvals)
	}
	for _, x := range t.Items {
		item(x.What, x.If, x.Approvals)
	}
	if !t.SharedToken {
		return
	}
	for _, service := range t.ServiceNames() {
		fmt.Fprintf(b, "  # With the token of %s, a reviewer could approve their own request. So it needs two approvals.\n", service)
		for _, x := range t.Single() {
			condition := "event.principal == '" + service + "'"
			if x.If != "" {
				condition += " && (" + x.If + ")"
			}
			item(x.What, condition, 2)
		}
	}
}
