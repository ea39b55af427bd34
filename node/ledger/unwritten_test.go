package ledger_test

import (
	"bytes"
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/node/ledger"
	"github.com/exonode/exonode/node/ledger/ledgertest"
	"github.com/exonode/exonode/node/ledger/segments"
	"github.com/exonode/exonode/test/kit/level"
)

// TestWaitingSlotsSurviveCrashes crashes after every commit, wherever the generations stand. A writer
// and a verifier both find every key, and a changed slot never returns to its sealed state.
func TestWaitingSlotsSurviveCrashes(t *testing.T) {
	level.RaceNightly(t)
	rng, disk, b := rand.New(rand.NewPCG(3, 5)), vfs.NewCrashableMem(), ledgertest.NewBuilder(1)
	s, err := ledger.Create("ledger", options(disk))
	must(t, err)
	s.TinyGenerations()
	want := map[chain.Key]chain.Slot{}
	check := func(s *ledger.Store) {
		t.Helper()
		for key, slot := range want {
			if got, ok, err := s.Find(key); err != nil || !ok || got != slot {
				t.Fatalf("with %d entries, key %v has slot %v (%t, %v), want %v", b.Head.Size, key, got, ok, err, slot)
			}
		}
	}
	var tile []chain.Entry // the first one
	allSealed := true
	commits := 80
	if testing.Short() {
		commits = 30
	}
	for range commits {
		u := b.NextN(1+rng.IntN(7), 10)
		for _, e := range u.Entries {
			want[e.Key] = chain.Slot{State: chain.SlotSealed, Sequence: e.Sequence}
			decoded, _ := e.Decode()
			if e.Sequence < chain.TileWidth {
				tile = append(tile, decoded)
			}
		}
		if first := u.Entries[0].Sequence; first > 0 && rng.IntN(15) == 0 {
			change := chain.SlotChange{Key: keyOf(first - 1), Slot: chain.Slot{State: chain.SlotClosed, Sequence: first}}
			u.Slots, want[change.Key] = append(u.Slots, change), change.Slot
			allSealed = allSealed && first > chain.TileWidth
		}
		s.Prepare(u.Entries[:int(u.Applied)%len(u.Entries)])
		must(t, s.Commit(u), s.Flush())
		check(s)
		if n := s.Waiting(); n > 40 {
			t.Fatalf("%d slots wait, in generations of ten", n)
		}
		crashed := disk.CrashClone(vfs.CrashCloneCfg{})
		verified, err := ledger.OpenReadOnly("ledger", options(crashed))
		must(t, err)
		check(verified)
		percent := 0
		sealed, wait := verified.Source().StartIndexCheck(t.Context(), true, func(now int) { percent = now })
		other := slices.Clone(tile)
		other[0].Header.ID += "x"
		must(t, wait())
		if sealed(tile) != allSealed || sealed(other) || percent != 100 {
			t.Fatalf("%d entries: the sums confirm them: %t, want %t; others: %t; %d%%", len(tile), sealed(tile), allSealed, sealed(other), percent)
		}
		must(t, verified.Source().CheckIndexes(context.Background()), verified.Close())
		if rng.IntN(8) == 0 { // continue with what the crash left
			must(t, s.Close())
			disk = crashed
			s, err = ledger.Open("ledger", options(disk))
			must(t, err)
			s.TinyGenerations()
			s.FilterFull()
			check(s)
			if s.Waiting() != 0 {
				t.Fatalf("%d slots still wait after the start", s.Waiting())
			}
		}
	}
	must(t, s.Close())
	s, err = ledger.Open("ledger", options(disk))
	must(t, err)
	defer closeStore(t, s)
	check(s)
	if s.Waiting() != 0 {
		t.Errorf("%d slots wait after an orderly stop", s.Waiting())
	}
}

// TestChangedHeaderOfWaitingSlot gives an entry the ID of an earlier one after a crash. The start names
// that entry and changes nothing, and a verifier still finds the earlier entry under its key.
func TestChangedHeaderOfWaitingSlot(t *testing.T) {
	disk := vfs.NewCrashableMem()
	s, err := ledger.Create("ledger", options(disk))
	must(t, err)
	must(t, s.Commit(ledgertest.NewBuilder(1).NextN(90, 10)), s.Flush())
	disk = disk.CrashClone(vfs.CrashCloneCfg{})
	must(t, s.Close())
	const earlier, changed = 20, 50
	var original []byte
	must(t, ledgertest.Tamper(disk, "ledger", changed, func(e *segments.Entry) {
		original = bytes.Clone(e[segments.Header])
		h, err := chain.DecodeHeader(original)
		must(t, err)
		key := keyOf(earlier)
		h.Workspace, h.Source, h.ID = key.Workspace, key.Source, key.ID
		e[segments.Header], err = h.MarshalBinary()
		must(t, err)
	}))
	_, err = ledger.Open("ledger", options(disk))
	if c, ok := errors.AsType[*ledger.CorruptError](err); !ok || c.Sequence != changed {
		t.Fatalf("got %v, want damage at entry %d", err, changed)
	}
	s, err = ledger.OpenReadOnly("ledger", options(disk))
	must(t, err)
	found(t, s, earlier)
	found(t, s, changed+1)
	must(t, s.Close(), ledgertest.Tamper(disk, "ledger", changed, func(e *segments.Entry) { e[segments.Header] = original }))
	s, err = ledger.Open("ledger", options(disk))
	must(t, err)
	defer closeStore(t, s)
	checkKeys(t, s, 90)
}
