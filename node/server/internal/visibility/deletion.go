package visibility

import (
	"slices"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
)

// MayListErasures returns an error unless the caller sees all erasures, and all requests for them.
func (v Visibility) MayListErasures() error {
	if v.Docket() {
		return nil
	}
	return &api.Error{
		Code: api.Unauthorized, Message: "you may not read the workspace system, which has the erasures",
		Hint: "ask for the role auditor or operator, without a scope",
	}
}

// HideKinds merges the kinds that the caller may not read into one count.
func (v Visibility) HideKinds(e *api.Erasure) {
	var hidden api.ErasureKind
	e.Kinds = slices.DeleteFunc(e.Kinds, func(k api.ErasureKind) bool {
		shown := v.Covers(chain.Filter{Workspace: k.Workspace, Kind: k.Kind})
		if !shown {
			hidden.Count += k.Count
			hidden.Erased += k.Erased
		}
		return !shown
	})
	if hidden.Count > 0 {
		e.Kinds = append(e.Kinds, hidden)
	}
}

// MayPreview reports whether the caller may propose a change, or could count its payloads anyway. Other callers would
// learn how many events other workspaces have.
func (v Visibility) MayPreview(change api.DeletionRequest) bool {
	switch {
	case v.Covers(chain.Filter{}):
		return true
	case v.rights.Curbed(v.who) != nil:
		return false
	case change.Policy != "":
		return v.holds(gates.Legislator, Act(catalog.KindGovernanceAmend, gates.SourceGovernance))
	case change.Release != "":
		return v.holds(gates.Judge, None)
	}
	return v.holds(gates.Operator, None)
}

// ReadableOffers drops the offers to erase events that the caller may not read. It couldn't take them up.
func (v Visibility) ReadableOffers(offers []api.ErasureOffer) []api.ErasureOffer {
	return slices.DeleteFunc(offers, func(o api.ErasureOffer) bool {
		selection := o.Erasure.Selection
		return selection != nil && !v.Covers(chain.Filter{Workspace: selection["workspace"], Kind: selection["kind"]})
	})
}

// DropHiddenHolds returns a state without the holds that the caller may not see, since counts would reveal them.
func (v Visibility) DropHiddenHolds(state gates.State) gates.State {
	for _, h := range state.LegalHolds() {
		if !v.Sees(HoldItem(&h)) {
			state = state.WithoutHold(h.ID)
		}
	}
	return state
}

// EventTest returns a function that reports whether the caller sees the events of a scope, or nil if it sees all.
func (v Visibility) EventTest() func(gates.Scope) bool {
	if v.rights == nil || v.reads(None) && v.rights.Curbed(v.who) == nil {
		return nil
	}
	const most = 1 << 16 // each event may have its own source
	answers := make(map[gates.Scope]bool)
	return func(scope gates.Scope) bool {
		seen, known := answers[scope]
		if known {
			return seen
		}
		if len(answers) == most {
			clear(answers)
		}
		answers[scope] = v.Sees(Item{Entry: scope})
		return answers[scope]
	}
}
