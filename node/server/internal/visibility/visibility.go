// Package visibility decides what a caller may see. Start with Visibility.Sees. The package reads no entry: package guarded
// turns entries into items, and applies these rules to each read.
package visibility

import (
	"cmp"
	"slices"
	"strings"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/gates/about"
)

// Visibility is what a caller may see, by the rights of one moment. Its method Sees decides about every entry,
// request, permit, review and hold, on every route. A request's entry stands for its whole history: a caller who sees
// it also sees the arguments of its call, the decisions about it, and the outcome. The file limited.go applies the same
// rights to what concerns the whole cluster.
type Visibility struct {
	who    string
	rights Rights // nil if the cluster is open
}

// Rights is the part of gates.State that decides what a principal may see.
type Rights interface {
	Has(principal string, role gates.Role) bool
	Holds(principal string, role gates.Role, workspace, kind, source string) bool
	Stopped(principal, workspace, kind string) error
	Curbed(principal string) error
	BranchFor(r *gates.Request, principal string) (gates.Branch, error)
}

// New returns what a principal may see. rights is nil if the cluster is open.
func New(principal string, rights Rights) Visibility {
	return Visibility{who: principal, rights: rights}
}

// Principal returns the caller's name.
func (v Visibility) Principal() string { return v.who }

// Open reports whether the cluster has no principals, so that every caller sees everything.
func (v Visibility) Open() bool { return v.rights == nil }

// Item is something that a caller may or may not see.
type Item struct {
	// Entry is the entry that records the item.
	Entry gates.Scope
	// Event is the event that was denied, waits for approval, is held or was redacted, or that would report a call.
	// Its readers see the item too.
	Event gates.Scope
	// Operation is what a permit or an emergency allows. Its auditors see the item too.
	Operation gates.Scope
	// About is the event that an approval or a hold's entry tells about. It shows the item to no further callers, but
	// a suspension from it hides the item.
	About gates.Scope
	// Owner is the principal who asked for a request, permit or emergency.
	Owner string
	// Request is set for a request. Those who may decide it see it.
	Request *gates.Request
	// Deciders have approved, rejected or vetoed a request. They still see it after it has ended.
	Deciders []string
	// Ended is the key of the event, if the item is the entry of a request that has ended. That entry keeps the event's
	// payload, which the readers of workspace system need only while they can stop it.
	Ended chain.Key
}

// None is the scope of a field of Item that doesn't apply.
var None gates.Scope

// Act returns the scope of an act's entries.
func Act(kind, source string) gates.Scope {
	return gates.Scope{Workspace: catalog.SystemWorkspace, Kind: kind, Source: source}
}

// requestEntry is the scope of the entries that open requests.
var requestEntry = Act(catalog.KindGovernanceEscalate, gates.SourceGovernance)

// RequestItem returns the item of a request.
func RequestItem(r *gates.Request) Item {
	event := about.Event{Workspace: r.Workspace, Source: r.Source, Kind: r.Kind, Subject: r.Subject}
	it := Item{Entry: requestEntry, Event: event.Scope(), Owner: r.Actor, Request: r}
	if event.IsPermit() {
		it.Operation = event.Operation().Scope()
	}
	for _, a := range r.Approvals {
		it.Deciders = append(it.Deciders, a.Principal)
	}
	return it
}

// RequestedItem returns the item of a pending request's entry, which holds the event. A token that can only submit
// doesn't read it back.
func RequestedItem(r *gates.Request) Item {
	it := RequestItem(r)
	it.Owner = ""
	return it
}

// PermitItem returns the item of a permit.
func PermitItem(p *gates.OpenPermit) Item {
	return Item{Entry: Act(catalog.KindGovernancePermit, ""), Operation: gates.Scope{Workspace: p.Workspace, Kind: p.Kind, Source: p.Source}, Owner: p.Principal}
}

// HoldItem returns the item of a legal hold.
func HoldItem(h *gates.Hold) Item {
	return Item{Entry: Act(catalog.KindChainHold, ""), Event: ScopeOf(&chain.Filter{Workspace: h.Workspace, Kind: h.Kind, Source: h.Source})}
}

// Concerns returns the event or operation that an item tells about.
func (it *Item) Concerns() gates.Scope {
	return cmp.Or(it.Operation, it.Event, it.About, it.Entry)
}

// Sees reports whether the caller may see an item.
func (v Visibility) Sees(it Item) bool {
	switch {
	case v.rights == nil, it.Owner == v.who:
		return true
	case v.Stopped(it.Concerns()) != nil:
		return false
	}
	return v.readsEntry(&it) || v.readsEvent(&it) || v.isDecider(&it)
}

// readsEntry reports whether the caller's roles cover the item's entry. If that is a request that has ended, they must
// also cover its event.
func (v Visibility) readsEntry(it *Item) bool {
	if !v.reads(it.Entry) {
		return false
	}
	return it.Ended == chain.Key{} || v.reads(it.Concerns())
}

// readsEvent reports whether the caller's roles cover the operation of an item, or else its event.
func (v Visibility) readsEvent(it *Item) bool {
	if it.Operation != None {
		return v.holds(gates.Auditor, it.Operation)
	}
	return it.Event != None && v.reads(it.Event)
}

// isDecider reports whether the caller has decided the item's request, or may do so.
func (v Visibility) isDecider(it *Item) bool {
	if slices.Contains(it.Deciders, v.who) {
		return true
	}
	return it.Request != nil && v.Decides(it.Request)
}

// NeedsDeciders reports whether the caller may yet see an item, once that says who decided it.
func (v Visibility) NeedsDeciders(it *Item) bool {
	return it.Ended != (chain.Key{}) && it.Deciders == nil && v.reads(it.Entry)
}

func (v Visibility) holds(role gates.Role, s gates.Scope) bool {
	return v.rights.Holds(v.who, role, s.Workspace, s.Kind, s.Source)
}

// reads reports whether a role lets the caller read all entries of a scope. A scope without a workspace
// stands for all workspaces but system.
func (v Visibility) reads(s gates.Scope) bool {
	roles := []gates.Role{gates.Reader, gates.Auditor}
	if s.Workspace == catalog.SystemWorkspace {
		roles = gates.SystemReaders()
	}
	return slices.ContainsFunc(roles, func(role gates.Role) bool { return v.holds(role, s) })
}

// Stopped returns an error if the caller is suspended from a scope.
func (v Visibility) Stopped(s gates.Scope) error {
	if v.rights == nil {
		return nil
	}
	return Suspension(v.rights.Stopped(v.who, s.Workspace, s.Kind))
}

// Decides reports whether the caller may approve or reject a request.
func (v Visibility) Decides(r *gates.Request) bool {
	if v.rights == nil {
		return true
	}
	_, err := v.rights.BranchFor(r, v.who)
	return err == nil
}

// Governs reports whether the caller has a governing role in any scope. It may then list who has which
// role or token, since it may have to manage them.
func (v Visibility) Governs() bool {
	return v.rights == nil || slices.ContainsFunc(gates.SystemReaders(), func(role gates.Role) bool { return v.rights.Has(v.who, role) })
}

// ScopeOf returns the narrowest scope that contains all entries that match a filter.
func ScopeOf(f *chain.Filter) gates.Scope {
	kind := strings.TrimSuffix(f.Kind, ".*")
	if strings.HasSuffix(kind, "*") {
		kind = ""
	}
	return gates.Scope{Workspace: f.Workspace, Kind: kind, Source: f.Source}
}

// Covers reports whether the caller sees every entry that can match a filter. It depends on rights alone,
// so it doesn't tell whether hidden entries exist.
func (v Visibility) Covers(f chain.Filter) bool {
	if v.rights == nil {
		return true
	}
	s := ScopeOf(&f)
	if !v.reads(s) || v.curbed(s.Workspace) {
		return false
	}
	if s.Covers(requestEntry) && !v.reads(None) { // a request that has ended is for the readers of its event
		return false
	}
	// Without a workspace, the filter also selects acts, which take other roles.
	return s.Workspace != "" || v.reads(Act(s.Kind, s.Source)) || !coversActs(s.Kind)
}

// coversActs reports whether the kind of a scope covers that of an act.
func coversActs(kind string) bool {
	return kind == "" || slices.ContainsFunc(gates.Acts(), func(a *gates.Act) bool { return Act(kind, "").Covers(Act(a.Kind, "")) })
}

// Docket reports whether the caller sees all pending requests, permits, reviews and holds.
func (v Visibility) Docket() bool {
	return v.rights == nil || v.reads(Act("", "")) && !v.curbed(catalog.SystemWorkspace)
}

// Refusal returns the error for an entry that the caller may not see.
func (v Visibility) Refusal(it *Item, seq uint64) error {
	if err := v.Stopped(it.Concerns()); err != nil {
		return err
	}
	return &api.Error{
		Code: api.Unauthorized, Message: "you are not allowed to read this entry", Sequence: seq, HasSequence: true,
		Hint: "ask an operator for the reader role on its workspace; workspace system requires auditor",
	}
}

// Suspension converts an error of Barred, Stopped or Curbed to the API's. It keeps nil.
func Suspension(err error) error {
	if err == nil {
		return nil
	}
	return &api.Error{Code: api.Unauthorized, Message: err.Error(), Hint: "ask a judge to lift the suspension"}
}
