// Package guarded reads a node's chain on behalf of a caller. It is the only way in which searches, governance,
// erasures, holds and extracts get entries. It applies the rules of package visibility, and records the reads that the policy
// asks for.
//
// No method hands out the node, or an entry that the caller may not see. If a part needs a fact about hidden entries, add
// a method that returns only that fact. TestPartsReadThroughTheGuard in test/arch enforces this.
package guarded

import (
	"cmp"
	"context"
	"iter"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/node/server/internal/staleness"
	"github.com/exonode/exonode/node/server/internal/visibility"
)

// Node is the node behind a reader. Package nodeapi describes its methods.
type Node interface {
	nodeapi.Searcher
	nodeapi.Prefetcher
	nodeapi.Outliner
	nodeapi.LaterHolds
	Await(ctx context.Context, c nodeapi.Consistency) (size uint64, err error)
	View() *fsm.View
	Now() time.Time
	Head(ctx context.Context) (nodeapi.Head, error)
	Record(ctx context.Context, seq uint64) (chain.Record, error)
	Lookup(ctx context.Context, key chain.Key) (nodeapi.Lookup, error)
	Scan(ctx context.Context, f chain.Filter, from, to uint64, reverse bool) iter.Seq2[chain.Record, error]
	Ended(ctx context.Context, request uint64) (r gates.Request, how string, err error)
	FinalCheckpoint(ctx context.Context, size uint64, witnessed bool) (nodeapi.Checkpoint, error)
	LostBy(r *chain.Record) uint64
	BlockedErasures(ctx context.Context, held func(*chain.Entry) bool) ([]nodeapi.BlockedErasure, error)
}

// Access knows the callers, and records their reads. Its methods are safe for concurrent use and never block.
type Access interface {
	// Caller returns the caller of a request.
	Caller(ctx context.Context) nodeapi.Caller
	// Rights returns the current rights, or nil if the cluster has no principals.
	Rights() visibility.Rights
	// Identify returns an error if a token is no longer valid.
	Identify(token nodeapi.Secret) (nodeapi.Caller, error)
	// Shown is called with the header of each entry that a principal reads. about returns the workspace of the event that
	// the entry is about.
	Shown(principal string, header []byte, about func(*chain.Header) string)
	// Searched records the read of a workspace without one of its headers.
	Searched(principal, workspace string)
}

// Reader reads a node's chain. It shows each caller only what its visibility allows, and reports that to Access. The
// caller is in the context. A reader is safe for concurrent use.
type Reader struct {
	node    Node
	access  Access
	monitor *staleness.Monitor

	summaries summaries
}

// NewReader returns the reader of a node. monitor ends waits if the node is stale, and may be nil.
func NewReader(node Node, access Access, monitor *staleness.Monitor) *Reader {
	return &Reader{node: node, access: access, monitor: monitor}
}

// Caller returns the caller of a request.
func (g *Reader) Caller(ctx context.Context) nodeapi.Caller { return g.access.Caller(ctx) }

// View returns the folded state. It is not filtered, and has all pending requests and holds.
func (g *Reader) View() *fsm.View { return g.node.View() }

// Now returns the chain's time.
func (g *Reader) Now() time.Time { return g.node.Now() }

// Head returns the chain's head, which every caller may know.
func (g *Reader) Head(ctx context.Context) (nodeapi.Head, error) { return g.node.Head(ctx) }

// Record returns an entry if the caller may see it.
func (g *Reader) Record(ctx context.Context, seq uint64) (chain.Record, error) {
	r, err := g.node.Record(ctx, seq)
	if err != nil {
		return r, err
	}
	if err := g.Admit(ctx, &r, visibility.Item{}); err != nil {
		return chain.Record{}, err
	}
	return r, nil
}

// MayRead is like Admit, for the entry with a sequence.
func (g *Reader) MayRead(ctx context.Context, seq uint64, of visibility.Item) error {
	r, err := g.node.Record(ctx, seq)
	if err != nil {
		return err
	}
	return g.Admit(ctx, &r, of)
}

// Admit records the read of an entry, or returns an error if the caller may not see it. If the entry is a request, of says
// who may decide it and who has.
func (g *Reader) Admit(ctx context.Context, r *chain.Record, of visibility.Item) error {
	if v := g.Visibility(ctx); !v.Covers(chain.Filter{}) {
		it, err := g.ItemOf(ctx, r)
		if err != nil {
			return err
		}
		it.Request = of.Request
		it.Deciders = of.Deciders
		if seen, err := g.sees(ctx, v, it); !seen {
			return cmp.Or(err, v.Refusal(&it, r.Sequence))
		}
	}
	return g.Tell(ctx, r.Header)
}

// Tell reports to Access that the caller read an entry, even if the request has ended. The workspace that the entry is
// about may be in another entry. If ctx ends the wait for that one, Tell fails, and the caller must not get the entry.
func (g *Reader) Tell(ctx context.Context, header []byte) (ended error) {
	g.access.Shown(g.Caller(ctx).Principal, header, func(h *chain.Header) string {
		if h.Workspace != catalog.SystemWorkspace {
			return h.Workspace
		}
		r, err := g.node.Record(ctx, h.Sequence)
		if err != nil {
			ended = IfEnded(ctx, err)
			return h.Workspace
		}
		it, err := g.ItemOf(ctx, &r) // after an error, it concerns the entry itself
		ended = IfEnded(ctx, err)
		return it.Concerns().Workspace
	})
	return ended
}

// IfEnded returns err if ctx has ended, and otherwise nil. It is for reads whose failure an answer can do without,
// but which must not be skipped because the caller chose a short deadline.
func IfEnded(ctx context.Context, err error) error {
	if ctx.Err() == nil {
		return nil
	}
	return err
}

// logsReads reports whether the policy has the reads of any workspace recorded.
func (g *Reader) logsReads() bool {
	policy := g.View().Gates().Policy()
	return policy != nil && len(policy.ReadLogging) > 0
}

// Lookup finds an event by its key. A caller that may read only part of a workspace and source gets the same refusal for
// a hidden event as for an unused ID. So it can neither probe IDs, nor take a hidden event for a missing one.
func (g *Reader) Lookup(ctx context.Context, key chain.Key) (nodeapi.Lookup, error) {
	v := g.Visibility(ctx)
	found, err := g.node.Lookup(ctx, key)
	if v.Covers(chain.Filter{Workspace: key.Workspace, Source: key.Source}) || err != nil && api.CodeOf(err) != api.NotFound {
		return found, err
	}
	if err == nil {
		r, err := g.node.Record(ctx, found.Sequence)
		if err != nil {
			return nodeapi.Lookup{}, err
		}
		if seen, err := g.SeesRecord(ctx, v, &r); err != nil || seen {
			return found, err
		}
	}
	return nodeapi.Lookup{}, cmp.Or[error](v.Stopped(gates.Scope{Workspace: key.Workspace}), &api.Error{
		Code: api.Unauthorized, Field: "workspace", Message: "no event that you may read has this id, and you are not allowed to read this workspace or source in full",
		Hint: "`exonode principal show` lists your roles; an operator can give you the reader role on it",
	})
}
