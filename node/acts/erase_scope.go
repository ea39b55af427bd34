package acts

import (
	"context"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
)

// ErasureScope tells the entries of one erasure or redaction from other erased entries among them.
//
// The chain doesn't list the targets that were already erased, and single redactions have no list at all. So the scope
// has the listed entries, and also all erased entries of the workspaces that the erasure is known to be about.
type ErasureScope struct {
	listed     []recordedErasure
	workspaces workspaces
	// reported has the workspaces in the targets' headers, if the caller knows them.
	reported workspaces
	partial  bool
}

// Includes reports whether an erased entry is in the scope. A request belongs to the workspace of its event.
func (s *ErasureScope) Includes(e *chain.Entry) bool {
	for i := range s.listed {
		if s.listed[i].lists(e.Header.Sequence) {
			return true
		}
	}
	workspace := submitted(e).Operation().Workspace
	return workspace == "" || s.workspaces[workspace] || s.reported[e.Header.Workspace]
}

// Reaches reports whether the scope is known to have entries in a workspace. Workspace system may have requests about any.
func (s *ErasureScope) Reaches(workspace string) bool {
	return workspace == catalog.SystemWorkspace || s.workspaces[workspace] || s.reported[workspace]
}

// Partial reports whether the erasure may have had targets outside the scope.
func (s *ErasureScope) Partial() bool { return s.partial }

func (r *recordedErasure) lists(seq uint64) bool { return r.entries.Has(seq) || r.kept.Has(seq) }

// ScopeOf returns the scope of the erasure whose first erased entry is first, and whose newest redaction is last. reported
// has the workspaces of all its entries, or is empty. If the chain can't be read, the scope is partial.
func (a *Acts) ScopeOf(ctx context.Context, first, last uint64, reported []string) *ErasureScope {
	s := &ErasureScope{workspaces: workspaces{}, reported: workspaces{}}
	for _, workspace := range reported {
		s.reported[workspace] = true
	}
	if err := a.fillScope(ctx, s, first, last); err != nil {
		s.partial = true
	}
	return s
}

func (a *Acts) fillScope(ctx context.Context, s *ErasureScope, first, last uint64) error {
	if err := a.addWorkspaceOf(ctx, s, first); err != nil {
		return err
	}
	newest, err := a.entry(ctx, last)
	if err != nil {
		return err
	}
	lastTarget, ok := newest.Redacts()
	if !ok { // a sweep has no single target
		s.partial = true
		return nil
	}
	erasures, err := a.erasuresBehind(ctx, first, &newest)
	if err != nil {
		return err
	}
	for _, seq := range erasures {
		r, err := a.recordedErasure(ctx, seq)
		if err != nil {
			return err
		}
		s.partial = s.partial || r.reasonIsPrivate
		if !r.lists(first) || !r.lists(lastTarget) {
			continue
		}
		whole, err := a.liesWithin(ctx, seq, &r, first, last)
		if err != nil {
			return err
		}
		if whole { // otherwise, the question is about only some of its entries
			s.listed = append(s.listed, r)
		}
	}
	oneAct := lastTarget == first || len(s.listed) > 0
	if !oneAct && a.chain.View().Gates().HadErasableNames() { // last may be any customer's: see plan
		s.partial = true
		return nil
	}
	if !oneAct && len(s.reported) == 0 {
		s.partial = true
	}
	return a.addWorkspaceOf(ctx, s, lastTarget)
}

// addWorkspaceOf adds the workspace of an entry's event to a scope.
func (a *Acts) addWorkspaceOf(ctx context.Context, s *ErasureScope, seq uint64) error {
	e, err := a.entry(ctx, seq)
	if err != nil {
		return err
	}
	workspace := submitted(&e).Operation().Workspace
	if workspace == "" {
		s.partial = true
	}
	s.workspaces[workspace] = true
	return nil
}

// erasuresBehind returns the erasure that has redacted entry first, and the one that has made a redaction, if they exist.
func (a *Acts) erasuresBehind(ctx context.Context, first uint64, redaction *chain.Entry) (erasures []uint64, _ error) {
	redactions := []*chain.Entry{redaction}
	by, err := a.RedactedBy(first)
	if err != nil {
		return nil, err
	}
	if by != 0 {
		e, err := a.entry(ctx, by)
		if err != nil {
			return nil, err
		}
		redactions = append(redactions, &e)
	}
	for _, e := range redactions {
		if gates.IsNode(e.Header.Principal) && len(e.Header.Causes) == 1 { // a step has its erasure as its only cause
			erasures = insertSorted(erasures, e.Header.Causes[0])
		}
	}
	return erasures, nil
}

// liesWithin reports whether an erasure was to redact no entry before first, and has made no redaction after last.
func (a *Acts) liesWithin(ctx context.Context, seq uint64, r *recordedErasure, first, last uint64) (bool, error) {
	for oldest := range r.entries.All() {
		if oldest < first {
			return false, nil
		}
		break
	}
	end, err := a.endOf(seq)
	if err != nil {
		return false, err
	}
	size := a.chain.View().Head().Size
	if end != 0 {
		size = min(size, end)
	}
	steps := chain.Filter{Workspace: catalog.SystemWorkspace, Kind: chain.RedactKind, Cause: seq, HasCause: true}
	for _, err := range a.chain.Scan(ctx, steps, min(last+1, size), size, false) {
		return false, err
	}
	return true, ctx.Err()
}
