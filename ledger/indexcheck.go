package ledger

import (
	"bytes"
	"cmp"
	"context"
	"hash/maphash"
	"iter"
	"runtime"

	"github.com/exonode/exonode/internal/ordered"
	"github.com/exonode/exonode/ledger/segments"
)

// indexCheck compares the search index with the entries. A changed row could hide entries from searches, or change counts.
type indexCheck struct {
	reader Reader
	stored summaries
	// old is the number of sections in the old index.
	old uint64
	// hashed has the sum of each stored section's rows of hashes. These lie far apart, so one pass reads them all.
	hashed []uint64
	seed   maphash.Seed
}

func errMismatch(section uint64) error {
	return corruptAt("index", section*sectionSize, nil, "the search index does not match this entry and the next %d", sectionSize-1)
}

// checkSearchIndex checks all sections.
func (s *Store) checkSearchIndex(ctx context.Context, v *view) error {
	if err := s.loadSummaries(v); err != nil { // OpenReadOnly leaves damage to the verifier
		return err
	}
	c := indexCheck{reader: s.Reader(ctx, ReachPeers).entered(), stored: s.summaries()}
	var err error
	if c.old, err = s.oldSections(); err == nil {
		err = c.sumHashes(func(int) error { return ctx.Err() })
	}
	// The verifier's other work needs about three quarters of the cores.
	const perJob = segments.Length / sectionSize
	var jobs ordered.Queue[error]
	for from, running, end := uint64(0), 0, max(c.old, uint64(len(c.stored))); running > 0 || from < end && err == nil; {
		if from < end && err == nil && running <= runtime.GOMAXPROCS(0)/4 {
			first := from
			jobs.Go(0, func() error { return c.sections(first, min(end, first+perJob)) })
			from, running = from+perJob, running+1
		} else {
			failed, _ := jobs.Next()
			err, running = cmp.Or(err, failed), running-1
		}
	}
	return err
}

func (c *indexCheck) sum(key, row []byte) uint64 {
	return maphash.Comparable(c.seed, [...]uint64{maphash.Bytes(c.seed, key), maphash.Bytes(c.seed, row)})
}

// sumHashes sets hashed. It calls pause after each group of rows, with their size. The store may add sections meanwhile.
func (c *indexCheck) sumHashes(pause func(bytes int) error) error {
	s := c.reader.store
	c.hashed, c.seed = make([]uint64, len(c.stored)), maphash.MakeSeed()
	for group := range 256 * int(columns-columnSubject) {
		bytes := 0
		err := c.reader.reading(func() error {
			return s.eachWithPrefix(hashPrefix+string([]byte{byte(columnSubject) + byte(group/256), byte(group)}), func(key, row []byte) error {
				if len(key) != len(hashKey(0, 0, 0)) {
					return corrupt("database", nil, "row %q is malformed", key)
				}
				if section := seqOf(key); c.stored.of(section) != nil {
					c.hashed[section] += c.sum(key, row)
				} else if s.readOnly { // it would count once the section is stored
					return corrupt("index", nil, "row %q belongs to no section of the search index", key)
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

// sections checks some sections in both indexes, as far as those have them.
func (c *indexCheck) sections(from, to uint64) (err error) {
	var old oldSection
	var b *sectionBuilder
	for section, r := from, c.reader; section < to && err == nil; section++ {
		if err = r.ctx.Err(); err == nil && section < c.old {
			old.reset()
			if err = r.eachHeader(sectionSpan(section), old.add); err == nil {
				_, err = c.compare(section, old.rows(section))
			}
		}
		if err == nil && c.stored.of(section) != nil {
			b = newSectionBuilder(section, b)
			err = c.section(b)
		}
		countChecked(r.ctx, sectionSize)
	}
	return err
}

// section fills an empty builder, and compares it with the stored section.
func (c *indexCheck) section(b *sectionBuilder) error {
	section := b.entries.from / sectionSize
	if err := c.reader.readSection(b, sectionSpan(section).to); err != nil {
		return err
	}
	return c.reader.reading(func() error {
		hashed, err := c.compare(section, b.rows())
		if err == nil && (hashed != c.hashed[section] || *c.stored[section] != *b.summary()) {
			return errMismatch(section)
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
		row, err := c.reader.store.indexRow(key, section)
		if err != nil {
			return 0, err
		}
		if row == nil || !bytes.Equal(row, want) && (!bytes.Equal(key, topics) || !sameTopics(row, want)) {
			return 0, errMismatch(section)
		}
	}
	return hashed, nil
}

// sameTopics reports whether two rows differ only where one has an unknown topic.
func sameTopics(one, other []byte) bool {
	a, ok := decodeNames(one, sectionSize)
	b, both := decodeNames(other, sectionSize)
	for place := 0; place < sectionSize && ok && both; place++ {
		x, y := string(a.value(place)), string(b.value(place))
		ok = x == y || x == unknownTopic || y == unknownTopic
	}
	return ok && both
}
