package main

import (
	"crypto/ed25519"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/gates"
)

// founder is one of a chain's first principals.
type founder struct {
	name string
	// roles include a gates.TeamRole for each team that the policy lists the founder in.
	roles []gates.Role
	// signsIn is set if the founder gets no token and no key, because it signs in with OpenID Connect.
	signsIn bool
}

func (f founder) member() bool {
	return slices.ContainsFunc(f.roles, func(r gates.Role) bool { return r.Team() != "" })
}

func (f founder) has(role gates.Role) bool { return slices.Contains(f.roles, role) }

// approves reports whether the founder's approval counts for an item of the protect list.
func (f founder) approves(item gates.Protection) bool {
	need := gates.TeamNeed{Teams: item.By}
	return slices.ContainsFunc(f.roles, need.Admits)
}

// needsPeople reports whether a policy can't run in an open cluster, because it has teams or a protect list.
func needsPeople(policy *gates.Policy) bool { return len(policy.Protect)+len(policy.Teams) > 0 }

// foundersFor returns a cluster's first principals: the named ones, one per role if everyRole is set, and
// those that a policy with teams or a protect list needs besides. Principals that only a team or a sign-in item
// names get no files if they can sign in.
func foundersFor(policy *gates.Policy, everyRole bool, named []founder) []founder {
	all := slices.Clone(named)
	if everyRole {
		all = append(defaultFounders(policy.Separation), named...)
	}
	if !needsPeople(policy) {
		return withJobs(policy, all)
	}
	add := func(name string, roles ...gates.Role) {
		i := slices.IndexFunc(all, func(f founder) bool { return f.name == name })
		if i < 0 {
			all = append(all, founder{name: name, roles: roles})
		} else if roles[0].Team() != "" { // a named principal gets no further roles
			all[i].roles = slices.Concat(all[i].roles, roles)
		}
	}
	for _, f := range defaultFounders(gates.StaticSeparation) {
		role := f.roles[0]
		if role != gates.Responder && role != gates.Reader && !slices.ContainsFunc(named, func(n founder) bool { return n.has(role) }) {
			add(f.name, f.roles...)
		}
	}
	withFiles := len(all)
	for _, t := range policy.Teams {
		for _, name := range t.Members {
			add(name, gates.Submitter, gates.Reader)
			add(name, gates.TeamRole(t.Name))
		}
	}
	for i := withFiles; i < len(all); i++ {
		all[i].signsIn = policy.SignsIn(all[i].name) || slices.ContainsFunc(policy.SignIn, func(in gates.SignIn) bool { return in.Principal == all[i].name })
	}
	for _, item := range policy.Protect {
		// An operator who is also an approver doesn't count: in `exonode dev`, it is the usual requester.
		others := func() int {
			return len(slices.DeleteFunc(slices.Clone(all), func(f founder) bool { return f.name == "operator" || !f.approves(item) }))
		}
		for n := 2; item.By == nil && named == nil && others() < item.Approvals; n++ {
			add("approver"+strconv.Itoa(n), gates.Approver, gates.Reader)
		}
	}
	return withJobs(policy, all)
}

// withJobs adds the principals of sign-in items as submitters. An open cluster stays open.
func withJobs(policy *gates.Policy, all []founder) []founder {
	for _, in := range policy.SignIn {
		if in.Principal != "" && len(all) > 0 && !slices.ContainsFunc(all, func(f founder) bool { return f.name == in.Principal }) {
			all = append(all, founder{name: in.Principal, roles: []gates.Role{gates.Submitter}, signsIn: true})
		}
	}
	return all
}

// withMemberFiles gives all members of teams a token and a key.
func withMemberFiles(all []founder) []founder {
	for i, f := range all {
		all[i].signsIn = f.signsIn && !f.member()
	}
	return all
}

// defaultFounders returns a principal for every role, and enough of them for the built-in policies:
// another principal must approve an amendment or a veto. Only the responder declares emergencies, which
// skip approval, so that daily work needs no such right. If the branches are not kept apart, the operator
// has every role: `exonode dev` takes requests without a token for the operator's.
func defaultFounders(separation gates.Separation) []founder {
	operator := founder{name: "operator", roles: []gates.Role{gates.Operator, gates.Approver, gates.Submitter, gates.Reader, gates.Auditor}}
	if separation == gates.NoSeparation {
		operator.roles = gates.Roles()
	}
	return []founder{
		operator,
		{name: "approver", roles: []gates.Role{gates.Approver, gates.Reader}},
		{name: "legislator", roles: []gates.Role{gates.Legislator, gates.Reader}},
		{name: "legislator2", roles: []gates.Role{gates.Legislator, gates.Reader}},
		{name: "judge", roles: []gates.Role{gates.Judge, gates.Reader}},
		{name: "judge2", roles: []gates.Role{gates.Judge, gates.Reader}},
		{name: "responder", roles: []gates.Role{gates.Responder, gates.Submitter, gates.Reader}},
		{name: "auditor", roles: []gates.Role{gates.Auditor}},
		{name: "submitter", roles: []gates.Role{gates.Submitter, gates.Reader}},
		{name: "reader", roles: []gates.Role{gates.Reader}},
	}
}

// parseFounders reads the values of a flag, each NAME=role,role.
func parseFounders(flag string, texts []string) ([]founder, error) {
	var all []founder
	for _, text := range texts {
		name, list, ok := strings.Cut(text, "=")
		if !ok || !gates.ValidPrincipal(name) {
			return nil, usagef("%s %q: want NAME=role,role; a name consists of a-z, 0-9, and . _ - @", flag, text)
		}
		if slices.ContainsFunc(all, func(f founder) bool { return f.name == name }) {
			return nil, usagef("%s %s is given twice", flag, name)
		}
		f := founder{name: name}
		for role := range strings.SplitSeq(list, ",") {
			r, err := gates.ParseRole(strings.TrimSpace(role))
			if err != nil {
				return nil, usagef("%s %s: %w", flag, name, err)
			}
			f.roles = append(f.roles, r)
		}
		all = append(all, f)
	}
	return all, nil
}

// credentials are a founder's secrets, not written yet.
type credentials struct {
	founder
	token newBearer
	key   ed25519.PrivateKey
}

// found puts principals into a genesis document, each with a token and a key unless it signs in.
func found(g *fsm.Genesis, founders []founder) ([]credentials, error) {
	var all []credentials
	add := func(list *[]json.RawMessage, v any) {
		b, _ := json.Marshal(v) // texts and numbers always marshal
		*list = append(*list, b)
	}
	for _, f := range founders {
		for _, r := range f.roles {
			if r.Team() == "" { // the policy lists the members
				add(&g.Grants, gates.FirstGrant{Principal: f.name, Role: r})
			}
		}
		if f.signsIn {
			all = append(all, credentials{founder: f})
			continue
		}
		_, key, err := ed25519.GenerateKey(nil)
		if err != nil {
			return nil, err
		}
		c := credentials{founder: f, token: newToken(), key: key}
		add(&g.Keys, gates.FirstKey{Principal: f.name, PublicKey: publicHex(publicOf(key))})
		add(&g.Tokens, gates.FirstToken{ID: c.token.id, Principal: f.name, Name: "init", Hash: publicHex(c.token.hash())})
		all = append(all, c)
	}
	return all, nil
}

// writeCredentials writes NAME.token and NAME.key for each principal into a new
// directory.
func writeCredentials(dir string, all []credentials) error {
	if err := os.Mkdir(dir, 0o700); err != nil {
		if errors.Is(err, os.ErrExist) {
			return errCredentialsExist(dir)
		}
		return misuse(codeFile, "", err)
	}
	for _, c := range all {
		if c.signsIn {
			continue
		}
		if err := writeSecret(filepath.Join(dir, c.name+".token"), []byte(c.token.text()+"\n")); err != nil {
			return err
		}
		if err := writeKey(filepath.Join(dir, c.name+".key"), c.key); err != nil {
			return err
		}
	}
	return errors.Join(syncDirectory(dir), syncDirectory(filepath.Dir(filepath.Clean(dir))))
}

func errCredentialsExist(dir string) error {
	return failf(codeFile, "use another directory with --credentials", "the directory %s exists already", dir)
}

// rolesOf lists a founder's teams and roles for people.
func rolesOf(f founder) string {
	var roles, teams []string
	for _, r := range f.roles {
		if r.Team() != "" {
			teams = append(teams, "team "+r.Team())
		} else {
			roles = append(roles, string(r))
		}
	}
	if all := len(gates.Roles()); len(roles) == all {
		roles = []string{"every role"}
	} else if len(roles) == all-1 && !f.has(gates.Responder) {
		roles = []string{"every role except " + string(gates.Responder)}
	}
	return strings.Join(append(teams, roles...), ", ")
}
