// Package pairtree is the Merkle tree of tallies and of sweeps' roots. A path shows neither its leaf's position, nor anything
// about the other leaves. docs/FORMAT.md specifies it, under "Tallies".
package pairtree

import (
	"bytes"
	"crypto/sha256"
	"slices"

	"github.com/exonode/exonode/chain"
)

// Tag is the first byte of a hash's input. The log's own tree uses 0 and 1.
type Tag byte

// The tags. Their values are frozen.
const (
	TallyKey Tag = iota + 2
	Salt
	TallyLeaf
	parent
	filler
	SweepKey
	SweepLeaf
	HeldSource
)

// Hash returns the SHA-256 hash of a tag and some parts.
func Hash(tag Tag, parts ...[]byte) chain.Hash {
	input := make([]byte, 1, 160)
	input[0] = byte(tag)
	for _, part := range parts {
		input = append(input, part...)
	}
	return sha256.Sum256(input)
}

// Tree has its levels, from the sorted leaves to the root. It is immutable.
type Tree [][]chain.Hash

// New returns the tree of some leaves, and takes over their slice. The fillers derive from key.
func New(key chain.Hash, leaves []chain.Hash) Tree {
	slices.SortFunc(leaves, compare)
	level := slices.Compact(leaves)
	var t Tree
	for {
		if len(level) == 1 {
			return append(t, level)
		}
		if len(level)%2 == 1 || len(level) == 0 {
			level = append(level, Hash(filler, key[:], []byte{byte(len(t))}))
			continue
		}
		t = append(t, level)
		parents := make([]chain.Hash, len(level)/2, len(level)/2+1)
		for i := range parents {
			parents[i] = join(level[2*i], level[2*i+1])
		}
		level = parents
	}
}

// Root returns the tree's root.
func (t Tree) Root() chain.Hash { return t[len(t)-1][0] }

// Path returns the siblings from a leaf upwards, if the tree has that leaf.
func (t Tree) Path(leaf chain.Hash) (path []chain.Hash, found bool) {
	i := slices.Index(t[0], leaf)
	if i < 0 {
		return nil, false
	}
	for _, level := range t[:len(t)-1] {
		path = append(path, level[i^1])
		i /= 2
	}
	return path, true
}

// Climb returns the root to which a path leads from a leaf.
func Climb(leaf chain.Hash, path []chain.Hash) chain.Hash {
	for _, sibling := range path {
		leaf = join(leaf, sibling)
	}
	return leaf
}

// join puts the lesser child first, so that a path needs no directions.
func join(a, b chain.Hash) chain.Hash {
	if compare(a, b) > 0 {
		a, b = b, a
	}
	return Hash(parent, a[:], b[:])
}

func compare(a, b chain.Hash) int { return bytes.Compare(a[:], b[:]) }
