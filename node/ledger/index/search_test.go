package index

import (
	"slices"
	"testing"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/node/ledger/seek"
)

func TestLookahead(t *testing.T) {
	for _, test := range []struct{ want, read, ahead int }{
		{0, 0, minAhead},
		{0, 3, 4 * minAhead},
		{0, 1 << 20, maxAhead},
		{1, 0, 1},
		{100, 0, 100},
		{100, 99, 1},
		{100, 100, minAhead},
		{seek.All, 0, maxAhead},
		{seek.All, 1 << 20, maxAhead},
	} {
		s := Search{query: seek.Query{Want: test.want}, read: test.read}
		if got := s.lookahead(); got != test.ahead {
			t.Errorf("%+v: got %d", test, got)
		}
	}
}

func TestExtraReadersAreShared(t *testing.T) {
	var readers extraReaders
	first := readers.take(maxReaders + 1)
	second := readers.take(1)
	readers.release(first)
	if third := readers.take(1); first != mostReaders() || second != 0 || third != 1 {
		t.Errorf("three searches got %d, %d and %d readers", first, second, third)
	}
}

func TestOutlinesSkipLostHeaders(t *testing.T) {
	got := withHeaders(span{0, 20}, chain.Losses{{First: 2, Last: 4}, {First: 8, Last: 9, Headers: true}})
	if want := []span{{0, 8}, {10, 20}}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
