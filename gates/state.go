package gates

import (
	"errors"
	"fmt"
	"slices"
	"strconv"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
)

// Hasher hashes a policy's canonical form. The chain's format defines how, which this
// package doesn't know.
type Hasher func(policy []byte) [32]byte

// State is the governance state of a chain: the fold of its entries. It is a value: Fold
// returns a changed copy and doesn't modify the receiver, so a State can be read while the next
// one is made. Use NewState or DecodeState, since the zero State can't fold a policy.
type State struct {
	hash Hasher
	// policy is the policy in force, or nil before governance.genesis. It is never
	// modified in place.
	policy     *Policy
	policyHash [32]byte
	revision   uint64
	catalog    catalog.Set
	docket     docket
	people     people
	// enforced holds the policy's rules, or is nil if there are none. tally is what they need
	// to know about earlier events.
	enforced   *enforced
	signs      bool // the policy requires signatures for events of some kinds
	tally      tally
	amendments amendments
	holds      []Hold // sorted by ID; never modified in place
}

// NewState returns the state of the empty chain.
func NewState(hash Hasher) State { return State{hash: hash} }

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
	OnBehalfOf string
	// Basis names the entries that let this one through, according to its verdict.
	Basis Basis
	// Effective is the effect that the verdict was based on.
	Effective chain.Effect
	Payload   []byte
	// New is set if the entry is about to be committed. It must then also meet requirements
	// that were added later. Entries of older chains may violate these, and still fold as
	// they always have.
	New bool
	// Asked is set if others still have to approve the entry. It is folded as if all branches
	// had approved it.
	Asked bool
	// approved are the branches that approved the request of Basis.
	approved []Branch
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
	// ErrReservedWorkspace: only nodes write to workspace system. Choose
	// another workspace.
	ErrReservedWorkspace = errors.New("reserved workspace")
	// ErrFold: an entry can't be folded. It must not be committed, since a chain that contains
	// it doesn't verify.
	ErrFold = errors.New("entry cannot be applied")
)

// Policy returns the policy in force, or nil before governance.genesis. Callers must not change it.
func (s State) Policy() *Policy { return s.policy }

// PolicyHash returns the hash of the policy in force, or zero if there is none.
func (s State) PolicyHash() [32]byte { return s.policyHash }

// Revision returns the governance revision: the number of entries so far that have changed the
// basis of verdicts.
func (s State) Revision() uint64 { return s.revision }

// Catalog returns the chain's kinds.
func (s State) Catalog() catalog.Set { return s.catalog }

// Kind returns a kind that events can have. It returns false if the kind is unknown or retired.
func (s State) Kind(kind string) (catalog.Kind, bool) { return s.catalog.Lookup(kind) }

// Gate returns the name of the gate that a kind passes, or "" if there is none.
func (s State) Gate(kind string) string {
	k, _ := s.catalog.Lookup(kind)
	return k.Gate
}

// GateIn returns the name of the gate that events of a kind pass in a workspace, or "" if there
// is none. A kind without a gate of its own passes GateEventSubmit if the policy requires
// approval for its events.
func (s State) GateIn(workspace, kind string) string {
	gate := s.Gate(kind)
	if gate == "" && workspace != catalog.SystemWorkspace && s.policy != nil && s.policy.waits(workspace, kind) {
		return GateEventSubmit
	}
	return gate
}

// Bumps reports whether an entry changes the basis of verdicts. Such an entry increases the
// revision, and makes all earlier verdicts stale.
func Bumps(workspace, kind string) bool {
	return workspace == catalog.SystemWorkspace && folders[kind].bumps
}

// Folds reports whether an entry changes the state at all.
func Folds(workspace, kind string, basis Basis) bool {
	return basis != Basis{} || workspace == catalog.SystemWorkspace && folders[kind].fold != nil
}

// folder says how the payloads of a kind are folded, and whether that increases the revision.
type folder struct {
	fold  func(*State, *Fact, map[string][]byte) error
	bumps bool
}

// folders lists the kinds in workspace system that affect governance.
var folders = map[string]folder{
	catalog.KindGovernanceGenesis: {(*State).foldGenesis, true},
	catalog.KindCatalogRegister:   {(*State).foldRegister, true},
	catalog.KindCatalogRetire:     {(*State).foldRetire, true},

	catalog.KindGovernanceAmend:     {(*State).foldAmend, true},
	catalog.KindGovernanceSupersede: {(*State).foldSupersede, true},

	catalog.KindGovernanceEscalate: {(*State).foldEscalate, false},
	catalog.KindGovernanceApprove:  {(*State).foldApprove, true},
	catalog.KindGovernanceReject:   {(*State).foldReject, true},
	catalog.KindGovernanceWithdraw: {(*State).foldWithdraw, true},
	catalog.KindGovernanceExpire:   {(*State).foldExpire, true},
	catalog.KindGovernanceVeto:     {(*State).foldVeto, true},

	catalog.KindGovernancePermit:        {(*State).foldPermit, false},
	catalog.KindGovernanceWarn:          {(*State).foldPermit, false},
	catalog.KindChainEmergency:          {(*State).foldEmergency, true},
	catalog.KindGovernanceReviewClose:   {(*State).foldReviewClose, true},
	catalog.KindGovernanceReviewOverdue: {(*State).foldReviewOverdue, true},
	catalog.KindChainCheckpoint:         {(*State).foldCheckpoint, false},
	catalog.KindChainRecover:            {(*State).foldRecovery, false},

	catalog.KindChainRedact:  {(*State).foldRedact, false},
	catalog.KindChainHold:    {(*State).foldHold, true},
	catalog.KindChainRelease: {(*State).foldRelease, true},

	catalog.KindAuthGrant:       {(*State).foldPeople, true},
	catalog.KindAuthRevoke:      {(*State).foldPeople, true},
	catalog.KindAuthTokenIssue:  {(*State).foldPeople, true},
	catalog.KindAuthTokenRevoke: {(*State).foldPeople, true},
	catalog.KindAuthKeyRegister: {(*State).foldPeople, true},
	catalog.KindAuthKeyRevoke:   {(*State).foldPeople, true},
	catalog.KindAuthSuspend:     {(*State).foldPeople, true},
	catalog.KindAuthRestore:     {(*State).foldPeople, true},
}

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
	if err := next.foldFact(&f); err != nil {
		return s, fmt.Errorf("gates: %w: sequence %d, kind %s: %w", ErrFold, f.Sequence, f.Kind, err)
	}
	return next, nil
}

func (s *State) foldFact(f *Fact) error {
	if f.Asked {
		f.approved = Branches()
	}
	if f.Basis != (Basis{}) {
		if err := s.foldBasis(f); err != nil {
			return err
		}
	}
	how := folders[f.Kind]
	if f.Workspace != catalog.SystemWorkspace || how.fold == nil {
		return nil
	}
	members, err := catalog.ReadObject(f.Payload)
	if err != nil {
		return err
	}
	if how.bumps {
		s.revision++
	}
	return how.fold(s, f, members)
}

func (s *State) foldGenesis(_ *Fact, members map[string][]byte) error {
	if s.policy != nil {
		return errors.New("the chain already has its first policy")
	}
	if s.hash == nil {
		return errors.New("no hash for policies")
	}
	p, err := DecodePolicy(members["policy"])
	if err != nil {
		return err
	}
	r := memberReader{members: members}
	environment, hash := r.text("environment"), r.text("policy_hash")
	if r.err != nil {
		return r.err
	}
	s.enact(&p, s.hash(members["policy"]))
	switch {
	case environment != string(p.Environment):
		return fmt.Errorf("environment is %.20q, the policy's is %s", environment, p.Environment)
	case hash != fmt.Sprintf("%x", s.policyHash):
		return fmt.Errorf("policy_hash is %.64q, the policy's is %x", hash, s.policyHash)
	case string(members["rules"]) != "[]":
		return errors.New("rules is not the empty array")
	}
	return nil
}

// enact puts a policy in force. Nobody may change the policy afterwards.
func (s *State) enact(p *Policy, hash [32]byte) {
	s.policy, s.policyHash = p, hash
	s.signs = slices.ContainsFunc(p.Overrides, func(o Override) bool { return o.Signed })
	s.tally = s.tally.keeping(p.needs())
	if s.enforced = nil; len(p.Rules) > 0 {
		s.enforced = &enforced{rules: p.Rules}
	}
}

func (s *State) foldRegister(f *Fact, members map[string][]byte) error {
	kind, gate, schema, err := readRegister(members)
	if err != nil {
		return err
	}
	if f.New {
		if err := s.regates(f, kind, gate); err != nil {
			return err
		}
	}
	s.catalog, err = s.catalog.Register(kind, gate, schema)
	return err
}

func (s *State) foldRetire(_ *Fact, members map[string][]byte) error {
	kind, err := catalog.ReadString(members["kind"])
	if err != nil {
		return fmt.Errorf("kind: %w", err)
	}
	s.catalog, err = s.catalog.Retire(kind)
	return err
}

// readRegister reads the payload of catalog.register. The returned schema is a copy.
func readRegister(members map[string][]byte) (kind, gate string, schema []byte, err error) {
	r := memberReader{members: members}
	for _, name := range [...]string{"kind", "schema", "gate"} {
		if _, ok := members[name]; !ok {
			return "", "", nil, errors.New("no field " + strconv.Quote(name))
		}
	}
	kind, gate = r.text("kind"), r.text("gate")
	if r.err != nil {
		return "", "", nil, r.err
	}
	if _, err := catalog.ReadObject(members["schema"]); err != nil {
		return "", "", nil, fmt.Errorf("schema: %w", err)
	}
	return kind, gate, append([]byte(nil), members["schema"]...), nil
}

// GenesisPayload returns the payload of governance.genesis for a policy. The policy must
// have passed Check.
func GenesisPayload(p *Policy, hash Hasher) catalog.GovernanceGenesis {
	policy := p.Encode()
	return catalog.GovernanceGenesis{
		PolicyHash:  fmt.Sprintf("%x", hash(policy)),
		Environment: string(p.Environment),
		Policy:      policy,
	}
}

// Evaluate evaluates the gate of an event's kind. If there is no gate, gated is false and the
// verdict is empty. The only error is ErrNoPolicy.
func (s State) Evaluate(e Event) (v chain.Verdict, gated bool, err error) {
	name := s.GateIn(e.Workspace, e.Kind)
	if name == "" {
		return chain.Verdict{}, false, nil
	}
	if s.policy == nil {
		return chain.Verdict{}, true, fmt.Errorf("gates: evaluate %s: %w", e.Kind, ErrNoPolicy)
	}
	gate, known := lookupGate(name)
	gate.Name = name
	v = Evaluate(Input{
		Policy: s.policy, PolicyHash: s.policyHash, Revision: s.revision,
		Gate: gate, Workspace: e.Workspace, Kind: e.Kind, Declared: e.Declared,
	})
	s.enforce(&v, &e)
	if !known {
		// A later version registered a kind with a gate that this version doesn't have, so it
		// can't evaluate it.
		raise(&v, chain.Deny, ReasonGateUnknown)
	}
	return v, true, nil
}
