package gates_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/seqlist"
	"github.com/exonode/exonode/gates"
)

// listingCalendar returns a calendar whose holds can list entries, and whose payloads expire after a day.
func listingCalendar(t *testing.T) *calendar {
	c := newCalendar(t, `{what: "*", for: 1d}`)
	c.act(catalog.KindClusterRules, catalog.ClusterRules{Version: gates.ListedHoldRules})
	return c
}

func listedHold(id string, seqs ...uint64) catalog.ChainHold {
	return catalog.ChainHold{HoldID: id, To: gates.ListedHoldTo, Entries: seqlist.Format(seqs)}
}

// scattered returns n sequences from first on, at uneven distances.
func scattered(first, n uint64) (seqs []uint64) {
	for i := range n {
		seqs = append(seqs, first+10*i+i*i%7)
	}
	return seqs
}

func TestListedHoldAndExpiry(t *testing.T) {
	c := listingCalendar(t)
	early := c.event("clinic")
	c.pass(2 * aDay)
	c.sweep()
	first, other, second := c.event("clinic"), c.event("clinic"), c.event("clinic")
	c.pass(2 * aDay)
	c.act(catalog.KindChainHold, listedHold("case", early.Sequence, first.Sequence))
	before := c.State
	more := listedHold("case", first.Sequence, second.Sequence)
	more.Extends = true
	c.act(catalog.KindChainHold, more)
	if err := c.try(catalog.KindChainExpire, before.NextSweep().Encode()); !errors.Is(err, gates.ErrSweep) {
		t.Errorf("a sweep from before the extension: %v", err)
	}
	if before.LegalHolds()[0].Listed != 2 || before.ListingHold(second.Sequence) != nil {
		t.Error("the extension changed the earlier state")
	}
	c.act(catalog.KindChainHold, listedHold("appeal", second.Sequence))
	c.expect(map[chain.Erasable]bool{early: true, first: false, other: true, second: false})
	if h := c.ListingHold(first.Sequence); h == nil || h.ID != "case" || h.Listed != 3 {
		t.Errorf("after a restart: %+v", h)
	}
	c.act(catalog.KindChainLoss, lossOf(chain.Loss{First: 1, Last: 2}))
	if lost := recode(t, c.State).Losses()[0]; lost.Expiry.Covers(first) || !lost.Expiry.Covers(other) {
		t.Error("a loss has forgotten what had expired")
	}

	c.act(catalog.KindChainRelease, catalog.ChainRelease{HoldID: "case"})
	if c.try(catalog.KindChainHold, more) == nil {
		t.Error("an extension restored a released hold")
	}
	c.expect(map[chain.Erasable]bool{first: true, second: false})
	c.act(catalog.KindChainRelease, catalog.ChainRelease{HoldID: "appeal"})
	c.expect(map[chain.Erasable]bool{second: true})
	if n := len(c.Expiry().Sweeps()); n != 1 {
		t.Errorf("%d sweeps remain", n)
	}
}

func TestListedHoldsRefuse(t *testing.T) {
	if err := newCalendar(t, `{what: "*", for: 1d}`).try(catalog.KindChainHold, listedHold("x", 3)); !errors.Is(err, gates.ErrOlderRules) {
		t.Errorf("under older rules: %v", err)
	}
	c := listingCalendar(t)
	c.act(catalog.KindChainHold, listedHold("listed", 3))
	c.act(catalog.KindChainHold, catalog.ChainHold{HoldID: "standing"})
	for name, payload := range map[string]string{
		"empty list":       `{"hold_id":"x","to":1,"entries":""}`,
		"later entry":      `{"hold_id":"x","to":1,"entries":"900"}`,
		"no period":        `{"hold_id":"x","entries":"3"}`,
		"a filter":         `{"hold_id":"x","to":1,"entries":"3","workspace":"w"}`,
		"id twice":         `{"hold_id":"listed","to":1,"entries":"4"}`,
		"extends standing": `{"hold_id":"standing","to":1,"entries":"4","extends":true}`,
	} {
		if err := c.try(catalog.KindChainHold, []byte(payload)); !errors.Is(err, gates.ErrFold) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// TestListedHoldsStaySmall fills the lists of a long chain, with a sweep after each hold.
func TestListedHoldsStaySmall(t *testing.T) {
	if testing.Short() {
		t.Skip("make test-full runs it; TestListedHoldAndExpiry covers holds with lists")
	}
	const holds, each = 20, gates.MaxListed / 20
	c := listingCalendar(t)
	c.seq = 900_000_000_000
	var all []uint64
	for i := range uint64(holds) {
		seqs := scattered(800_000_000_000+i*10*each, each)
		all = append(all, seqs...)
		c.act(catalog.KindChainHold, listedHold(fmt.Sprint(i), seqs...))
		c.pass(aDay)
		c.sweep()
	}
	if err := c.try(catalog.KindChainHold, listedHold("more", 3)); !errors.Is(err, gates.ErrFull) {
		t.Errorf("one entry too many: %v", err)
	}
	if size := len(encode(t, c.State)); size > 1<<20 {
		t.Errorf("the state has %d bytes", size)
	}
	for i, sweep := range recode(t, c.State).Expiry().Sweeps() {
		if !slices.Equal(sweep.Open, all[:(i+1)*each]) {
			t.Errorf("sweep %d has other entries after a restart", i)
		}
	}
	var err error
	for i := 0; err == nil; i++ {
		err = c.try(catalog.KindChainHold, catalog.ChainHold{HoldID: fmt.Sprint("long", i), Source: strings.Repeat("\x01", 1024)})
	}
	if size := len(c.NextSweep().Encode()); !errors.Is(err, gates.ErrFull) || size > chain.DefaultMaxPayload {
		t.Errorf("a sweep of %d bytes, after %v", size, err)
	}
}

func TestRoomForJudgesLists(t *testing.T) {
	s := founded(t, gates.Production)
	if operator, judge := s.RoomToList("olga"), s.RoomToList("jane"); operator < 10_000 || judge-operator < 10_000 {
		t.Errorf("an operator can list %d entries, and a judge %d", operator, judge)
	}
}
