package tally

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"slices"
	"strings"

	"github.com/exonode/exonode/chain"
)

// The first byte of each hash's input. The log's own tree uses 0 and 1.
const (
	keyTag byte = iota + 2
	saltTag
	leafTag
	nodeTag
	fillerTag
)

// Counts has the number of entries of each workspace that has any.
type Counts map[string]uint64

// Tree is the Merkle tree of one tally. It is immutable.
type Tree struct {
	key    chain.Hash
	counts Counts
	// levels begins with the sorted leaves, and ends with the root.
	levels [][]chain.Hash
}

// NewTree returns the tree for the encoded header of a begin, its subject, and the counts of the entries before it. These
// must not be empty. The caller may change them afterwards only if it doesn't call Prove.
func NewTree(header []byte, subject string, counts Counts) *Tree {
	t := &Tree{key: sha256.Sum256(append([]byte{keyTag}, header...)), counts: counts}
	level := make([]chain.Hash, 0, len(counts)+1)
	for workspace, count := range counts {
		level = append(level, leaf(t.salt(workspace), count, workspace))
	}
	for workspace := range strings.SplitSeq(subject, " ") {
		if workspace != "" {
			level = append(level, leaf(t.salt(workspace), counts[workspace], workspace))
		}
	}
	slices.SortFunc(level, compare)
	level = slices.Compact(level)
	for len(level) > 1 {
		if len(level)%2 == 1 {
			level = append(level, hash(fillerTag, t.key, []byte{byte(len(t.levels))}))
		}
		t.levels = append(t.levels, level)
		parents := make([]chain.Hash, len(level)/2, len(level)/2+1)
		for i := range parents {
			parents[i] = node(level[2*i], level[2*i+1])
		}
		level = parents
	}
	t.levels = append(t.levels, level)
	return t
}

// Root returns the tree's root.
func (t *Tree) Root() chain.Hash { return t.levels[len(t.levels)-1][0] }

// Proof shows one workspace's count, and nothing about the others.
type Proof struct {
	Count uint64
	Salt  chain.Hash
	// Path has the siblings from the leaf upwards.
	Path []chain.Hash
}

// Prove returns the proof for a workspace, if the tree has a leaf for it.
func (t *Tree) Prove(workspace string) (Proof, bool) {
	p := Proof{Count: t.counts[workspace], Salt: t.salt(workspace)}
	i := slices.Index(t.levels[0], leaf(p.Salt, p.Count, workspace))
	if i < 0 {
		return Proof{}, false
	}
	for _, level := range t.levels[:len(t.levels)-1] {
		p.Path = append(p.Path, level[i^1])
		i /= 2
	}
	return p, true
}

// Root returns the root to which the proof leads for a workspace.
func (p Proof) Root(workspace string) chain.Hash {
	h := leaf(p.Salt, p.Count, workspace)
	for _, sibling := range p.Path {
		h = node(h, sibling)
	}
	return h
}

func (t *Tree) salt(workspace string) chain.Hash { return hash(saltTag, t.key, []byte(workspace)) }

func leaf(salt chain.Hash, count uint64, workspace string) chain.Hash {
	rest := make([]byte, 0, 8+chain.MaxWorkspace)
	rest = binary.BigEndian.AppendUint64(rest, count)
	return hash(leafTag, salt, append(rest, workspace...))
}

// node puts the lesser child first, so that a path needs no directions.
func node(a, b chain.Hash) chain.Hash {
	if compare(a, b) > 0 {
		a, b = b, a
	}
	return hash(nodeTag, a, b[:])
}

func compare(a, b chain.Hash) int { return bytes.Compare(a[:], b[:]) }

func hash(tag byte, first chain.Hash, rest []byte) chain.Hash {
	input := make([]byte, 0, 128)
	input = append(input, tag)
	input = append(input, first[:]...)
	return sha256.Sum256(append(input, rest...))
}
