package auditreport

import (
	"cmp"
	"slices"
	"strings"

	"github.com/exonode/exonode/gates"
)

// A right is one part of a principal's access. Rights are read from the folded state, never from
// payloads, so the report shows every change of access, whichever kind of entry made it.
type right struct {
	principal string
	class     class
	// name is that of a role, or the ID of a token or key. label says what a token is for.
	name, label string
	scope       string
	// inPolicy is set if the policy has the right. offered is set if it takes a sign-in to use it, and
	// principal may then describe a group of people.
	inPolicy, offered bool
	// issuer is the provider through which a member joined a team.
	issuer  string
	expires int64
	// covers is the scope of a role. For a suspension, it has the workspace, and gate has the gate.
	covers  gates.Scope
	gate    string
	vouched bool
}

// class is the type of a right, as the lists call it.
type class string

const (
	role       class = "role" // also the membership of a team
	token      class = "token"
	key        class = "key"
	suspension class = "suspension"
	signIn     class = "sign-in"
)

// compareRights returns 0 if one right replaces the other.
func compareRights(a, b right) int {
	order := cmp.Or(cmp.Compare(a.principal, b.principal), cmp.Compare(a.class, b.class), cmp.Compare(a.name, b.name), cmp.Compare(a.scope, b.scope))
	switch {
	case order != 0 || a.inPolicy == b.inPolicy:
		return order
	case a.inPolicy:
		return -1
	}
	return 1
}

// access returns a right as the lists name it, such as "approver", "team:sre" or "token 3k5ma7qwzx (laptop)".
func (r *right) access() string {
	switch {
	case r.class == role:
		return r.name
	case r.label != "":
		return string(r.class) + " " + r.name + " (" + r.label + ")"
	}
	return join(" ", string(r.class), r.name)
}

// difference has the rights that only one of two states has.
type difference struct{ lost, gained []right }

// differ compares two states.
func differ(before, after gates.State) (d difference) {
	merge(&d, before.Grants(), after.Grants(), compareGrants, grantRight)
	merge(&d, before.Tokens(), after.Tokens(), func(a, b gates.Token) int { return cmp.Compare(a.ID, b.ID) }, tokenRight)
	merge(&d, before.Keys(), after.Keys(), func(a, b gates.Key) int { return cmp.Compare(a.ID, b.ID) }, keyRight)
	merge(&d, before.Suspensions(), after.Suspensions(), compareSuspensions, suspensionRight)
	if before.PolicyHash() != after.PolicyHash() {
		merge(&d, policyRights(before.Policy()), policyRights(after.Policy()), compareRights, func(r right) (right, bool) { return r, true })
	}
	slices.SortFunc(d.lost, compareRights)
	slices.SortFunc(d.gained, compareRights)
	return d
}

// merge adds the differences between two sorted lists. The state never changes a list in place.
func merge[E comparable](d *difference, before, after []E, compare func(a, b E) int, rightOf func(E) (right, bool)) {
	if len(before) == len(after) && (len(before) == 0 || &before[0] == &after[0]) {
		return
	}
	for len(before)+len(after) > 0 {
		list := &after
		into := &d.gained
		switch both := len(before) > 0 && len(after) > 0; {
		case both && before[0] == after[0]:
			before = before[1:]
			after = after[1:]
			continue
		case len(after) == 0 || both && compare(before[0], after[0]) <= 0:
			list = &before
			into = &d.lost
		}
		if r, ok := rightOf((*list)[0]); ok {
			*into = append(*into, r)
		}
		*list = (*list)[1:]
	}
}

func compareGrants(a, b gates.Grant) int {
	return cmp.Or(cmp.Compare(a.Principal, b.Principal), cmp.Compare(a.Role, b.Role),
		cmp.Compare(a.Scope.Workspace, b.Scope.Workspace), cmp.Compare(a.Scope.Kind, b.Scope.Kind), cmp.Compare(a.Scope.Source, b.Scope.Source))
}

func compareSuspensions(a, b gates.Suspension) int {
	return cmp.Or(cmp.Compare(a.Principal, b.Principal), cmp.Compare(a.Workspace, b.Workspace), cmp.Compare(a.Gate, b.Gate))
}

func grantRight(g gates.Grant) (right, bool) {
	r := right{principal: g.Principal, class: role, name: string(g.Role), scope: g.Scope.String(), covers: g.Scope, expires: g.Expires}
	if strings.Contains(g.By, "://") {
		r.issuer = g.By
	}
	return r, true
}

func tokenRight(t gates.Token) (right, bool) {
	return right{principal: t.Principal, class: token, name: t.ID, label: t.Name, expires: t.Expires}, true
}

func keyRight(k gates.Key) (right, bool) {
	return right{principal: k.Principal, class: key, name: k.ID, vouched: k.Vouched}, !k.Revoked
}

func suspensionRight(x gates.Suspension) (right, bool) {
	return right{principal: x.Principal, class: suspension, scope: x.Scope(), covers: gates.Scope{Workspace: x.Workspace}, gate: x.Gate, expires: x.Until}, true
}

// policyRights returns the members that a policy lists, and what it offers to those who sign in, sorted.
func policyRights(p *gates.Policy) (all []right) {
	if p == nil {
		return nil
	}
	for _, t := range p.Teams {
		for _, name := range t.Members {
			all = append(all, right{principal: name, class: role, name: string(gates.TeamRole(t.Name)), inPolicy: true})
		}
	}
	for _, in := range p.SignIn {
		who := cmp.Or(in.Principal, "anyone at "+in.Domain)
		scope := "issuer=" + in.Issuer + " audience=" + in.Audience
		for _, claim := range in.Match {
			scope += " " + claim.Key + "=" + claim.Value
		}
		all = append(all, right{principal: who, class: signIn, scope: scope, inPolicy: true, offered: true})
		for _, t := range in.Teams {
			all = append(all, right{principal: who + " in group " + t.Key, class: role, name: string(gates.TeamRole(t.Value)), scope: scope, inPolicy: true, offered: true})
		}
	}
	slices.SortFunc(all, compareRights)
	return slices.Compact(all)
}
