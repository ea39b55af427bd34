package server

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/internal/records/about"
)

// visibility is what a caller may see, by the rights of one moment. Its method sees decides about every entry,
// request, permit, review and hold, on every route. A request's entry stands for its whole history: a caller who sees
// it also sees the arguments of its call, the decisions about it, and the outcome. visibility_limited.go
// applies the same rights to what concerns the whole cluster.
type visibility struct {
	who    string
	rights readRights // nil if the cluster is open
}

// visibilityKey is the context key of a visibility that several reads share.
type visibilityKey struct{}

// visibility returns the visibility that ctx carries, or else the caller's current one.
func (g *guarded) visibility(ctx context.Context) visibility {
	if v, ok := ctx.Value(visibilityKey{}).(visibility); ok {
		return v
	}
	who := callerOf(ctx).Principal
	if g.access.Open() {
		return newVisibility(who, nil)
	}
	return newVisibility(who, g.access.Rights())
}

// readRights is the part of gates.State that decides what a principal may see.
type readRights interface {
	Has(principal string, role gates.Role) bool
	Holds(principal string, role gates.Role, workspace, kind, source string) bool
	Stopped(principal, workspace, kind string) error
	Curbed(principal string) error
	BranchFor(r *gates.Request, principal string) (gates.Branch, error)
}

// newVisibility returns what a principal may see. rights is nil if the cluster is open.
func newVisibility(principal string, rights readRights) visibility {
	return visibility{who: principal, rights: rights}
}

// principal returns the caller's name.
func (v visibility) principal() string { return v.who }

// open reports whether the cluster has no principals, so that every caller sees everything.
func (v visibility) open() bool { return v.rights == nil }

// item is something that a caller may or may not see.
type item struct {
	// entry is the entry that records the item.
	entry gates.Scope
	// event is the event that was denied, waits for approval, is held or was redacted, or that would report a call.
	// Its readers see the item too.
	event gates.Scope
	// operation is what a permit or an emergency allows. Its auditors see the item too.
	operation gates.Scope
	// about is the event that an approval or a hold's entry tells about. It shows the item to no further callers, but
	// a suspension from it hides the item.
	about gates.Scope
	// owner is the principal who asked for a request, permit or emergency.
	owner string
	// request is set for a request. Those who may decide it see it.
	request *gates.Request
	// deciders have approved, rejected or vetoed a request. They still see it after it has ended.
	deciders []string
	// ended is the key of the event, if the item is the entry of a request that has ended. That entry keeps the event's
	// payload, which the readers of workspace system need only while they can stop it.
	ended chain.Key
}

// none is the scope of a field of item that doesn't apply.
var none gates.Scope

// act returns the scope of an act's entries.
func act(kind, source string) gates.Scope {
	return gates.Scope{Workspace: catalog.SystemWorkspace, Kind: kind, Source: source}
}

// requestEntry is the scope of the entries that open requests.
var requestEntry = act(catalog.KindGovernanceEscalate, gates.SourceGovernance)

// requestItem returns the item of a request.
func requestItem(r *gates.Request) item {
	event := about.Event{Workspace: r.Workspace, Source: r.Source, Kind: r.Kind, Subject: r.Subject}
	it := item{entry: requestEntry, event: event.Scope(), owner: r.Actor, request: r}
	if event.IsPermit() {
		it.operation = event.Operation().Scope()
	}
	for _, a := range r.Approvals {
		it.deciders = append(it.deciders, a.Principal)
	}
	return it
}

// requestedItem returns the item of a pending request's entry, which holds the event. A token that can only submit
// doesn't read it back.
func requestedItem(r *gates.Request) item {
	it := requestItem(r)
	it.owner = ""
	return it
}

// permitItem returns the item of a permit.
func permitItem(p *gates.OpenPermit) item {
	return item{entry: act(catalog.KindGovernancePermit, ""), operation: gates.Scope{Workspace: p.Workspace, Kind: p.Kind, Source: p.Source}, owner: p.Principal}
}

// holdItem returns the item of a legal hold.
func holdItem(h *gates.Hold) item {
	return item{entry: act(catalog.KindChainHold, ""), event: scopeOf(&chain.Filter{Workspace: h.Workspace, Kind: h.Kind, Source: h.Source})}
}

// concerns returns the event or operation that an item tells about.
func (it *item) concerns() gates.Scope {
	return cmp.Or(it.operation, it.event, it.about, it.entry)
}

// sees reports whether the caller may see an item.
func (v visibility) sees(it item) bool {
	switch {
	case v.rights == nil, it.owner == v.who:
		return true
	case v.stopped(it.concerns()) != nil:
		return false
	}
	return v.readsEntry(&it) || v.readsEvent(&it) || v.isDecider(&it)
}

// readsEntry reports whether the caller's roles cover the item's entry. If that is a request that has ended, they must
// also cover its event.
func (v visibility) readsEntry(it *item) bool {
	if !v.reads(it.entry) {
		return false
	}
	return it.ended == chain.Key{} || v.reads(it.concerns())
}

// readsEvent reports whether the caller's roles cover the operation of an item, or else its event.
func (v visibility) readsEvent(it *item) bool {
	if it.operation != none {
		return v.holds(gates.Auditor, it.operation)
	}
	return it.event != none && v.reads(it.event)
}

// isDecider reports whether the caller has decided the item's request, or may do so.
func (v visibility) isDecider(it *item) bool {
	if slices.Contains(it.deciders, v.who) {
		return true
	}
	return it.request != nil && v.decides(it.request)
}

// needsDeciders reports whether the caller may yet see an item, once that says who decided it.
func (v visibility) needsDeciders(it *item) bool {
	return it.ended != (chain.Key{}) && it.deciders == nil && v.reads(it.entry)
}

func (v visibility) holds(role gates.Role, s gates.Scope) bool {
	return v.rights.Holds(v.who, role, s.Workspace, s.Kind, s.Source)
}

// reads reports whether a role lets the caller read all entries of a scope. A scope without a workspace
// stands for all workspaces but system.
func (v visibility) reads(s gates.Scope) bool {
	roles := []gates.Role{gates.Reader, gates.Auditor}
	if s.Workspace == catalog.SystemWorkspace {
		roles = gates.SystemReaders()
	}
	return slices.ContainsFunc(roles, func(role gates.Role) bool { return v.holds(role, s) })
}

// stopped returns an error if the caller is suspended from a scope.
func (v visibility) stopped(s gates.Scope) error {
	if v.rights == nil {
		return nil
	}
	return suspension(v.rights.Stopped(v.who, s.Workspace, s.Kind))
}

// decides reports whether the caller may approve or reject a request.
func (v visibility) decides(r *gates.Request) bool {
	if v.rights == nil {
		return true
	}
	_, err := v.rights.BranchFor(r, v.who)
	return err == nil
}

// governs reports whether the caller has a governing role in any scope. It may then list who has which
// role or token, since it may have to manage them.
func (v visibility) governs() bool {
	return v.rights == nil || slices.ContainsFunc(gates.SystemReaders(), func(role gates.Role) bool { return v.rights.Has(v.who, role) })
}

// scopeOf returns the narrowest scope that contains all entries that match a filter.
func scopeOf(f *chain.Filter) gates.Scope {
	kind := strings.TrimSuffix(f.Kind, ".*")
	if strings.HasSuffix(kind, "*") {
		kind = ""
	}
	return gates.Scope{Workspace: f.Workspace, Kind: kind, Source: f.Source}
}

// covers reports whether the caller sees every entry that can match a filter. It depends on rights alone,
// so it doesn't tell whether hidden entries exist.
func (v visibility) covers(f chain.Filter) bool {
	if v.rights == nil {
		return true
	}
	s := scopeOf(&f)
	if !v.reads(s) || v.curbed(s.Workspace) {
		return false
	}
	if s.Covers(requestEntry) && !v.reads(none) { // a request that has ended is for the readers of its event
		return false
	}
	// Without a workspace, the filter also selects acts, which take other roles.
	return s.Workspace != "" || v.reads(act(s.Kind, s.Source)) || !coversActs(s.Kind)
}

// coversActs reports whether the kind of a scope covers that of an act.
func coversActs(kind string) bool {
	return kind == "" || slices.ContainsFunc(gates.Acts(), func(a *gates.Act) bool { return act(kind, "").Covers(act(a.Kind, "")) })
}

// docket reports whether the caller sees all pending requests, permits, reviews and holds.
func (v visibility) docket() bool {
	return v.rights == nil || v.reads(act("", "")) && !v.curbed(catalog.SystemWorkspace)
}
