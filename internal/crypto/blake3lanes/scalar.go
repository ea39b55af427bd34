package blake3lanes

import (
	"encoding/binary"
	"math/bits"
)

// hashChunk returns the hash of an input of at most one chunk. Each block depends on the previous
// one, so vector instructions have little to do in parallel. BenchmarkSum compares it with the library.
func hashChunk(cv [8]uint32, mode uint32, input []byte) [8]uint32 {
	var padded [blockSize]byte
	for at := 0; at == 0 || at < len(input); at += blockSize {
		block, size, flags := blockAt(input, at, &padded)
		compress(&cv, block, size, flags|mode)
	}
	return cv
}

// compress is the compression function for a block of the first chunk (section 2.2). Its seven
// rounds are written out, since permuting the words in a loop takes almost as long as mixing them.
func compress(cv *[8]uint32, block *[blockSize]byte, size, flags uint32) {
	var m [16]uint32
	for w := range m {
		m[w] = binary.LittleEndian.Uint32(block[4*w:])
	}
	v0 := cv[0]
	v1 := cv[1]
	v2 := cv[2]
	v3 := cv[3]
	v4 := cv[4]
	v5 := cv[5]
	v6 := cv[6]
	v7 := cv[7]
	v8 := iv[0]
	v9 := iv[1]
	v10 := iv[2]
	v11 := iv[3]
	v12 := uint32(0)
	v13 := uint32(0)
	v14 := size
	v15 := flags
	v0, v4, v8, v12 = mix(v0, v4, v8, v12, m[0], m[1])
	v1, v5, v9, v13 = mix(v1, v5, v9, v13, m[2], m[3])
	v2, v6, v10, v14 = mix(v2, v6, v10, v14, m[4], m[5])
	v3, v7, v11, v15 = mix(v3, v7, v11, v15, m[6], m[7])
	v0, v5, v10, v15 = mix(v0, v5, v10, v15, m[8], m[9])
	v1, v6, v11, v12 = mix(v1, v6, v11, v12, m[10], m[11])
	v2, v7, v8, v13 = mix(v2, v7, v8, v13, m[12], m[13])
	v3, v4, v9, v14 = mix(v3, v4, v9, v14, m[14], m[15])
	v0, v4, v8, v12 = mix(v0, v4, v8, v12, m[2], m[6])
	v1, v5, v9, v13 = mix(v1, v5, v9, v13, m[3], m[10])
	v2, v6, v10, v14 = mix(v2, v6, v10, v14, m[7], m[0])
	v3, v7, v11, v15 = mix(v3, v7, v11, v15, m[4], m[13])
	v0, v5, v10, v15 = mix(v0, v5, v10, v15, m[1], m[11])
	v1, v6, v11, v12 = mix(v1, v6, v11, v12, m[12], m[5])
	v2, v7, v8, v13 = mix(v2, v7, v8, v13, m[9], m[14])
	v3, v4, v9, v14 = mix(v3, v4, v9, v14, m[15], m[8])
	v0, v4, v8, v12 = mix(v0, v4, v8, v12, m[3], m[4])
	v1, v5, v9, v13 = mix(v1, v5, v9, v13, m[10], m[12])
	v2, v6, v10, v14 = mix(v2, v6, v10, v14, m[13], m[2])
	v3, v7, v11, v15 = mix(v3, v7, v11, v15, m[7], m[14])
	v0, v5, v10, v15 = mix(v0, v5, v10, v15, m[6], m[5])
	v1, v6, v11, v12 = mix(v1, v6, v11, v12, m[9], m[0])
	v2, v7, v8, v13 = mix(v2, v7, v8, v13, m[11], m[15])
	v3, v4, v9, v14 = mix(v3, v4, v9, v14, m[8], m[1])
	v0, v4, v8, v12 = mix(v0, v4, v8, v12, m[10], m[7])
	v1, v5, v9, v13 = mix(v1, v5, v9, v13, m[12], m[9])
	v2, v6, v10, v14 = mix(v2, v6, v10, v14, m[14], m[3])
	v3, v7, v11, v15 = mix(v3, v7, v11, v15, m[13], m[15])
	v0, v5, v10, v15 = mix(v0, v5, v10, v15, m[4], m[0])
	v1, v6, v11, v12 = mix(v1, v6, v11, v12, m[11], m[2])
	v2, v7, v8, v13 = mix(v2, v7, v8, v13, m[5], m[8])
	v3, v4, v9, v14 = mix(v3, v4, v9, v14, m[1], m[6])
	v0, v4, v8, v12 = mix(v0, v4, v8, v12, m[12], m[13])
	v1, v5, v9, v13 = mix(v1, v5, v9, v13, m[9], m[11])
	v2, v6, v10, v14 = mix(v2, v6, v10, v14, m[15], m[10])
	v3, v7, v11, v15 = mix(v3, v7, v11, v15, m[14], m[8])
	v0, v5, v10, v15 = mix(v0, v5, v10, v15, m[7], m[2])
	v1, v6, v11, v12 = mix(v1, v6, v11, v12, m[5], m[3])
	v2, v7, v8, v13 = mix(v2, v7, v8, v13, m[0], m[1])
	v3, v4, v9, v14 = mix(v3, v4, v9, v14, m[6], m[4])
	v0, v4, v8, v12 = mix(v0, v4, v8, v12, m[9], m[14])
	v1, v5, v9, v13 = mix(v1, v5, v9, v13, m[11], m[5])
	v2, v6, v10, v14 = mix(v2, v6, v10, v14, m[8], m[12])
	v3, v7, v11, v15 = mix(v3, v7, v11, v15, m[15], m[1])
	v0, v5, v10, v15 = mix(v0, v5, v10, v15, m[13], m[3])
	v1, v6, v11, v12 = mix(v1, v6, v11, v12, m[0], m[10])
	v2, v7, v8, v13 = mix(v2, v7, v8, v13, m[2], m[6])
	v3, v4, v9, v14 = mix(v3, v4, v9, v14, m[4], m[7])
	v0, v4, v8, v12 = mix(v0, v4, v8, v12, m[11], m[15])
	v1, v5, v9, v13 = mix(v1, v5, v9, v13, m[5], m[0])
	v2, v6, v10, v14 = mix(v2, v6, v10, v14, m[1], m[9])
	v3, v7, v11, v15 = mix(v3, v7, v11, v15, m[8], m[6])
	v0, v5, v10, v15 = mix(v0, v5, v10, v15, m[14], m[10])
	v1, v6, v11, v12 = mix(v1, v6, v11, v12, m[2], m[12])
	v2, v7, v8, v13 = mix(v2, v7, v8, v13, m[3], m[4])
	v3, v4, v9, v14 = mix(v3, v4, v9, v14, m[7], m[13])
	*cv = [8]uint32{v0 ^ v8, v1 ^ v9, v2 ^ v10, v3 ^ v11, v4 ^ v12, v5 ^ v13, v6 ^ v14, v7 ^ v15}
}

// mix is the function G.
func mix(a, b, c, d, x, y uint32) (_, _, _, _ uint32) {
	a += x + b
	d = bits.RotateLeft32(d^a, -16)
	c += d
	b = bits.RotateLeft32(b^c, -12)
	a += y + b
	d = bits.RotateLeft32(d^a, -8)
	c += d
	b = bits.RotateLeft32(b^c, -7)
	return a, b, c, d
}
