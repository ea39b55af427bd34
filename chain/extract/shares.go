package extract

import (
	"fmt"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/sweeproot"
)

// ExpiryFormat replaces the other formats if Info.ProvesExpiry is set.
const ExpiryFormat = "exonode-extract/3"

// Share is one workspace's share of a sweep, with its proof for a root among the extract's entries.
type Share struct {
	Sweep string     `json:"expiry"`
	Salt  chain.Hash `json:"salt"`
	Path  Hashes     `json:"path,omitempty"`
}

// ShareOf returns a proof as an extract has it.
func ShareOf(p sweeproot.Proof) Share {
	return Share{Sweep: string(p.Share), Salt: p.Salt, Path: p.Path}
}

// provenExpiry is what an extract's shares prove.
type provenExpiry struct {
	// roots has the sweep of each root among the entries.
	roots     map[chain.Hash]uint64
	workspace string
	shares    []*chain.Sweep
}

func (x *provenExpiry) add(h *chain.Header) {
	s, ok := sweeproot.Read(h)
	if !ok {
		return
	}
	if x.roots == nil {
		x.roots = make(map[chain.Hash]uint64)
	}
	x.roots[s.Root] = s.Sweep
}

// finish checks the shares of an extract that has the filter workspace.
func (x *provenExpiry) finish(workspace string, shares []Share) error {
	x.workspace = workspace
	for i, s := range shares {
		proof := sweeproot.Proof{Share: []byte(s.Sweep), Salt: s.Salt, Path: s.Path}
		sweep, found := x.roots[proof.Root(workspace)]
		if !found || len(s.Path) > maxPath {
			return fmt.Errorf("%w: no entry confirms its proof of expiry number %d for the workspace %q", chain.ErrProof, i+1, workspace)
		}
		share, err := chain.ParseSweep(proof.Share, sweep)
		if err != nil {
			return fmt.Errorf("%w: its proof of expiry number %d: %w", ErrEntry, i+1, err)
		}
		x.shares = append(x.shares, share)
	}
	return nil
}

func (x *provenExpiry) covers(e chain.Erasable) bool {
	if e.Workspace != x.workspace || e.Beside {
		return false
	}
	for _, share := range x.shares {
		if sweeproot.Covers(share, e) {
			return true
		}
	}
	return false
}
