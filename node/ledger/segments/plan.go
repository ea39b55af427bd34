package segments

import (
	"iter"
	"time"
)

// A plan is a hint: it downloads blocks before a read asks for them. It neither decodes nor checks them, and reports no
// error. All that is left to the read, which has the same result with a plan as without one.

const (
	// maxRanges is the number of ranges that one call of Plan looks at. A range counts once for each of its segments.
	maxRanges = 2048
	// maxPlan is the size of the blocks that one plan looks at. No plan gets more room.
	maxPlan = planBytes/2 + maxRequest
	// failurePause is how long plans skip an object after a failure. Otherwise each plan would ask for a missing object
	// again, or replace the blocks that a fault has just dropped.
	failurePause = 10 * time.Second
)

// Plan starts to download the blocks that reads of some entries will need, with their parts up to last. The ranges
// come in the order of those reads. Plan is only a hint: it never waits for the network, skips local entries, and takes
// only as many ranges as fit. Call it again as the reads advance.
func (r Reader) Plan(entries iter.Seq[Range], reverse bool, last Part) {
	if !r.mayPlan() {
		return
	}
	l, err := r.files.layout()
	if err != nil {
		return
	}
	pl := plan{files: r.files, reverse: reverse, limit: maxPlan}
	defer pl.start()
	left := maxRanges
	for wanted := range entries {
		for s := range l.split(wanted, reverse) {
			if s.Tier == Archived {
				pl.addEntries(s.pack, s.Range, last)
			}
			left--
			if left == 0 || pl.full() {
				return
			}
		}
	}
}

// mayPlan reports whether the reader may start requests that it doesn't wait for.
func (r Reader) mayPlan() bool { return r.files.archive != nil && r.ctx != nil && r.ctx.Err() == nil }

// plan collects what one call wants from the archive. It may read stubs, but sends no request before start.
type plan struct {
	files   *Files
	reverse bool
	// size is that of all that is wanted so far. The plan is full once it reaches limit.
	size, limit int64
	// blocks is in the order of the reads.
	blocks []objectBlock
	// unlisted has the objects whose lists must be downloaded first. A later plan gets their blocks.
	unlisted []objectSource
	seen     map[cacheKey]bool
}

func (pl *plan) full() bool { return pl.size >= pl.limit }

// start sends as many of the plan's requests as its share allows.
func (pl *plan) start() {
	if pl.size > 0 {
		pl.files.downloads.start(pl)
	}
}

// count adds a block or a list to the plan's size. It returns false if the plan has it already.
func (pl *plan) count(key cacheKey, size int64) bool {
	if pl.seen[key] {
		return false
	}
	if pl.seen == nil {
		pl.seen = make(map[cacheKey]bool)
	}
	pl.seen[key] = true
	pl.size += size
	return true
}

// open returns a half of an archived pack, or nil if its blocks can't be planned now.
func (pl *plan) open(p *pack, h half) *object {
	f := pl.files
	if p.failedLately(h) {
		return nil
	}
	if o := f.cachedObject(p, h); o != nil {
		return o
	}
	stub, err := f.table(p, h)
	if err != nil || stub.damaged {
		return nil
	}
	source := f.sourceOf(p, h, stub)
	if !source.needsRequest() {
		o, _ := source.open() // only a request can fail
		return o
	}
	if pl.count(source.key, tailBytes) {
		pl.unlisted = append(pl.unlisted, source)
	}
	return nil
}

// addEntries adds the blocks that a read of some entries of a pack needs.
func (pl *plan) addEntries(p *pack, entries Range, last Part) {
	if last == Header && pl.files.keepsHeaders(p, entries) {
		return
	}
	headerObject := pl.open(p, headers)
	var payloadObject *object
	if last > Header {
		payloadObject = pl.open(p, payloads)
	}
	if headerObject == nil {
		return
	}
	for info := range headerObject.list.over(entries, pl.reverse) {
		if pl.full() {
			return
		}
		pl.addBlock(objectBlock{headerObject, info})
		if payloadObject != nil {
			pl.addBlocks(payloadObject, entries.within(info.Range))
		}
	}
}

// addBlocks adds the blocks of an object that have some entries.
func (pl *plan) addBlocks(o *object, entries Range) {
	for info := range o.list.over(entries, pl.reverse) {
		if pl.full() {
			return
		}
		pl.addBlock(objectBlock{o, info})
	}
}

func (pl *plan) addBlock(b objectBlock) {
	if pl.count(b.key(), b.memory()) {
		pl.blocks = append(pl.blocks, b)
	}
}

// noteFailure stops plans for some halves of the pack for a while. Reads go on.
func (p *pack) noteFailure(failed ...half) {
	now := time.Now()
	for _, h := range failed {
		p.failedAt[h].Store(&now)
	}
}

func (p *pack) failedLately(h half) bool {
	at := p.failedAt[h].Load()
	return at != nil && time.Since(*at) < failurePause
}
