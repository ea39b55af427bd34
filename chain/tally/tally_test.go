package tally

import (
	"errors"
	"fmt"
	"math/bits"
	"slices"
	"testing"
)

func workspaces(n int) Counts {
	counts := make(Counts)
	for i := range n {
		counts[fmt.Sprint("customer-", i)] = uint64(i + 1)
	}
	return counts
}

// TestProofs also checks that a path's length says little, and that no hash repeats in another tally of the same counts.
func TestProofs(t *testing.T) {
	for n := 1; n < 35; n++ {
		counts := workspaces(n)
		tree, next := NewTree([]byte("a"), "", counts), NewTree([]byte("b"), "", counts)
		for name, count := range counts {
			p, _ := tree.Prove(name)
			if p.Count != count || p.Root(name) != tree.Root() || len(p.Path) != bits.Len(uint(n-1)) {
				t.Fatalf("%s of %d: %+v", name, n, p)
			}
			for level, sibling := range p.Path {
				if slices.Contains(next.levels[level], sibling) {
					t.Fatalf("%s of %d: sibling %d doesn't depend on the key", name, n, level)
				}
			}
			for other, count := range counts {
				if other != name && slices.Contains(p.Path, leaf(p.Salt, count, other)) {
					t.Fatalf("%s can confirm a guess of %s", name, other)
				}
			}
		}
	}
}

// A workspace's first entry can overtake the begin that lists it as empty.
func TestOneLeafPerWorkspace(t *testing.T) {
	tree := NewTree(nil, "empty customer-1  empty", workspaces(2))
	if tree.Root() != NewTree(nil, "empty", workspaces(2)).Root() {
		t.Error("a workspace has a second leaf")
	}
	if _, ok := tree.Prove("unlisted"); ok {
		t.Error("an unlisted workspace has a proof")
	}
}

func TestProgress(t *testing.T) {
	var p Progress
	record := func(m Moment, want error) {
		t.Helper()
		if _, err := p.Record(Statement{Moment: m}.Subject()); !errors.Is(err, want) {
			t.Errorf("%+v: %v, want %v", m, err, want)
		}
	}
	record(Moment{}, ErrFalse)
	p.Begin(5, 50)
	p.Begin(7, 70)
	for _, wrong := range []Moment{{5, 50, 5}, {6, 70, 5}, {7, 71, 5}, {7, 70, 7}} {
		record(wrong, ErrFalse)
	}
	record(Moment{7, 70, 5}, nil)
	record(Moment{7, 70, 5}, ErrFalse)
	p.Begin(9, 90)
	p.Recover(91)
	record(Moment{9, 90, 5}, ErrFalse)
	p.Begin(12, 120)
	record(Moment{12, 120, 5}, nil)
	p.Recover(130)
	p.Recover(120)
	p.Begin(20, 200)
	record(Moment{20, 200, 20}, nil)
}

func BenchmarkTree(b *testing.B) {
	counts := workspaces(100_000)
	for b.Loop() {
		NewTree(nil, "", counts)
	}
}
