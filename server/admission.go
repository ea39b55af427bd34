package server

import (
	"context"
	"iter"
	"slices"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/internal/nodeapi"
	"github.com/exonode/exonode/internal/seek"
)

// admission tells a node's index which entries a caller may see, so that the node needn't read the others.
type admission struct {
	*guarded
	v visibility
	// everything is set if the caller sees all entries that the query selects, and own if it wants only users' events.
	everything, own bool
	// log is set if entries that are never yielded must count as read. logged has the workspaces that it has been told.
	log    searchLog
	logged map[string]bool
}

// searchLog is an Access that can record the read of a workspace without one of its headers.
type searchLog interface {
	Searched(principal, workspace string)
}

// narrowed runs a query, by the node's index if it has one.
func (g *guarded) narrowed(ctx context.Context, q seek.Query, a admission) iter.Seq2[chain.Record, error] {
	index, indexed := g.Node.(nodeapi.Searcher)
	if policy := g.View().Gates().Policy(); policy != nil && len(policy.ReadLogging) > 0 && (q.Tally != nil || q.Payload != nil) {
		a.log, _ = g.access.(searchLog)
		a.logged, indexed = make(map[string]bool), indexed && a.log != nil
	}
	if !indexed {
		return g.Node.Scan(ctx, q.Filter, q.From, q.To, q.Reverse)
	}
	if !a.everything || a.own || a.log != nil {
		waiting := nodeapi.WithoutScanLimit(ctx)
		q.Admits, q.AdmitsEvents = func(t *seek.Topic) seek.Answer { return a.admits(waiting, t) }, a.everything && a.log == nil
	}
	if !a.everything {
		q.Workspaces = a.v.workspaces()
	}
	return index.Search(ctx, q)
}

func (a *admission) admits(ctx context.Context, t *seek.Topic) seek.Answer {
	if a.own && !isUsers(t) {
		return seek.No
	}
	if a.everything && a.log == nil {
		return seek.Yes
	}
	it, err := a.itemAbout(ctx, t)
	switch seen := a.everything || a.v.sees(it); {
	case err != nil, !seen && a.v.needsDeciders(&it):
		return seek.Unsure
	case !seen:
		return seek.No
	}
	if a.log != nil && t.Entry != act(catalog.KindAuthDecision, t.Entry.Source) { // as in Access.Shown
		for _, workspace := range [...]string{t.Entry.Workspace, it.concerns().Workspace} {
			if !a.logged[workspace] {
				a.logged[workspace] = true
				a.log.Searched(callerOf(ctx).Principal, workspace)
			}
		}
	}
	return seek.Yes
}

// workspaces returns those in which the caller may see entries, or nil if it can't list them.
func (v visibility) workspaces() []string {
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
	if slices.Sort(list); list[0] == "" {
		return nil
	}
	return slices.Compact(list)
}
