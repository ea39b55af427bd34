package copies

import (
	"errors"
	"testing"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/node/checkpoints/signing"
)

// treesOf returns the trees of a chain that has one entry per character.
func treesOf(entries string) treeSource {
	return func(size uint64) (signing.Head, error) {
		size = min(size, uint64(len(entries)))
		return signing.Head{Size: size, Root: chain.HeaderHash([]byte(entries[:size]))}, nil
	}
}

func TestFirstDifference(t *testing.T) {
	const ours = "abcdefghi"
	for size := 1; size <= len(ours)+2; size++ {
		theirs := (ours + "jk")[:size]
		if at, found, err := firstDifference(uint64(len(ours)), treesOf(ours), treesOf(theirs)); found || err != nil {
			t.Errorf("%s differs at %d: %v", theirs, at, err)
		}
		for want := range min(size, len(ours)) {
			forked := theirs[:want] + "X" + theirs[want+1:]
			if at, found, err := firstDifference(uint64(len(ours)), treesOf(ours), treesOf(forked)); !found || at != uint64(want) {
				t.Errorf("%s differs at %d (%v, %v), want %d", forked, at, found, err, want)
			}
		}
	}
}

// TestFirstDifferenceNeedsAnswers checks that a peer that falls silent in the middle yields no wrong entry.
func TestFirstDifferenceNeedsAnswers(t *testing.T) {
	for answers := range 4 {
		theirs := func(size uint64) (signing.Head, error) {
			answers--
			if answers < 0 {
				return signing.Head{}, errors.New("no answer")
			}
			return treesOf("abcdeXgh")(size)
		}
		if at, found, err := firstDifference(8, treesOf("abcdefgh"), theirs); found || err == nil {
			t.Errorf("the result is %d, %v, %v", at, found, err)
		}
	}
}
