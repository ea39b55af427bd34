package visibility

import (
	"slices"
	"strings"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
)

// This file lists the grants and suspensions behind a visibility, so that a stream can tell when they shrink.

// listedRights are Rights that can list their grounds, as gates.State can. With other Rights, a stream
// only notices that it no longer covers its filter.
type listedRights interface {
	Grants() []gates.Grant
	Suspensions() []gates.Suspension
}

// The words of WatchResponse.rights, besides roles.
const (
	allRights = "all"
	suspended = "suspended"
)

// touches reports whether a grant or suspension in one workspace matters to the entries of another.
// "" stands for all workspaces. Entries in system tell about all others.
func touches(of, workspace string) bool {
	return of == "" || workspace == "" || workspace == of || workspace == catalog.SystemWorkspace
}

// suspensions returns the caller's suspensions that matter to a workspace.
func (v Visibility) suspensions(workspace string) (list []string) {
	if v.rights.Curbed(v.who) == nil {
		return nil
	}
	listed, ok := v.rights.(listedRights)
	if !ok {
		return []string{suspended}
	}
	for _, x := range listed.Suspensions() {
		if x.Principal == v.who && touches(x.Workspace, workspace) {
			list = append(list, strings.TrimSpace(suspended+" "+x.Scope()))
		}
	}
	return list
}

func (v Visibility) curbed(workspace string) bool { return v.suspensions(workspace) != nil }

// Grants returns the caller's grants that let it read entries, and that matter to a workspace.
func (v Visibility) Grants(workspace string) (list []gates.Grant) {
	listed, ok := v.rights.(listedRights)
	if !ok {
		return nil
	}
	for _, g := range listed.Grants() {
		if g.Principal == v.who && touches(g.Scope.Workspace, workspace) && v.readsAs(g.Role, g.Scope) {
			list = append(list, g)
		}
	}
	return list
}

// readsAs reports whether the caller reads all entries that a role in a scope would let it read.
func (v Visibility) readsAs(role gates.Role, s gates.Scope) bool {
	if role == gates.Reader || role == gates.Auditor {
		return v.holds(role, s) || v.holds(gates.Auditor, s)
	}
	acts := Act(s.Kind, s.Source)
	return slices.Contains(gates.SystemReaders(), role) && s.Covers(acts) && v.reads(acts)
}

// Describe returns the caller's rights to the entries that match a filter, for WatchResponse.rights.
func (v Visibility) Describe(f chain.Filter) []string {
	if v.Covers(f) {
		return []string{allRights}
	}
	list := v.suspensions(f.Workspace)
	for _, g := range v.Grants(f.Workspace) {
		list = append(list, strings.TrimSpace(string(g.Role)+" "+g.Scope.String()))
	}
	return list
}

// Shrunk returns an error if the caller may see less of a filter's entries than when Describe returned before.
func (v Visibility) Shrunk(before []string, f chain.Filter) error {
	if len(before) == 0 || v.Covers(f) {
		return nil
	}
	lost := slices.ContainsFunc(v.suspensions(f.Workspace), func(x string) bool { return !slices.Contains(before, x) })
	for _, right := range before {
		role, text, _ := strings.Cut(right, " ")
		scope, err := gates.ParseScope(text)
		lost = lost || role != suspended && (err != nil || !v.readsAs(gates.Role(role), scope))
	}
	if !lost {
		return nil
	}
	message := v.who + " has lost the right to read some of these entries, so the stream would skip them"
	if err := v.rights.Curbed(v.who); err != nil {
		message += ": " + err.Error()
	}
	return &api.Error{
		Code: api.Unauthorized, Field: "rights", Message: message,
		Hint: "get the rights back and resume, or start a new stream without these entries; `exonode principal show` lists your roles",
	}
}

// Workspaces returns those in which the caller may see entries, or nil if it can't list them.
func (v Visibility) Workspaces() []string {
	listed, ok := v.rights.(listedRights)
	if !ok {
		return nil
	}
	list := []string{catalog.SystemWorkspace}
	for _, g := range listed.Grants() {
		if g.Principal == v.who {
			list = append(list, g.Scope.Workspace)
		}
	}
	slices.Sort(list)
	if list[0] == "" {
		return nil
	}
	return slices.Compact(list)
}
