package auditreport

import (
	"cmp"
	"context"
	"fmt"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/fsm/verifier"
	"github.com/exonode/exonode/gates"
)

// collector observes the chain's verification, and sorts the period's entries into lists. Its memory
// depends on what is open at a time and on the number of tokens, not on the number of entries.
type collector struct {
	*Input
	period
	format *format
	names  names
	review *review // nil after the period, and in the first format
	access *Access
	state  verifier.State
	before gates.State // before the current entry, if it governs
	lists  *lists
	checks map[string]*Check
	by     map[string]uint64 // changes by how they were decided
	draws  map[string]*draw

	// permits were issued, and nothing has used them so far.
	permits map[uint64]permit
	// awaiting has the rows of approved requests, by their permits, until those are closed.
	awaiting    map[uint64][]string
	emergencies []*emergencyCase
	asked       map[uint64]string // the details of pending requests
	subjects    map[uint64]string // their subjects, which the folded state lacks if they are erasable
	// deleted has the entries whose payload is gone, until the redaction that explains it.
	deleted map[uint64]deleted
	// brief has the retention periods of less than a year that were reported.
	brief   map[briefRule]bool
	queues  queues
	caveats *caveats
	signers *Signers
	bounds  bounds
	genesis fsm.GenesisFacts
	began   int64 // time of entry 0
	last    chain.Head
	silence gap // the newest one that is long enough for an outage
	// atEnd is the governance state when the period ended.
	atEnd    gates.State
	erasures map[uint64]*erasure
	// part is nil unless the format is FormatPeriod. withheld is set if that left out the current entry's payload.
	part     *Part
	withheld bool
	// others counts the applications' payloads outside the period.
	others uint64
	// leaves and tree are those of a whole chain.
	leaves tiles
	tree   *chain.Tree
}

type deleted struct {
	time            int64
	kind, principal string
}

func newCollector(in *Input, p period, out Output) (*collector, error) {
	c := &collector{
		Input:    in,
		period:   p,
		format:   formats[in.Format],
		names:    names{make(map[string]node), make(map[string]string)},
		checks:   make(map[string]*Check),
		draws:    make(map[string]*draw),
		by:       make(map[string]uint64),
		permits:  make(map[uint64]permit),
		awaiting: make(map[uint64][]string),
		deleted:  make(map[uint64]deleted),
		queues:   make(queues),
		caveats:  newCaveats(),
		brief:    make(map[briefRule]bool),
		erasures: make(map[uint64]*erasure),
		asked:    make(map[uint64]string),
		subjects: make(map[uint64]string),
	}
	if !c.format.first {
		c.review = newReview()
	}
	if in.Covered > p.size {
		return nil, fmt.Errorf("%w: it covers %d entries, the chain has %d", ErrCheckpoint, in.Covered, p.size)
	}
	for _, q := range questions {
		c.checks[q.Name] = &q
	}
	for _, s := range c.format.strata {
		c.draws[s[0]] = new(draw)
	}
	var err error
	c.lists, err = openLists(out, c.format)
	return c, err
}

// collect verifies the chain and writes the lists.
func (c *collector) collect(ctx context.Context) error {
	var result *verifier.Result
	err := c.read(func(r chain.Source) error {
		if part, ok := r.(*verifier.Part); ok {
			result = c.verifyPart(ctx, part)
		} else {
			result = c.verifyWhole(ctx, r)
		}
		c.last = result.Head
		return result.Err()
	})
	if err != nil {
		return err
	}
	c.conclude()
	if c.part != nil {
		c.concludePart(result.Replay)
	}
	return c.lists.err
}

// verifyPart is the pass of collect over the entries of a report in FormatPeriod.
func (c *collector) verifyPart(ctx context.Context, part *verifier.Part) *verifier.Result {
	c.part = new(Part)
	after := func(e *chain.Entry, state verifier.State) error {
		c.withheld = part.Withheld
		accountErr := c.account(e)
		entryErr := c.entry(e, state)
		return cmp.Or(accountErr, entryErr)
	}
	return part.Verify(ctx, c.first, c.end, verifier.Observer{Before: c.prepare, After: after, Progress: c.Progress})
}

// verifyWhole is the pass of collect over a whole chain. It keeps the tree for the proofs.
func (c *collector) verifyWhole(ctx context.Context, source chain.Source) *verifier.Result {
	c.leaves = make(tiles)
	after := func(e *chain.Entry, state verifier.State) error {
		c.leaves.add(e)
		return c.entry(e, state)
	}
	observer := verifier.Observer{Before: c.prepare, After: after, Progress: c.Progress}
	result, _ := verifier.Verify(ctx, verifier.Chain{Source: source}, observer) // the result has the error
	c.tree = result.Tree
	return result
}

// governs reports whether an entry can change what is open, or depends on it.
func governs(h *chain.Header) bool {
	return h.Workspace == catalog.SystemWorkspace || h.Verdict != nil && h.Verdict.Request+h.Verdict.Permit+h.Verdict.Emergency > 0
}

// prepare keeps what the report needs of the state before an entry.
func (c *collector) prepare(e *chain.Entry, state verifier.State) {
	c.state = state
	c.before = gates.State{}
	if e.Header.Sequence == c.first && c.first > 0 {
		c.caveats.noteGaps(state.View().Gates())
	}
	if e.Header.Sequence == c.end {
		c.periodEnds()
	}
	if governs(&e.Header) {
		c.before = state.View().Gates()
	}
}

// entry processes the next verified entry.
func (c *collector) entry(e *chain.Entry, state verifier.State) error {
	h := &e.Header
	previous := c.last.Time
	c.last.Time = h.Time
	d := c.decide(h.Verdict, c.before)
	if h.Workspace == catalog.SystemWorkspace && !c.format.first {
		c.names.learn(e)
	}
	if c.review != nil {
		c.reviewEntry(e, &d)
	}
	if governs(h) {
		c.govern(e, &d, c.before, state.View())
	}
	c.noteCaveats(e)
	c.queued(e)
	c.noteBounds(h)
	if h.Sequence+1 == c.Covered {
		var err error
		if c.signers, err = signersOf(c.Checkpoint, state.View()); err != nil {
			return err
		}
	}
	if !c.has(h.Sequence) && verifier.Private(h) && !e.Lacks() {
		c.others++
	}
	if e.Lacks() && c.named[h.Sequence] {
		otherwiseAbsent := c.withheld || c.lostBy(e) != 0
		// Withholding a payload must not hide its redaction.
		if c.erased[h.Sequence] || !otherwiseAbsent {
			c.deleted[h.Sequence] = deleted{h.Time, h.Kind, h.Principal}
		}
	}
	c.expired(e)
	c.lost(e)
	if c.has(h.Sequence) {
		c.checks[checkWhole].Number++
		c.checks[checkRunning].Number++
		if g := (gap{previous, h.Time, h.Sequence}); h.Sequence > c.first && g.length() >= outage {
			c.silence = g
		}
		c.list(e, &d, h.Workspace == catalog.SystemWorkspace)
	}
	if target, ok := e.Redacts(); ok {
		delete(c.deleted, target)
	}
	return c.lists.err
}

// govern keeps track of what is open. It compares the states before and after the entry.
func (c *collector) govern(e *chain.Entry, d *decision, before gates.State, view *fsm.View) {
	h := &e.Header
	after := view.Gates()
	if h.Sequence == 0 {
		c.genesis = *view.Genesis()
		c.began = h.Time
	}
	c.requests(e, before, after)
	c.reviews(e, before, after)
	c.allow(h, d, after)
	c.noteEraseAct(e)
	if target, ok := e.Redacts(); ok {
		c.redacted(e, target)
	}
}
