package datadir

import (
	"testing"
	"time"

	"github.com/exonode/exonode/fsm"
)

const firstEpoch = 7 * fsm.EpochsPerLedger

var ages = []time.Duration{-time.Hour, 2 * time.Second, 3 * time.Second, time.Minute, 20 * time.Minute, 25 * time.Minute, 24 * time.Hour, 365 * 24 * time.Hour}

func TestLaterRecoveriesGetLaterEpochs(t *testing.T) {
	for members := uint64(1); members <= 9; members++ {
		previous := uint64(firstEpoch)
		for _, age := range ages {
			for place := range members {
				epoch := epochChoice{current: firstEpoch, place: place, members: members, age: age}.epoch()
				if epoch <= previous || epoch > firstEpoch+1000 {
					t.Fatalf("member %d of %d, after %v: epoch %d follows %d", place, members, age, epoch, previous)
				}
				previous = epoch
			}
		}
	}
}

func TestEpochKeepsSignaturesValid(t *testing.T) {
	for place, want := range []uint64{1, 2, 3, 1} {
		if got := (epochChoice{place: uint64(place), members: 4, age: time.Hour, signs: true}).epoch(); got != want {
			t.Errorf("member %d gets epoch %d, want %d", place, got, want)
		}
	}
}

func TestRecoveriesStayWithinTheirLedger(t *testing.T) {
	epoch := uint64(firstEpoch)
	for n := range 100 {
		next := epochChoice{current: epoch, place: 4, members: 5, age: 1000 * time.Hour}.epoch()
		if next <= epoch || next >= firstEpoch+fsm.EpochsPerLedger {
			t.Fatalf("recovery %d goes from epoch %d to %d", n, epoch, next)
		}
		epoch = next
	}
}
