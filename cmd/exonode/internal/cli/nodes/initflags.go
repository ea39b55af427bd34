package nodes

import (
	"cmp"
	"slices"
	"strings"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/cmd/exonode/internal/onboarding/founders"
	"github.com/exonode/exonode/gates"
)

// joined returns the values of a repeated flag as one list.
func joined(values []string) string { return strings.Join(values, ",") }

// writesPolicy reports whether init writes a policy file, if it knows the people.
func (f *initFlags) writesPolicy() bool {
	return f.policy == "" && f.environment == string(gates.Production)
}

// checkCombination refuses flags of init that are empty, or that would have no effect beside the others.
func (f *initFlags) checkCombination(given func(flag string) bool) error {
	for _, flag := range []struct {
		name   string
		values []string
	}{{"people", f.people}, {"services", f.services}, {"kinds", f.kinds}, {"protect", f.protect}, {"hosts", f.hosts}} {
		if flag.values != nil && len(founders.Words(joined(flag.values))) == 0 { // probably an unset variable
			return cli.Usagef("--%s is empty: give it a value, or omit it", flag.name)
		}
	}
	switch {
	case f.people != nil && (given("principal") || given("principals")):
		return cli.Usagef("name everyone with --people and --services, as in --people ann,bob,eve=auditor, and omit --principal and --principals")
	case f.people == nil && (f.protect != nil || f.services != nil):
		return cli.Usagef("--protect and --services need --people, as in `exonode init --people ann,bob,cho --protect app.deploy`")
	case f.kinds != nil && f.policy != "": // the next amendment from that file would drop them
		return cli.Usagef("with --policy, list the kinds in %s instead of --kinds, as in `kinds: {order.*: {}}`", f.policy)
	case f.protect != nil && !f.writesPolicy():
		return cli.Usagef("--protect is for the policy that init writes for production: with --policy or another environment, put `protect` into a policy file")
	}
	return nil
}

// answers returns a plan with the kinds and the services of the flags. people is nil without --people.
func (f *initFlags) answers() (plan *founders.TeamPlan, people []founders.Founder, err error) {
	plan = new(founders.TeamPlan)
	if plan.Kinds, err = founders.ReadKinds(joined(f.kinds)); err != nil {
		return nil, nil, cli.Usagef("--kinds: %w", err)
	}
	if plan.Services, err = founders.ReadServices(cmp.Or(joined(f.services), founders.Application)); err != nil {
		return nil, nil, cli.Usagef("--services: %w", err)
	}
	if isOpen(joined(f.people)) {
		return nil, nil, cli.Usagef("an open cluster has no people and protects nothing: create it with `exonode init --environment production`")
	}
	if people, err = readPeople(joined(f.people), plan.Services); err != nil {
		return nil, nil, cli.Usagef("--people: %w", err)
	}
	return plan, people, nil
}

// fitPeople lets people have several roles, unless the policy's file forbids that. It returns those who need files: a
// service that the policy lets sign in needs none.
func fitPeople(pr *cli.Printer, path string, policy *gates.Policy, document []byte, people []founders.Founder) ([]founders.Founder, error) {
	if policy.Separation == gates.StaticSeparation && slices.ContainsFunc(people, founders.Founder.IsEqual) {
		if founders.SetsSeparation(document) {
			return nil, cli.Usagef("%s has `separation: static`, so no person can have every role: write `separation: dynamic`, "+
				"or give each person their own roles, as in --people ann=operator,bob=approver,cho=legislator", path)
		}
		policy.Separation = gates.DynamicSeparation
		pr.Note("note: %s: these people have several roles, so the policy gets `separation: dynamic`. Add that line to the file before you amend the policy", path)
	}
	equals := len(slices.DeleteFunc(slices.Clone(people), func(f founders.Founder) bool { return !f.IsEqual() }))
	asksTooMany := func(a gates.Approval) bool { return a.Kind == catalog.KindGovernanceSupersede && a.Count >= equals }
	if equals > 1 && path != "" && slices.ContainsFunc(policy.Approvals, asksTooMany) {
		pr.Note("note: %s: a cluster refuses an amendment that needs more approvers than it has. Before you amend the policy, add this to the file's approvals: %s",
			path, cmp.Or(founders.SupersedeApproval(equals), "a lower count for governance.supersede"))
	}
	signsIn := func(f founders.Founder) bool {
		onlySubmits := !slices.ContainsFunc(f.Roles, func(r gates.Role) bool { return r != gates.Submitter && r != gates.Reader })
		return onlySubmits && slices.ContainsFunc(policy.SignIn, func(in gates.SignIn) bool { return in.Principal == f.Name })
	}
	return slices.DeleteFunc(people, signsIn), nil
}
