// Package blake3lanes computes the BLAKE3 hashes of several short inputs at once, one in each lane of the
// processor's vector registers. The library does that only for the chunks of one long input.
//
// There are kernels for AVX-512, AVX2 and NEON. On other processors, and with the build tag purego,
// inputs are hashed one after the other. Inputs of more than one chunk are left to the library.
package blake3lanes

import (
	"encoding/binary"
	"sync"

	"github.com/zeebo/blake3"
)

// Width is the number of inputs that are hashed together. Callers that pass this many at a time get
// the full speed.
const Width = 16

// Sizes in bytes, and flags, from sections 2.1 and 2.2 of the BLAKE3 specification.
const (
	blockSize = 64
	chunkSize = 1024

	chunkStart        = 1 << 0
	chunkEnd          = 1 << 1
	root              = 1 << 3
	keyedHash         = 1 << 4
	deriveKeyContext  = 1 << 5
	deriveKeyMaterial = 1 << 6
)

var iv = [8]uint32{0x6a09e667, 0xbb67ae85, 0x3c6ef372, 0xa54ff53a, 0x510e527f, 0x9b05688c, 0x1f83d9ab, 0x5be0cd19}

// Hasher hashes with one key, or in one context. It is safe for concurrent use.
type Hasher struct {
	key  [8]uint32
	mode uint32    // keyedHash or deriveKeyMaterial
	pool sync.Pool // of the library's hashers, reset
}

// Keyed returns a hasher for BLAKE3's keyed mode.
func Keyed(key [32]byte) *Hasher {
	h := &Hasher{mode: keyedHash}
	for i := range h.key {
		h.key[i] = binary.LittleEndian.Uint32(key[4*i:])
	}
	h.pool.New = func() any {
		b, _ := blake3.NewKeyed(key[:]) // it only fails for another size of key
		return b
	}
	return h
}

// DeriveKey returns a hasher for BLAKE3's derive-key mode. The context has at most 1,024 bytes.
func DeriveKey(context string) *Hasher {
	if len(context) > chunkSize {
		panic("lanes: the context is longer than a chunk")
	}
	h := &Hasher{key: hashChunk(iv, deriveKeyContext, []byte(context)), mode: deriveKeyMaterial}
	h.pool.New = func() any { return blake3.NewDeriveKey(context) }
	return h
}

// Sum returns the hash of one input.
func (h *Hasher) Sum(input []byte) (sum [32]byte) {
	if len(input) <= chunkSize {
		for w, word := range hashChunk(h.key, h.mode, input) {
			binary.LittleEndian.PutUint32(sum[4*w:], word)
		}
		return sum
	}
	b := h.pool.Get().(*blake3.Hasher)
	b.Write(input)
	b.Sum(sum[:0])
	b.Reset()
	h.pool.Put(b)
	return sum
}

// SumAll sets sums[i] to the hash of inputs[i]. sums is at least as long as inputs.
func (h *Hasher) SumAll(sums [][32]byte, inputs [][]byte) { h.sumAll(best, sums, inputs) }

// minGroup is the smallest number of inputs for which lanes are faster.
const minGroup = 2

func (h *Hasher) sumAll(k kernel, sums [][32]byte, inputs [][]byte) {
	var short [Width]int
	group := short[:0]
	for i, input := range inputs {
		if k == none || len(input) > chunkSize {
			sums[i] = h.Sum(input)
			continue
		}
		group = append(group, i)
		if len(group) == Width {
			h.sumGroup(k, sums, inputs, group)
			group = group[:0]
		}
	}
	if len(group) >= minGroup {
		h.sumGroup(k, sums, inputs, group)
		return
	}
	for _, i := range group {
		sums[i] = h.Sum(inputs[i])
	}
}

// state is the input of the compression function for all lanes. Each row holds one word. A kernel
// replaces the first eight rows of v with the output, and touches no memory outside the state.
type state struct {
	v [16][Width]uint32 // chaining value, IV, counter, length of the block, flags
	m [16][Width]uint32 // the block
	_ [Width]uint32     // SPILL, for a kernel that lacks a register
}

// sumGroup hashes the inputs with the given indexes, each of at most one chunk. All lanes advance
// block by block. A lane whose input has ended computes values that aren't used.
func (h *Hasher) sumGroup(k kernel, sums [][32]byte, inputs [][]byte, group []int) {
	var s state
	for lane := range group {
		for w, word := range h.key {
			s.v[w][lane] = word
		}
		for w, word := range iv[:4] {
			s.v[8+w][lane] = word
		}
	}
	var padded [blockSize]byte
	for at, left := 0, len(group); left > 0; at += blockSize {
		var ending uint32 // a bit per lane
		for lane, i := range group {
			input := inputs[i]
			if at > 0 && at >= len(input) {
				continue
			}
			block, size, flags := blockAt(input, at, &padded)
			lane %= Width // lets the compiler omit bounds checks
			s.load(lane, block)
			s.v[14][lane] = size
			s.v[15][lane] = flags | h.mode
			if flags&root != 0 {
				ending |= 1 << lane
			}
		}
		k.compress(&s, len(group))
		for lane := 0; ending != 0; lane, ending = lane+1, ending>>1 {
			if ending&1 != 0 {
				left--
				sum := &sums[group[lane]]
				for w := range 8 {
					binary.LittleEndian.PutUint32(sum[4*w:], s.v[w][lane])
				}
			}
		}
	}
}

// load puts a block into a lane.
func (s *state) load(lane int, block *[blockSize]byte) {
	for w := 0; w < 16; w += 4 {
		b := (*[16]byte)(block[4*w:])
		m := (*[4][Width]uint32)(s.m[w:])
		m[0][lane] = binary.LittleEndian.Uint32(b[0:])
		m[1][lane] = binary.LittleEndian.Uint32(b[4:])
		m[2][lane] = binary.LittleEndian.Uint32(b[8:])
		m[3][lane] = binary.LittleEndian.Uint32(b[12:])
	}
}

// blockAt returns the block at an offset of an input with one chunk. It copies the last block to
// padded.
func blockAt(input []byte, at int, padded *[blockSize]byte) (block *[blockSize]byte, size, flags uint32) {
	if at == 0 {
		flags = chunkStart
	}
	if len(input)-at > blockSize {
		return (*[blockSize]byte)(input[at:]), blockSize, flags
	}
	*padded = [blockSize]byte{}
	return padded, uint32(copy(padded[:], input[at:])), flags | chunkEnd | root
}

// kernel identifies an implementation of the compression function for several lanes. The processor
// can run all kernels from 1 to best.
type kernel int

const none kernel = 0
