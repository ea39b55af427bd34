//go:build unix

package ledger

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/exonode/exonode/node/ledger/ledgertest"
)

// A small ledger takes little disk space, however many logs it has begun.
func TestLogsAreNotPreallocated(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "ledger")
	s, err := Create(dir, Options{})
	ok(t, err)
	defer s.Close()
	b := ledgertest.NewBuilder(1)
	for range 4 {
		ok(t, s.Commit(b.NextN(10, 0)), s.Flush(), s.db.Flush())
	}
	logs, err := filepath.Glob(filepath.Join(dir, dbDir, "*.log"))
	ok(t, err)
	var used int64
	for _, path := range logs {
		if info, err := os.Stat(path); err == nil { // Pebble deletes in the background
			used += info.Sys().(*syscall.Stat_t).Blocks * 512
		}
	}
	if used == 0 || used > 1<<20 {
		t.Errorf("%d logs take %d bytes", len(logs), used)
	}
}
