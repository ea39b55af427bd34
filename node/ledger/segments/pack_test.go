package segments

import (
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// TestBlockGrows reads an object whose first block has gained an entry, while the old block is still cached.
func TestBlockGrows(t *testing.T) {
	archive := &countingArchive{objects: map[string][]byte{}}
	f, p := OpenWith(vfs.NewMem(), "", archive, nil), &pack{Range: Range{To: 2}}
	for _, n := range []uint16{1, 2} {
		stored, err := f.codec.appendBlock(nil, payloads, Range{To: uint64(n)}, make([]byte, 2*n))
		if err != nil {
			t.Fatal(err)
		}
		archive.objects["object"] = stored
		o := &object{files: f, pack: p, half: payloads, name: "object"}
		if b, err := o.block(blockInfo{Range{To: uint64(n)}, 0, int64(len(stored))}, nil); err != nil || b.To != uint64(n) {
			t.Errorf("with %d entries, the block is %v, %v", n, b, err)
		}
	}
}
