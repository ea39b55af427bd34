//go:build !purego

package blake3lanes

// best is NEON, which every arm64 processor has.
const best kernel = 1

// compress compresses a block in each of the first n lanes, and perhaps in others.
func (kernel) compress(s *state, n int) {
	for lane := 0; lane < n; lane += 4 {
		compressNEON(s, lane)
	}
}

// compressNEON compresses four lanes. first is 0, 4, 8 or 12.
//
//go:noescape
func compressNEON(s *state, first int)
