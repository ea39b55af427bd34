package extract

import (
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/exonode/exonode/chain"
)

// TestSources writes the same extract from tiles, from all leaves, and from a larger extract.
func TestSources(t *testing.T) {
	l, random := shop(1, 10), rand.New(rand.NewPCG(1, 2))
	for range 30 {
		size, all, some := 30+random.Uint64N(571), "", ""
		for seq := uint64(29); seq < size; seq += 1 + random.Uint64N(1<<random.IntN(9)) {
			all += fmt.Sprintf(" %dw", seq)
			if random.IntN(2) == 0 {
				some += fmt.Sprintf(" %dw", seq)
			}
		}
		want, chosen := l.extract(Selection{}, size, 0, some).String(), func(seq uint64) bool { return strings.Contains(some, fmt.Sprintf(" %dw", seq)) }
		must(Verify(strings.NewReader(want), Options{}))

		var leaves, copied strings.Builder
		w := must(NewWriter(&leaves, Info{Chain: l.id}, nil))
		for _, r := range l.records[:size] {
			if chosen(r.Sequence) {
				check(w.Add(&r, Marks{Withheld: true}))
			} else {
				check(w.Omit(Leaf(&r)))
			}
		}
		check(w.Close(l.note(size), nil))

		r := must(NewReader(strings.NewReader(l.extract(Selection{}, size, 0, all).String())))
		w = must(NewWriter(&copied, r.Info, nil))
		for e, err := range r.Entries() {
			check(err)
			check(w.Omit(e.Gap...))
			if chosen(e.Header.Sequence) {
				check(w.Copy(e))
			} else {
				check(w.Omit(Leaf(&e.Record)))
			}
		}
		check(w.Omit(r.End.Gap...))
		check(w.Close(r.End.Note, nil))
		if leaves.String() != want || copied.String() != want {
			t.Fatalf("entries%s of %d differ by their source", some, size)
		}
	}
}

func TestWriter(t *testing.T) {
	l := shop(1, 10)
	note := l.note(600)
	l.reads = 0
	w := must(NewWriter(io.Discard, Info{}, FromTiles(l.tiles())))
	for seq := 1; seq < 600; seq += 3 {
		check(w.Add(&l.records[seq], Marks{}))
	}
	if w.Add(&l.records[598], Marks{}) == nil {
		t.Error("it wrote an entry twice")
	}
	check(w.Close(note, nil))
	if l.reads != 2 {
		t.Errorf("it read %d full tiles, want each of the two once", l.reads)
	}
	w = must(NewWriter(io.Discard, Info{}, FromTiles(l.tiles())))
	if err := w.Close(shop(1, 11).note(600), nil); !errors.Is(err, chain.ErrProof) {
		t.Errorf("with another log's checkpoint: %v", err)
	}
	if text := l.extract(Selection{}, 600, 0, "0w 3aw").String(); strings.Contains(text, "withheld") {
		t.Errorf("an act or an erased payload is called withheld:\n%s", text)
	}
}
