package extracts

import (
	"slices"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/node/nodeapi"
)

// An extract of one workspace is for that workspace's customer, even if an operator exports it. So it leaves out what
// tells about other workspaces. Shares prove expiry in place of such a sweep. Verifiers report a lost payload as unexplained.

// isForCustomer reports whether the extract selects one workspace other than system.
func (x *extraction) isForCustomer() bool {
	workspace := x.search.Filter.Workspace
	return workspace != "" && workspace != catalog.SystemWorkspace
}

// omits reports whether the extract leaves out an explanation.
func (x *extraction) omits(r *chain.Record) (bool, error) {
	if !x.isForCustomer() {
		return false, nil
	}
	e, err := r.Decode()
	if err != nil {
		return false, nodeapi.StoreError(err)
	}
	return tellsOfOthers(&e, x.search.Filter.Workspace)
}

// tellsOfOthers reports whether an explanation may tell about other workspaces than one. The reason of a loss is about
// the whole cluster. A redaction's reason is for one workspace, since package acts keeps any other out of it.
func tellsOfOthers(e *chain.Entry, workspace string) (bool, error) {
	if e.Header.Kind == chain.RedactKind {
		return false, nil
	}
	sweep, err := e.Sweep()
	if sweep == nil {
		return true, err
	}
	return namesOthers(sweep, workspace), nil
}

// namesOthers reports whether a sweep has another workspace's rule, or a hold that isn't limited to this workspace.
func namesOthers(sweep *chain.Sweep, workspace string) bool {
	for _, rule := range sweep.Rules {
		if named, _ := rule.Selects(); named != "" && named != workspace {
			return true
		}
	}
	return slices.ContainsFunc(sweep.Holds, func(h chain.SweepHold) bool { return h.Workspace != workspace })
}
