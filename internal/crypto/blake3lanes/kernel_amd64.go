//go:build !purego

package blake3lanes

import "github.com/klauspost/cpuid/v2"

const (
	avx2 kernel = 1 + iota
	avx512
)

var best = func() kernel {
	switch {
	case !cpuid.CPU.Has(cpuid.AVX2):
		return none
	case cpuid.CPU.Has(cpuid.AVX512F):
		return avx512
	}
	return avx2
}()

// compress compresses a block in each of the first n lanes, and perhaps in others.
func (k kernel) compress(s *state, n int) {
	if k == avx512 {
		compressAVX512(s)
		return
	}
	for lane := 0; lane < n; lane += 8 {
		compressAVX2(s, lane)
	}
}

// compressAVX512 compresses all lanes.
//
//go:noescape
func compressAVX512(s *state)

// compressAVX2 compresses eight lanes. first is 0 or 8.
//
//go:noescape
func compressAVX2(s *state, first int)
