package selectors

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/seqlist"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/node/nodeapi"
)

const (
	// maxLater limits the later matches of a selector in memory. No sweep has room for more.
	maxLater = 200_000
	// searchStep is the number of entries after which a search saves its progress.
	searchStep = 1 << 16
)

// selector is a selection of a hold, with the later matches that it has found.
type selector struct {
	// entry is the chain.hold entry that has it.
	entry     uint64
	from      uint64
	workspace string
	// selection is nil if it can't be read.
	selection map[string]string
	matcher   nodeapi.Matcher

	turn turn // guards the fields below
	// later has the matches from the entry from to the one before next, with the copies of their payloads.
	later []uint64
	next  uint64
}

func (s *selector) unreadable() bool { return s.selection == nil }

// mayMatch reports whether an entry is worth reading. A request is in workspace system, whatever its event's.
func (s *selector) mayMatch(h *chain.Header) bool {
	return h.Sequence >= s.from && (s.workspace == "" || h.Workspace == s.workspace || h.Workspace == catalog.SystemWorkspace)
}

// isCoveredBy reports whether a hold with filters covers all that the selector can match.
func (s *selector) isCoveredBy(h gates.Hold) bool {
	return h == gates.Hold{ID: h.ID, Reason: h.Reason, Workspace: h.Workspace} && (h.Workspace == "" || h.Workspace == s.workspace)
}

// Later finds the later matches of a state's holds among the first size entries. It continues where earlier calls have
// stopped, so a caller whose time has run out can ask again. After an error, the result has what is known.
func (k *Keeper) Later(ctx context.Context, state gates.State, size uint64) (nodeapi.LaterHeld, error) {
	found := nodeapi.LaterHeld{State: state, Through: size}
	holds, err := k.current(ctx)
	if err != nil {
		return found, err
	}
	for _, id := range slices.Sorted(maps.Keys(holds)) {
		for _, s := range holds[id].selectors {
			if slices.ContainsFunc(state.LegalHolds(), s.isCoveredBy) {
				continue
			}
			later, through, err := k.search(ctx, s, size)
			found.State = found.State.WithListed(id, later)
			if err != nil {
				return found, fmt.Errorf("find the later entries of hold %q: %w", id, err)
			}
			found.Through = min(found.Through, through)
		}
	}
	return found, nil
}

// search brings a selector's matches up to a size, unless they become too many. They are complete below through.
func (k *Keeper) search(ctx context.Context, s *selector, size uint64) (later []uint64, through uint64, _ error) {
	release, err := s.turn.take(ctx)
	if err != nil {
		return nil, 0, err
	}
	defer release()
	for s.next < size && len(s.later) < maxLater {
		to := min(size, s.next+searchStep)
		matches, err := k.matches(ctx, s.matcher, s.next, to)
		if err != nil {
			return s.later, s.next, err
		}
		s.later = seqlist.Union(s.later, matches)
		s.next = to
	}
	return s.later, s.next, nil
}

// matches returns the matches among the entries [from, to), and the copies of their payloads, in order.
func (k *Keeper) matches(ctx context.Context, m nodeapi.Matcher, from, to uint64) (all []uint64, _ error) {
	for _, f := range m.Candidates() {
		for record, err := range k.scan(ctx, f, from, to) {
			matches := false
			if err == nil {
				matches, err = m.MayMatch(ctx, &record)
			}
			if err != nil {
				return nil, err
			}
			if matches {
				all = append(all, record.Sequence)
			}
		}
	}
	if err := ctx.Err(); err != nil { // a scan may have been cut short
		return nil, err
	}
	slices.Sort(all)
	all, err := k.cfg.Copies(ctx, all)
	slices.Sort(all)
	return all, err
}
