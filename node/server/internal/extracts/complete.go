package extracts

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/extract"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/node/server/internal/visibility"
)

// A complete extract may have to wait a minute for its tally, which is longer than clients and proxies wait for a first
// byte. So it waits only briefly before it responds, and then sends empty lines.
const (
	tallyWaitBefore = time.Second
	tallyWaitAfter  = 3 * time.Minute
)

// prepareComplete refuses a selection that tallies can't prove complete. The extract must have the workspace's entries
// below size, unless its period ends earlier.
func (x *extraction) prepareComplete(v visibility.Visibility, ranged bool, size uint64) error {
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
	x.awaited = &nodeapi.TallyQuery{Workspace: f.Workspace, From: f.TimeFrom, To: f.TimeTo, Size: size}
	return nil
}

// awaitTallies makes the extract reach from one tally to another. If the error is api.NotFinal, it may be called again.
func (x *extraction) awaitTallies(ctx context.Context, limit time.Duration) error {
	if x.awaited == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	bounds, err := x.Tallies.TalliesAround(ctx, *x.awaited)
	if err != nil {
		return err
	}
	workspace := x.awaited.Workspace
	x.awaited = nil
	x.search.Filter = chain.Filter{Workspace: workspace}
	x.info.Selection = extract.Selection{To: bounds.End.Size, Filter: map[string]string{"workspace": workspace}}
	x.complete = &extract.Complete{End: countOf(bounds.End)}
	x.tallyEntries = []uint64{bounds.End.Sequence, bounds.Current}
	if start := bounds.Start; start != nil {
		x.info.Selection.From = start.Size
		x.complete.Start = new(countOf(start))
		x.tallyEntries = append(x.tallyEntries, start.Sequence)
	}
	for _, seq := range x.tallyEntries {
		x.explanations.add(seq)
	}
	return nil
}

func countOf(b *nodeapi.Bound) extract.Count {
	return extract.Count{Count: b.Count, Salt: b.Salt, Path: b.Path}
}
