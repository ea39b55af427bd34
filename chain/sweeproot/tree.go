package sweeproot

import (
	"crypto/sha256"
	"slices"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/internal/pairtree"
)

// Input is what the root of one sweep depends on.
type Input struct {
	// Header is the encoded header of the chain.expire, and Expiry the effect of all sweeps up to that one.
	Header []byte
	Expiry *chain.Expiry
	// Workspaces are those that have an entry before the sweep.
	Workspaces []string
	// Owners has the workspace of each entry in OpenEntries.
	Owners map[uint64]string
}

// OpenEntries returns the entries that any sweep spares by their sequence, in ascending order.
func OpenEntries(x *chain.Expiry) []uint64 {
	var open []uint64
	for _, s := range x.Sweeps() {
		open = append(open, s.Open...)
	}
	slices.Sort(open)
	return slices.Compact(open)
}

// Tree has a leaf for each share of each workspace. It is immutable.
type Tree struct {
	key    chain.Hash
	sweeps []divided
	levels pairtree.Tree
}

// NewTree returns the tree of a sweep.
func NewTree(in Input) *Tree {
	t := &Tree{key: pairtree.Hash(pairtree.SweepKey, in.Header)}
	for _, s := range in.Expiry.Sweeps() {
		t.sweeps = append(t.sweeps, divide(s, in.Owners))
	}
	common := t.digests(everyone) // most workspaces have no rule or hold of their own
	var leaves []chain.Hash
	for _, workspace := range in.Workspaces {
		if workspace == system {
			continue
		}
		digests := common
		if slices.ContainsFunc(t.sweeps, func(d divided) bool { return d.names(workspace) }) {
			digests = t.digests(workspace)
		}
		for _, digest := range digests {
			leaves = append(leaves, leaf(t.salt(digest, workspace), digest, workspace))
		}
	}
	t.levels = pairtree.New(t.key, leaves)
	return t
}

func (t *Tree) digests(workspace string) (list []chain.Hash) {
	for _, share := range shares(t.sweeps, workspace) {
		list = append(list, sha256.Sum256(share))
	}
	return list
}

// Root returns the tree's root.
func (t *Tree) Root() chain.Hash { return t.levels.Root() }

// Proof shows one share of one workspace, and nothing about the other leaves.
type Proof struct {
	// Share has the form of a sweep's payload.
	Share []byte
	Salt  chain.Hash
	// Path has the siblings from the leaf upwards.
	Path []chain.Hash
}

// Prove returns a proof for each share of a workspace, oldest first.
func (t *Tree) Prove(workspace string) (proofs []Proof) {
	for _, share := range shares(t.sweeps, workspace) {
		digest := sha256.Sum256(share)
		salt := t.salt(digest, workspace)
		if path, found := t.levels.Path(leaf(salt, digest, workspace)); found {
			proofs = append(proofs, Proof{Share: share, Salt: salt, Path: path})
		}
	}
	return proofs
}

// Root returns the root to which the proof leads for a workspace.
func (p Proof) Root(workspace string) chain.Hash {
	return pairtree.Climb(leaf(p.Salt, sha256.Sum256(p.Share), workspace), p.Path)
}

func (t *Tree) salt(digest chain.Hash, workspace string) chain.Hash {
	return pairtree.Hash(pairtree.Salt, t.key[:], digest[:], []byte(workspace))
}

func leaf(salt, digest chain.Hash, workspace string) chain.Hash {
	return pairtree.Hash(pairtree.SweepLeaf, salt[:], digest[:], []byte(workspace))
}
