package ledger

import (
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
)

func TestUnindexed(t *testing.T) {
	disk, c := vfs.NewMem(), newSearched()
	s, err := Create("ledger", Options{FS: disk})
	ok(t, err)
	ok(t, s.Commit(c.next(sectionSize+10)))
	s.withoutIndexer()
	ok(t, s.Commit(c.next(2*sectionSize)))
	if n := s.Unindexed(); n != 2*sectionSize {
		t.Errorf("%d entries are unindexed, want two sections", n)
	}
	ok(t, s.Close())
	s, err = Open("ledger", Options{FS: disk})
	ok(t, err)
	if s.background.Wait(); s.Unindexed() != 0 {
		t.Errorf("%d entries are unindexed after the indexer has finished", s.Unindexed())
	}
	ok(t, s.Close())
}
