package segments

import (
	"bytes"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// TestBlockGrows reads an object whose first block has gained an entry, while the old block is still cached.
func TestBlockGrows(t *testing.T) {
	f, p := Open(vfs.NewMem(), ""), &pack{Range: Range{To: 2}}
	for _, n := range []uint16{1, 2} {
		stored, err := f.codec.appendBlock(nil, payloads, Range{To: uint64(n)}, make([]byte, 2*n))
		if err != nil {
			t.Fatal(err)
		}
		var blocks table
		blocks.addBlock(p.Range, n, int64(len(stored)))
		if b, err := f.readBlock(p, payloads, uint64(n-1), &blocks, bytes.NewReader(stored), nil); err != nil || b.To != uint64(n) {
			t.Errorf("with %d entries, the block is %v, %v", n, b, err)
		}
	}
}
