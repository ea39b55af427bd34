package confirmations

import "testing"

func TestGallop(t *testing.T) {
	const redaction, first = 100, 1_000_000
	for _, earlier := range []uint64{0, 1, 2, 3, 4096, 20_000} {
		reads := 0
		got := gallop(redaction, func(at uint64) (uint64, bool) {
			reads++
			entry := max(at, first)
			return entry, entry < first+earlier
		})
		want := first + earlier
		if earlier == 0 {
			want = redaction
		}
		if got != want || reads > 64 || earlier == 0 && reads > 1 {
			t.Errorf("after %d statements: got %d with %d reads, want %d", earlier, got, reads, want)
		}
	}
}
