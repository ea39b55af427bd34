package extracts

import (
	"context"
	"slices"
	"time"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/extract"
	"github.com/exonode/exonode/chain/sweeproot"
	"github.com/exonode/exonode/node/nodeapi"
)

// rootWait is how long an extract waits for a sweep's root. A leader of release 0.5.0 records none.
const rootWait = 5 * time.Second

// mayHaveExpired reports whether a sweep has a cut-off for a workspace. The extracts of other workspaces keep a format that
// earlier verifiers read.
func mayHaveExpired(expiry *chain.Expiry, workspace string) bool {
	applies := func(r chain.Cutoff) bool {
		named, _ := r.Selects()
		return r.Before > 0 && (named == "" || named == workspace)
	}
	return slices.ContainsFunc(expiry.Sweeps(), func(s *chain.Sweep) bool { return slices.ContainsFunc(s.Rules, applies) })
}

// shares proves expiry in an extract of one workspace. The extract gets only the shares that explain one of its absences.
type shares struct {
	prover    nodeapi.Tallies
	workspace string

	// known has the shares that were fetched, oldest first. The last fetch was for expiry.
	known  []*share
	expiry *chain.Expiry
	used   []extract.Share
	// late is set if the newest sweep had no root.
	late bool
}

type share struct {
	sweep *chain.Sweep
	proof sweeproot.Proof
	root  uint64
	used  bool
}

// explain returns the sequence of the root that proves an envelope's expiry, or 0. expiry is the node's current one.
func (s *shares) explain(ctx context.Context, e chain.Erasable, expiry *chain.Expiry) (root uint64, _ error) {
	if root := s.use(e); root != 0 || expiry == s.expiry || !expiry.Covers(e) {
		return root, nil
	}
	s.expiry = expiry
	proof, err := s.prover.ProveExpiry(ctx, s.workspace, rootWait)
	if err != nil {
		return 0, err
	}
	s.late = s.late || proof.Root == 0
	for _, p := range proof.Shares {
		sweep, err := chain.ParseSweep(p.Share, proof.Root)
		if err != nil {
			return 0, err
		}
		s.known = append(s.known, &share{sweep: sweep, proof: p, root: proof.Root})
	}
	return s.use(e), nil
}

// use adds the newest share that covers an envelope to the extract, and returns the sequence of its root, or 0.
func (s *shares) use(e chain.Erasable) (root uint64) {
	for _, known := range slices.Backward(s.known) {
		if !sweeproot.Covers(known.sweep, e) {
			continue
		}
		if !known.used {
			known.used = true
			s.used = append(s.used, extract.ShareOf(known.proof))
		}
		return known.root
	}
	return 0
}

// addShares adds the shares that were used to the appendix.
func (x *extraction) addShares() {
	s := x.explanations.shares
	x.out.Shares = s.used
	if s.late {
		x.doubts.AddHints("the leader has not recorded the proof of an expiry, so this extract's check may be inconclusive; download it again later")
	}
}
