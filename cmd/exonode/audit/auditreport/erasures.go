package auditreport

import (
	"time"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/internal/text/plural"
)

// erasure is a chain.erase entry, with what its redactions deleted in the period. The report shows it as one item.
type erasure struct {
	time              int64
	principal, reason string
	// early counts the payloads that were kept for less than a year, and shortest is the least time.
	early    uint64
	shortest time.Duration
}

// ofErasure reports whether the leader wrote an act to carry out an erasure.
func (c *collector) ofErasure(kind string, f *facts) bool {
	return c.erasures[f.Erasure] != nil && (kind == chain.RedactKind || kind == catalog.KindChainEraseEnd)
}

// noteEraseAct remembers an entry if it is a chain.erase.
func (c *collector) noteEraseAct(e *chain.Entry) {
	h := &e.Header
	if h.Workspace != catalog.SystemWorkspace || h.Kind != catalog.KindChainErase {
		return
	}
	act := factsOf(e)
	c.erasures[h.Sequence] = &erasure{time: h.Time, principal: h.Principal, reason: c.format.reason(h, &act), shortest: year}
}

// reason returns the reason that a report shows for an act. An erasure across workspaces has a fixed reason, and the
// real one in a member of its own.
func (f *format) reason(h *chain.Header, act *facts) string {
	if f.fifth && h.Kind == catalog.KindChainErase && act.PrivateReason != "" {
		return act.PrivateReason
	}
	return act.Reason
}

func (c *collector) concludeErasures() {
	for _, seq := range sorted(c.erasures) {
		if x := c.erasures[seq]; x.early > 0 {
			c.except(checkKept, seq, x.time, x.principal, "an erasure deleted the contents of %s within 12 months, the newest after %s: %s",
				plural.Long(x.early, "entry"), plural.Long(uint64(max(x.shortest, 0)/day), "day"), x.reason)
		}
	}
}
