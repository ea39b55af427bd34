package guarded

import (
	"context"
	"iter"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/node/ledger/seek"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/node/server/internal/visibility"
)

// A caller's rights limit a search twice. The index asks an admission, so that the ledger needn't read hidden entries. But it may
// yield them all the same, so Search checks each entry that it gets. Both ask Visibility.Sees.

// Scan yields the matching entries of [from, to) that the caller may read. If the caller is suspended from all
// entries that f selects, it returns an error, because an empty list would look like an answer. It checks the
// token again, since a watch can outlive it.
func (g *Reader) Scan(ctx context.Context, f chain.Filter, from, to uint64, reverse bool) iter.Seq2[chain.Record, error] {
	return g.Search(ctx, seek.Query{Filter: f, From: from, To: to, Reverse: reverse})
}

// Search is like Scan, for a query. Its Admits must not be Unsure. Admits is also asked about the topics of hidden entries,
// so it must keep nothing. The other callbacks get only entries that the caller may read.
func (g *Reader) Search(ctx context.Context, q seek.Query) iter.Seq2[chain.Record, error] {
	v := g.Visibility(ctx)
	if err := g.MayScan(ctx, v, &q.Filter); err != nil {
		return func(yield func(chain.Record, error) bool) { yield(chain.Record{}, err) }
	}
	seesAll := v.Covers(chain.Filter{Workspace: q.Filter.Workspace})
	records := g.node.Search(ctx, g.withAdmission(ctx, q, v, seesAll))
	ctx = nodeapi.WithoutScanLimit(ctx) // the limit must not end the reads that a match needs
	return func(yield func(chain.Record, error) bool) {
		for r, err := range records {
			seen := seesAll
			if err == nil && !seesAll {
				seen, err = g.SeesRecord(ctx, v, &r)
			}
			if err == nil && !seen {
				continue
			}
			// A caller that stops here has used the record only to learn that there are more.
			if !yield(r, err) {
				return
			}
			if err != nil {
				continue
			}
			if err := g.Tell(ctx, r.Header); err != nil {
				yield(chain.Record{}, err)
				return
			}
		}
	}
}

// MayScan returns an error if the caller's token has ended, or it is suspended from all that f selects.
func (g *Reader) MayScan(ctx context.Context, v visibility.Visibility, f *chain.Filter) error {
	if err := g.Recheck(g.Caller(ctx)); err != nil {
		return err
	}
	return v.Stopped(gates.Scope{Workspace: f.Workspace, Kind: f.Kind})
}

// admission tells a node's index which entries a caller may see.
type admission struct {
	node       *Reader
	visibility visibility.Visibility
	// seesAll is set if the caller sees all entries that the query selects.
	seesAll bool
	// wants is the query's own Admits, or nil.
	wants func(*seek.Topic) seek.Answer
	// logged has the workspaces whose read is recorded. It is nil unless entries that are never yielded must count as read.
	logged map[string]bool
}

// withAdmission returns a query that lets the index omit what the caller may not see.
func (g *Reader) withAdmission(ctx context.Context, q seek.Query, v visibility.Visibility, seesAll bool) seek.Query {
	a := &admission{node: g, visibility: v, seesAll: seesAll, wants: q.Admits}
	// A count, or a test of a payload, tells the caller about entries that it never gets.
	readsWithoutYielding := q.Counter != nil || q.Payload != nil
	if readsWithoutYielding && g.logsReads() {
		a.logged = make(map[string]bool)
	}
	if !seesAll {
		q.Workspaces = v.Workspaces()
	}
	if seesAll && a.logged == nil {
		return q
	}
	// An answer may depend on another entry, such as the request that an approval names. The index must not wait for the
	// archive, so the answer is Unsure then. Search waits for that entry instead, and gets any error.
	noWaiting, cancel := context.WithCancel(ctx)
	cancel()
	q.Admits = func(t *seek.Topic) seek.Answer { return a.admits(noWaiting, t) }
	q.AdmitsEvents = false
	return q
}

func (a *admission) admits(ctx context.Context, t *seek.Topic) seek.Answer {
	if a.wants != nil && a.wants(t) == seek.No {
		return seek.No
	}
	it, err := a.node.itemAbout(ctx, t)
	if err != nil {
		return seek.Unsure
	}
	if a.seesAll || a.visibility.Sees(it) {
		a.logRead(ctx, t, &it)
		return seek.Yes
	}
	if a.visibility.NeedsDeciders(&it) {
		return seek.Unsure
	}
	return seek.No
}

// logRead records the read of an entry's workspaces, as Access.Shown would.
func (a *admission) logRead(ctx context.Context, t *seek.Topic, it *visibility.Item) {
	if a.logged == nil || t.Entry == visibility.Act(catalog.KindAuthDecision, t.Entry.Source) {
		return
	}
	for _, workspace := range [...]string{t.Entry.Workspace, it.Concerns().Workspace} {
		if !a.logged[workspace] {
			a.logged[workspace] = true
			a.node.access.Searched(a.node.Caller(ctx).Principal, workspace)
		}
	}
}
