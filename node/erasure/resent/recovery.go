package resent

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/node/nodeapi"
)

// RememberFor is how long after a recovery the members can read the selectors of erasures.
const RememberFor = 7 * 24 * time.Hour

// recovery is the place where a chain has lost entries.
type recovery struct {
	sequence uint64
	// cut is the time of the last entry that survived, and continued when the chain went on. The lost entries lay in between.
	cut, continued time.Time
}

// recoveryAfter returns the first recovery that began a later epoch than a given one, or nil.
func (c *Config) recoveryAfter(ctx context.Context, epoch uint64) (*recovery, error) {
	view := c.Chain.View()
	if epoch >= view.Epoch() {
		return nil, nil
	}
	size := view.Head().Size
	var first *chain.Header
	for record, err := range c.Chain.Scan(ctx, chain.Filter{Workspace: catalog.SystemWorkspace, Kind: catalog.KindChainRecover}, 0, size, true) {
		if err != nil {
			return nil, err
		}
		h, err := chain.DecodeHeader(record.Header)
		if err != nil {
			return nil, err
		}
		if h.Epoch <= epoch {
			break
		}
		first = &h
		if c.follows(ctx, &h, epoch) { // earlier recoveries may be in an archive
			break
		}
	}
	if first == nil {
		return nil, ctx.Err()
	}
	continued, err := nodeapi.ContinuedAt(ctx, c.Chain.Scan, first.Epoch, first.Sequence, size)
	continued = cmp.Or(continued, c.Chain.Now().UnixNano())
	return &recovery{first.Sequence, time.Unix(0, first.Time), time.Unix(0, continued)}, err
}

// follows reports whether a recovery is known to be the first after an epoch.
func (c *Config) follows(ctx context.Context, recovery *chain.Header, epoch uint64) bool {
	if recovery.Epoch == epoch+1 {
		return true
	}
	record, err := c.Chain.Record(ctx, recovery.Sequence-1)
	if err != nil {
		return false
	}
	before, err := chain.DecodeHeader(record.Header)
	return err == nil && before.Epoch <= epoch
}

// Plan says what an erasure must remember.
type Plan struct {
	// Selector has no Box yet.
	Selector Selector
	// Selection is what Keys.Seal puts there. It is nil if the time to remember is over.
	Selection map[string]string
	// Recovery is the sequence of the newest chain.recover.
	Recovery uint64
	// Repeats is an erasure or a pending request that already remembers the same, or nil.
	Repeats *Erasure
}

// Plan returns what an erasure with some filters must remember, or nil if no lost entry can have been among its targets.
func (c *Config) Plan(ctx context.Context, of nodeapi.Selected) (*Plan, error) {
	epoch := c.Chain.View().Epoch()
	if of.Filters == nil || epoch == 0 {
		return nil, nil
	}
	r, err := c.recoveryAfter(ctx, epoch-1)
	if err != nil || r == nil || r.sequence < of.From || of.To != 0 && r.sequence >= of.To {
		return nil, err
	}
	plan := &Plan{Selector: Selector{Epoch: epoch, Workspace: of.Filters["workspace"]}, Recovery: r.sequence}
	until := r.continued.Add(RememberFor).Truncate(time.Second).UTC()
	if !c.Chain.Now().Before(until) {
		return plan, nil
	}
	plan.Selector.Until = until
	plan.Selection = maps.Clone(of.Filters)
	delete(plan.Selection, "to") // clients set it to the size of their preview
	plan.Selector.Filters = slices.Sorted(maps.Keys(plan.Selection))
	erasures, err := c.Erasures(ctx, c.Chain.View(), r.sequence)
	for _, e := range erasures {
		if e.Selector.Epoch == epoch && maps.Equal(c.Keys.open(e.Selector), plan.Selection) {
			plan.Repeats = &e
		}
	}
	return plan, err
}
