package client

import (
	"fmt"
	"maps"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chain"
)

// narrowing applies Config.Workspace to selections of entries. In its methods, all is the caller's AllWorkspaces.
type narrowing struct {
	// workspace is Config.Workspace as the caller gave it. If it is "", nothing is narrowed.
	workspace string
}

func errAllAndOne() error {
	return &api.Error{Code: api.BadField, Field: "workspace", Message: "both a workspace and AllWorkspaces are set", Hint: "set only one of them"}
}

// filter adds the configured workspace to a filter, unless the caller has made a choice.
func (n narrowing) filter(f *chain.Filter, all bool) error {
	if all && f.Workspace != "" {
		return errAllAndOne()
	}
	if all || f.Workspace != "" || n.workspace == "" {
		return nil
	}
	if n.workspace != "system" && api.SelectsSystem(f) {
		return &api.Error{
			Code: api.BadField, Field: "workspace",
			Message: fmt.Sprintf("the filter selects entries of the workspace system, but the client's workspace is %q", n.workspace),
			Hint:    "name the workspace system in the filter, or set AllWorkspaces",
		}
	}
	f.Workspace = n.workspace
	return nil
}

// erasure is like filter, for the selection of an erasure. It leaves the caller's map unchanged.
func (n narrowing) erasure(r *api.ErasureRequest) error {
	_, named := r.Selection["workspace"]
	if named && r.AllWorkspaces {
		return errAllAndOne()
	}
	// Nodes refuse an empty selection. With a workspace added, it would erase all of that workspace.
	if named || len(r.Selection) == 0 {
		return nil
	}
	f := chain.Filter{Kind: r.Selection["kind"]}
	f.Verdict, _ = api.ParseVerdict(r.Selection["verdict"]) // the node refuses an unknown one
	if err := n.filter(&f, r.AllWorkspaces); err != nil {
		return err
	}
	if f.Workspace != "" {
		r.Selection = maps.Clone(r.Selection)
		r.Selection["workspace"] = f.Workspace
	}
	return nil
}

// checkHold demands a choice for a legal hold, which must neither shrink in silence nor cover other customers by accident.
// named is set if the hold has a workspace.
func (n narrowing) checkHold(named, all bool) error {
	if named && all {
		return errAllAndOne()
	}
	if named || all || n.workspace == "" {
		return nil
	}
	return &api.Error{
		Code: api.BadField, Field: "workspace",
		Message: fmt.Sprintf("the hold names no workspace, but the client's workspace is %q", n.workspace),
		Hint:    "name the hold's workspace, or set AllWorkspaces",
	}
}
