package tally

import (
	"encoding/binary"
	"strings"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/internal/pairtree"
)

// Counts has the number of entries of each workspace that has any.
type Counts map[string]uint64

// Tree is the Merkle tree of one tally. It is immutable.
type Tree struct {
	key    chain.Hash
	counts Counts
	levels pairtree.Tree
}

// NewTree returns the tree for the encoded header of a begin, its subject, and the counts of the entries before it. These
// must not be empty. The caller may change them afterwards only if it doesn't call Prove.
func NewTree(header []byte, subject string, counts Counts) *Tree {
	t := &Tree{key: pairtree.Hash(pairtree.TallyKey, header), counts: counts}
	leaves := make([]chain.Hash, 0, len(counts)+1)
	for workspace, count := range counts {
		leaves = append(leaves, leaf(t.salt(workspace), count, workspace))
	}
	for workspace := range strings.SplitSeq(subject, " ") {
		if workspace != "" {
			leaves = append(leaves, leaf(t.salt(workspace), counts[workspace], workspace))
		}
	}
	t.levels = pairtree.New(t.key, leaves)
	return t
}

// Root returns the tree's root.
func (t *Tree) Root() chain.Hash { return t.levels.Root() }

// Proof shows one workspace's count, and nothing about the others.
type Proof struct {
	Count uint64
	Salt  chain.Hash
	// Path has the siblings from the leaf upwards.
	Path []chain.Hash
}

// Prove returns the proof for a workspace, if the tree has a leaf for it.
func (t *Tree) Prove(workspace string) (Proof, bool) {
	count := t.counts[workspace]
	salt := t.salt(workspace)
	path, found := t.levels.Path(leaf(salt, count, workspace))
	if !found {
		return Proof{}, false
	}
	return Proof{Count: count, Salt: salt, Path: path}, true
}

// Root returns the root to which the proof leads for a workspace.
func (p Proof) Root(workspace string) chain.Hash {
	return pairtree.Climb(leaf(p.Salt, p.Count, workspace), p.Path)
}

func (t *Tree) salt(workspace string) chain.Hash {
	return pairtree.Hash(pairtree.Salt, t.key[:], []byte(workspace))
}

func leaf(salt chain.Hash, count uint64, workspace string) chain.Hash {
	var number [8]byte
	binary.BigEndian.PutUint64(number[:], count)
	return pairtree.Hash(pairtree.TallyLeaf, salt[:], number[:], []byte(workspace))
}
