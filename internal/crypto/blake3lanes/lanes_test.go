//level:full

package blake3lanes

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/zeebo/blake3"
)

const testContext = "a context for tests that is longer than one block, which has 64 bytes"

var testKey = [32]byte{0: 1, 5: 0x80, 17: 3, 31: 0xff}

// compare checks both modes against the library, with every kernel that this processor can run.
func compare(t *testing.T, inputs [][]byte) {
	t.Helper()
	keyed, err := blake3.NewKeyed(testKey[:])
	if err != nil {
		t.Fatal(err)
	}
	for h, library := range map[*Hasher]*blake3.Hasher{Keyed(testKey): keyed, DeriveKey(testContext): blake3.NewDeriveKey(testContext)} {
		want := make([][32]byte, len(inputs))
		for i, input := range inputs {
			library.Reset()
			library.Write(input)
			library.Sum(want[i][:0])
			if h.Sum(input) != want[i] {
				t.Fatalf("mode %d: wrong hash of %d bytes alone", h.mode, len(input))
			}
		}
		for k := none; k <= best; k++ {
			got := make([][32]byte, len(inputs))
			h.sumAll(k, got, inputs)
			for i := range got {
				if got[i] != want[i] {
					t.Fatalf("kernel %d, mode %d: wrong hash of input %d of %d, with %d bytes", k, h.mode, i, len(inputs), len(inputs[i]))
				}
			}
		}
	}
}

func random(source *rand.ChaCha8, size int) []byte {
	b := make([]byte, size)
	source.Read(b)
	return b
}

// TestEveryLength covers all lengths up to more than two chunks, in groups with similar lengths and
// in groups with mixed lengths.
func TestEveryLength(t *testing.T) {
	source := rand.NewChaCha8([32]byte{})
	var inputs [][]byte
	for size := range 2*chunkSize + 2 {
		inputs = append(inputs, random(source, size))
	}
	compare(t, inputs)
	rand.New(source).Shuffle(len(inputs), func(i, j int) { inputs[i], inputs[j] = inputs[j], inputs[i] })
	compare(t, inputs)
}

// TestEveryCount covers all numbers of lanes in use, at the borders of blocks and chunks.
func TestEveryCount(t *testing.T) {
	source := rand.NewChaCha8([32]byte{})
	for _, size := range []int{0, 1, blockSize, blockSize + 1, chunkSize, chunkSize + 1} {
		var inputs [][]byte
		for range 2*Width + 2 {
			compare(t, inputs)
			inputs = append(inputs, random(source, size))
		}
	}
}

// FuzzSumAll takes overlapping parts of data as inputs. Each pair of bytes in sizes is a length.
func FuzzSumAll(f *testing.F) {
	f.Add([]byte("abc"), []byte{0, 0, 0, 1, 0, 64, 0, 65, 4, 0, 4, 1})
	f.Fuzz(func(t *testing.T, data, sizes []byte) {
		all := make([]byte, 2*chunkSize)
		for at := 0; at < len(all) && len(data) > 0; {
			at += copy(all[at:], data)
		}
		var inputs [][]byte
		for i := 0; i+1 < min(len(sizes), 200); i += 2 {
			inputs = append(inputs, all[i/2:][:(int(sizes[i])<<8|int(sizes[i+1]))%(chunkSize+100)])
		}
		compare(t, inputs)
	})
}

// BenchmarkSumAll compares the kernels with the library, which is kernel 0. 40 bytes are an event's
// key, and 300 the envelope of a small payload.
func BenchmarkSumAll(b *testing.B) {
	h := DeriveKey(testContext)
	for _, size := range []int{40, 300, chunkSize} {
		for _, n := range []int{minGroup, 64} {
			inputs, sums := make([][]byte, n), make([][32]byte, n)
			for i := range inputs {
				inputs[i] = make([]byte, size)
			}
			for k := none; k <= best; k++ {
				b.Run(fmt.Sprintf("bytes=%d/inputs=%d/kernel=%d", size, n, k), func(b *testing.B) {
					for b.Loop() {
						h.sumAll(k, sums, inputs)
					}
					b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N*n), "ns/input")
				})
			}
		}
	}
}

// BenchmarkSum hashes an input with the size of a header.
func BenchmarkSum(b *testing.B) {
	input := make([]byte, 420)
	b.Run("own", func(b *testing.B) {
		h := DeriveKey(testContext)
		for b.Loop() {
			h.Sum(input)
		}
	})
	b.Run("library", func(b *testing.B) {
		h, sum := blake3.NewDeriveKey(testContext), make([]byte, 0, 32)
		for b.Loop() {
			h.Write(input)
			h.Sum(sum)
			h.Reset()
		}
	})
}
