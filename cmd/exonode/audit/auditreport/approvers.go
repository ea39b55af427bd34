package auditreport

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/gates"
)

// approvers follows who can approve what. It compares the policy with each principal's rights, since
// package gates only answers that question for one request. TestApprovers checks that they agree.
type approvers struct {
	duties []duty               // of the policy in force
	powers map[string][]*tenure // by principal
	// had has everyone with a power in the period. The text names them at the end of the period, and is "" if
	// the power didn't last.
	had map[matter]map[string]string
	// descriptions has the latest description of each matter. A new wording doesn't change who may approve.
	descriptions map[matter]string
}

// matter is a type of request, and what it needs, in words.
type matter struct {
	rank                   int // in the summary
	what, condition, needs string
}

// duty is a part of the policy that says who approves a matter.
type duty struct {
	matter
	description string
	// workspace, kinds and gate select requests. "" selects all, and kinds may end with ".*".
	workspace, kinds, gate string
	// team is set for an item of the protect list. Otherwise, one of the roles is needed.
	team  *gates.TeamNeed
	roles []gates.Role
}

// power is a principal's say in a matter. limits says what stands in its way, including suspended.
type power struct {
	matter
	through, limits, suspended string
}

type tenure struct {
	power
	since moment
}

// dutiesOf returns the duties of the policy in force.
func dutiesOf(s gates.State) (all []duty) {
	p := s.Policy()
	for _, x := range p.Asking() {
		workspace, kinds := x.Selects()
		needs := fmt.Sprintf("%d of %s", x.Approvals, cmp.Or(prefixed("team ", strings.Join(x.By, " or ")), "any team or role approver"))
		all = append(all, duty{matter: matter{0, x.What, x.If, needs}, description: x.Description, workspace: workspace, kinds: strings.TrimPrefix(kinds, "*"), team: &gates.TeamNeed{Teams: x.By}})
	}
	for _, a := range p.Approvals {
		if what := join("", prefixed("gate ", a.Gate), join("/", a.Workspace, a.Kind)); what != "" {
			if catalog.Reserved(a.Kind) {
				a.Workspace = catalog.SystemWorkspace
			}
			all = append(all, duty{matter: matter{1, what, "", needsOf(a.Needs)}, workspace: a.Workspace, kinds: a.Kind, gate: a.Gate, roles: a.Roles})
		}
	}
	for i, d := range all {
		if d.kinds != "" && !strings.HasSuffix(d.kinds, "*") { // a single kind has a single gate
			all[i].gate = s.GateIn(d.workspace, d.kinds)
		}
	}
	other := p.NeedsOf("", "", "")
	all = append(all, duty{matter: matter{2, "any other request", "", needsOf(other)}, roles: other.Roles})
	if p.Separation == "" || p.Separation == gates.NoSeparation {
		return all
	}
	for _, b := range gates.Branches() {
		roles := slices.DeleteFunc(gates.Roles(), func(r gates.Role) bool { return r.Branch() != b })
		what := fmt.Sprintf("changes that concern the %s branch, such as its roles and tokens", b)
		all = append(all, duty{matter: matter{3, what, "", needsOf(gates.Needs{Count: 1, Roles: roles})}, workspace: catalog.SystemWorkspace, roles: roles})
	}
	return all
}

func needsOf(n gates.Needs) string {
	return join(", ", fmt.Sprintf("%d of role %s", n.Count, joinAll(n.Roles, " or ")), prefixed("from each of the branches ", joinAll(n.Branches, ", ")))
}

func joinAll[T ~string](names []T, separator string) (all string) {
	for _, name := range names {
		all = join(separator, all, string(name))
	}
	return all
}

// overlap reports whether two parts of scopes select something in common. "" selects everything.
func overlap(a, b string) bool { return a == "" || b == "" || a == b }

// admits reports whether a role gives a say in some of a duty's requests.
func (d *duty) admits(r *right) bool {
	name := gates.Role(r.name)
	if r.class != role || !slices.Contains(d.roles, name) && (d.team == nil || !d.team.Admits(name)) {
		return false
	}
	family, isFamily := strings.CutSuffix(d.kinds, ".*")
	wanted := gates.Scope{Kind: family}
	has := gates.Scope{Kind: r.covers.Kind}
	return overlap(d.workspace, r.covers.Workspace) && (family == "" || has.Covers(wanted) || isFamily && wanted.Covers(has))
}

// powersOf returns what a principal with some rights can approve.
func (r *review) powersOf(held []*holding) (all []power) {
	var roles, suspensions []*holding
	var calls, signs, signsProtected bool
	for _, h := range held {
		switch h.class {
		case role:
			roles = append(roles, h)
			calls = calls || r.state.Policy().SignsIn(h.principal)
		case suspension:
			suspensions = append(suspensions, h)
		case token, signIn:
			calls = true
		case key:
			signs = true
			signsProtected = signsProtected || !h.vouched
		}
	}
	for i := range r.duties {
		d := &r.duties[i]
		suspended, barred := d.suspended(suspensions)
		for _, h := range roles {
			if barred || !d.admits(&h.right) {
				continue
			}
			p := power{d.matter, h.name + prefixed(", by sign-in at ", h.issuer), "after a sign-in with " + h.scope, suspended}
			if !h.offered {
				p.limits = join("; ", prefixed("only for ", h.scope), suspended,
					unless(calls, "has no valid token"), unless(signsProtected || signs && d.team == nil, "must register a signing key first"))
			}
			if !slices.Contains(all, p) {
				all = append(all, p)
			}
		}
	}
	return all
}

func unless(condition bool, text string) string {
	if condition {
		return ""
	}
	return text
}

// suspended says how suspensions limit a say in a duty, or that they leave none.
func (d *duty) suspended(suspensions []*holding) (limits string, barred bool) {
	for _, x := range suspensions {
		if workspace := x.covers.Workspace; (workspace == "" || workspace == d.workspace) && (x.gate == "" || x.gate == d.gate) {
			return "", true
		} else if overlap(workspace, d.workspace) && overlap(x.gate, d.gate) {
			limits = join("; ", limits, "suspended from "+x.scope)
		}
	}
	return limits, false
}

func (a *approvers) setDuties(duties []duty) {
	a.duties = duties
	if a.descriptions == nil {
		a.descriptions = make(map[matter]string)
	}
	for _, d := range duties {
		a.descriptions[d.matter] = d.description
	}
}

// reviewApprovers updates the powers of those whose rights changed. If the rules changed, amended says
// how, and it updates all.
func (c *collector) reviewApprovers(changes []accessChange, amended string, now moment) {
	r := c.review
	if r.state.Policy() == nil || len(changes) == 0 && amended == "" {
		return
	}
	why := make(map[string]string) // by principal
	for i := range changes {
		why[changes[i].principal] = join("; ", why[changes[i].principal], changes[i].String())
	}
	if amended != "" {
		r.setDuties(dutiesOf(r.state))
		for principal := range r.held {
			why[principal] = cmp.Or(why[principal], amended)
		}
	}
	for _, principal := range sorted(why) {
		fresh := r.powersOf(r.held[principal])
		kept := slices.DeleteFunc(r.powers[principal], func(t *tenure) bool {
			i := slices.Index(fresh, t.power)
			if i >= 0 {
				fresh = slices.Delete(fresh, i, i+1)
			} else if now.listed {
				c.listTenure(principal, t, now, why[principal])
			}
			return i < 0
		})
		for _, p := range fresh {
			kept = append(kept, &tenure{p, now})
		}
		r.powers[principal] = kept
		if len(kept) == 0 {
			delete(r.powers, principal)
		}
	}
}

// approversEnd lists the powers that last beyond the period.
func (c *collector) approversEnd() {
	for _, principal := range sorted(c.review.powers) {
		for _, t := range c.review.powers[principal] {
			c.listTenure(principal, t, moment{}, "")
		}
	}
}

func (c *collector) listTenure(principal string, t *tenure, until moment, why string) {
	c.lists.add(listApprovers, principal, t.what, t.condition, t.needs, t.through, t.limits, stamp(t.since.time), stamp(until.time), why, t.since.entry, until.entry)
	had := c.review.had
	if had[t.matter] == nil {
		had[t.matter] = make(map[string]string)
	}
	name := principal
	if t.suspended != "" {
		name += " (" + t.suspended + ")"
	}
	had[t.matter][principal] = unless(until != moment{}, name) // the powers that last come last
}

// Approval says who could approve a type of request in the period.
type Approval struct {
	What      string `json:"what"`
	Condition string `json:"condition,omitempty"`
	Needs     string `json:"needs"`
	// AtEnd could approve when the period ended, and Earlier only before that. A suspension from some of the
	// requests follows the name. A long list ends with a text such as "and 12 more".
	AtEnd   []string `json:"at_end,omitempty"`
	Earlier []string `json:"earlier,omitempty"`
	// Description is what the policy calls the item. Only Condition says which requests it holds.
	Description string `json:"description,omitempty"`
}

// approvals returns the summary of approvers.csv. It includes duties without an eligible approver.
func (a *approvers) approvals() []Approval {
	for _, d := range a.duties {
		if a.had[d.matter] == nil {
			a.had[d.matter] = nil
		}
	}
	all := []Approval{}
	for _, m := range slices.SortedFunc(maps.Keys(a.had), func(a, b matter) int {
		return cmp.Or(a.rank-b.rank, cmp.Compare(a.what, b.what), cmp.Compare(a.condition, b.condition), cmp.Compare(a.needs, b.needs))
	}) {
		people := make(map[bool][]string)
		for _, principal := range sorted(a.had[m]) {
			name := a.had[m][principal]
			people[name != ""] = append(people[name != ""], cmp.Or(name, principal))
		}
		all = append(all, Approval{m.what, m.condition, m.needs, firstOf(people[true]), firstOf(people[false]), a.descriptions[m]})
	}
	return all
}

func firstOf(names []string) []string {
	if len(names) <= maxShown {
		return names
	}
	return append(names[:maxShown], fmt.Sprintf("and %d more", len(names)-maxShown))
}
