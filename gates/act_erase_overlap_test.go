package gates_test

import (
	"slices"
	"testing"

	"github.com/exonode/exonode/catalog"
)

// This file tests erasures and holds that are active at the same time.

func TestEndOfAnErasureLeavesTheOthers(t *testing.T) {
	c := listingCalendar(t)
	var erasures []uint64
	for _, entry := range []string{"3", "4", "5"} {
		erasures = append(erasures, c.act(catalog.KindChainErase, catalog.ChainErase{Reason: "r", Count: 1, Entries: entry}))
	}
	c.act(catalog.KindChainEraseEnd, catalog.ChainEraseEnd{Erasure: int64(erasures[1])})
	for i, seq := range erasures {
		if running := c.Erasure(seq) != nil; running != (i != 1) {
			t.Errorf("erasure %d is in progress: %t", seq, running)
		}
	}
}

// TestHoldGrowsUnlessItsReleaseWaits checks that a release frees only the entries that its approvers were shown.
func TestHoldGrowsUnlessItsReleaseWaits(t *testing.T) {
	c := listingCalendar(t)
	c.act(catalog.KindChainHold, listedHold("audit", 3))
	c.act(catalog.KindChainHold, listedHold("lawsuit", 4))
	c.State = asksForAct(t, c.State, c.seq+1, "local", catalog.KindChainRelease, "lawsuit")
	c.seq++
	for id, want := range map[string][]uint64{"audit": {3, 5}, "lawsuit": {4}} {
		extension := listedHold(id, 5)
		extension.Extends = true
		err := c.try(catalog.KindChainHold, extension)
		if got := c.ListedBy(id); !slices.Equal(got, want) {
			t.Errorf("hold %s lists %v, want %v (%v)", id, got, want, err)
		}
	}
}

// TestHoldOnAKindTakesNoPrefix checks that a hold doesn't block the erasure of kinds with similar names.
func TestHoldOnAKindTakesNoPrefix(t *testing.T) {
	c := listingCalendar(t)
	c.act(catalog.KindChainHold, catalog.ChainHold{HoldID: "one", Kind: "order.pay"})
	c.act(catalog.KindChainHold, catalog.ChainHold{HoldID: "family", Kind: "visit.*"})
	for kind, want := range map[string]bool{"order.pay": true, "order.payment": false, "order.pay.late": false, "visit.ended": true, "visitor.left": false} {
		if held := c.Held("shop", "till", kind, now) != nil; held != want {
			t.Errorf("%s is held: %t", kind, held)
		}
	}
}
