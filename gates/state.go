package gates

import (
	"errors"
	"fmt"
	"slices"

	"github.com/exonode/exonode/chain"
	tallies "github.com/exonode/exonode/chain/tally"
	"github.com/exonode/exonode/gates/facts"
	"github.com/exonode/exonode/gates/fields"
)

// Hasher hashes a policy's canonical form. The chain's format defines how, which this
// package doesn't know.
type Hasher func(policy []byte) [32]byte

// State is the governance state of a chain: the fold of its entries. It is a value: Fold
// returns a changed copy and doesn't modify the receiver, so a State can be read while the next
// one is made. Use NewState or DecodeState, since the zero State can't fold a policy.
//
// Each part answers the questions that concern only itself. The methods of State combine parts, and
// only the folds of the acts change them.
type State struct {
	rulebook // the policy and the catalog
	people   // grants, keys, tokens and suspensions
	docket   // pending requests, permits and reviews
	// meter is what the policy's rules need to know about earlier events.
	meter      meter
	given      []chain.Count // see Given; not part of the folded state
	legalHolds []Hold        // sorted by ID; never modified in place
	heldLists  []heldList    // sorted by ID; never modified in place
	sessions   []session     // oldest first; never modified in place
	retention  retention
	losses     chain.Losses
	erasures   []Erasure // oldest first; never modified in place
	tallied    tallies.Progress
	revision   uint64
	raised     uint64 // the rules version, or 0 while it is FirstRules
}

// NewState returns the state of the empty chain.
func NewState(hash Hasher) State { return State{rulebook: rulebook{hash: hash}} }

// Fact is the part of an entry that the fold reads.
type Fact struct {
	ChainID         string
	Epoch           uint64
	Sequence        uint64
	Hash            [32]byte // of the header
	Time            int64    // Unix nanoseconds
	Workspace, Kind string
	Source, ID      string
	Subject         string
	Principal       string
	// Credential is what the principal authenticated with: "token:" or "mtls:", and the token's ID.
	Credential string
	// Causes are those in the header.
	Causes []uint64
	// Basis names the entries that let this one through, according to its verdict.
	Basis Basis
	// Effective is the effect that the verdict was based on.
	Effective chain.Effect
	// Facts are those in the verdict.
	Facts   facts.Set
	Payload []byte
	// Asked is set if others still have to approve the entry. It is folded as if all branches
	// had approved it.
	Asked bool
	grantedRequest
	// Reader reads the payload of an act. Fold sets it.
	*fields.Reader
}

// grantedRequest is what the fold knows about the request of a Fact's Basis.
type grantedRequest struct {
	// approved are the branches that approved it.
	approved []Branch
	// waited is how long it was pending, in nanoseconds.
	waited int64
}

// Basis names the entries that let an event through, in place of its gate or because the gate
// has already decided. 0 means none.
type Basis struct{ Request, Permit, Emergency uint64 }

// BasisOf returns the basis that a verdict names. v may be nil.
func BasisOf(v *chain.Verdict) Basis {
	if v == nil {
		return Basis{}
	}
	return Basis{Request: v.Request, Permit: v.Permit, Emergency: v.Emergency}
}

// Errors of a State.
var (
	// ErrNoPolicy: the chain has no policy yet. Wait for governance.genesis.
	ErrNoPolicy = errors.New("no policy in force")
	// ErrFold: an entry can't be folded. It must not be committed, since a chain that contains
	// it doesn't verify.
	ErrFold = errors.New("entry cannot be applied")
)

// Revision returns the governance revision: the number of entries so far that have changed the
// basis of verdicts.
func (s State) Revision() uint64 { return s.revision }

// Fold returns the state after an entry. It only reads payloads in workspace system. If there
// is an error, it wraps ErrFold, and the state is s.
//
// What Fold does with given bytes never changes, since replicas of different versions fold the
// same chain. So it only checks forms, which are frozen. Admit checks what depends on the
// version of the program.
func (s State) Fold(f Fact) (State, error) {
	if !Folds(f.Workspace, f.Kind, f.Basis) {
		return s, nil
	}
	next := s
	err := foldBasis(&next, &f)
	if a := ActOf(f.Workspace, f.Kind); err == nil && a.fold != nil {
		err = a.apply(&next, &f)
	}
	if err != nil {
		return s, fmt.Errorf("gates: %w: sequence %d, kind %s: %w", ErrFold, f.Sequence, f.Kind, err)
	}
	return next, nil
}

// enact puts a policy in force. Nobody may change the policy afterwards.
func (s *State) enact(p *Policy, hash [32]byte) {
	s.policy = p
	s.policyHash = hash
	s.signs = slices.ContainsFunc(p.Overrides, func(o Override) bool { return o.Signed })
	s.guards = newGuards(p)
	s.meter = s.meter.keeping(p.needs())
	s.enforced = nil
	if len(p.Rules) > 0 {
		s.enforced = &enforced{rules: p.Rules}
	}
}

// ErrOlderRules: the cluster's rules version doesn't allow this yet. Upgrade all nodes.
var ErrOlderRules = errors.New("the cluster follows older rules")

// adopt is enact for the policy of an entry, which gets the meaning that it has under the rules in force.
func (s *State) adopt(p *Policy, hash [32]byte) error {
	if p.ErasableNames && s.Rules() < NamesRules {
		return fmt.Errorf("%w: erasable_names needs rules version %d", ErrOlderRules, NamesRules)
	}
	if len(p.Retain) > 0 && s.Rules() < ExpiryRules {
		return fmt.Errorf("%w: retain needs rules version %d", ErrOlderRules, ExpiryRules)
	}
	if p.hasDescriptions() && s.Rules() < DescriptionRules {
		return fmt.Errorf("%w: description in protect needs rules version %d", ErrOlderRules, DescriptionRules)
	}
	if p.NeedsRules() > s.Rules() {
		return fmt.Errorf("%w: deny, matches, has, exists, all and unusual names in protect need rules version %d", ErrOlderRules, CallRules)
	}
	s.enact(p, hash)
	s.results = s.Rules() >= CallRules && !s.guards.empty()
	s.hadErasableNames = s.hadErasableNames || p.ErasableNames
	s.private = s.Rules() >= PrivacyRules
	s.countsPerWorkspace = s.Rules() >= WorkspaceCountRules && s.Counts()
	return nil
}

// foldBasis uses up the request or permit that let an event through.
func foldBasis(s *State, f *Fact) error {
	if f.Asked {
		f.approved = Branches()
	}
	if seq := f.Basis.Request; seq != 0 {
		i, ok := position(s.docket.requests, seq, requestSequence)
		if !ok {
			return fmt.Errorf("%w: %d", ErrNoRequest, seq)
		}
		f.approved = s.approvedBy(s.docket.requests[i])
		f.waited = f.Time - s.docket.requests[i].Opened
		s.closeRequest(i, f.Time)
	}
	for _, seq := range []uint64{f.Basis.Permit, f.Basis.Emergency} {
		if seq == 0 {
			continue
		}
		i, ok := position(s.docket.permits, seq, permitSequence)
		if !ok {
			return fmt.Errorf("%w: entry %d", ErrNoPermit, seq)
		}
		s.docket.permits = remove(s.docket.permits, i)
	}
	return nil
}
