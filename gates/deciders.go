package gates

import (
	"errors"
	"slices"
)

// errNotNeeded is returned for a principal who may approve a request, but whose approval isn't missing.
var errNotNeeded = errors.New("the request needs no further approval of this role or team")

// approvesOwn reports whether a principal made a request, and therefore must not approve it.
func (s State) approvesOwn(r *Request, principal string) bool {
	return r.Actor == principal && !s.Open() && (s.policy.Separation != NoSeparation || s.needs(r).Teams != nil)
}

// Awaits returns nil if a request lacks an approval that a principal can give. Otherwise, the error
// says why not. It doesn't consider keys.
func (s State) Awaits(r *Request, principal string) error {
	if s.approvesOwn(r, principal) {
		return ErrOwnRequest
	}
	branch, err := s.BranchFor(r, principal)
	if err != nil {
		return err
	}
	if slices.ContainsFunc(r.Approvals, func(a Given) bool { return a.Principal == principal && s.ApprovalCounts(r, &a) }) {
		return ErrDecidedTwice
	}
	m := s.Missing(r)
	inTeam := slices.ContainsFunc(m.Teams, func(t MissingTeam) bool { return slices.Contains(t.Who, principal) })
	if m.any() && (s.Open() || inTeam || branch != "" && len(m.Roles) > 0) {
		return nil
	}
	return errNotNeeded
}

// Deciders returns the principals whose approval a request awaits, sorted.
func (s State) Deciders(r *Request) []string {
	m := s.Missing(r)
	names := s.holders(func(g Grant) bool { return slices.Contains(m.Roles, g.Role) })
	for _, t := range m.Teams {
		names = append(names, t.Who...)
	}
	slices.Sort(names)
	return slices.DeleteFunc(slices.Compact(names), func(name string) bool { return s.Awaits(r, name) != nil })
}
