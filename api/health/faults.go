package health

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/api/health/lastcopy"
)

// fault is a range of entries that the archive doesn't supply.
type fault struct {
	first, last uint64
	erased      bool
	// holders names the nodes that have the entries on their disks.
	holders string
}

// continues reports whether f overlaps or adjoins a fault that begins no later, and is alike in all else.
func (f fault) continues(previous fault) bool {
	touches := f.first <= previous.last+1
	return touches && f.erased == previous.erased && f.holders == previous.holders
}

// faults merges the faults that the nodes report, in order.
func (c *cluster) faults() (out []fault) {
	reports := make([]*api.StorageStatus, len(c.stores))
	own := make([][]api.ArchiveFault, len(c.stores))
	for i, s := range c.stores {
		reports[i] = api.StorageFromProto(s.StorageStatus)
		if s.GetUsage().GetArchive() != nil {
			own[i] = reports[i].Usage.Archive.Faults
		}
	}
	all := slices.Concat(own...)
	slices.SortStableFunc(all, func(a, b api.ArchiveFault) int { return cmp.Compare(a.First, b.First) })
	for _, f := range all {
		var holders []string
		for i, s := range c.stores {
			covers := func(g api.ArchiveFault) bool { return g.Local && g.First <= f.First && f.Last <= g.Last }
			if lastcopy.HasFirst(reports[i], f.Last+1) || slices.ContainsFunc(own[i], covers) {
				holders = append(holders, s.title)
			}
		}
		next := fault{first: f.First, last: f.Last, erased: f.Erased, holders: strings.Join(holders, ", ")}
		if i := len(out) - 1; i >= 0 && next.continues(out[i]) {
			out[i].last = max(out[i].last, next.last)
		} else {
			out = append(out, next)
		}
	}
	return out
}

// faultsShown is the number of ranges that a problem names.
const faultsShown = 5

// describeFaults returns a clause that names the entries, or "".
func describeFaults(faults []fault) string {
	var parts []string
	for _, f := range faults[:min(len(faults), faultsShown)] {
		text := fmt.Sprintf("entries %d to %d", f.first, f.last)
		if f.first == f.last {
			text = fmt.Sprint("entry ", f.first)
		}
		if f.erased {
			text = "erased payloads in " + text
		}
		parts = append(parts, fmt.Sprintf("%s (%s)", text, cmp.Or(f.holders, "no node")))
	}
	if more := len(faults) - faultsShown; more > 0 {
		parts = append(parts, fmt.Sprintf("and %d more in `exonode status -o json`", more))
	}
	if parts == nil {
		return ""
	}
	return "; affected, with the nodes known to have a copy: " + strings.Join(parts, ", ")
}

// faultRemedy names the way out of each state that the faults are in.
func faultRemedy(faults []fault) string {
	has := func(test func(fault) bool) bool { return slices.ContainsFunc(faults, test) }
	var steps []string
	if len(faults) == 0 || has(func(f fault) bool { return !f.erased }) {
		steps = append(steps, "Check that the share is mounted, and that no lifecycle rule or other program changes the objects.")
	}
	if has(func(f fault) bool { return !f.erased && f.holders != "" }) {
		steps = append(steps, "Upload the entries that nodes still have (`exonode cluster refill-archive`).")
	}
	refill := "exonode cluster refill-archive"
	if has(func(f fault) bool { return f.erased }) {
		refill += " --restore-erased"
		steps = append(steps, "If the erased payloads were redacted before a recovery or on a copy of this cluster, and should stay erased, "+
			"repeat the redaction (`exonode redact SEQUENCE --reason TEXT`). If they had expired, resume expiry (`exonode expiry resume --reason TEXT`), "+
			"and wait for a sweep. Otherwise, put them back (`"+refill+"`).")
	}
	if len(faults) == 0 || has(func(f fault) bool { return f.holders == "" }) {
		steps = append(steps, "If no node has a copy, restore the objects' old versions, or use a backup "+
			"(`"+refill+" --from BACKUP`), or the data directory of a node that doesn't start. If no copy is left, record the loss with `exonode cluster record-loss --reason TEXT`.")
	}
	return strings.Join(steps, " ")
}

// atRisk reports whether a node may have the last copy of an entry.
func (c *cluster) atRisk(id string) bool {
	var members []lastcopy.Member
	for _, s := range c.stores {
		if n := c.find(s.id); n.member() {
			members = append(members, lastcopy.Member{ID: s.id, Storage: api.StorageFromProto(s.StorageStatus), Leaving: n.GetRemoving()})
		}
	}
	return lastcopy.AtRisk(members, id)
}

// keepData returns a sentence that must precede any advice to replace or wipe a node, or "".
func (c *cluster) keepData(id string) string {
	if !c.atRisk(id) {
		return ""
	}
	return "Keep its old data directory while the archive disagrees with the chain: it may have the last copy of some entries. "
}
