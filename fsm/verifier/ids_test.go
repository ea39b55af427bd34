package verifier

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"testing"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/fsm"
)

// TestUsedIDs checks that every entry with a reused id is found, however many sorted runs there
// are.
func TestUsedIDs(t *testing.T) {
	t.Setenv("TMPDIR", t.TempDir())
	for _, most := range []int{7, 100, 1 << 20} {
		random, used := rand.New(rand.NewPCG(1, uint64(most))), make(map[fsm.Use]uint64)
		ids := newUsedIDs(most)
		defer ids.close()
		var want, got [][2]uint64
		for seq := range uint64(1000) {
			use := fsm.Use{Key: chain.Key{Workspace: "app", Source: "test", ID: fmt.Sprint(random.IntN(5000))}, Granted: random.IntN(2) == 0}
			if first, again := used[use]; again {
				want = append(want, [2]uint64{first, seq})
			} else {
				used[use] = seq
			}
			if err := ids.add(use, seq); err != nil {
				t.Fatal(err)
			}
		}
		if err := ids.twice(func(first, again uint64) { got = append(got, [2]uint64{first, again}) }); err != nil {
			t.Fatal(err)
		}
		slices.SortFunc(got, func(a, b [2]uint64) int { return int(a[1]) - int(b[1]) })
		if !slices.Equal(got, want) || len(want) < 10 {
			t.Errorf("runs of %d: found %v, want %v", most, got, want)
		}
	}
}

// TestFullDisk checks that a run which can't be written is an error, and that no file remains.
func TestFullDisk(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("TMPDIR", dir)
	ids := newUsedIDs(1)
	if err := ids.add(fsm.Use{}, 0); err != nil {
		t.Fatal(err)
	}
	ids.close() // all later writes and reads fail
	if err := ids.add(fsm.Use{}, 1); !errors.Is(err, ErrTemporary) {
		t.Errorf("add: %v", err)
	}
	if err := ids.twice(func(uint64, uint64) {}); !errors.Is(err, ErrTemporary) {
		t.Errorf("twice: %v", err)
	}
	if left, err := os.ReadDir(dir); err != nil || len(left) > 0 {
		t.Errorf("%v remain: %v", left, err)
	}
}

// BenchmarkUsedIDs compares the ids of ten million entries, in bounded memory.
func BenchmarkUsedIDs(b *testing.B) {
	for b.Loop() {
		ids := newUsedIDs(idsInMemory)
		for seq := range uint64(10_000_000) {
			if err := ids.add(fsm.Use{Key: chain.Key{Workspace: "app", Source: "urn:test", ID: strconv.FormatUint(seq, 10)}}, seq); err != nil {
				b.Fatal(err)
			}
		}
		if err := ids.twice(func(first, again uint64) { b.Fatal(first, again) }); err != nil {
			b.Fatal(err)
		}
		ids.close()
	}
}
