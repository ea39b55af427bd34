package ledger

import (
	"encoding/binary"
	"iter"
	"slices"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/internal/crypto/blake3lanes"
)

// idSize is how much of a key's digest names its row.
const idSize = 16

// keyDigest is the keyed BLAKE3 hash of an event key.
type keyDigest [32]byte

// keyHasher computes digests of event keys under a directory's secret key. It
// is safe for concurrent use.
type keyHasher struct{ *blake3lanes.Hasher }

// keySize is the size of a directory's secret key.
const keySize = 32

func newKeyHasher(key [keySize]byte) keyHasher { return keyHasher{blake3lanes.Keyed(key)} }

func (k keyHasher) digest(key chain.Key) keyDigest {
	return k.Sum(appendKey(make([]byte, 0, sizeOfKey(key)), key))
}

// digests yields the index and digest of n keys. It is several times faster than digest.
func (k keyHasher) digests(n int, key func(i int) chain.Key) iter.Seq2[int, keyDigest] {
	return func(yield func(int, keyDigest) bool) {
		var inputs [blake3lanes.Width][]byte
		var sums [blake3lanes.Width][32]byte
		var buf []byte
		for first := 0; first < n; first += blake3lanes.Width {
			group := inputs[:min(blake3lanes.Width, n-first)]
			buf = slices.Grow(buf[:0], len(group)*sizeOfKey(key(first)))
			for i := range group {
				at := len(buf)
				buf = appendKey(buf, key(first+i))
				group[i] = buf[at:] // stays valid if buf moves
			}
			k.SumAll(sums[:], group)
			for i := range group {
				if !yield(first+i, sums[i]) {
					return
				}
			}
		}
	}
}

// ofEntries is digests for the keys of entries.
func (k keyHasher) ofEntries(entries []chain.Sealing) iter.Seq2[int, keyDigest] {
	return k.digests(len(entries), func(i int) chain.Key { return entries[i].Key })
}

// appendKey appends the bytes from which a key's digest is computed.
func appendKey(dst []byte, key chain.Key) []byte {
	for _, f := range [...]string{key.Workspace, key.Source, key.ID} {
		dst = append(binary.AppendUvarint(dst, uint64(len(f))), f...)
	}
	return dst
}

// sizeOfKey returns the most that appendKey appends for a valid key.
func sizeOfKey(key chain.Key) int { return len(key.Workspace) + len(key.Source) + len(key.ID) + 3*2 }

// appendSlot encodes a slot. A sealed one is held against the header that it
// points at; the others, whose entry is not the key's own, carry the other half
// of the digest.
func appendSlot(dst []byte, slot chain.Slot, d *keyDigest) []byte {
	dst = binary.AppendUvarint(append(dst, byte(slot.State)), slot.Sequence)
	if slot.State != chain.SlotSealed {
		dst = append(dst, d[idSize:]...)
	}
	return dst
}

func decodeSlot(b []byte) (slot chain.Slot, check []byte, ok bool) {
	if len(b) < 2 || b[0] < byte(chain.SlotSealed) || b[0] > byte(chain.SlotClosed) {
		return chain.Slot{}, nil, false
	}
	seq, check, ok := takeUvarint(b[1:])
	if !ok {
		return chain.Slot{}, nil, false
	}
	slot = chain.Slot{State: chain.SlotState(b[0]), Sequence: seq}
	want := len(keyDigest{}) - idSize
	if slot.State == chain.SlotSealed {
		want = 0
	}
	return slot, check, len(check) == want
}
