package auditreport

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/internal/text/plural"
)

// maxShown is how many exceptions of a check the report shows. exceptions.csv has all.
const maxShown = 20

// Exception is something that the auditor should ask about.
type Exception struct {
	Entry uint64 `json:"entry"`
	Time  string `json:"time,omitempty"`
	Text  string `json:"text"`
	// Principal is the person to ask about it, or "" if the log has no name.
	Principal string `json:"principal,omitempty"`
}

// except notes an exception.
func (c *collector) except(check string, entry uint64, at int64, principal, format string, args ...any) {
	x := Exception{entry, stamp(at), fmt.Sprintf(format, args...), ""}
	q := c.checks[check]
	if !c.format.first {
		x.Text = shorten(x.Text, maxText)
		x.Principal = c.names.who(principal)
	}
	q.Exceptions++
	if len(q.First) < maxShown {
		q.First = append(q.First, x)
	}
	c.lists.add(exceptions, check, number(entry), x.Time, x.Text, x.Principal)
}

// count counts what the checks show.
func (c *collector) count(e *chain.Entry, d *decision, f *facts, list string) {
	h := &e.Header
	if h.Verdict != nil {
		c.checks[checkDecisions].Number++
	}
	if list == listChanges || list == listAccess || list == listRules {
		c.by[d.how]++
		if d.how == approved {
			c.checks[checkSecond].Number++
			if !d.byOther {
				c.except(checkSecond, h.Sequence, h.Time, h.Principal, "nobody other than the requester, %s, approved %s", h.Principal, h.Kind)
			}
		}
	}
	switch list {
	case listAccess:
		c.checks[checkAccess].Number++
		if h.Kind == catalog.KindAuthGrant && f.Principal == h.Principal && d.how != approved {
			c.except(checkAccess, h.Sequence, h.Time, h.Principal, "%s granted a role to themselves (%s), and nobody else approved it", h.Principal, h.Subject)
		}
	case listRules:
		c.checks[checkRules].Number++
	case listRefused:
		c.checks[checkRefused].Number += max(f.Count, 1)
	case listPermits:
		c.checks[checkPermits].Number++
	case listEmergencies:
		if h.Kind == catalog.KindChainRecover {
			c.except(checkRunning, h.Sequence, h.Time, h.Principal, "the log lost most of its nodes, and continued from one of them: what the others alone had is lost (reason: %s)", f.Reason)
			for _, g := range f.Grants {
				c.except(checkAccess, h.Sequence, h.Time, g.Principal, "a recovery gave %s the roles %v and new credentials, and nobody approved it", g.Principal, g.Roles)
			}
		}
	case ownRecords:
		if h.Kind == catalog.KindClusterLeader {
			c.led(h)
		}
		if h.Kind == catalog.KindClusterConfig && f.Flagged {
			c.except(checkRules, h.Sequence, h.Time, h.Principal, "the log's nodes changed, and no entry says why")
		}
	}
}

// redacted compares how long a payload was kept with what standards require.
func (c *collector) redacted(e *chain.Entry, target uint64) {
	h := &e.Header
	recorded, ok := c.deleted[target]
	if !ok || !c.has(h.Sequence) {
		return
	}
	c.checks[checkKept].Number++
	kept := time.Duration(h.Time - recorded.time)
	f := factsOf(e)
	switch {
	case kept >= year:
	case c.erasures[f.Erasure] != nil:
		x := c.erasures[f.Erasure]
		x.early++
		x.shortest = min(x.shortest, kept)
	default:
		c.except(checkKept, h.Sequence, h.Time, h.Principal, "the content of entry %d was deleted after %s: %s",
			target, plural.Long(uint64(kept/day), "day"), f.Reason)
	}
}

// briefRule is an item of the policy's retain list.
type briefRule struct {
	what   string
	period time.Duration
}

// expired counts a payload that expired in the period, and compares the periods of a sweep with what standards require.
func (c *collector) expired(e *chain.Entry) {
	h := &e.Header
	counted := c.part == nil || c.has(h.Sequence) // a part has only some entries from outside the period
	if counted && c.expiredInPeriod(e) {
		c.checks[checkKept].Number++
	}
	sweep, _ := e.Sweep() // it is verified
	if sweep == nil || !c.has(h.Sequence) {
		return
	}
	for _, r := range sweep.Rules {
		if rule := (briefRule{r.What, time.Duration(sweep.Clock - r.Before)}); r.Before != 0 && rule.period < year && !c.brief[rule] {
			c.brief[rule] = true
			c.except(checkKept, h.Sequence, h.Time, h.Principal, "by policy, the contents of %s expired after %s", r.What, plural.Long(uint64(rule.period/day), "day"))
		}
	}
}

// expiredInPeriod reports whether an entry's payload expired during the period, and wasn't lost.
func (c *collector) expiredInPeriod(e *chain.Entry) bool {
	return c.expiredLast.CoversRecord(&e.Record) && !c.expiredFirst.CoversRecord(&e.Record) && c.lostBy(e) == 0
}

// lost reports the losses that an entry records, if it or any of the lost entries is in the period.
func (c *collector) lost(e *chain.Entry) {
	h := &e.Header
	recorded, _ := e.Losses() // it is verified
	for _, l := range recorded {
		overlaps := l.First < c.end && c.first <= l.Last
		if c.has(h.Sequence) || overlaps {
			c.except(checkWhole, h.Sequence, h.Time, h.Principal, "the contents of entries %d to %d are recorded as lost: %s", l.First, l.Last, factsOf(e).Reason)
		}
	}
}

// periodEnds keeps what the report says as of the end of the period.
func (c *collector) periodEnds() {
	c.atEnd = c.state.View().Gates()
	c.before = c.atEnd
	for _, r := range c.atEnd.Requests() {
		c.lists.add(listRequests, c.requestRow(r, "pending at the end of the period", nil)...)
	}
	if c.format.first {
		c.lists.roles1(c.atEnd)
	} else {
		c.reviewEnds()
	}
	c.queues.periodEnds()
}

// conclude lists what is known only at the end of the chain.
func (c *collector) conclude() {
	if c.end == c.size {
		c.periodEnds()
	}
	c.lists.countKinds()
	c.concludePermits()
	c.concludeEmergencies()
	c.concludeQueues()
	c.concludeErasures()
	if c.Covered < c.end {
		c.except(checkWhole, max(c.Covered, c.first), 0, "", "no signed checkpoint covers the period from this entry on: %s", remedyCheckpoint)
	}
	if c.atEnd.Open() {
		c.except(checkSecond, 0, c.began, "local", "the log was created without user accounts, so it can't tell people apart: all are %q", "local")
	}
}

// sorted returns the keys of a map in order.
func sorted[K cmp.Ordered, V any](m map[K]V) []K { return slices.Sorted(maps.Keys(m)) }

// outage is how long the log may have had no leader before a report calls it an exception.
const outage = 10 * time.Minute

// gap is a time without an entry, from the entry before to the one after it.
type gap struct {
	from, to int64
	entry    uint64
}

func (g *gap) length() time.Duration { return time.Duration(g.to - g.from) }

// led finds out how long the log may have had no leader. A new leader records when it took over, soon
// afterwards. If that was during a time without entries, there may have been no leader from its start on.
// If a leader stops in order, it records that first, so planned restarts leave no such time.
func (c *collector) led(h *chain.Header) {
	if g := &c.silence; g.from < h.ClientTime && h.ClientTime <= g.to {
		c.except(checkRunning, g.entry, g.to, h.Principal, "the log may have accepted nothing for up to %s before this entry: node %s then took over the lead", span(g.length()), h.Principal)
		*g = gap{}
	}
}

// span is a duration to the second, or to the minute if it is long.
func span(d time.Duration) string {
	if d >= time.Hour {
		return d.Round(time.Minute).String()
	}
	return d.Round(time.Second).String()
}
