package founders

import (
	"fmt"
	"slices"

	"go.yaml.in/yaml/v3"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/gates/policyfile"
)

// This file has the safe settings that init and policy amend give a new policy whose file is silent about them.

// NamesSetting returns a policy file's erasable_names, and whether the file has that line.
func NamesSetting(document []byte) (erasable, set bool) {
	var file struct {
		ErasableNames *bool `yaml:"erasable_names"`
	}
	if yaml.Unmarshal(document, &file) != nil || file.ErasableNames == nil {
		return false, false
	}
	return *file.ErasableNames, true
}

// SetsSeparation reports whether a policy file has the line separation.
func SetsSeparation(document []byte) bool {
	var file struct{ Separation string }
	return yaml.Unmarshal(document, &file) == nil && file.Separation != ""
}

// WithSecondPerson makes erasures and releases of holds wait for approval, unless a policy says otherwise. The note is for
// the user, and "" if nothing has changed. It fails if there is no second person to approve. people is empty for an open
// cluster, where everyone may do everything.
func WithSecondPerson(p *gates.Policy, people []Founder) (_ *gates.Policy, note string, _ error) {
	unguarded := policyfile.UnguardedIn(p)
	if len(unguarded) == 0 || len(people) == 0 || IsTrial(p) {
		return p, "", nil
	}
	optOut := "add this to the policy's overrides: " + unguarded.Overrides("warn")
	if slices.ContainsFunc(unguarded, func(kind string) bool { return lacksApprover(people, kind) }) {
		return nil, "", fmt.Errorf("in production, it takes a second person to %s, but no second person has the role approver: "+
			"appoint one, or to let one person do that alone, %s", unguarded.Actions(), optOut)
	}
	note = fmt.Sprintf("it takes a second person to %s, so the policy gets these overrides: %s. To let one person do that alone, %s",
		unguarded.Actions(), unguarded.Overrides("escalate"), optOut)
	return unguarded.Guard(p), note, nil
}

// lacksApprover reports whether some people may ask for an act, but none of them has another person to approve it.
func lacksApprover(people []Founder, kind string) bool {
	roles := gates.ActOf(catalog.SystemWorkspace, kind).Roles
	asks := func(f Founder) bool { return slices.ContainsFunc(roles, f.Has) }
	canPass := func(asker Founder) bool {
		approves := func(f Founder) bool { return f.Name != asker.Name && f.Has(gates.Approver) }
		return asks(asker) && slices.ContainsFunc(people, approves)
	}
	return slices.ContainsFunc(people, asks) && !slices.ContainsFunc(people, canPass)
}
