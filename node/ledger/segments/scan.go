package segments

// This file makes the plans that a read implies, so that its caller needn't call Plan.

const (
	// After n adjacent blocks, a scan reads n × n × scanStep bytes ahead. At longScan blocks, that is its whole share.
	scanStep = 16 << 10
	longScan = 24
	// headStart is how much PlanUnchecked downloads of each object.
	headStart = 2 << 20
)

// planBoth starts to download both blocks of an archived entry. A read would otherwise ask for one after the other.
func (r Reader) planBoth(p *pack, seq uint64) {
	if !p.archived || !r.mayPlan() {
		return
	}
	for h := range halves {
		pl := plan{files: r.files}
		if o := pl.open(p, h); o != nil {
			if info, ok := o.list.find(seq); ok {
				pl.addScan(objectBlock{o, info})
			}
		}
		pl.start()
	}
}

// planScan starts to download a block and those beyond it, if the block's first read is part of a scan.
func (b objectBlock) planScan() {
	if b.object.pack.failedLately(b.object.half) {
		return
	}
	pl := plan{files: b.object.files}
	pl.addScan(b)
	if len(pl.blocks)+len(pl.unlisted) > 1 {
		pl.start()
	}
}

// addScan fills an empty plan with a block, and with those that a scan will read next. It adds nothing if the block has
// been read lately, since the blocks around it then say nothing about this reader.
func (pl *plan) addScan(b objectBlock) {
	if b.wasRead() {
		return
	}
	ahead, reverse := b.scanWindow()
	pl.reverse = reverse
	pl.limit = min(b.memory()+ahead, maxPlan)
	o := b.object
	rest := Range{b.From, o.pack.To}
	if reverse {
		rest = Range{o.pack.From, b.To}
	}
	for o != nil {
		pl.addBlocks(o, rest)
		if pl.full() {
			return
		}
		next := o.neighbour(reverse)
		if next.Tier != Archived {
			return
		}
		rest = next.Range
		o = pl.open(next.pack, o.half)
	}
}

// scanWindow returns how many bytes beyond a block are likely to be read, and in which direction.
func (b objectBlock) scanWindow() (ahead int64, reverse bool) {
	before := b.readBeside(true)
	after := b.readBeside(false)
	if n := max(before, after); n >= 2 {
		ahead = n * n * scanStep
	}
	o := b.object
	last, announced := o.list.find(o.pack.readTo.Load() - 1)
	if announced && last.offset > b.offset {
		return max(ahead, last.end()-b.end()), false
	}
	return ahead, after > before
}

// readBeside counts the blocks in a row that have been read lately, after a block or before it, as far as that matters.
func (b objectBlock) readBeside(reverse bool) (n int64) {
	for ; n < longScan; n++ {
		var ok bool
		b, ok = b.beside(reverse)
		if !ok || !b.wasRead() {
			break
		}
	}
	return n
}

// beside returns the next or the previous block. That may be in another pack, if its list is cached.
func (b objectBlock) beside(reverse bool) (objectBlock, bool) {
	o := b.object
	if info, ok := o.list.beside(b.Range, reverse); ok {
		return objectBlock{o, info}, true
	}
	next := o.neighbour(reverse)
	if next.Tier != Archived {
		return objectBlock{}, false
	}
	o = o.files.cachedObject(next.pack, o.half)
	if o == nil {
		return objectBlock{}, false
	}
	info, ok := o.list.beside(b.Range, reverse)
	return objectBlock{o, info}, ok
}

// neighbour returns the segment that follows the object's pack, or precedes it. If there is none, its tier is Plain.
func (o *object) neighbour(reverse bool) Segment {
	p := o.pack
	atStartOfChain := reverse && p.From == 0
	if p.unsaved != nil || atStartOfChain {
		return Segment{}
	}
	// Stubs may overlap, so the segment is cut at the pack's border.
	if reverse {
		s, _ := o.files.At(p.From - 1) // the read has loaded the layout
		s.To = p.From
		return s
	}
	s, _ := o.files.At(p.To)
	s.From = p.To
	return s
}

// PlanUnchecked is like Plan, for the beginning of the pack that Unchecked will read after the current one. The first
// call downloads the lists of its blocks, and a later call the blocks.
func (r Reader) PlanUnchecked(c Copy, whole Range) {
	if !r.mayPlan() {
		return
	}
	f := r.files
	p := f.uncheckedPack(c, whole)
	f.nextUnchecked.Store(p)
	for h := range halves {
		pl := plan{files: f, limit: headStart}
		if o := pl.open(p, h); o != nil {
			pl.addBlocks(o, whole)
		}
		pl.start()
	}
}
