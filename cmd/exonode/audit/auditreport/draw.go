package auditreport

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"slices"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
)

// Samples are drawn from each stratum on its own, so that routine entries don't crowd out the others. Most
// strata are named after a list or a decision. These are the rest.
const (
	approvedActs  = "approved acts"
	routineAccess = "routine access"
)

// stratumOf returns the stratum of an entry in a list.
func (f *format) stratumOf(list, kind, how string) string {
	switch {
	case list == listChanges && how == undecided:
		return undecided
	case f.first:
		return list
	case how == emergency, list == listChanges && how == approved:
		return how
	case how == approved:
		return approvedActs
	case list == listAccess && (kind == catalog.KindGovernanceSignIn || kind == catalog.KindGovernanceGrantExpire):
		return routineAccess
	}
	return list
}

// draw keeps the entries of a stratum that come first in the order of their hashes.
type draw struct {
	size uint64 // of the stratum
	best []ticket
}

type ticket struct {
	hash  string
	entry uint64
	decision
	requester, details string
	withheld           bool
}

// offer adds an entry to those from which samples are drawn.
func (c *collector) offer(list string, h *chain.Header, d *decision) {
	// The order depends on a text, so that anyone can compute it with common tools.
	x := c.draws[c.format.stratumOf(list, h.Kind, d.how)]
	hash := sha256.Sum256(fmt.Appendf(nil, "%v %s %d", c.head, c.Word, h.Sequence))
	x.size++
	t := ticket{hash: string(hash[:]), entry: h.Sequence, decision: *d, withheld: c.withheld}
	at, _ := slices.BinarySearchFunc(x.best, t, func(a, b ticket) int { return cmp.Compare(a.hash, b.hash) })
	if at >= c.Sample {
		return
	}
	t.requester = c.requester(h)
	t.details = c.details(h)
	x.best = slices.Insert(x.best, at, t)
	x.best = x.best[:min(len(x.best), c.Sample)]
}
