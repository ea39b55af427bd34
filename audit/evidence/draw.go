package evidence

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"slices"
)

// strata are the parts of the population from which samples are drawn on their own, so that the many
// events that need no decision don't crowd out the others.
var strata = [][2]string{
	{listChanges, "changes that a gate decided about"},
	{undecided, "other changes"},
	{listAccess, "changes of access"},
	{listRules, "changes of rules, and of the log"},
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
}

// offer adds an entry to those from which samples are drawn.
func (c *collector) offer(list string, entry uint64, d *decision) {
	if list == listChanges && d.how == undecided {
		list = undecided
	}
	// The order depends on a text, so that anyone can compute it with common tools.
	x, hash := c.draws[list], sha256.Sum256(fmt.Appendf(nil, "%v %s %d", c.head, c.Word, entry))
	x.size++
	t := ticket{string(hash[:]), entry, *d}
	at, _ := slices.BinarySearchFunc(x.best, t, func(a, b ticket) int { return cmp.Compare(a.hash, b.hash) })
	if at < c.Sample {
		x.best = slices.Insert(x.best, at, t)
		x.best = x.best[:min(len(x.best), c.Sample)]
	}
}
