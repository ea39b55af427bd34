package ledger

import (
	"maps"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// TestCountWorkspaces covers stored sections, a missing one and the newest one.
func TestCountWorkspaces(t *testing.T) {
	s, err := Create("ledger", Options{FS: vfs.NewMem()})
	ok(t, err)
	defer func() { ok(t, s.Close()) }()
	c := newSearched()
	const size = 3*sectionSize + 300
	ok(t, s.Commit(c.next(size)))
	s.forget(t, 1)
	r := s.Reader(t.Context(), ReachDisk)
	ends := []uint64{0, 1, 7, sectionSize, sectionSize + 9, 2 * sectionSize, 3*sectionSize + 1, size}
	if testing.Short() {
		ends = []uint64{0, sectionSize + 9, size}
	}
	for i, from := range ends {
		for _, to := range ends[i:] {
			want := map[string]uint64{}
			for _, h := range c.headers[from:to] {
				want[h.Workspace]++
			}
			if got, err := r.CountWorkspaces(from, to); err != nil || !maps.Equal(got, want) {
				t.Errorf("from %d to %d: %v, %v; want %v", from, to, got, err, want)
			}
		}
	}
	if _, err := r.CountWorkspaces(0, size+1); err == nil {
		t.Error("it counted beyond the head")
	}
}
