package index

import (
	"bytes"
	"cmp"
	"hash/maphash"
	"iter"
	"runtime"
	"sync"
	"sync/atomic"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/node/ledger/segments"
)

// indexCheck compares the search index with the entries. A changed row could hide entries from searches, or change counts.
type indexCheck struct {
	reader Reader
	stored summaries
	// stopped is set if no section can be added during the check.
	stopped bool
	// hashed has the sum of each stored section's rows of hashes. These lie far apart, so one pass reads them all.
	hashed []uint64
	seed   maphash.Seed
	// like is a builder that is full.
	like atomic.Pointer[sectionBuilder]
}

// maxSectionChecks bounds the memory on a large machine.
const maxSectionChecks = 8

// headerSource is a function like Reader.eachHeader.
type headerSource func(entries span, use func(*chain.Record) error) error

func (x *Index) errMismatch(section uint64) error {
	return x.corruptAt("index", section*SectionSize, nil, "the search index does not match this entry and the next %d", SectionSize-1)
}

// Verify compares the whole index of a stopped store with its entries. It checks the sections in seen until that ends, and then
// reads and checks the others. It calls checked concurrently, with the number of entries that it has just checked.
func (r Reader) Verify(seen *Seen, checked func(entries uint64)) error {
	x := r.index
	err := x.loadSummaries() // a read-only store leaves damage to the verifier
	c := indexCheck{reader: r, stored: x.summaries(), stopped: true}
	if err == nil {
		err = c.sumHashes(func(int) error { return r.ctx.Err() })
	}
	if err != nil {
		for range seen.all { // the verifier must not wait
		}
		return err
	}
	end := uint64(len(c.stored))
	begun := make([]bool, end)
	errs := make([]error, end)
	turns := make(chan struct{}, min(runtime.GOMAXPROCS(0), maxSectionChecks))
	var jobs sync.WaitGroup
	var failed atomic.Bool
	begin := func(section uint64, each headerSource) {
		turns <- struct{}{}
		begun[section] = true
		jobs.Go(func() {
			errs[section] = c.sectionIfStored(section, each)
			checked(SectionSize)
			if errs[section] != nil {
				failed.Store(true)
			}
			<-turns
		})
	}
	for section := range seen.all {
		if section.number < end {
			begin(section.number, section.each)
		}
	}
	for section := uint64(0); section < end && !failed.Load(); section++ {
		if !begun[section] {
			begin(section, c.reader.eachHeader)
		}
	}
	jobs.Wait()
	if err := cmp.Or(errs...); err != nil {
		return err
	}
	return c.reader.checkNameIndex()
}

// ScrubPass describes a pass over a running store.
type ScrubPass struct {
	// Size is the number of entries when the pass began.
	Size uint64
	// Damaged reports whether any of some entries waits for a repair.
	Damaged func(segments.Range) bool
	// Advance gets the number of entries that are done, and the bytes read since the last call. It may sleep. Its error ends the pass.
	Advance func(done uint64, bytes int) error
}

// sectionBytes is roughly the size of a section's headers.
const sectionBytes = 1 << 20

// Scrub compares the index with the entries that are neither damaged nor archived. A wrong row fails the store. A wrong
// volume is derived again.
func (r Reader) Scrub(pass ScrubPass) error {
	if err := r.scrubSections(pass); err != nil {
		return err
	}
	return r.local().scrubNames(pass)
}

func (r Reader) scrubSections(pass ScrubPass) error {
	check := indexCheck{reader: r, stored: r.index.summaries()}
	if err := check.sumHashes(func(bytes int) error { return pass.Advance(0, bytes) }); err != nil {
		return err
	}
	for section, sum := range check.stored {
		entries := sectionSpan(uint64(section))
		indexed := sum != nil && entries.to <= pass.Size
		if !indexed || pass.Damaged(entries.asRange()) || r.isArchived(entries.from) {
			continue
		}
		if err := check.section(uint64(section), r.eachHeader); err != nil && !r.index.store.IsEntryDamage(err) {
			return err
		}
		if err := pass.Advance(entries.to, sectionBytes); err != nil {
			return err
		}
	}
	return nil
}

func (c *indexCheck) sum(key, row []byte) uint64 {
	return maphash.Comparable(c.seed, [...]uint64{maphash.Bytes(c.seed, key), maphash.Bytes(c.seed, row)})
}

// sumHashes sets hashed. It calls pause after each group of rows, with their size. The store may add sections meanwhile.
func (c *indexCheck) sumHashes(pause func(bytes int) error) error {
	x := c.reader.index
	c.hashed = make([]uint64, len(c.stored))
	c.seed = maphash.MakeSeed()
	for group := range 256 * int(columns-columnSubject) {
		column := byte(columnSubject) + byte(group/256)
		firstByte := byte(group)
		prefix := hashPrefix + string([]byte{column, firstByte})
		bytes := 0
		err := c.reader.source.Read(func() error {
			return x.eachWithPrefix(prefix, func(key, row []byte) error {
				if len(key) != len(hashKey(0, 0, 0)) {
					return x.corrupt("database", nil, "row %q is malformed", key)
				}
				if section := seqOf(key); c.stored.of(section) != nil {
					c.hashed[section] += c.sum(key, row)
				} else if c.stopped { // it would count once the section is stored
					return x.corrupt("index", nil, "row %q belongs to no section of the search index", key)
				}
				bytes += len(key) + len(row)
				return nil
			})
		})
		if err == nil && bytes > 0 {
			err = pause(bytes)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// sectionIfStored checks a section, unless the index lacks it.
func (c *indexCheck) sectionIfStored(section uint64, each headerSource) error {
	if err := c.reader.ctx.Err(); err != nil {
		return err
	}
	if c.stored.of(section) == nil {
		return nil
	}
	return c.section(section, each)
}

// section builds a section, and compares it with the stored one.
func (c *indexCheck) section(section uint64, each headerSource) error {
	b := c.reader.index.newSectionBuilder(section, c.like.Load())
	envelope := func() ([]byte, error) { return c.reader.source.Part(b.entries.to, segments.Envelope) }
	var layout chain.Layout
	if err := each(sectionSpan(section), func(e *chain.Record) error {
		layout = chain.Layout{}
		return b.add(e.Header, &layout, envelope)
	}); err != nil {
		return err
	}
	c.like.Store(b)
	return c.reader.source.Read(func() error {
		hashed, err := c.compare(section, b.rows())
		if err == nil && (hashed != c.hashed[section] || *c.stored[section] != *b.summary()) {
			return c.reader.index.errMismatch(section)
		}
		return err
	})
}

// compare compares some rows with the stored ones. It only sums up those of hashes.
func (c *indexCheck) compare(section uint64, rows iter.Seq2[[]byte, []byte]) (hashed uint64, _ error) {
	topics := rowKey(section, columnTopic)
	for key, want := range rows {
		if bytes.HasPrefix(key, []byte(hashPrefix)) {
			hashed += c.sum(key, want)
			continue
		}
		row, err := c.reader.index.indexRow(key, section)
		if err != nil {
			return 0, err
		}
		same := bytes.Equal(row, want)
		if !same && bytes.Equal(key, topics) {
			same = sameTopics(row, want)
		}
		if row == nil || !same {
			return 0, c.reader.index.errMismatch(section)
		}
	}
	return hashed, nil
}

// sameTopics reports whether two rows differ only where one has an unknown topic.
func sameTopics(one, other []byte) bool {
	a, ok := decodeNames(one, SectionSize)
	if !ok {
		return false
	}
	b, ok := decodeNames(other, SectionSize)
	if !ok {
		return false
	}
	for place := range SectionSize {
		x := string(a.value(place))
		y := string(b.value(place))
		if x != y && x != unknownTopic && y != unknownTopic {
			return false
		}
	}
	return true
}
