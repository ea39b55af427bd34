package extracts

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"slices"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/entryjson"
	"github.com/exonode/exonode/chain/extract"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/node/server/internal/visibility"
)

// completeToHeader says up to when a complete extract reaches.
const completeToHeader = "Exonode-Complete-To"

// unprovable returns the error for a selection that tallies can't prove complete, or nil.
func (x *extraction) unprovable(v visibility.Visibility, ranged bool) error {
	f := &x.search.Filter
	refuse := func(code api.Code, what, hint string) error {
		return &api.Error{Code: code, Message: what + " can't be proven complete", Hint: hint + ", or ask for an ordinary extract"}
	}
	const only = "select only a workspace, and optionally a period by commit time"
	for _, name := range slices.Sorted(maps.Keys(x.info.Selection.Filter)) {
		if name != "workspace" && name != "time_from" && name != "time_to" {
			return refuse(api.BadField, "an extract with the filter "+name, only)
		}
	}
	switch {
	case ranged:
		return refuse(api.BadField, "a workspace's range of sequences", only)
	case f.Workspace == "":
		return refuse(api.BadField, "an extract without a workspace", "name one")
	case f.Workspace == catalog.SystemWorkspace: // its entries have the keys that hide the other workspaces
		return refuse(api.BadField, "an extract of the workspace system", "name another one")
	case x.info.Selection.Partial:
		what := fmt.Sprintf("%s may read only some entries of the workspace %s, so the extract", v.Principal(), f.Workspace)
		return refuse(api.Unauthorized, what, "use a reader of all its kinds and sources")
	}
	return nil
}

// awaitTallies makes the extract reach from one tally to another, unless that is optional and there are none.
func (x *extraction) awaitTallies(ctx context.Context, header http.Header) error {
	if x.awaited == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, x.Timeout)
	defer cancel()
	bounds, err := x.Tallies.TalliesAround(ctx, *x.awaited)
	if err != nil {
		return err
	}
	if bounds.End == nil {
		x.doubts.AddHints("this extract has no proof that it is complete; if its workspace is new, download it again in a minute")
		return nil
	}
	end := entryjson.Time(bounds.End.Time)
	header.Set(completeToHeader, end)
	if bounds.Stale {
		x.doubts.AddHints("this extract ends at the newest tally, at " + end + ", and lacks later events; to get them, download it again in a minute")
	}
	workspace := x.awaited.Workspace
	x.search.Filter = chain.Filter{Workspace: workspace}
	x.info.Selection = extract.Selection{To: bounds.End.Size, Filter: map[string]string{"workspace": workspace}}
	x.complete = &extract.Complete{End: countOf(bounds.End)}
	x.explanations.addPublic(bounds.End.Sequence)
	x.explanations.addPublic(bounds.Current)
	if start := bounds.Start; start != nil {
		x.info.Selection.From = start.Size
		x.complete.Start = new(countOf(start))
		x.explanations.addPublic(start.Sequence)
	}
	return nil
}

func countOf(b *nodeapi.Bound) extract.Count {
	return extract.Count{Count: b.Count, Salt: b.Salt, Path: b.Path}
}
