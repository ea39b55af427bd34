package datadir

import (
	"bytes"
	"testing"
)

const golden = "exonode-sums/1\nca978112ca1bbdca 3e23e8160039594a keys/a.key\n0ce4da8fa568b34a\n"

func TestGolden(t *testing.T) {
	if got := encodeSums(map[string]sumEntry{"keys/a.key": {sumOf([]byte("a")), sumOf([]byte("b"))}}); string(got) != golden {
		t.Errorf("got\n%s", got)
	}
}

func TestEveryBitCounts(t *testing.T) {
	for bit := range 8 * len(golden) {
		b := []byte(golden)
		b[bit/8] ^= 1 << (bit % 8)
		if _, ok := decodeSums(b); ok {
			t.Errorf("accepted %q", b)
		}
	}
}

func FuzzDecode(f *testing.F) {
	f.Add([]byte(golden))
	f.Fuzz(func(t *testing.T, b []byte) {
		if _, ok := decodeSums(b); ok && !bytes.HasSuffix(b, []byte(sumOf(b[:len(b)-sumSize-1])+"\n")) {
			t.Errorf("accepted %q, whose checksum is wrong", b)
		}
	})
}
