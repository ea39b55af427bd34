package ledger

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/exonode/exonode/chain"
)

// TestFromArchivePlansNextPack checks that a catch-up waits for a distant archive only at its beginning, and not for each pack.
func TestFromArchivePlansNextPack(t *testing.T) {
	const (
		trip     = 100 * time.Millisecond
		archived = 1500
		work     = 4 * trip // for each tile
	)
	synctest.Test(t, func(t *testing.T) {
		m := newMember(t, nil, nil, 1100)
		m.expect("", archived, false)
		m.bucket.delay = trip
		var waited time.Duration
		last := time.Now()
		read := 0
		for r, err := range m.FromArchive(t.Context(), 0, archived) {
			ok(t, err)
			if read > 0 {
				waited += time.Since(last)
			}
			if r.Sequence%chain.TileWidth == 0 {
				time.Sleep(work)
			}
			last = time.Now()
			read++
		}
		if read != archived || waited > 0 {
			t.Errorf("read %d entries, and waited for %v after the first", read, waited)
		}
		ok(t, m.Close())
	})
}
