package gates

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
)

// amendments counts the changes since the first policy.
type amendments struct {
	count uint64
	// last is the sequence of the entry that put the current policy in force.
	last uint64
}

// genesisSequence is the sequence of governance.genesis in every chain.
const genesisSequence = 2

// Errors of amendments.
var (
	// ErrPolicyRevision: the amendment is based on a policy that is no longer in force, and
	// would undo later changes. Make it again from the policy in force.
	ErrPolicyRevision = errors.New("the policy has been amended since")
	// ErrSamePolicy: the amendment changes nothing.
	ErrSamePolicy = errors.New("this policy is already in force")
	// ErrHolders: the holders of roles can't give the approvals that the new policy requires.
	// Grant the roles first, or require less.
	ErrHolders = errors.New("the current holders of roles cannot meet the policy's requirements")
)

// PolicyRevision returns the number of the policy in force. The policy of governance.genesis is
// 1, and each amendment or supersession adds 1. It is 0 if there is no policy. Unlike Revision,
// it doesn't count other entries.
func (s State) PolicyRevision() uint64 {
	if s.policy == nil {
		return 0
	}
	return 1 + s.amendments.count
}

// PolicySequence returns the sequence of the entry that put the current policy in force.
func (s State) PolicySequence() uint64 {
	if s.amendments.count == 0 {
		return genesisSequence
	}
	return s.amendments.last
}

// AmendPayload returns the payload of a governance.amend entry that replaces the policy in
// force by p, which must have passed Check.
func (s State) AmendPayload(p *Policy, reason string) catalog.GovernanceAmend {
	policy := p.Encode()
	return catalog.GovernanceAmend{
		FromRevision: int64(s.PolicyRevision()), ToRevision: int64(s.PolicyRevision()) + 1,
		PolicyHash: fmt.Sprintf("%x", s.hash(policy)), Policy: policy, Reason: reason,
	}
}

// SupersedePayload is AmendPayload for governance.supersede.
func (s State) SupersedePayload(p *Policy, reason string) catalog.GovernanceSupersede {
	a := s.AmendPayload(p, reason)
	return catalog.GovernanceSupersede{
		FromConstitution: fmt.Sprintf("%x", s.policyHash), ToConstitution: a.PolicyHash,
		FromRevision: a.FromRevision, ToRevision: a.ToRevision, Policy: a.Policy, Reason: reason,
	}
}

// CheckAmendment returns an error if a principal's governance.amend or governance.supersede
// would not take effect now. It also rejects rules that this version can't evaluate, items that
// can never apply, and overrides that would have all events of a registered kind refused. Callers check this before anyone is asked to approve the amendment.
func (s State) CheckAmendment(kind, principal string, payload []byte) error {
	members, err := catalog.ReadObject(payload)
	if err != nil {
		return err
	}
	if err := folders[kind].fold(&s, &Fact{Kind: kind, Principal: principal, Payload: payload, New: true}, members); err != nil {
		return err
	}
	if bad := s.policy.CheckRules(); len(bad) > 0 {
		return bad[0]
	}
	return cmp.Or(s.policy.CheckReach(), s.checkRegistered())
}

// AmendSubject returns the subject of an amendment. It names the policy that the amendment is
// based on, so that a request for an outdated amendment can be recognised.
func AmendSubject(from uint64) string { return fmt.Sprintf("policy %d", from) }

// overtaken reports whether a request is for an amendment of a policy that is no longer in
// force. It can never be granted.
func (s State) overtaken(r *Request) bool {
	amends := r.Kind == catalog.KindGovernanceAmend || r.Kind == catalog.KindGovernanceSupersede
	return amends && r.Workspace == catalog.SystemWorkspace && r.Subject != AmendSubject(s.PolicyRevision())
}

// foldAmend puts a new policy in force, from the next entry on.
func (s *State) foldAmend(f *Fact, members map[string][]byte) error {
	r := memberReader{members: members}
	hash := r.text("policy_hash")
	if r.err != nil {
		return r.err
	}
	return s.amend(f, members, hash)
}

// foldSupersede does the same as foldAmend. The two kinds differ in who must approve them.
func (s *State) foldSupersede(f *Fact, members map[string][]byte) error {
	r := memberReader{members: members}
	from, to := r.text("from_constitution"), r.text("to_constitution")
	if r.err != nil {
		return r.err
	}
	if from != fmt.Sprintf("%x", s.policyHash) {
		return fmt.Errorf("%w: the amendment replaces policy %.64q, but %x is in force", ErrPolicyRevision, from, s.policyHash)
	}
	return s.amend(f, members, to)
}

func (s *State) amend(f *Fact, members map[string][]byte, hash string) error {
	if s.policy == nil {
		return ErrNoPolicy
	}
	if !s.Holds(f.Principal, Legislator, catalog.SystemWorkspace, f.Kind, f.Source) {
		return fmt.Errorf("%w: %.80s is not a legislator, or is suspended", ErrNotAllowed, f.Principal)
	}
	r := memberReader{members: members}
	from, to := r.number("from_revision"), r.number("to_revision")
	if r.err != nil {
		return r.err
	}
	now := s.PolicyRevision()
	if from != now {
		return fmt.Errorf("%w: the amendment is based on revision %d, but %d is in force", ErrPolicyRevision, from, now)
	}
	if to != from+1 {
		return fmt.Errorf("to_revision is %d, want %d", to, from+1)
	}
	p, err := DecodePolicy(members["policy"])
	if err != nil {
		return err
	}
	own := s.hash(members["policy"])
	if hash != fmt.Sprintf("%x", own) {
		return fmt.Errorf("the policy hash is %.64q, want %x", hash, own)
	}
	if own == s.policyHash {
		return ErrSamePolicy
	}
	if err := s.amendable(&p, f.New); err != nil {
		return err
	}
	if err := s.livesBy(&p, f.Principal); err != nil {
		return fmt.Errorf("%w: %w", ErrHolders, err)
	}
	if f.New {
		if err := s.Decides(&p); err != nil {
			return err
		}
	}
	before := *s
	s.enact(&p, own)
	if f.New && !s.Open() {
		if err := s.decides(s.signers()); err != nil && before.decides(before.signers()) == nil {
			return fmt.Errorf("with the currently registered keys: %w", err)
		}
	}
	s.keepApprovals(&before)
	s.amendments = amendments{count: s.amendments.count + 1, last: f.Sequence}
	return nil
}

// keepApprovals keeps the approvals that counted under the previous policy, if the new one has
// the same requirements for their request.
func (s *State) keepApprovals(before *State) {
	if before.separation() != s.separation() {
		return // separation determines whose approvals count
	}
	requests := slices.Clone(s.docket.requests)
	for i, old := range requests {
		r := *old
		was, is := before.needs(old), s.needs(old)
		if len(r.Approvals) == 0 || !slices.Equal(was.NeedsText(), is.NeedsText()) {
			continue
		}
		r.Approvals = slices.Clone(r.Approvals)
		for k := range r.Approvals {
			if a := &r.Approvals[k]; a.Policy == before.policyHash {
				a.Policy = s.policyHash
			}
		}
		requests[i] = &r
	}
	s.docket.requests = requests
}

// minAmendTTL is the minimum time that a policy must allow for the approval of the next one.
const minAmendTTL = 10 * time.Minute

// ErrLocked: the policy could never be replaced by another one.
var ErrLocked = errors.New("this policy could never be amended")

// ErrUntried: a new critical rule must first run in shadow mode, since it suspends principals.
var ErrUntried = errors.New("a new critical rule must run in shadow mode first")

// ErrUnchecked: judges could never veto anything under the policy.
var ErrUnchecked = errors.New("this policy would make vetoes impossible")

// LockError wraps ErrLocked or ErrUnchecked, and has the item of the policy that causes it. If
// there is no such item, the policy's own thresholds deny what passes the gate.
type LockError struct {
	Gate     string
	Override *Override
	Approval *Approval
	Err      error
}

// Error implements error.
func (e *LockError) Error() string { return e.Err.Error() }

// Unwrap returns Err.
func (e *LockError) Unwrap() error { return e.Err }

// CheckAmendable returns what in a policy denies its own amendment or a veto, or leaves too
// little time to approve it. Each item is listed once. Rules never deny an amendment.
func (p *Policy) CheckAmendable() []*LockError {
	var list []*LockError
	for _, by := range []struct {
		gate, kind string
		err        error
	}{
		{catalog.GateGovernanceAmend, catalog.KindGovernanceAmend, ErrLocked},
		{catalog.GateGovernanceAmend, catalog.KindGovernanceSupersede, ErrLocked},
		{catalog.GateGovernanceVeto, catalog.KindGovernanceVeto, ErrUnchecked},
	} {
		add := func(o *Override, a *Approval, format string, args ...any) {
			if !slices.ContainsFunc(list, func(e *LockError) bool { return e.Gate == by.gate && e.Override == o && e.Approval == a }) {
				list = append(list, &LockError{by.gate, o, a, fmt.Errorf("%w: "+format, append([]any{by.err}, args...)...)})
			}
		}
		gate, _ := catalog.LookupGate(by.gate)
		v := Evaluate(Input{Policy: p, Gate: gate, Workspace: catalog.SystemWorkspace, Kind: by.kind})
		if v.Decision == chain.Deny {
			add(p.denies(by.gate, catalog.SystemWorkspace, by.kind), nil, "it denies %s: %s", by.kind, Explain(v.Reasons))
		}
		if a := p.approvalOf(by.gate, catalog.SystemWorkspace, by.kind); a != nil && a.TTL < minAmendTTL {
			add(nil, a, "approvals of %s expire after %v, want at least %v", by.kind, a.TTL, minAmendTTL)
		}
	}
	return list
}

// denies returns the override that causes a denial, or nil.
func (p *Policy) denies(gate, workspace, kind string) (by *Override) {
	for _, selector := range selectors(gate, workspace, kind) {
		i, ok := slices.BinarySearchFunc(p.Overrides, selector, CompareOverrides)
		if !ok {
			continue
		}
		if p.Overrides[i].AtLeast == chain.Deny {
			return &p.Overrides[i]
		}
		if p.Overrides[i].Reject != nil {
			by = &p.Overrides[i]
		}
	}
	return by
}

// signable returns ErrOpen if a policy requires signed events in a chain without principals.
func (s State) signable(p *Policy) error {
	i := slices.IndexFunc(p.Overrides, func(o Override) bool { return o.Signed })
	if i < 0 || !s.Open() {
		return nil
	}
	return fmt.Errorf("events of kind %s must be signed, but nobody can register a key: %w", p.Overrides[i].Kind, ErrOpen)
}

// amendable returns an error if no policy could follow p, if nobody could sign the events that
// p requires to be signed, or if p has a critical rule that the policy in force lacks. A new
// policy must also let judges veto.
func (s State) amendable(p *Policy, isNew bool) error {
	for _, lock := range p.CheckAmendable() {
		if isNew || errors.Is(lock, ErrLocked) {
			return lock
		}
	}
	if err := s.signable(p); err != nil {
		return err
	}
	for _, r := range p.Rules {
		known := func(old Rule) bool { return old.ID == r.ID && old.When == r.When }
		if r.Severity == Critical && !r.Shadow && !slices.ContainsFunc(s.policy.Rules, known) {
			return fmt.Errorf("%w: %s", ErrUntried, r.ID)
		}
	}
	return nil
}

// livesBy returns an error if the holders of roles could not meet a policy's requirements:
// static separation would find a principal in two branches, or a required approval could never
// be given.
//
// If requesters can't approve their own requests, the amender does not count. Otherwise the
// next amendment might find no approver. The first policy has no amender. Chains without
// principals have no such requirements.
func (s State) livesBy(p *Policy, amender string) error {
	if s.Open() {
		return nil
	}
	if p.Separation == StaticSeparation {
		if err := s.Separated(); err != nil {
			return err
		}
	}
	others := p.besides(amender)
	if amender != "" {
		amend := p.approvalFor(catalog.GateGovernanceAmend, catalog.KindGovernanceAmend)
		if err := s.satisfies(&amend, others); err != nil {
			return fmt.Errorf("approval of the next amendment: %w", err)
		}
	}
	for i := range p.Approvals {
		a := &p.Approvals[i]
		if p.selfApproved() && slices.ContainsFunc(builtInApprovals(0), a.same) {
			continue // a development chain may have a single founder
		}
		if err := s.satisfies(a, others); err != nil {
			return fmt.Errorf("approval of gate %q, kind %q: %w", a.Gate, a.Kind, err)
		}
	}
	return nil
}

// selfApproved reports whether requesters may approve their own requests.
func (p *Policy) selfApproved() bool { return p.Separation == NoSeparation || p.Separation == "" }

// besides returns a function that reports whether someone may approve the requests of a principal.
func (p *Policy) besides(principal string) func(who string) bool {
	return func(who string) bool { return who != principal || p.selfApproved() }
}

// approvalFor returns the approval that the policy requires for an event in workspace system.
func (p *Policy) approvalFor(gate, kind string) Approval {
	return Approval{Workspace: catalog.SystemWorkspace, Kind: kind, Needs: p.NeedsOf(gate, catalog.SystemWorkspace, kind)}
}

// BuiltInApproval reports whether an approval is in the built-in policy for the same environment.
func (p *Policy) BuiltInApproval(a *Approval) bool {
	builtIn, err := BuiltIn(p.Environment)
	return err == nil && slices.ContainsFunc(builtIn.Approvals, a.same)
}

// same reports whether a and b have the same requirements for the same requests.
func (a *Approval) same(b Approval) bool {
	return compareApprovals(*a, b) == 0 && slices.Equal(a.NeedsText(), b.NeedsText())
}
