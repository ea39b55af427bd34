package node

import (
	"iter"
	"slices"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
)

// sweepLooks limits the entries that the leader reads to find out whether a sweep would be empty. An empty sweep
// is harmless, so the leader sweeps if it doesn't know by then, or can't read the entries.
const sweepLooks = 10_000

// scanner is the part of a ledger.Reader that addsTo reads.
type scanner interface {
	Scan(f chain.Filter, from, to uint64, reverse bool) iter.Seq2[chain.Record, error]
}

// loosens reports whether next may cover payloads from before the cut-offs of done, other than those that were open:
// the periods have changed, a hold was released, or the time went back. done may be nil.
func loosens(done, next *chain.Sweep) bool {
	if done == nil || next.Clock < done.Clock {
		return true
	}
	samePeriod := func(a, b chain.Cutoff) bool {
		return a.What == b.What && (b.Before == 0 && a.Before == 0 || next.Clock-b.Before == done.Clock-a.Before)
	}
	released := func(h chain.SweepHold) bool { return !slices.Contains(next.Holds, h) }
	return !slices.EqualFunc(done.Rules, next.Rules, samePeriod) || slices.ContainsFunc(done.Holds, released)
}

// addsTo reports whether next may let a payload expire that hasn't expired yet. All that done covers has expired.
func addsTo(ledger scanner, expired *chain.Expiry, done, next *chain.Sweep) bool {
	looks := 0
	finds := func(f chain.Filter, from, to uint64) bool {
		for r, err := range ledger.Scan(f, from, to, false) {
			looks++
			if err != nil || looks > sweepLooks {
				return true
			}
			if e, ok, _ := chain.ErasableOf(&r); ok && next.Covers(e) && !expired.Covers(e) {
				return true
			}
		}
		return false
	}
	fresh := loosens(done, next)
	for i, rule := range next.Rules {
		if rule.Before == 0 {
			continue
		}
		workspace, kinds := rule.Selects()
		for _, f := range []chain.Filter{
			{Workspace: workspace, Kind: kinds},
			{Workspace: workspace, Kind: catalog.KindGovernanceCall},
			{Workspace: catalog.SystemWorkspace, Kind: catalog.KindGovernanceEscalate},
		} {
			f.TimeTo = rule.Before
			if !fresh {
				f.TimeFrom = done.Rules[i].Before
			}
			if finds(f, 0, next.Size) {
				return true
			}
		}
	}
	if fresh {
		return false
	}
	// done may have been cut short, before entries that were already due.
	if finds(chain.Filter{TimeTo: latestCutoff(done)}, min(done.Size, next.Size), next.Size) {
		return true
	}
	for _, seq := range done.Open {
		if _, open := slices.BinarySearch(next.Open, seq); open {
			continue
		}
		// An emergency stands for its event, which names it as a cause.
		if finds(chain.Filter{}, seq, seq+1) || finds(chain.Filter{Cause: seq, HasCause: true}, seq, next.Size) {
			return true
		}
	}
	return false
}

// latestCutoff returns the time before which a sweep covers any entry. It is at least 1, since 0 means no limit to a filter.
func latestCutoff(s *chain.Sweep) int64 {
	latest := int64(1)
	for _, rule := range s.Rules {
		latest = max(latest, rule.Before)
	}
	return latest
}
