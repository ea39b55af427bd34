// Package losses decides which faults of the archive can be recorded as lost, and puts lost ranges into words. It is
// pure. Nodes call it before they record a loss, and commands call it to propose and to report one.
package losses

import (
	"fmt"
	"slices"
	"strings"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/api/health/lastcopy"
	"github.com/exonode/exonode/chain"
)

// Of returns, in order, the ranges that the archive fails to supply and that no node has on its disk. reports has
// the members' storage, which is nil for those that didn't answer.
func Of(leader *api.StorageStatus, reports []*api.StorageStatus) (list chain.Losses) {
	// The leader may merely lack its share. Nothing is lost while a node without problems finds more in the archive.
	findsMore := func(r *api.StorageStatus) bool {
		a := lastcopy.ArchiveOf(r)
		return a.Bytes > lastcopy.ArchiveOf(leader).Bytes && len(a.Problems) == 0
	}
	if slices.ContainsFunc(reports, findsMore) {
		return nil
	}
	faults := faultsOf(leader, reports)
	bounds := boundsOf(faults)
	for i := 1; i < len(bounds); i++ {
		l, lost := lossAt(bounds[i-1], bounds[i]-1, faults)
		hasCopy := func(r *api.StorageStatus) bool { return lastcopy.HasFirst(r, l.Last+1) }
		if lost && !slices.ContainsFunc(reports, hasCopy) {
			list = appendMerged(list, l)
		}
	}
	return list
}

// faultsOf returns the leader's faults, and those whose entries another node has on its disk. The remaining faults
// don't count, since their node may merely lack its share.
func faultsOf(leader *api.StorageStatus, reports []*api.StorageStatus) (faults []api.ArchiveFault) {
	for _, r := range reports {
		for _, f := range lastcopy.ArchiveOf(r).Faults {
			if r == leader || f.Local {
				faults = append(faults, f)
			}
		}
	}
	return faults
}

// boundsOf returns, in order, the first entry of each fault and the entry after its last. All entries from one bound
// up to the next have the same faults.
func boundsOf(faults []api.ArchiveFault) (bounds []uint64) {
	for _, f := range faults {
		bounds = append(bounds, f.First, f.Last+1)
	}
	slices.Sort(bounds)
	return slices.Compact(bounds)
}

// lossAt describes the entries between two bounds. lost is set if they have a fault, and none of their faults is Local.
func lossAt(first, last uint64, faults []api.ArchiveFault) (l chain.Loss, lost bool) {
	l = chain.Loss{First: first, Last: last}
	for _, f := range faults {
		if first < f.First || first > f.Last {
			continue
		}
		if f.Local {
			return l, false
		}
		lost = true
		l.Headers = l.Headers || f.Headers
	}
	return l, lost
}

// appendMerged appends a loss, or extends the last one if the new one continues it.
func appendMerged(list chain.Losses, l chain.Loss) chain.Losses {
	if len(list) == 0 {
		return append(list, l)
	}
	previous := &list[len(list)-1]
	if previous.Last+1 != l.First || previous.Headers != l.Headers {
		return append(list, l)
	}
	previous.Last = l.Last
	return list
}

// Within returns the parts of a result of Of that make up the entries from first to last. The error names the first
// of these entries that the list lacks.
func Within(list chain.Losses, first, last uint64) (parts chain.Losses, err error) {
	next := first
	for next <= last {
		l, ok := list.Of(next, false)
		if !ok {
			return nil, fmt.Errorf("entry %d is not lost: the leader does not report that the archive lacks it, or another node still finds it", next)
		}
		end := min(l.Last, last)
		parts = append(parts, chain.Loss{First: next, Last: end, Headers: l.Headers})
		next = end + 1
	}
	return parts, nil
}

// Check returns an error unless a result of Of justifies all ranges.
func Check(list, ranges chain.Losses) error {
	for _, r := range ranges {
		parts, err := Within(list, r.First, r.Last)
		if err != nil {
			return err
		}
		if i := slices.IndexFunc(parts, func(l chain.Loss) bool { return r.Headers && !l.Headers }); i >= 0 {
			return fmt.Errorf("the header of entry %d is not lost: the leader reports only its payload", parts[i].First)
		}
	}
	return nil
}

// Describe returns a text such as "the payloads of entries 12 to 99, as entry 5000 records". It names the first ten ranges.
func Describe(list ...chain.Loss) string {
	const most = 10
	var texts []string
	for _, l := range list[:min(len(list), most)] {
		text := fmt.Sprintf("payloads of entries %d to %d", l.First, l.Last)
		if l.Headers {
			text = "headers and " + text
		}
		if l.Entry != 0 {
			text += fmt.Sprintf(", as entry %d records", l.Entry)
		}
		texts = append(texts, "the "+text)
	}
	if len(list) > most {
		texts = append(texts, fmt.Sprintf("and %d more", len(list)-most))
	}
	return strings.Join(texts, "; ")
}

// Consequences says what follows once ranges are recorded as lost.
func Consequences(list chain.Losses) string {
	const impossible = "the chain can never again be replayed from its start: no full backup, export or audit report can be made, " +
		"no node can join or rebuild its indexes, and `exonode verify` always fails."
	const always = "Nodes continue to evict, and verifiers report the data as lost. Nothing is erased. "
	if slices.ContainsFunc(list, func(l chain.Loss) bool { return l.Headers }) {
		return always + "Since headers are lost, " + impossible + " No later event can be part of a provably complete extract."
	}
	return always + "If any of these entries is in workspace system, " + impossible
}
