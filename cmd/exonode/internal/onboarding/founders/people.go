package founders

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/exonode/exonode/gates"
)

// Application is the service that a cluster gets if its founders name none.
const Application = "ci"

// equalRoles returns the roles of a person who runs the cluster: all except the one that skips approval.
func equalRoles() []gates.Role {
	return slices.DeleteFunc(gates.Roles(), func(r gates.Role) bool { return r == gates.Responder })
}

// IsEqual reports whether the founder is one of the people who run the cluster as equals.
func (f Founder) IsEqual() bool {
	return !slices.ContainsFunc(equalRoles(), func(r gates.Role) bool { return !f.Has(r) })
}

// ReadPeople reads a list such as "ann, bob, eve=auditor+reader". A person without roles of their own is an equal.
func ReadPeople(list string) ([]Founder, error) { return readNames(list, equalRoles()) }

// ReadServices is like ReadPeople, but a service without roles of its own may submit and read. The list may be "none".
func ReadServices(list string) ([]Founder, error) {
	if strings.EqualFold(strings.TrimSpace(list), "none") {
		return nil, nil
	}
	return readNames(list, []gates.Role{gates.Submitter, gates.Reader})
}

// Words splits a list at its commas and spaces.
func Words(list string) []string { return strings.Fields(strings.ReplaceAll(list, ",", " ")) }

func readNames(list string, byDefault []gates.Role) (all []Founder, _ error) {
	ownRoles := false // of the previous name
	for _, word := range Words(strings.ToLower(list)) {
		if _, err := gates.ParseRole(word); err == nil && ownRoles {
			return nil, fmt.Errorf("%s is a role: join roles with +, as in eve=auditor+reader", word)
		}
		var name, roles string
		name, roles, ownRoles = strings.Cut(word, "=")
		if err := gates.CheckMember(name); err != nil {
			return nil, err
		}
		if name == "and" {
			return nil, errors.New("separate the names with spaces or commas only")
		}
		if Find(all, name) >= 0 {
			return nil, fmt.Errorf("%s is named twice", name)
		}
		f := Founder{Name: name, Roles: byDefault}
		if ownRoles {
			var err error
			if f.Roles, err = readRoles(roles); err != nil {
				return nil, fmt.Errorf("%s: %w", name, err)
			}
		}
		all = append(all, f)
	}
	return all, nil
}

func readRoles(list string) (roles []gates.Role, _ error) {
	for text := range strings.SplitSeq(list, "+") {
		role, err := gates.ParseRole(text)
		if err != nil {
			return nil, err
		}
		if !slices.Contains(roles, role) {
			roles = append(roles, role)
		}
	}
	return roles, nil
}

// Find returns the index of the founder with a name, or -1.
func Find(all []Founder, name string) int {
	return slices.IndexFunc(all, func(f Founder) bool { return f.Name == name })
}
