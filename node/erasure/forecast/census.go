package forecast

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/gates/policyfile"
)

// maxKinds limits the kinds that a preview names.
const maxKinds = 1000

// census counts payloads by their fates.
type census struct {
	total   api.PayloadCounts
	periods []api.RetentionPeriod
	// deleted has the payloads that expire at once, and kept counts those without a period.
	deleted kindCounts
	kept    uint64
}

func newCensus(p *gates.Policy) *census {
	t := &census{periods: []api.RetentionPeriod{}, deleted: make(kindCounts)}
	for _, item := range p.Retain {
		t.periods = append(t.periods, api.RetentionPeriod{
			What:    item.What,
			For:     policyfile.PeriodInWords(item.For),
			Seconds: int64(item.For / time.Second),
		})
	}
	return t
}

func (t *census) add(p payload, o Outlook) {
	count(&t.total, p, o)
	if o.Period != gates.Forever {
		count(&t.periods[o.Item].PayloadCounts, p, o)
	}
	switch o.Fate {
	case Expires:
		t.deleted.add(p)
	case Kept:
		t.kept++
	}
}

func count(c *api.PayloadCounts, p payload, o Outlook) {
	switch o.Fate {
	case Expires:
		c.Payloads++
	case Held:
		c.Held++
	case Needed:
		c.Needed++
	case Later:
		c.Later++
		if end := timeOf(p.Time + int64(o.Period)); c.Next.IsZero() || end.Before(c.Next) {
			c.Next = end
		}
	}
}

// kindCounts counts payloads by their sort.
type kindCounts map[sort]*api.ErasureKind

func (counts kindCounts) add(p payload) {
	at := timeOf(p.Time)
	k := counts[sortOf(p.Erasable)]
	if k == nil {
		k = &api.ErasureKind{Workspace: p.Workspace, Kind: p.Kind, First: at, Last: at}
		counts[sortOf(p.Erasable)] = k
	}
	k.Count++
	if at.Before(k.First) {
		k.First = at
	}
	if at.After(k.Last) {
		k.Last = at
	}
}

// sorted returns the counts, most frequent first.
func (counts kindCounts) sorted() []*api.ErasureKind {
	return slices.SortedFunc(maps.Values(counts), func(a, b *api.ErasureKind) int {
		return cmp.Or(cmp.Compare(b.Count, a.Count), cmp.Compare(a.Workspace, b.Workspace), cmp.Compare(a.Kind, b.Kind))
	})
}

// addTo adds the most frequent kinds to a preview.
func (counts kindCounts) addTo(d *api.Deletion) {
	listed := min(len(counts), maxKinds)
	for _, k := range counts.sorted()[:listed] {
		d.Kinds = append(d.Kinds, *k)
	}
	note(d, uint64(len(counts)-listed), "row", "The table of kinds leaves out %s. The other counts are complete.")
}

func timeOf(unixNano int64) time.Time { return time.Unix(0, unixNano).UTC() }
