// Package founders chooses a new cluster's first principals, and adds them to its genesis. It writes no
// files. `exonode init` and `exonode dev` use it.
package founders

import (
	"crypto/ed25519"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/exonode/exonode/cmd/exonode/internal/onboarding/credential"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/gates/operations"
)

// Founder is one of a chain's first principals.
type Founder struct {
	Name string
	// Roles include a gates.TeamRole for each team that the policy lists the founder in.
	Roles []gates.Role
	// Scopes are those in which the founder has memberRoles, if Roles lacks them.
	Scopes []gates.Scope
	// SignsIn is set if the founder gets no token and no key, because it signs in with OpenID Connect.
	SignsIn bool
	// Asks is set if the founder is a submitter only in operations.Workspace, to ask for protected operations.
	Asks bool
}

func (f Founder) member() bool {
	return slices.ContainsFunc(f.Roles, func(r gates.Role) bool { return r.Team() != "" })
}

// Has reports whether the founder has a role.
func (f Founder) Has(role gates.Role) bool { return slices.Contains(f.Roles, role) }

// Approves reports whether the founder's approval counts for an item of the protect list.
func (f Founder) Approves(item gates.Protection) bool {
	need := gates.TeamNeed{Teams: item.By}
	return slices.ContainsFunc(f.Roles, need.Admits)
}

// NeedsPeople reports whether a policy can't run in an open cluster, because it has teams or a protect list.
func NeedsPeople(policy *gates.Policy) bool { return len(policy.Protect)+len(policy.Teams) > 0 }

// For returns a cluster's first principals: the named ones, one per role if everyRole is set, and
// those that a policy with teams or a protect list needs besides. Principals that only a team or a sign-in item
// names get no files if they can sign in.
func For(policy *gates.Policy, everyRole bool, named []Founder) []Founder {
	all := slices.Clone(named)
	if everyRole {
		all = append(defaultFounders(policy.Separation), named...)
	}
	if !NeedsPeople(policy) {
		return withJobs(policy, all)
	}
	add := func(name string, roles ...gates.Role) {
		i := slices.IndexFunc(all, func(f Founder) bool { return f.Name == name })
		if i < 0 {
			all = append(all, Founder{Name: name, Roles: roles})
		} else if roles[0].Team() != "" { // a named principal gets no further roles
			all[i].Roles = slices.Concat(all[i].Roles, roles)
		}
	}
	for _, f := range defaultFounders(gates.StaticSeparation) {
		role := f.Roles[0]
		if role != gates.Responder && role != gates.Reader && !slices.ContainsFunc(named, func(n Founder) bool { return n.Has(role) }) {
			add(f.Name, f.Roles...)
		}
	}
	withFiles := len(all)
	for _, t := range policy.Teams {
		for _, name := range t.Members {
			add(name, gates.TeamRole(t.Name))
		}
	}
	for i := withFiles; i < len(all); i++ {
		all[i] = withMemberRoles(policy, all[i])
		all[i].SignsIn = policy.SignsIn(all[i].Name) || slices.ContainsFunc(policy.SignIn, func(in gates.SignIn) bool { return in.Principal == all[i].Name })
	}
	for _, item := range policy.Asking() {
		// An operator who is also an approver doesn't count: in `exonode dev`, it is the usual requester.
		others := func() int {
			return len(slices.DeleteFunc(slices.Clone(all), func(f Founder) bool { return f.Name == "operator" || !f.Approves(item) }))
		}
		for n := 2; item.By == nil && named == nil && others() < item.Approvals; n++ {
			add("approver"+strconv.Itoa(n), gates.Approver, gates.Reader)
		}
	}
	for i, f := range all {
		all[i].Asks = operations.Selected(policy) != nil && f.Has(gates.Operator) && !f.Has(gates.Submitter)
	}
	return withJobs(policy, all)
}

// withJobs adds the principals of sign-in items as submitters. An open cluster stays open.
func withJobs(policy *gates.Policy, all []Founder) []Founder {
	for _, in := range policy.SignIn {
		if in.Principal != "" && len(all) > 0 && !slices.ContainsFunc(all, func(f Founder) bool { return f.Name == in.Principal }) {
			all = append(all, Founder{Name: in.Principal, Roles: []gates.Role{gates.Submitter}, SignsIn: true})
		}
	}
	return all
}

// WithMemberFiles gives all members of teams a token and a key.
func WithMemberFiles(all []Founder) []Founder {
	for i, f := range all {
		all[i].SignsIn = f.SignsIn && !f.member()
	}
	return all
}

// defaultFounders returns a principal for every role, and enough of them for the built-in policies:
// another principal must approve an amendment or a veto. Only the responder declares emergencies, which
// skip approval, so that daily work needs no such right. If the branches are not kept apart, the operator
// has every role: `exonode dev` takes requests without a token for the operator's.
func defaultFounders(separation gates.Separation) []Founder {
	operator := Founder{Name: "operator", Roles: []gates.Role{gates.Operator, gates.Approver, gates.Submitter, gates.Reader, gates.Auditor}}
	if separation == gates.NoSeparation {
		operator.Roles = gates.Roles()
	}
	return []Founder{
		operator,
		{Name: "approver", Roles: []gates.Role{gates.Approver, gates.Reader}},
		{Name: "legislator", Roles: []gates.Role{gates.Legislator, gates.Reader}},
		{Name: "legislator2", Roles: []gates.Role{gates.Legislator, gates.Reader}},
		{Name: "judge", Roles: []gates.Role{gates.Judge, gates.Reader}},
		{Name: "judge2", Roles: []gates.Role{gates.Judge, gates.Reader}},
		{Name: "responder", Roles: []gates.Role{gates.Responder, gates.Submitter, gates.Reader}},
		{Name: "auditor", Roles: []gates.Role{gates.Auditor}},
		{Name: "submitter", Roles: []gates.Role{gates.Submitter, gates.Reader}},
		{Name: "reader", Roles: []gates.Role{gates.Reader}},
	}
}

// Parse reads the values of a flag, each NAME=role,role.
func Parse(flag string, texts []string) ([]Founder, error) {
	var all []Founder
	for _, text := range texts {
		name, list, ok := strings.Cut(text, "=")
		if !ok || !gates.ValidPrincipal(name) {
			return nil, fmt.Errorf("%s %q: want NAME=role,role; a name consists of a-z, 0-9, and . _ - @", flag, text)
		}
		if slices.ContainsFunc(all, func(f Founder) bool { return f.Name == name }) {
			return nil, fmt.Errorf("%s %s is given twice", flag, name)
		}
		f := Founder{Name: name}
		for role := range strings.SplitSeq(list, ",") {
			r, err := gates.ParseRole(strings.TrimSpace(role))
			if err != nil {
				return nil, fmt.Errorf("%s %s: %w", flag, name, err)
			}
			f.Roles = append(f.Roles, r)
		}
		all = append(all, f)
	}
	return all, nil
}

// Credentials are a founder's secrets, not written yet.
type Credentials struct {
	Founder
	Token credential.Token
	Key   ed25519.PrivateKey
}

// AddToGenesis puts principals into a genesis document, each with a token and a key unless it signs in.
func AddToGenesis(g *fsm.Genesis, founders []Founder) ([]Credentials, error) {
	var all []Credentials
	add := func(list *[]json.RawMessage, v any) {
		b, _ := json.Marshal(v) // texts and numbers always marshal
		*list = append(*list, b)
	}
	for _, f := range founders {
		for _, r := range f.Roles {
			if r.Team() == "" { // the policy lists the members
				add(&g.Grants, gates.FirstGrant{Principal: f.Name, Role: r})
			}
		}
		for _, scope := range f.Scopes {
			for _, r := range memberRoles {
				add(&g.Grants, gates.FirstGrant{Principal: f.Name, Role: r, Scope: scope.String()})
			}
		}
		if f.Asks {
			add(&g.Grants, gates.FirstGrant{Principal: f.Name, Role: gates.Submitter, Scope: "workspace=" + operations.Workspace})
		}
		if f.SignsIn {
			all = append(all, Credentials{Founder: f})
			continue
		}
		_, key, err := ed25519.GenerateKey(nil)
		if err != nil {
			return nil, err
		}
		c := Credentials{Founder: f, Token: credential.NewToken(), Key: key}
		add(&g.Keys, gates.FirstKey{Principal: f.Name, PublicKey: credential.Hex(credential.PublicKey(key))})
		add(&g.Tokens, gates.FirstToken{ID: c.Token.ID, Principal: f.Name, Name: "init", Hash: credential.Hex(c.Token.Hash())})
		all = append(all, c)
	}
	return all, nil
}

// RolesOf lists a founder's teams and roles for people.
func RolesOf(f Founder) string {
	var roles, teams []string
	for _, r := range f.Roles {
		if r.Team() != "" {
			teams = append(teams, "team "+r.Team())
		} else {
			roles = append(roles, string(r))
		}
	}
	if all := len(gates.Roles()); len(roles) == all {
		roles = []string{"every role"}
	} else if len(roles) == all-1 && !f.Has(gates.Responder) {
		roles = []string{"every role except " + string(gates.Responder)}
	}
	for _, scope := range f.Scopes {
		roles = append(roles, "submitter and reader of "+scope.String())
	}
	if f.Asks {
		roles = append(roles, "submitter in workspace "+operations.Workspace+" (to ask for protected operations)")
	}
	return strings.Join(append(teams, roles...), ", ")
}
